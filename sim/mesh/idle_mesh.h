// Measures the traffic of a network without applications. All peers are behind NATs, 12.5 ms from
// the internet. Byte counts cover both directions and include the IPv4 and UDP headers.
//
//   const IdleMeshResult result = run_idle_mesh({.peers = 100, .seed = 1});
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/instant.h"

namespace ginnel::sim {

struct IdleMeshOptions {
  std::size_t peers = 100;
  std::size_t hubs = 3;
  std::size_t dead_hubs = 0;  // crashed one minute after convergence
  bool metered = false;
  std::uint64_t seed = 1;
  Nanoseconds join_interval = 50ms;
  Nanoseconds settle = 5min;
  Nanoseconds measure = 20min;
};

struct IdleMeshResult {
  Nanoseconds converged{};       // time from the last join to convergence; 0 if never
  std::size_t sessions_max = 0;  // live sessions per peer at the end
  double peer_megabytes_per_day = 0;
  std::map<std::string, double> by_type;  // its breakdown; a packet counts toward its first frame
  double join_bytes_per_hub = 0;          // between the first join and convergence
  std::vector<double> settling;           // bytes per second and hub, in each following minute
  double hub_bytes_per_second = 0;        // once settled
};

IdleMeshResult run_idle_mesh(const IdleMeshOptions& options);

}  // namespace ginnel::sim
