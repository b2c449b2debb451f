// Runs a scenario with complete nodes.
#pragma once
#include "sim/compare/scenario.h"

namespace ginnel::sim::compare {

struct FixedSetting {
  bool is_relayed = false;
  bool repair = true;
};

// Returns the goodput in Mbit/s. The defaults go through all phases. A fixed setting gets only the
// last, on a new session from a new port, so that neither stale estimates nor policers affect it.
double measure_goodput(const Scenario& scenario, std::optional<FixedSetting> fixed,
                       bool prints_timeline = false);

}  // namespace ginnel::sim::compare
