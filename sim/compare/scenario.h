// The situations in which the default settings are compared with fixed ones.
//
//   near ---------- direct ---------- far (a peer or a hub)
//      `--- leg --- relay --- leg ---'
#pragma once
#include <string>
#include <vector>

#include "sim/world/nat/nat_config.h"
#include "sim/world/starvation.h"

namespace ginnel::sim::compare {

struct Route {
  double mbits = 0;
  Nanoseconds rtt{};
  double loss = 0;  // in each direction
  Nanoseconds queue = 100ms;
};

enum class Activity { kPings, kTransfer, kNewTransfer };

struct Phase {
  Nanoseconds duration = 20s;
  Activity activity = Activity::kTransfer;
  Route direct, relayed;
  Starvation sender, receiver;
  // Limits the flows that have used the direct route before this phase. Zero blocks them.
  std::optional<double> policer_mbits;
  bool restarts_near = false;
};

struct Scenario {
  std::string name;
  std::uint64_t seed = 1;
  NatKind near_nat = NatKind::kPortrestricted, far_nat = NatKind::kOpen;
  bool is_far_hub = false;
  bool is_upload = false;      // near sends
  bool uses_messages = false;  // instead of TCP through the tunnel
  double window_bytes = 4e6;   // of TCP
  double access_mbits = 0;     // of near's own link, which both routes share; 0 for unlimited
  std::vector<Phase> phases;
  Nanoseconds settling = 10s;  // goodput is measured in the last phase, after this time
};

// `scale` multiplies the rates, which are low to save CPU time.
Scenario random_scenario(std::uint64_t seed, double scale);
std::vector<Scenario> named_scenarios(std::uint64_t seed, double scale);
std::string describe(const Scenario& scenario);

}  // namespace ginnel::sim::compare
