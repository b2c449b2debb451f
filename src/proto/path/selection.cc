#include "proto/path/selection.h"

#include <algorithm>
#include <cmath>
#include <tuple>

namespace ginnel::path {
namespace {

// RTT samples needed to move to a path, to return to one, and to move away from one.
constexpr int kChallengerSamplesMin = 8, kRecoverySamplesMin = 5, kIncumbentSamplesMin = 3;
constexpr double kHeavyLoss = 0.2;
// The rates include the redundancy that link repair adds on a lossy path.
constexpr double kCarriesLessRatio = 0.85;
constexpr Nanoseconds kHoldMin = 15s, kHoldMax = 15min;

// Returns for how many of the low and the high RTT `a` beats `b`. One may be due to jitter.
int count_wins(const Quality& a, double loss_a, const Quality& b, double loss_b, Margin margin) {
  return margin.is_met(path_cost(a.rtt, loss_a), path_cost(b.rtt, loss_b)) +
         margin.is_met(path_cost(a.high_rtt, loss_a), path_cost(b.high_rtt, loss_b));
}

bool is_measured(const Option& option, int samples) {
  return option.is_fresh && option.quality->rtt_samples >= samples;
}

bool carries_less(const Option& other, const Option& current) {
  return other.capacity < kCarriesLessRatio * current.rate;
}

// Judges a path of a better rank, such as the direct path during a detour. It need not be cheaper:
// the traffic returns unless the current path still has a clear advantage.
Verdict judge_preferred(const Option& other, const Option& current, const Policy& policy) {
  if (!policy.over_rank || !other.quality || !current.quality)
    return other.is_held ? Verdict::kHeldDown : Verdict::kPreferredUp;
  const Quality &ours = *current.quality, &theirs = *other.quality;
  if (count_wins(ours, ours.loss_low(), theirs, theirs.loss(), policy.over_rank->to_continue) > 0)
    return Verdict::kStillBetter;
  if (carries_less(other, current) && is_worth_cost(current.rate / other.capacity, theirs.cost(),
                                                    path_cost(ours.rtt, ours.loss_low())))
    return Verdict::kCarriesLess;
  if (other.is_held) return Verdict::kHeldDown;
  const bool is_proven = !other.is_settling && is_measured(other, kRecoverySamplesMin);
  return is_proven ? Verdict::kPreferredUp : Verdict::kMeasuring;
}

// Judges a path of the same or a worse rank, which has to be cheaper by a margin.
Verdict judge_cost(const Option& other, const Option& current, const Policy& policy) {
  const Margin margin = other.rank > current.rank ? policy.over_rank->to_start : policy.within_rank;
  const Quality &ours = *current.quality, &theirs = *other.quality;
  const double our_loss = ours.loss_low();
  // If the other path does not win even at its most favorable loss, more probes would be wasted.
  if (!margin.is_met(path_cost(theirs.rtt, theirs.loss_low()), path_cost(ours.rtt, our_loss)))
    return Verdict::kBest;
  if (carries_less(other, current)) return Verdict::kCarriesLess;
  if (other.is_held) return Verdict::kHeldDown;
  // Behind our own queue or under heavy loss, no further samples are to be expected.
  const bool has_samples =
      is_measured(other, kChallengerSamplesMin) &&
      (ours.rtt_samples >= kIncumbentSamplesMin || current.has_queue || our_loss > kHeavyLoss);
  if (other.is_settling || (policy.needs_samples && !has_samples)) return Verdict::kMeasuring;
  return is_cheaper(theirs, ours, margin) ? Verdict::kLowerCost : Verdict::kMeasuring;
}

bool precedes(const Option& a, const Option& b) {
  const auto order =
      std::tie(a.health, a.is_held, a.rank) <=> std::tie(b.health, b.is_held, b.rank);
  return order != 0 ? order < 0 : a.quality && b.quality && a.quality->cost() < b.quality->cost();
}

}  // namespace

Nanoseconds path_cost(Nanoseconds rtt, double loss) {
  const double p = std::min(loss, 0.9);  // keeps the cost finite
  return rtt + std::chrono::duration_cast<Nanoseconds>((rtt + 1s) * (p / (1 - p)));
}

bool is_worth_cost(double gain, Nanoseconds cost, Nanoseconds other_cost) {
  return other_cost - cost <= 100ms || gain * to_seconds(cost) >= to_seconds(other_cost);
}

bool is_cheaper(const Quality& theirs, const Quality& ours, Margin margin) {
  // Lower loss counts only as far as the confidence intervals are apart.
  const double their_loss = std::clamp(ours.loss_low(), theirs.loss(), theirs.loss_high());
  return count_wins(theirs, their_loss, ours, ours.loss_low(), margin) == 2;
}

// The square root of a Poisson count has a standard deviation of about 1/2 (Bartlett, "The square
// root transformation in analysis of variance", 1936).
double Quality::loss_low() const {
  return std::pow(std::max(std::sqrt(lost) - 1, 0.0), 2) / probes;
}
double Quality::loss_high() const { return std::pow(std::sqrt(lost) + 1, 2) / probes; }

Verdict judge(const Option& other, const Option& current, const Policy& policy) {
  if (other.health < current.health) return Verdict::kFailover;
  if (other.health != Health::kAlive)
    return other.rank < current.rank ? Verdict::kPreferredDown : Verdict::kBest;
  if (other.rank < current.rank) return judge_preferred(other, current, policy);
  if (!other.quality || !current.quality) return Verdict::kBest;
  if (other.rank > current.rank && !policy.over_rank) return Verdict::kBest;
  return judge_cost(other, current, policy);
}

Choice select_path(std::span<const Option> options, std::size_t current, const Policy& policy) {
  Choice best{current};
  for (std::size_t i = 0; i < options.size(); ++i) {
    if (i == current) continue;
    const Verdict verdict =
        current < options.size() ? judge(options[i], options[current], policy) : Verdict::kFailover;
    const bool wins_tie = verdict == best.verdict && precedes(options[i], options[best.index]);
    if (verdict > best.verdict || wins_tie) best = {i, verdict};
  }
  return {is_move(best.verdict) ? best.index : current, best.verdict};
}

std::string_view verdict_text(Verdict verdict) {
  switch (verdict) {
    case Verdict::kPreferredDown: return "the preferred path does not work";
    case Verdict::kMeasuring: return "another path may be better and is being measured";
    case Verdict::kCarriesLess: return "a path with lower latency or loss has lower throughput";
    case Verdict::kHeldDown: return "a better path is held down to prevent flapping";
    case Verdict::kStillBetter: return "the preferred path has higher latency or loss";
    case Verdict::kPinned: return "paths.prefer = \"direct\" rules out relays";
    case Verdict::kLowerCost: return "the previous path had higher latency or loss";
    case Verdict::kPreferredUp: return "a preferred path is available";
    case Verdict::kMoreCapacity: return "the previous path limited the throughput";
    case Verdict::kFailover: return "the previous path stopped working";
    case Verdict::kBest: break;
  }
  return "no other path is clearly better";
}

void HoldDown::extend(Instant now) {
  duration = is_forgotten(now) ? kHoldMin : std::min(3 * duration, kHoldMax);
  until = now + duration;
}

bool HoldDown::is_forgotten(Instant now) const { return duration == 0ns || now - until > kHoldMax; }

}  // namespace ginnel::path
