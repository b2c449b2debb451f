// What the node decides for packets to a peer after a transfer without repair.
#pragma once
#include <ginnel/id.h>

#include "base/instant.h"
#include "daemon/link_bench/message.h"

namespace ginnel::runtime {

class Daemon;

namespace bench {

// `losses`: what the peer has missed. `round_trip`: 0 if the transfer does not know it. Repair
// begins if it is worth it.
Decision decide(Daemon& daemon, const Id& peer, const control::Losses& losses,
                Nanoseconds round_trip);

}  // namespace bench
}  // namespace ginnel::runtime
