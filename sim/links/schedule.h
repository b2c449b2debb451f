// A link that changes at random: rate, delay, loss, a policer, another path, silence of either
// direction; and a host that sleeps.
#pragma once
#include <cstdint>
#include <string>

namespace ginnel::sim::links {

// One minute with the link of this seed. What went wrong; empty: nothing. While the link carries
// anything, data must arrive again within 3 s of each change, a quarter of the link's rate within
// 30 s, and no packet may come out twice.
std::string run_schedule(std::uint64_t seed);

}  // namespace ginnel::sim::links
