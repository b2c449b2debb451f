// ginnel-sim-election: runs ElectionSim over a range of seeds and stops at the first failure.
#include <algorithm>
#include <cstdio>

#include "sim/election/election_sim.h"
#include "sim/flags.h"

namespace {

// Uses the default election timeout.
void print_failover_times(std::uint64_t first, std::uint64_t seeds, std::size_t hubs) {
  using namespace ginnel;
  std::vector<long long> times_ms;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    sim::ElectionSim simulation({.seed = seed, .hubs = hubs, .election_timeout = 500ms});
    times_ms.push_back(simulation.measure_failover() / 1ms);
  }
  std::ranges::sort(times_ms);
  std::printf("failover: median %lld ms, p99 %lld ms, max %lld ms\n", times_ms[times_ms.size() / 2],
              times_ms[times_ms.size() * 99 / 100], times_ms.back());
}

}  // namespace

int main(int argc, char** argv) {
  using namespace ginnel::sim;
  std::uint64_t first = 1;
  std::uint64_t seeds = 100;
  std::uint64_t hubs = 0;
  bool failover = false;
  for (int i = 1; i < argc; ++i) {
    const std::string_view text = argv[i];
    if (text == "--failover") {
      failover = true;
    } else if (!parse_number_flag(text, "--seed=", first) &&
               !parse_number_flag(text, "--seeds=", seeds) &&
               !parse_number_flag(text, "--hubs=", hubs)) {
      std::fprintf(stderr,
                   "usage: ginnel-sim-election [options]\n"
                   "  --seed=N   first seed (default 1)\n"
                   "  --seeds=N  number of seeds to run (default 100)\n"
                   "  --hubs=N   hubs, including witnesses (default: 1 to 7, by seed)\n"
                   "  --failover measure the failover time on a LAN instead\n");
      return 2;
    }
  }
  if (failover && seeds > 0) {
    print_failover_times(first, seeds, hubs > 0 ? hubs : 3);
    return 0;
  }
  std::size_t terms = 0, grants = 0, recoveries = 0;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    ElectionSim simulation({.seed = seed, .hubs = hubs > 0 ? hubs : 1 + seed % 7});
    const std::string failure = simulation.run();
    if (!failure.empty()) {
      std::printf("%s\n", failure.c_str());
      return 1;
    }
    terms += simulation.checker().terms();
    grants += simulation.checker().checked_grants();
    recoveries += simulation.recoveries();
  }
  std::printf("%llu seeds, %zu terms, %zu lock grants, %zu recoveries, no violations\n",
              static_cast<unsigned long long>(seeds), terms, grants, recoveries);
}
