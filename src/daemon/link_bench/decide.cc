#include "daemon/link_bench/decide.h"

#include "daemon/daemon.h"
#include "daemon/peers.h"
#include "io/clock.h"

namespace ginnel::runtime::bench {

Decision decide(Daemon& daemon, const Id& peer, const control::Losses& losses,
                Nanoseconds round_trip) {
  const std::optional<Nanoseconds> known =
      round_trip > Nanoseconds{} ? round_trip : info_of(daemon.node(), peer).path.rtt;
  if (daemon.node().repairs().release(io::now(), peer, losses, known)) return Decision::kRepaired;
  if (losses.lost == 0) return Decision::kNothingLost;
  return daemon.config().link.repair ? Decision::kBearable : Decision::kSwitchedOff;
}

}  // namespace ginnel::runtime::bench
