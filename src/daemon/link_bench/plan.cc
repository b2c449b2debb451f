#include "daemon/link_bench/plan.h"

#include <cmath>

namespace ginnel::runtime::bench {
namespace {

constexpr std::uint32_t kPacketsLeast = 300;  // fewer often all arrive on a link that loses 1 %

// By more than two standard deviations. Without repair TCP sends few packets on a bad link, and
// chance decides how many of them are lost.
bool is_clearly_less(const control::Losses& few, const control::Losses& many) {
  const double expected = many.share() * few.sent;
  return few.lost < expected - 2 * std::sqrt(expected);
}

}  // namespace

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
    if (losses.sent > 0 && !is_clearly_less(found.losses, losses)) found.losses = losses;
  } else {
    found.rate = rate;
    found.losses = losses;
  }
}

const char* decision_of(const Plan::Findings& found, PathKind path) {
  if (path == PathKind::kDirectTcp || path == PathKind::kRelayTcp) return "by_tcp";
  switch (found.decision.value_or(Decision::kBearable)) {
    case Decision::kRepaired: return "repaired";
    case Decision::kNothingLost:
      return found.losses.sent < kPacketsLeast ? "too_few_packets" : "nothing_lost";
    case Decision::kSwitchedOff: return "switched_off";
    case Decision::kBearable: break;
  }
  return "bearable";
}

}  // namespace ginnel::runtime::bench
