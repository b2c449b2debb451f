// Which trials a node can afford. Both ends of a trial apply this rule.
#pragma once
#include "proto/path/measurement_budget.h"
#include "proto/path/wire.h"

namespace ginnel::path {

// Comparisons that lost may have used up the bucket. That must neither hold up a move for a lower
// cost, nor deny TCP its turn as the last alternative, so the other goals may overdraw it further.
inline bool affords_trial(const MeasurementBudget* budget, TrialPlan::Goal goal) {
  if (!budget) return true;
  return goal == TrialPlan::Goal::kCompare ? budget->allows_burst() : budget->usage() < 2;
}

}  // namespace ginnel::path
