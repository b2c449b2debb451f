#include "proto/tcp_fallback/udp_throttle_probe.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "proto/tcp_fallback/frames.h"

namespace ginnel::tcp_fallback {
namespace {

constexpr Nanoseconds kSampleInterval = 500ms;
constexpr double kRateMin = 32'000;  // bytes per second; above voice and interactive traffic
constexpr double kFillerBytesMin = 512 << 10;
constexpr double kRequiredSpeedup = 1.5;
constexpr Nanoseconds kQueueDelayMin = 5ms;
constexpr Nanoseconds kBurstTime = 1s;
constexpr Nanoseconds kFinalAckWait = 300ms;  // after the last burst
constexpr Nanoseconds kDialTimeout = 6s;
// A probe fills the bottleneck queue for seconds, so leave paced traffic alone for this long.
constexpr Nanoseconds kPacedHoldoff = 1min;
constexpr Nanoseconds kBackoffMax = 1h;  // also caps the hold time

void shift_in(std::uint32_t& bits, bool bit) { bits = bits << 1 | bit; }
bool is_heavy(const FlowSample& flow) { return flow.lost > 0.15 * (flow.delivered + flow.lost); }
// Returns true if the bit is set for at least three of the last eight samples.
bool is_persistent(std::uint32_t bits) { return std::popcount(bits & 0xff) >= 3; }
// Returns true if the history has a bit set within the last 2 s and another 4 to 16 s ago.
bool recurs(std::uint32_t bits) {
  const std::uint32_t earlier_bursts = bits & ((bits | (bits - 1)) + 1);
  return (bits & 0xf) != 0 && earlier_bursts > 0xff;
}

}  // namespace

FlowSample UdpThrottleProbe::DirectionState::mean(std::size_t from, std::size_t count) const {
  FlowSample sum;
  for (std::size_t i = from; i < from + count; ++i) sum.add(history[i]);
  return sum.divided_by(static_cast<double>(count));
}

bool UdpThrottleProbe::is_loaded() const {
  return std::max(directions_[0].mean(0, 2).delivered, directions_[1].mean(0, 2).delivered) >=
         kRateMin;
}

// Under heavy loss, TCP only has to match the UDP rate.
bool UdpThrottleProbe::is_heavy_loss() const { return is_heavy(udp_); }

// A policer drops nothing below its rate, so constant loss of paced traffic indicates random loss,
// which link repair handles. Brief heavy loss is normal at startup.
bool UdpThrottleProbe::is_lossy_link(Instant now) const {
  const DirectionState& direction = directions_[direction_];
  return udp_.is_paced && !std::ranges::all_of(direction.history, is_heavy) &&
         direction.history[0].lost > 0 && now - direction.lossless_at < kPacedHoldoff;
}

// Paced traffic builds no queue at a bottleneck. It sees loss at startup (reported for 3 s) and
// afterward only when probing for bandwidth.
bool UdpThrottleProbe::may_be_throttled(Instant now) const {
  const std::uint32_t lossy = directions_[direction_].lossy;
  if (!udp_.is_paced) return is_persistent(lossy);
  if (now - paced_since_ >= kPacedHoldoff) return true;
  // A standing queue and its drops come from cross traffic; a policer has no queue.
  return !is_persistent(queued_) && (std::popcount(lossy & 0xff) > 6 || recurs(lossy));
}

void UdpThrottleProbe::step(Instant now, const Load& load) {
  directions_[0].current.add(load.out);
  directions_[1].current.add(load.in);
  overloaded_ |= load.is_overloaded;
  if (!sampled_)
    sampled_ = paced_since_ = directions_[0].lossless_at = directions_[1].lossless_at = now;
  if (state_ != State::kMonitoring && now >= deadline_) expire(now);
  if (now - *sampled_ < kSampleInterval) return;
  sample(now);
  if (state_ == State::kMonitoring) {
    if (!load.is_on_trial) monitor(now);
    return;
  }
  // UDP is still ramping up. Abort so that the gain is not attributed to TCP.
  if (state_ < State::kVerifying &&
      directions_[direction_].mean(0, 2).delivered >= udp_.delivered * kRequiredSpeedup) {
    if (state_ == State::kFilling) directions_[direction_].backoff_until = deadline_;
    return enter(State::kMonitoring, now);
  }
  const double target_rate = udp_.delivered * (is_heavy_loss() ? 1 : kRequiredSpeedup);
  if (state_ == State::kVerifying && directions_[direction_].mean(0, 2).delivered >= target_rate) {
    enter(State::kTcpPreferred,
          now + std::exchange(hold_time_, std::min(2 * hold_time_, kBackoffMax)));
  }
}

void UdpThrottleProbe::sample(Instant now) {
  const double time = to_seconds(now - *std::exchange(sampled_, now));
  const auto rtt = std::exchange(sample_rtt_, std::nullopt);
  const bool has_queue = rtt && *rtt > rtt_multiple(5) / 4 + kQueueDelayMin;
  shift_in(queued_, has_queue);
  shift_in(overloaded_, false);
  for (DirectionState& direction : directions_) {
    const FlowSample flow = std::exchange(direction.current, {});
    std::shift_right(direction.history.begin(), direction.history.end(), 1);
    direction.history[0] = flow.divided_by(time);
    if (flow.lost == 0) direction.lossless_at = now;
    shift_in(direction.lossy, flow.lost > 0);
  }
  // Paced traffic builds a queue only at startup.
  const bool is_paced = directions_[0].history[0].is_paced || directions_[1].history[0].is_paced;
  shift_in(delayed_, !is_paced && has_queue);
}

void UdpThrottleProbe::monitor(Instant now) {
  direction_ = directions_[0].mean(0, 4).delivered >= directions_[1].mean(0, 4).delivered ? 0 : 1;
  const DirectionState& direction = directions_[direction_];
  udp_ = direction.mean(0, 4);
  const auto [low, high] =
      std::minmax({direction.mean(0, 2).delivered, direction.mean(2, 2).delivered});
  const bool is_steady = low >= kRateMin && high <= 2 * low;
  // A host that cannot keep up delays and drops datagrams just as a throttling network does.
  const bool is_overloaded = std::popcount(overloaded_ & 0xffff) > 1;
  if (!is_steady || !udp_.is_paced || is_overloaded) paced_since_ = now;
  // A large rate drop since the failed probe cancels the backoff.
  const bool backing_off =
      now < direction.backoff_until && 3 * udp_.delivered > direction.failed_at_rate;
  if (!is_steady || backing_off || !min_rtt_ || 2 * udp_.delivered > FillerRequest::kBytesMax)
    return;
  if (is_overloaded || is_lossy_link(now)) return;
  const bool is_throttled = may_be_throttled(now);
  if (is_persistent(delayed_) || (is_throttled && !udp_.is_relayed)) {
    enter(State::kDialing, now + kDialTimeout);
  } else if (is_throttled) {
    padded_sent_ = padded_acked_ = 0;
    enter(State::kLocating, now + kBurstTime + kFinalAckWait + rtt_multiple(1));
  }
}

// Ten bursts a second roughly double the load, which forces a policer to drop.
int UdpThrottleProbe::poll_burst(Instant now) {
  if (state_ != State::kLocating || now + kFinalAckWait + rtt_multiple(1) >= deadline_) return 0;
  const int count = std::clamp(static_cast<int>(udp_.delivered / 10 / Check::kPaddingMax), 4, 48);
  padded_sent_ += count;
  return count;
}

// Allow time for TCP slow start.
std::optional<FillerRequest> UdpThrottleProbe::poll_filler(Instant now) {
  if (state_ != State::kDialing) return std::nullopt;
  const Nanoseconds time = std::clamp<Nanoseconds>(rtt_multiple(16), 1s, FillerRequest::kTimeMax);
  const double bytes = (is_heavy_loss() ? 1 : 2) * udp_.delivered * to_seconds(time);
  enter(State::kFilling, now + time + rtt_multiple(1));
  return FillerRequest{direction_ == 0,
                       static_cast<std::size_t>(
                           std::clamp<double>(bytes, kFillerBytesMin, FillerRequest::kBytesMax)),
                       time};
}

void UdpThrottleProbe::handle_udp_ack(Nanoseconds rtt, bool is_padded) {
  padded_acked_ += is_padded && padded_acked_ < padded_sent_;
  min_rtt_ = std::min(min_rtt_.value_or(rtt), rtt);
  sample_rtt_ = std::min(sample_rtt_.value_or(rtt), rtt);
}

void UdpThrottleProbe::handle_filler_done(Instant now) {
  if (state_ == State::kFilling) enter(State::kVerifying, now + 3s + rtt_multiple(30));
}

void UdpThrottleProbe::handle_closed() {
  if (state_ == State::kTcpPreferred) enter(State::kMonitoring, {});
  if (state_ > State::kDialing) deadline_ = {};
}

void UdpThrottleProbe::expire(Instant now) {
  if (state_ == State::kTcpPreferred) return enter(State::kMonitoring, now);
  const bool is_our_leg = state_ == State::kLocating && padded_acked_ < 0.97 * padded_sent_;
  if (is_our_leg) {
    enter(State::kDialing, now + kDialTimeout);
  } else {
    fail(now);
  }
}

void UdpThrottleProbe::fail(Instant now) {
  DirectionState& direction = directions_[direction_];
  if (udp_.is_paced) direction.backoff = std::max(direction.backoff, 2 * kPacedHoldoff);
  direction.backoff_until =
      now + std::exchange(direction.backoff, std::min(4 * direction.backoff, kBackoffMax));
  direction.failed_at_rate = udp_.delivered;
  enter(State::kMonitoring, now);
}

void UdpThrottleProbe::enter(State state, Instant deadline) {
  state_ = state;
  deadline_ = deadline;
  if (state == State::kMonitoring) delayed_ = directions_[0].lossy = directions_[1].lossy = 0;
}

}  // namespace ginnel::tcp_fallback
