#include "proto/pace/crowd.h"

#include <algorithm>
#include <utility>

#include "proto/pace/round_trip.h"

namespace ginnel::pace {
namespace {

// With a quarter, bbr takes what we leave for its rate, and then overflows the queue.
constexpr double kSwing = 0.15;
constexpr double kKept = 0.95;  // 1 / 1.07, and a little since TCP grows meanwhile
constexpr double kCrowdPacketBytes = 1400;
constexpr double kCrowdRateMin = 4 * kCrowdPacketBytes;
// A stage is so long that its rate can be measured.
constexpr Nanoseconds kSpanMin = 60ms;
constexpr Nanoseconds kSpanMax = 500ms;
constexpr double kSpanPackets = 30;
constexpr Nanoseconds kForeignQueue = 18ms;
// On a long path a rate that is a few percent too high makes more than that.
constexpr int kForeignPart = 7;
constexpr Nanoseconds kCalmQueue = 5ms;
constexpr int kCalmCycles = 2;
constexpr Nanoseconds kCalmLasts = 700ms;  // bbr pauses for 200 ms and a round trip now and then
// Three senders cannot have half each. So the aim sinks while the queue grows from the first of
// these to the second one, where it is a quarter of the path.
constexpr Nanoseconds kLongQueue = 50ms;
constexpr Nanoseconds kBloatedQueue = 250ms;
constexpr double kKeptLess = 0.045;
constexpr double kYieldGain = 0.7;
constexpr int kYieldSpans = 4;

Nanoseconds time_for(double packets, double rate) {
  return Nanoseconds(
      static_cast<std::int64_t>(packets * kCrowdPacketBytes * 1e9 / std::max(rate, kCrowdRateMin)));
}

}  // namespace

bool Crowd::is_foreign(Nanoseconds trip, Nanoseconds queue, double rate) {
  return queue > std::max({kForeignQueue, trip / kForeignPart, time_for(1.5, rate)}) &&
         trip > time_for(5, rate);
}

Crowd::Crowd(Instant now, double rate, Nanoseconds trip)
    : rate_(std::max(rate, kCrowdRateMin)), answered_(now) {
  // The queue may be our own, and full: we first make room.
  begin_cycle(now, trip);
  slow_down(now, Stage::kSlower);
  is_measured_ = true;
}

void Crowd::slow_down(Instant now, Stage stage) {
  stage_ = stage;
  slower_since_ = now;
}

void Crowd::begin_cycle(Instant now, Nanoseconds trip) {
  stage_ = Stage::kFaster;
  began_ = now;
  trip_ = trip;
  span_ = std::clamp(std::max(trip, time_for(kSpanPackets, rate_)), kSpanMin, kSpanMax);
  first_.reset();
  is_measured_ = was_app_limited_ = false;
  least_queue_ = Nanoseconds::max();
}

void Crowd::handle(Instant now, const Answer& answer) {
  // The path was cut for a while, which says nothing of its rate.
  if (now - std::exchange(answered_, now) > trip_ + span_) {
    calm_cycles_ += answer.is_app_limited;  // or we have had nothing to send
    begin_cycle(now, answer.trip);
  }
  const bool may_yield = answer.queue_max >= kForeignQueue;
  if (stage_ == Stage::kYield && !may_yield) begin_cycle(now, answer.trip);
  if (stage_ != Stage::kYield && may_yield && answer.queue >= answer.queue_max * 3 / 4)
    slow_down(now, Stage::kYield);
  if (stage_ == Stage::kYield) return yield(now, answer);
  least_queue_ = std::min(least_queue_, answer.queue);
  if (!is_measured_) measure(now, answer);
  if (stage_ == Stage::kFaster && now - began_ >= span_) {
    slow_down(now, Stage::kSlower);
  } else if (stage_ == Stage::kSlower && now - slower_since_ >= span_) {
    stage_ = Stage::kEven;
  } else if (stage_ == Stage::kEven && now - slower_since_ >= 2 * span_ && is_measured_) {
    const bool is_calm = least_queue_ < kCalmQueue + time_for(1, rate_) || was_app_limited_;
    calm_cycles_ = is_calm ? calm_cycles_ + 1 : 0;
    begin_cycle(now, answer.trip);
  }
}

void Crowd::yield(Instant now, const Answer& answer) {
  const bool has_room = answer.queue < answer.queue_max / 2;
  if (!has_room && now - slower_since_ <= kYieldSpans * span_) return;
  // If the queue is full again before a cycle ends, we would never measure our share.
  has_yielded_in_vain_ = std::exchange(has_yielded_, true) || !has_room;
  // Others still recover from the overflow, so we wait for one span before we measure.
  begin_cycle(now, answer.trip);
  slow_down(now - span_, Stage::kEven);
  is_measured_ = true;
  least_queue_ = answer.queue;
}

// How fast the packets of kFaster arrive.
void Crowd::measure(Instant now, const Answer& answer) {
  const Instant sent = now - answer.trip;
  if (sent < began_) return;
  if (!first_) first_ = Mark{now, answer.delivered};
  was_app_limited_ = was_app_limited_ || answer.is_app_limited;
  if (stage_ == Stage::kFaster || sent < slower_since_) return;
  is_measured_ = true;
  has_yielded_ = false;
  if (was_app_limited_ || now <= first_->at) return;
  const double arrived = static_cast<double>(answer.delivered - first_->delivered) /
                         seconds(now - first_->at) / (1 - answer.link_loss);
  const double bloat = seconds(least_queue_ - kLongQueue) / seconds(kBloatedQueue - kLongQueue);
  const double kept = kKept - kKeptLess * std::clamp(bloat, 0., 1.);
  // If much less arrives although there is no queue, a host has stood still.
  const double least = answer.queue < kCalmQueue ? rate_ * kept : 0;
  // Without a queue all arrives, whatever our share is.
  const double most = least_queue_ < kCalmQueue ? rate_ : rate_ * (1 + kSwing);
  rate_ = std::max(std::clamp(arrived * kept, least, most), kCrowdRateMin);
}

bool Crowd::is_over() const {
  return calm_cycles_ >= kCalmCycles && calm_cycles_ * 3 * span_ >= kCalmLasts;
}

double Crowd::pacing_rate() const {
  if (stage_ == Stage::kEven) return rate_;
  if (stage_ == Stage::kYield) return rate_ * kYieldGain;
  return rate_ * (stage_ == Stage::kFaster ? 1 + kSwing : 1 - kSwing);
}

// The pace decides. This is the limit for a path that carries much less all at once.
std::size_t Crowd::window() const {
  return static_cast<std::size_t>(rate_ * (1 + kSwing) * seconds(trip_ + span_ / 2));
}

}  // namespace ginnel::pace
