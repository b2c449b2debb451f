#include "node/messaging/channels/quota.h"

#include <algorithm>

#include "proto/pace/round_trip.h"

namespace ginnel::node {
namespace {

// A period lasts so long and two round trips, and has so many bytes.
constexpr Nanoseconds kPeriodMin = 80ms;
constexpr float kPeriodBytes = 40'000;
constexpr Nanoseconds kPeriodMax = 1s;  // a longer one had a pause in it
// The shares of lost bytes that count: without a limit, and with one.
constexpr float kLossOfFlood = 0.25f;
constexpr float kLossAtLimit = 0.03f;
constexpr int kLossyPeriodsMax = 6;
constexpr Nanoseconds kTryAgain = 5s;
// After t seconds the limit is (kBelow + kRise * t * t) times what arrived.
constexpr double kBelow = 0.98;
constexpr double kRise = 0.03;
constexpr Nanoseconds kQuotaHolds = 8s;

}  // namespace

void Quota::sent(Instant now, std::size_t bytes, bool is_repeated, Nanoseconds round_trip) {
  const Nanoseconds lasted = now - began_;
  const bool is_full = lasted >= std::max(kPeriodMin, 2 * round_trip) && sent_ >= kPeriodBytes;
  if (is_full || lasted > kPeriodMax) {
    judge(now);
    began_ = now;
    sent_ = repeated_ = arrived_ = 0;
  }
  sent_ += static_cast<float>(bytes);
  if (is_repeated) repeated_ += static_cast<float>(bytes);
}

void Quota::judge(Instant now) {
  const bool is_limited = rate(now).has_value();
  const float lost = std::min(repeated_, sent_ - arrived_);
  // If next to nothing arrives, the path is cut.
  const bool counts =
      now - began_ <= kPeriodMax && arrived_ >= kPeriodBytes / 8 && now >= next_try_;
  const bool is_lossy = counts && lost > sent_ * (is_limited ? kLossAtLimit : kLossOfFlood);
  lossy_periods_ = is_lossy ? lossy_periods_ + 1 : 0;
  if (lossy_periods_ >= kLossyPeriodsMax) {
    found_ = 0;
    next_try_ = now + kTryAgain;
  } else if (lossy_periods_ >= 2) {  // in the first one a policer had room saved up
    found_ = arrived_ / static_cast<float>(pace::seconds(now - began_));
    found_at_ = now;
  }
}

std::optional<double> Quota::rate(Instant now) const {
  if (found_ == 0 || now - found_at_ > kQuotaHolds) return std::nullopt;
  const double since = pace::seconds(now - found_at_);
  return found_ * (kBelow + kRise * since * since);
}

}  // namespace ginnel::node
