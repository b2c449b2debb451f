#include "node/messaging/channels/path_window.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace ginnel::node {
namespace {

constexpr std::size_t kPacketBytes = 1200;
// With a smaller window we would wait for single acknowledgements.
constexpr std::size_t kWindowMin = 4 * kPacketBytes;
// From here on a window that doubles would fill the queues of the path before we notice.
constexpr std::size_t kGrowSlowly = std::size_t{3} << 18;
// Prompt lanes may exceed the window by this much.
constexpr std::size_t kPromptBytes = std::size_t{16} << 10;
// They go before their time, and make bulk wait for at most so long.
constexpr Nanoseconds kPromptDebtMax = 1s;
// A packet may wait this long in the path's queue. This covers the precision of whole milliseconds,
// and the pauses of both ends' schedulers, in which no acknowledgement comes.
constexpr Nanoseconds kStanding = 8ms;
// A shorter round would only measure when the other end is awake.
constexpr Nanoseconds kRoundMin = 5ms;
constexpr Nanoseconds kShortestLasts = 5s;
constexpr Nanoseconds kShortestLastsInCrowd = 10s;
constexpr std::size_t kProbeEach = 8;  // rounds
constexpr int kCrowdRounds = 3;        // with a queue that is not ours
constexpr int kFullRounds = 8;         // more with a queue than without
constexpr std::uint32_t kMeasureRounds = 2;
constexpr Nanoseconds kClockStep = 1ms;  // the precision of round trips

// A probe asks for this much more. The measured rate shows the difference, but KCP's timeouts do
// not, since they have a tolerance of 30 ms.
constexpr std::uint64_t an_eighth_more(std::uint64_t value) { return value + value / 8; }

Nanoseconds time_of(std::size_t bytes, double rate) {
  return Nanoseconds(std::llround(static_cast<double>(bytes) * 1e9 / rate));
}

}  // namespace

bool PathWindow::admits(Instant now, std::size_t in_flight, Urgency urgency) const {
  if (urgency == Urgency::kPrompt) return in_flight < bytes() + kPromptBytes;
  return in_flight < bytes() && free_at_ <= now;
}

void PathWindow::held_back(Instant now) {
  waits_ = was_held_back_ = true;
  held_back_at_ = now;
  if (!pauses_) pauses_ = std::make_unique<pace::Pauses>();
  if (free_at_ > now) wake_at_ = free_at_;
}

void PathWindow::handle_timeout(Instant now) {
  if (wake_at_ && *wake_at_ <= now) wake_at_.reset();
}

std::uint64_t PathWindow::rate() const { return *std::ranges::max_element(rates_); }

pace::Known PathWindow::known() const {
  return {.rate = crowd_ ? crowd_->rate() : static_cast<double>(rate()),
          .shortest_trip = std::max(shortest_, kClockStep),
          .is_full = crowd_ || queue_since_ || full_rounds_ >= kFullRounds,
          .has_pauses = pauses_ && pauses_->length() > 0ns};
}

std::size_t PathWindow::carried_in(Nanoseconds time) const {
  return static_cast<std::size_t>(rate() * static_cast<std::uint64_t>(time.count() / 1000) /
                                  1'000'000);
}

std::size_t PathWindow::bytes() const {
  if (crowd_) return std::max(crowd_->window(), kWindowMin);
  const std::size_t path = carried_in(shortest_);
  if (phase_ == Phase::kGrow) return grown_;
  if (phase_ == Phase::kMeasure) return std::max(path / 2, kWindowMin);
  if (is_over_tcp_) {
    const Nanoseconds held = pauses_ ? pauses_->length() : 0ns;
    return std::max(path + carried_in(shortest_ / 2 + kStanding + held), kWindowInitial);
  }
  const std::size_t window = std::max(path + carried_in(kStanding), kWindowMin);
  return round_ % kProbeEach == 0 ? static_cast<std::size_t>(an_eighth_more(window)) : window;
}

// A whole window is sent within eight ninths of the shortest round trip. After a pause a burst may
// be sent at once, but not more than may wait in the queue.
void PathWindow::sent(Instant now, std::size_t in_flight, std::size_t bytes, bool is_repeated) {
  // With a small window all of it may be acknowledged at once: that is no pause of the programs.
  if (in_flight == 0 && !waits_) after_pause_ = true;
  waits_ = false;
  const auto share = static_cast<std::int64_t>(bytes * 1'000'000 / an_eighth_more(this->bytes()));
  // Rates are measured by what is acknowledged, which is without headers.
  const std::size_t data = bytes - std::min(bytes, kHeaderBytes);
  Nanoseconds takes = shortest_ * share / 1'000'000;
  if (crowd_) takes = time_of(data, crowd_->rate());
  quota_.sent(now, data, is_repeated && !is_over_tcp_, shortest_);  // there it was only late
  if (const auto limit = quota_.rate(now)) takes = std::max(takes, time_of(data, *limit));
  free_at_ = std::clamp(free_at_, now - kStanding, now + kPromptDebtMax) + takes;
}

void PathWindow::acknowledged(Instant now, std::size_t bytes,
                              std::optional<Nanoseconds> round_trip) {
  if (std::exchange(after_pause_, false)) begin_round(now);
  arrived_ += bytes;
  delivered_ += bytes;
  quota_.arrived(bytes);
  if (!round_trip) return;
  const Instant left = now - *round_trip;
  if (left < path_since_ + kClockStep) return;
  if (pauses_) pauses_->note(now, *round_trip, *round_trip);
  if (!shortest_at_ || *round_trip <= shortest_) note_shortest(now, *round_trip);
  crowd_ ? share(now, *round_trip) : look_for_crowd(now, *round_trip);
  // When a queue forms, the window is large enough, even if the rate is not known yet.
  if (phase_ == Phase::kGrow && *round_trip <= shortest_ + kStanding) {
    const std::size_t arrived = std::max(arrived_, arrived_before_);
    const std::size_t more = arrived < kGrowSlowly ? arrived : arrived / 4;
    grown_ = std::max(grown_, arrived + more);
  }
  if (left >= began_ + kClockStep && now - began_ >= kRoundMin) end_round(now, *round_trip);
}

void PathWindow::look_for_crowd(Instant now, Nanoseconds round_trip) {
  const bool is_full =
      !is_over_tcp_ && phase_ == Phase::kCruise && now - held_back_at_ < round_trip;
  if (!is_full ||
      !pace::Crowd::is_foreign(round_trip, round_trip - shortest_, static_cast<double>(rate()))) {
    return queue_since_.reset();
  }
  if (!queue_since_) queue_since_ = now;
  if (now - *queue_since_ < kCrowdRounds * round_trip) return;
  crowd_ = std::make_unique<pace::Crowd>(now, static_cast<double>(rate()) * pace::Crowd::kFirstPart,
                                         round_trip);
  queue_since_.reset();
}

void PathWindow::share(Instant now, Nanoseconds round_trip) {
  crowd_->handle(now, {.trip = round_trip,
                       .queue = round_trip - shortest_,
                       .delivered = delivered_,
                       .is_app_limited = now - held_back_at_ > round_trip / 2});
  if (const Nanoseconds gap = crowd_->take_gap(); gap > 0ns)
    free_at_ = std::max(free_at_, now) + gap;
  const bool may_be_longer = crowd_->doubts_queue() && now - *shortest_at_ > kShortestLastsInCrowd;
  if (!crowd_->is_over() && !may_be_longer) return;
  rates_.fill(static_cast<std::uint32_t>(std::min<double>(crowd_->rate(), ~0u)));
  if (!crowd_->is_over()) measure();
  crowd_.reset();
}

void PathWindow::measure() {
  phase_ = Phase::kMeasure;
  measure_until_ = round_ + kMeasureRounds;
}

void PathWindow::note_shortest(Instant now, Nanoseconds round_trip) {
  shortest_ = round_trip;
  shortest_at_ = now;
}

void PathWindow::begin_round(Instant now) {
  began_ = now;
  arrived_before_ = std::exchange(arrived_, 0);
  was_held_back_ = false;
}

void PathWindow::end_round(Instant now, Nanoseconds round_trip) {
  const auto took = static_cast<std::uint64_t>((now - began_).count());
  const std::uint64_t arrived_at = arrived_ * 1'000'000'000 / took;
  const std::uint64_t known = rate();
  ++round_;
  // If the programs did not use the whole rate, it may still be available.
  const std::uint64_t rate = was_held_back_ ? arrived_at : std::max(arrived_at, known);
  rates_[round_ % kRatesKept] = static_cast<std::uint32_t>(std::min<std::uint64_t>(rate, ~0u));
  const bool faster = arrived_at > an_eighth_more(known);
  const bool was_full = was_held_back_ && !faster && round_trip >= shortest_ + kStanding / 2;
  full_rounds_ =
      static_cast<std::uint8_t>(std::clamp(full_rounds_ + (was_full ? 1 : -1), 0, kFullRounds));
  if (!crowd_) change_phase(now, faster, round_trip);
  begin_round(now);
}

void PathWindow::change_phase(Instant now, bool faster, Nanoseconds round_trip) {
  if (phase_ == Phase::kMeasure) {
    if (round_ < measure_until_) return;
    note_shortest(now, round_trip);
    phase_ = Phase::kCruise;
  } else if (faster && round_trip <= shortest_ + kStanding) {
    if (phase_ != Phase::kGrow) grown_ = bytes();
    phase_ = Phase::kGrow;
  } else if (!was_held_back_) {
    return;
  } else if (phase_ == Phase::kGrow) {
    phase_ = Phase::kCruise;
  } else if (is_over_tcp_) {
    if (now - *shortest_at_ > kShortestLastsInCrowd) measure();
  } else if (now - *shortest_at_ > kShortestLasts || carried_in(round_trip) > 2 * bytes()) {
    measure();
    rates_.fill(rates_[round_ % kRatesKept]);
  }
}

void PathWindow::restart(Instant now) {
  *this = PathWindow();
  path_since_ = began_ = now;
}

}  // namespace ginnel::node
