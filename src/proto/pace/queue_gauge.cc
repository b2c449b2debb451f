#include "proto/pace/queue_gauge.h"

#include <algorithm>

namespace ginnel::pace {
namespace {

constexpr Nanoseconds kQueueStands = 10ms;
constexpr int kSamplesMin = 8;
constexpr int kNoiseTimes = 3;
constexpr int kLinkNoiseTimes = 4;
constexpr Nanoseconds kNoiseMax = 20ms;
constexpr int kPeakFades = 2000;  // receipts
// A queue changes by more than this when a sender goes faster or slower.
constexpr Nanoseconds kLevelWithin = 3ms;
constexpr int kLevelRounds = 4;
constexpr Nanoseconds kLevelLasts = 1s;

}  // namespace

void QueueGauge::note(Instant now, Nanoseconds trip) {
  round_shortest_ = std::min(round_shortest_, trip);
  round_sum_ += trip;
  ++round_samples_;
  // A queue grows slowly; what changes from one receipt to the next is threads that sleep and wake.
  if (last_ > 0ns) noise_ += (std::min(std::chrono::abs(trip - last_), kNoiseMax) - noise_) / 16;
  smooth_ = last_ > 0ns ? smooth_ + (trip - smooth_) / 4 : trip;
  peak_ = std::max(smooth_, peak_ - (peak_ - smooth_) / kPeakFades);
  last_ = trip;
  if (!is_known_ || trip <= shortest_ + shortest_ / 32)
    set_shortest(now, is_known_ ? std::min(shortest_, trip) : trip);
}

void QueueGauge::set_shortest(Instant now, Nanoseconds trip) {
  shortest_ = trip;
  is_known_ = true;
  shortest_at_ = now;
  level_ = {};
}

QueueGauge::Round QueueGauge::end_round(Instant now) {
  Round out{.mean = std::nullopt,
            .shortest = round_shortest_,
            .had_queue = round_samples_ >= kSamplesMin && is_queue(round_shortest_)};
  if (round_samples_ > 0) {
    out.mean = round_sum_ / round_samples_;
    const bool is_alike = std::chrono::abs(out.shortest - level_.trip) < kLevelWithin + noise_;
    if (!is_alike || !is_queue(*out.mean)) level_ = {.trip = out.shortest, .since = now};
    ++level_.rounds;
  }
  round_shortest_ = Nanoseconds::max();
  round_sum_ = 0ns;
  round_samples_ = 0;
  return out;
}

bool QueueGauge::is_level(Instant now) const {
  return level_.rounds > kLevelRounds && now - level_.since > kLevelLasts &&
         std::chrono::abs(level_.trip - tested_) > (tested_ - shortest_) / 2;
}

void QueueGauge::renew(Instant now) {
  set_shortest(now, last_ > 0ns ? std::min(round_shortest_, last_) : shortest_);
  if (!is_queue(tested_)) tested_ = 0ns;
}

// Where the link itself delays packets, a late one holds up those behind it, so most of them are
// near the longest delay.
Nanoseconds QueueGauge::jitter() const {
  return kNoiseTimes * noise_ + kLinkNoiseTimes * std::max(noise_ - kHostNoise, Nanoseconds(0));
}

bool QueueGauge::is_queue(Nanoseconds trip) const {
  return is_known_ && queue_of(trip) > kQueueStands;
}

}  // namespace ginnel::pace
