// Two full nodes on a link with random changes of rate, delay, loss and MTU, one-way outages and
// relay failovers. One node sends in bulk and the other sends small messages. links/schedule.h is
// the equivalent for link repair alone.
#pragma once
#include <cstdint>
#include <string>

#include "base/instant.h"

namespace ginnel::sim {

// Simulates one minute and returns a failure description, or an empty string on success. Delivery
// must not stall for over 5 s while the link is up, and must be exactly once and in order. Prints
// stats every `print_interval` if nonzero.
std::string run_node_schedule(std::uint64_t seed, Nanoseconds print_interval = 0ns);

}  // namespace ginnel::sim
