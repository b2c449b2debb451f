#include "proto/transport/contest.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "proto/transport/frames.h"

namespace ginnel::transport {
namespace {

constexpr Nanoseconds kSample = 500ms;
constexpr double kRateLeast = 32'000;  // bytes per second; calls and terminals need less
constexpr double kFillerLeast = 512 << 10;
constexpr double kGrowth = 1.5;  // of the traffic, for TCP to win
constexpr Nanoseconds kQueueLeast = 5ms;
constexpr Nanoseconds kBurstTime = 1s;
constexpr Nanoseconds kLastAnswers = 300ms;  // after the last burst
constexpr Nanoseconds kDialTime = 6s;
// A contest fills the path's queue for some seconds. Paced traffic is left alone for so long.
constexpr Nanoseconds kPacedRests = 1min;
constexpr Nanoseconds kLongest = 1h;  // of a rest, and of kWon

double seconds(Nanoseconds span) { return std::chrono::duration<double>(span).count(); }
void shift_in(std::uint32_t& bits, bool bit) { bits = bits << 1 | bit; }
bool is_heavy(const Flow& flow) { return flow.lost > 0.15 * (flow.arrived + flow.lost); }
// One bad moment is no narrow place.
bool lasts(std::uint32_t bits) { return std::popcount(bits & 0xff) >= 3; }
// In the last 2 s, and another time 4 to 16 s ago.
bool recurs(std::uint32_t bits) {
  const std::uint32_t but_the_last_row = bits & ((bits | (bits - 1)) + 1);
  return (bits & 0xf) != 0 && but_the_last_row > 0xff;
}

}  // namespace

Flow Contest::Side::mean(std::size_t from, std::size_t count) const {
  Flow sum;
  for (std::size_t i = from; i < from + count; ++i) sum.add(last[i]);
  return sum.per(static_cast<double>(count));
}

bool Contest::is_loaded() const {
  return std::max(sides_[0].mean(0, 2).arrived, sides_[1].mean(0, 2).arrived) >= kRateLeast;
}

// Then TCP wins if it is as fast, since it loses nothing.
bool Contest::is_heavy_loss() const { return is_heavy(udp_); }

// Below a policer's rate nothing is lost. So paced traffic that loses all the time is on a link
// that loses at any rate, and repair sees to that. A transfer that begins loses much for a moment.
bool Contest::is_bad_link(Instant now) const {
  const Side& side = sides_[side_];
  return udp_.is_paced && !std::ranges::all_of(side.last, is_heavy) && side.last[0].lost > 0 &&
         now - side.lossless_at < kPacedRests;
}

// Under the pace a full path has no queue. It loses packets as a transfer begins, which is told for
// 3 s, and later only the few that look for more.
bool Contest::may_be_narrow(Instant now) const {
  const std::uint32_t lossy = sides_[side_].lossy;
  if (!udp_.is_paced) return lasts(lossy);
  if (now - paced_since_ >= kPacedRests) return true;
  // A queue that lasts is that of others, and so are its drops. A policer has none.
  return !lasts(queued_) && (std::popcount(lossy & 0xff) > 6 || recurs(lossy));
}

void Contest::step(Instant now, const Load& load) {
  sides_[0].current.add(load.out);
  sides_[1].current.add(load.in);
  if (!sampled_) sampled_ = paced_since_ = sides_[0].lossless_at = sides_[1].lossless_at = now;
  if (state_ != State::kWatching && now >= until_) expire(now);
  if (now - *sampled_ < kSample) return;
  sample(now);
  if (state_ == State::kWatching) return watch(now);
  // The traffic was still growing, and TCP would get the credit for that.
  if (state_ < State::kProving && sides_[side_].mean(0, 2).arrived >= udp_.arrived * kGrowth) {
    if (state_ == State::kFilling) sides_[side_].rests_until = until_;
    return enter(State::kWatching, now);
  }
  const double enough = udp_.arrived * (is_heavy_loss() ? 1 : kGrowth);
  if (state_ == State::kProving && sides_[side_].mean(0, 2).arrived >= enough) {
    enter(State::kWon, now + std::exchange(hold_, std::min(2 * hold_, kLongest)));
  }
}

void Contest::sample(Instant now) {
  const double time = seconds(now - *std::exchange(sampled_, now));
  const auto trip = std::exchange(sample_trip_, std::nullopt);
  const bool has_queue = trip && *trip > trips(5) / 4 + kQueueLeast;
  shift_in(queued_, has_queue);
  for (Side& side : sides_) {
    const Flow flow = std::exchange(side.current, {});
    std::shift_right(side.last.begin(), side.last.end(), 1);
    side.last[0] = flow.per(time);
    if (flow.lost == 0) side.lossless_at = now;
    shift_in(side.lossy, flow.lost > 0);
  }
  // A paced transfer makes a queue only as it begins.
  const bool is_paced = sides_[0].last[0].is_paced || sides_[1].last[0].is_paced;
  shift_in(delayed_, !is_paced && has_queue);
}

void Contest::watch(Instant now) {
  side_ = sides_[0].mean(0, 4).arrived >= sides_[1].mean(0, 4).arrived ? 0 : 1;
  const Side& side = sides_[side_];
  udp_ = side.mean(0, 4);
  const auto [less, more] = std::minmax({side.mean(0, 2).arrived, side.mean(2, 2).arrived});
  const bool is_steady = less >= kRateLeast && more <= 2 * less;
  if (!is_steady || !udp_.is_paced) paced_since_ = now;
  // A rate that has fallen far is another matter than the one that was tested.
  const bool rests = now < side.rests_until && 3 * udp_.arrived > side.lost_at_rate;
  if (!is_steady || rests || !least_trip_ || 2 * udp_.arrived > Fill::kBytesMax) return;
  if (is_bad_link(now)) return;
  const bool is_narrow = may_be_narrow(now);
  if (lasts(delayed_) || (is_narrow && !udp_.is_relayed)) {
    enter(State::kDialling, now + kDialTime);
  } else if (is_narrow) {
    padded_sent_ = padded_answered_ = 0;
    enter(State::kLocating, now + kBurstTime + kLastAnswers + trips(1));
  }
}

// Ten bursts a second add about as much as the traffic has, so a policer must drop some.
int Contest::take_burst(Instant now) {
  if (state_ != State::kLocating || now + kLastAnswers + trips(1) >= until_) return 0;
  const int count = std::clamp(static_cast<int>(udp_.arrived / 10 / Check::kPaddingMax), 4, 48);
  padded_sent_ += count;
  return count;
}

// TCP needs some round trips to reach its rate.
std::optional<Fill> Contest::take_fill(Instant now) {
  if (state_ != State::kDialling) return std::nullopt;
  const Nanoseconds time = std::clamp<Nanoseconds>(trips(16), 1s, Fill::kTimeMax);
  const double bytes = (is_heavy_loss() ? 1 : 2) * udp_.arrived * seconds(time);
  enter(State::kFilling, now + time + trips(1));
  return Fill{side_ == 0,
              static_cast<std::size_t>(std::clamp<double>(bytes, kFillerLeast, Fill::kBytesMax)),
              time};
}

void Contest::handle_udp_answer(Nanoseconds round_trip, bool is_padded) {
  padded_answered_ += is_padded && padded_answered_ < padded_sent_;
  least_trip_ = std::min(least_trip_.value_or(round_trip), round_trip);
  sample_trip_ = std::min(sample_trip_.value_or(round_trip), round_trip);
}

void Contest::handle_filled(Instant now) {
  if (state_ == State::kFilling) enter(State::kProving, now + 3s + trips(30));
}

void Contest::handle_closed() {
  if (state_ == State::kWon) enter(State::kWatching, {});
  if (state_ > State::kDialling) until_ = {};
}

void Contest::expire(Instant now) {
  if (state_ == State::kWon) return enter(State::kWatching, now);
  const bool is_our_leg = state_ == State::kLocating && padded_answered_ < 0.97 * padded_sent_;
  is_our_leg ? enter(State::kDialling, now + kDialTime) : lose(now);
}

void Contest::lose(Instant now) {
  Side& side = sides_[side_];
  if (udp_.is_paced) side.rest = std::max(side.rest, 2 * kPacedRests);
  side.rests_until = now + std::exchange(side.rest, std::min(4 * side.rest, kLongest));
  side.lost_at_rate = udp_.arrived;
  enter(State::kWatching, now);
}

void Contest::enter(State state, Instant until) {
  state_ = state;
  until_ = until;
  if (state == State::kWatching) delayed_ = sides_[0].lossy = sides_[1].lossy = 0;
}

}  // namespace ginnel::transport
