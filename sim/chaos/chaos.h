// Randomized fault injection. A seed determines a network of 5 to 12 full nodes behind assorted
// NATs, a continuous workload and a fault schedule. Safety is checked throughout. Faults pause
// periodically for a liveness check: within five seconds all nodes must see each other and exchange
// messages and replies. No message may be missing at the end.
//
//   const ChaosResult result = run_chaos({.seed = 0x1f3a});
//   if (!result.ok()) std::puts(result.report.c_str());
#pragma once
#include <array>
#include <string>

#include "sim/chaos/fault_plan.h"
#include "sim/chaos/traffic.h"

namespace ginnel::sim {

struct ChaosOptions {
  std::uint64_t seed = 1;
  int minutes = 5;               // duration of fault injection
  int round_minutes = 10;        // interval between liveness checks
  double faults_per_minute = 3;  // at least 1
  // Fraction of nodes that forward packets in a data plane rather than in the core.
  double dataplane_ratio = 0.5;
  // Upper bound on the mean send interval per node pair. If 0, the seed picks one, from constant
  // traffic to gaps long enough for sessions to go idle.
  Nanoseconds gap_max{0};
  // Config::watch_limit. If negative, it is 0 for even seeds, and the default for odd ones.
  int watch_limit = -1;
  std::size_t trace_lines = 40;  // recent events included in the report
};

struct ChaosResult {
  std::size_t hubs = 0;
  std::size_t nodes = 0;                            // including hubs
  std::array<std::uint64_t, kFaultKinds> faults{};  // applied, by kind
  Traffic::Counts traffic;
  StreamTraffic::Counts streams;
  std::uint64_t fault_free_minutes = 0;
  std::vector<Nanoseconds> recoveries;  // recovery time of each round
  Nanoseconds simulated{};
  std::uint64_t events = 0;
  std::uint64_t hash = 0;  // trace hash, for determinism checks
  std::string report;      // failure details; empty on success

  bool ok() const { return report.empty(); }
  std::uint64_t faults_total() const;
};

ChaosResult run_chaos(const ChaosOptions& options);

}  // namespace ginnel::sim
