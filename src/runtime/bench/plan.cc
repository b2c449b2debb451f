#include "runtime/bench/plan.h"

namespace ginnel::runtime::bench {

std::optional<Leg> Plan::next() const {
  constexpr std::array kWays = {Way::kThere, Way::kBack};
  for (const Way way : kWays) {
    if (!found(way).rate) return Leg{way, false};
  }
  for (const Way way : kWays) {
    if (found(way).decision == Decision::kRepaired && !found(way).repaired_rate) {
      return Leg{way, true};
    }
  }
  return std::nullopt;
}

void Plan::note(double rate, const control::Losses& losses) {
  const auto leg = next();
  if (!leg) return;
  Findings& found = at(leg->way);
  if (leg->is_repaired) {
    found.repaired_rate = rate;
    if (losses.sent > 0 && losses.share() < found.losses.share()) found.losses = losses;
  } else {
    found.rate = rate;
    found.losses = losses;
  }
}

}  // namespace ginnel::runtime::bench
