// The pure function that chooses between endpoints, relays, transports and uplinks, and says why.
//
// select_path() moves the traffic to a healthier path at once. Any other move must respect
// hold-downs and margins, so unchanged estimates never move the traffic back. See
// docs/design/paths.md, "Judging a path".
#pragma once
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string_view>

#include "base/instant.h"

namespace ginnel::path {

inline constexpr double kUnlimitedRate = std::numeric_limits<double>::infinity();

// The expected duration of an exchange that is repeated until it succeeds, if every loss takes one
// RTT plus one second (the initial RTO of RFC 6298) to detect. `loss` is per round trip, 0 to 1.
Nanoseconds path_cost(Nanoseconds rtt, double loss);

// Whether `gain` times the throughput is worth moving from a path of `cost` to one of `other_cost`.
// Beyond 100 ms of added cost, the power (throughput over delay; Kleinrock, 1979) must not fall.
bool is_worth_cost(double gain, Nanoseconds cost, Nanoseconds other_cost);

// The delay and loss of a path without the queue that our own traffic builds on it.
struct Quality {
  Nanoseconds rtt{};       // minimum of the recent samples
  Nanoseconds high_rtt{};  // their upper quartile
  int rtt_samples = 0;
  int probes = 1;
  int lost = 0;

  double loss() const { return static_cast<double>(lost) / probes; }
  // Bounds of the 95% confidence interval.
  double loss_low() const;
  double loss_high() const;
  Nanoseconds cost() const { return path_cost(rtt, loss()); }
};

// A doubtful path is untested, or passes probes but not data. It only replaces a dead one.
enum class Health : std::uint8_t { kAlive, kDoubtful, kDead };

struct Estimate {
  Health health = Health::kAlive;
  std::optional<Quality> quality;
  bool is_fresh = false;  // `quality` has just been measured
  bool has_queue = false;
  double rate = 0;                   // bytes per second that the path has delivered
  double capacity = kUnlimitedRate;  // upper bound, measured or advertised
};

struct Option : Estimate {
  int rank = 0;              // lower is preferred
  bool is_held = false;      // see HoldDown
  bool is_settling = false;  // it is too early to move here by measurement
};

// The amount by which one cost must be lower than another.
struct Margin {
  double ratio;
  Nanoseconds gain;
  bool is_met(Nanoseconds lower, Nanoseconds higher) const {
    return lower <= higher * ratio && higher - lower >= gain;
  }
};

// What a fresh port must gain over the old one. A smaller change is usually a queue.
inline constexpr Margin kFreshPortMargin{0.6, 50ms};

// Whether `theirs` beats `ours` by the margin, at both the low and the high RTT.
bool is_cheaper(const Quality& theirs, const Quality& ours, Margin margin);

struct Policy {
  // The gap between the two margins is the hysteresis.
  struct Override {
    Margin to_start, to_continue;
  };
  std::optional<Override> over_rank;  // when cost outweighs rank; never if unset
  Margin within_rank{0.7, 5ms};
  bool needs_samples = true;  // false where alternatives are probed only rarely
};

// Later values take precedence. They are part of the MEASURE wire format.
enum class Verdict : std::uint8_t {
  // Reasons to stay.
  kBest,
  kPreferredDown,
  kMeasuring,
  kCarriesLess,
  kHeldDown,
  kStillBetter,
  kPinned,
  // Reasons to move.
  kLowerCost,
  kPreferredUp,
  kMoreCapacity,
  kFailover,
};
constexpr bool is_move(Verdict verdict) { return verdict >= Verdict::kLowerCost; }
std::string_view verdict_text(Verdict verdict);  // no trailing period

struct Choice {
  std::size_t index = 0;
  Verdict verdict = Verdict::kBest;
};
// `options` must not be empty. `current` is out of range if the path in use is not among them.
Choice select_path(std::span<const Option> options, std::size_t current, const Policy& policy);
// One step of select_path(). kMeasuring means that more probes on `other` may lead to a move.
Verdict judge(const Option& other, const Option& current, const Policy& policy);

// Why a path is in use.
struct Explanation {
  Verdict verdict = Verdict::kBest;      // why the traffic stays
  Verdict last_change = Verdict::kBest;  // why it came; kBest if it never moved
  void record(Verdict next) {
    *this = is_move(next) ? Explanation{{}, next} : Explanation{next, last_change};
  }
  friend bool operator==(const Explanation&, const Explanation&) = default;
};

// Exponential backoff that damps flapping, in the manner of RFC 2439.
struct HoldDown {
  Instant until;
  Nanoseconds duration{};
  void extend(Instant now);
  bool is_forgotten(Instant now) const;
};

}  // namespace ginnel::path
