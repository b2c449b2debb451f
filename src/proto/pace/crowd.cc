#include "proto/pace/crowd.h"

#include <algorithm>
#include <utility>

#include "proto/pace/round_trip.h"

namespace ginnel::pace {
namespace {

constexpr double kCrowdPacketBytes = 1400;
constexpr double kCrowdRateMin = 4 * kCrowdPacketBytes;
constexpr double kWindowSpare = 1.15;
constexpr Nanoseconds kSpanMin = 60ms;
constexpr Nanoseconds kSpanMax = 500ms;
constexpr double kSpanPackets = 30;

constexpr Nanoseconds kForeignQueue = 18ms;
// On a long path a rate that is a few percent too high makes more than that.
constexpr int kForeignPart = 7;
constexpr Nanoseconds kCalmQueue = 5ms;
constexpr int kCalmCycles = 2;
constexpr Nanoseconds kCalmLasts = 700ms;  // bbr pauses for 200 ms and a round trip now and then

// A gap is longer than the noise of hosts, and over long before TCP reacts to it.
constexpr Nanoseconds kGapMin = 10ms;
constexpr Nanoseconds kGapMax = 60ms;
constexpr int kGapsInTrip = 6;
constexpr double kShareNoticed = 0.1;
constexpr int kGapsInVain = 3;
// On an overloaded path the queue grows while we measure. That lasts so many lengths of the gap.
constexpr double kRefillGaps = 1.7;
constexpr double kRefillMax = 0.15;
// But bbr overloads it for one round trip only. Once the queue has fallen so far, that is over.
constexpr Nanoseconds kFallenQueue = 3ms;
constexpr int kTripsSmoothed = 4;

constexpr double kAim = 0.5;
constexpr double kAimGain = 0.7;  // the change of the rate, for each share off the aim
constexpr double kAimStepDown = 0.1;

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
    : rate_(std::max(rate, kCrowdRateMin)),
      answered_(now),
      gaps_in_vain_(kGapsInVain),
      yield_(rate_),
      crowded_at_(now) {
  begin_cycle(now, trip);
}

void Crowd::begin_cycle(Instant now, Nanoseconds trip) {
  cycle_ = {.began = now,
            .trip = trip,
            .span = std::clamp(std::max(trip, time_for(kSpanPackets, rate_)), kSpanMin, kSpanMax)};
}

void Crowd::handle(Instant now, const Answer& answer) {
  // The path was cut for a while, which says nothing of its rate.
  if (now - std::exchange(answered_, now) > cycle_.trip + cycle_.span) {
    if (answer.is_app_limited) note_calm(now, true);  // or we have had nothing to send
    begin_cycle(now, answer.trip);
  }
  if (answer.queue > kForeignQueue + time_for(1, rate_) && !answer.is_app_limited)
    crowded_at_ = now;
  cycle_.least_queue = std::min(cycle_.least_queue, answer.queue);
  if (!cycle_.even_until && now - cycle_.began >= cycle_.span * 3 / 2) {
    cycle_.even_until = now;
    if (gaps_in_vain_ > 0 || share_.wants_more(now, rate_)) begin_gap(now, answer);
  }
  if (measure(now, answer)) end_cycle(now, answer);
}

// It must not empty the queue.
void Crowd::begin_gap(Instant now, const Answer& answer) {
  const Nanoseconds wanted = std::max({kGapMin, cycle_.trip / kGapsInTrip, time_for(2, rate_)});
  const Nanoseconds length = std::min({wanted, kGapMax, answer.queue * 2 / 3});
  if (length < kCalmQueue) return;
  gap_ = length;
  cycle_.probe.emplace(now, length, answer.trip);
}

// True: all packets of the cycle are answered.
bool Crowd::measure(Instant now, const Answer& answer) {
  const Instant sent = now - answer.trip;
  if (sent < cycle_.began) return false;
  cycle_.was_app_limited = cycle_.was_app_limited || answer.is_app_limited;
  if (!cycle_.first) cycle_.first = Mark{now, answer.delivered};
  const bool is_even = !cycle_.even_until || sent < *cycle_.even_until;
  if (is_even && now > cycle_.first->at) {
    cycle_.arrived = static_cast<double>(answer.delivered - cycle_.first->delivered) /
                     seconds(now - cycle_.first->at) / (1 - answer.link_loss);
  }
  if (is_even) note_trip(answer.trip);
  if (!cycle_.probe) return !is_even;
  cycle_.probe->note(sent, answer.trip);
  return cycle_.probe->share().has_value();
}

void Crowd::note_trip(Nanoseconds trip) {
  if (cycle_.last_trip == 0ns) cycle_.last_trip = trip;
  cycle_.last_trip += (trip - cycle_.last_trip) / kTripsSmoothed;
  cycle_.longest_trip = std::max(cycle_.longest_trip, cycle_.last_trip);
}

void Crowd::end_cycle(Instant now, const Answer& answer) {
  if (!cycle_.was_app_limited && cycle_.arrived > 0) {
    if (cycle_.probe) note_share(now, *cycle_.probe->share());
    // Without a queue nobody needs room. If less arrives then, a host has stood still.
    if (answer.queue >= kCalmQueue) {
      rate_ = std::max(kCrowdRateMin, yield_.next_rate({.rate = rate_,
                                                        .arrived = cycle_.arrived,
                                                        .share = share_.at(rate_),
                                                        .wanted = rate_toward_aim()}));
    }
  }
  note_calm(now, cycle_.least_queue < kCalmQueue + time_for(1, rate_) || cycle_.was_app_limited);
  begin_cycle(now, answer.trip);
}

void Crowd::note_share(Instant now, double share) {
  gaps_in_vain_ = share > kShareNoticed ? 0 : std::min(gaps_in_vain_ + 1, kGapsInVain);
  if (yield_.is_first()) share_ = {};  // senders that have just begun change their rates fast
  const bool has_fallen = cycle_.longest_trip - cycle_.last_trip > kFallenQueue;
  const double refill =
      std::clamp(1 - cycle_.arrived / rate_, -kRefillMax, has_fallen ? 0 : kRefillMax);
  share_.note(now, share + kRefillGaps * refill, rate_);
}

void Crowd::note_calm(Instant now, bool is_calm) {
  calm_cycles_ = is_calm ? calm_cycles_ + 1 : 0;
  if (!is_calm) crowded_at_ = now;
}

double Crowd::rate_toward_aim() const {
  if (!share_.is_known()) return rate_;
  const double step = std::max(kAimGain * (kAim - share_.at(rate_)), -kAimStepDown);
  const bool was_calm = cycle_.least_queue < kCalmQueue;
  return rate_ * (1 + (was_calm ? std::min(step, 0.) : step));
}

bool Crowd::is_over() const {
  return calm_cycles_ >= kCalmCycles && answered_ - crowded_at_ >= kCalmLasts;
}

bool Crowd::doubts_queue() const { return gaps_in_vain_ >= kGapsInVain; }

// The pace decides. This is the limit for a path that carries much less all at once.
std::size_t Crowd::window() const {
  return static_cast<std::size_t>(rate_ * kWindowSpare * seconds(cycle_.trip + cycle_.span / 2));
}

}  // namespace ginnel::pace
