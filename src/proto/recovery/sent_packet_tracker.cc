#include "proto/recovery/sent_packet_tracker.h"

#include "base/assert.h"
#include "proto/recovery/tunables.h"

namespace ginnel::recovery {
namespace {

constexpr std::size_t kRingMin = 8;
constexpr double kRateMax = 1e10;  // bytes per second; bounds forged ACKs

}  // namespace

void SentPacketTracker::on_packet_sent(Instant now, std::size_t bytes_in_flight,
                                       bool is_app_limited, std::uint8_t mark) {
  GINNEL_ASSERT(!is_full() && bytes_in_flight <= UINT16_MAX);
  if (next_number_ - oldest_ >= packets_.size()) grow();
  if (bytes_in_flight_ == 0)
    first_sent_at_ = delivered_at_ = now;  // start a new interval after idle
  // Samples are app-limited until everything now in flight is delivered.
  if (is_app_limited) app_limited_until_ = delivered_ + bytes_in_flight_ + bytes_in_flight;
  at(next_number_++) = {.sent_at = now,
                        .first_sent_at = first_sent_at_,
                        .delivered_at = delivered_at_,
                        .delivered = delivered_,
                        .lost = lost_,
                        .bytes_in_flight = static_cast<std::uint16_t>(bytes_in_flight),
                        .mark = mark,
                        .is_app_limited = delivered_ < app_limited_until_,
                        .in_flight = true};
  bytes_in_flight_ += bytes_in_flight;
  last_sent_ = now;
}

void SentPacketTracker::grow() {
  std::vector<Packet> larger(std::max(kRingMin, packets_.size() * 2));
  for (PacketNumber n = oldest_; n < next_number_; ++n)
    larger[static_cast<std::size_t>(n & (larger.size() - 1))] = at(n);
  packets_ = std::move(larger);
}

bool SentPacketTracker::is_valid_ack(const AckFrame& ack) const {
  const PacketNumber largest_acked = decode_packet_number(ack.largest_acked, next_number_ - 1);
  return largest_acked > 0 && largest_acked < next_number_;
}

RateSample SentPacketTracker::on_ack(Instant now, const AckFrame& ack) {
  const PacketNumber largest_acked = decode_packet_number(ack.largest_acked, next_number_ - 1);
  GINNEL_ASSERT(is_valid_ack(ack));
  detect_spurious_losses(ack, largest_acked);
  PacketNumber last = largest_acked;
  std::optional<Packet> newest;
  const std::uint64_t delivered_before = delivered_;
  for (std::size_t i = 0; i < ack.range_count && last >= oldest_; ++i) {
    const AckFrame::Range& range = ack.ranges[i];
    const PacketNumber first = last >= range.length ? last - range.length + 1 : 1;
    ack_range(now, std::max(first, oldest_), last, newest);
    if (first <= range.gap) break;
    last = first - 1 - range.gap;
  }
  if (!newest) return RateSample{};
  const bool is_new_largest = largest_acked > largest_acked_;
  largest_acked_ = std::max(largest_acked_, largest_acked);
  detect_losses(now);
  RateSample out = make_sample(
      now, *newest, is_new_largest ? ack.ack_delay * AckFrame::kAckDelayUnit : Nanoseconds(-1));
  out.newly_acked = static_cast<std::size_t>(delivered_ - delivered_before);
  return out;
}

// ACK frames repeat their ranges, so skip over packets that are already resolved.
void SentPacketTracker::ack_range(Instant now, PacketNumber first, PacketNumber last,
                                  std::optional<Packet>& newest) {
  for (PacketNumber n = last; n >= first; ++steps_) {
    Packet& packet = at(n);
    if (packet.in_flight) {
      if (!newest) newest = packet;
      delivered_ += packet.bytes_in_flight;
      delivered_at_ = now;
      resolve(n, false);
    }
    const std::uint16_t skipped = packet.resolved_before;
    packet.resolved_before = std::max(skipped, static_cast<std::uint16_t>(n - first));
    n -= skipped + PacketNumber{1};
  }
}

void SentPacketTracker::resolve(PacketNumber number, bool is_lost) {
  Packet& packet = at(number);
  packet.in_flight = false;
  bytes_in_flight_ -= packet.bytes_in_flight;
  if (is_lost) lost_ += packet.bytes_in_flight;
  outcomes_.push_back({.number = number, .is_lost = is_lost, .mark = packet.mark});
}

// A negative `ack_delay` means that the largest acknowledged packet is not new, so there is no RTT
// sample.
RateSample SentPacketTracker::make_sample(Instant now, const Packet& largest_acked,
                                          Nanoseconds ack_delay) {
  RateSample out;
  out.is_round_start = largest_acked.delivered >= round_ends_at_;
  if (out.is_round_start) round_ends_at_ = delivered_;
  first_sent_at_ = largest_acked.sent_at;
  if (ack_delay >= 0ns) {
    out.rtt = std::max(now - largest_acked.sent_at - ack_delay, Nanoseconds(1us));
    rtt_.add_sample(*out.rtt);
  }
  // Use the longer interval, so that neither send bursts nor ACK compression inflate the rate.
  const Nanoseconds interval = std::max(largest_acked.sent_at - largest_acked.first_sent_at,
                                        now - largest_acked.delivered_at);
  out.is_app_limited = largest_acked.is_app_limited;
  if (interval > 0ns) {
    const auto arrived = static_cast<double>(delivered_ - largest_acked.delivered);
    const auto lost = static_cast<double>(lost_ - largest_acked.lost);
    out.rate = std::min(arrived / to_seconds(interval), kRateMax);
    out.loss = lost / std::max(arrived + lost, 1.);
  }
  return out;
}

// Widens the reordering window when a packet declared lost is acknowledged.
void SentPacketTracker::detect_spurious_losses(const AckFrame& ack, PacketNumber largest_acked) {
  for (PacketNumber& lost : last_lost_) {
    if (lost == 0 || lost > largest_acked) continue;
    PacketNumber last = largest_acked;
    for (std::size_t i = 0; i < ack.range_count && last >= lost; ++i) {
      const AckFrame::Range& range = ack.ranges[i];
      if (last - lost < range.length) {
        lost = 0;
        ++spurious_losses_;
        reorder_window_ =
            std::min(std::max(reorder_window_ * 2, kTunables.recovery.reorder_window_min),
                     rtt_.smoothed_rtt());
        reordered_at_ = last_sent_;
        break;
      }
      if (last <= range.length + range.gap) break;
      last -= range.length + range.gap;
    }
  }
}

Nanoseconds SentPacketTracker::loss_delay() const {
  const Nanoseconds rtt = rtt_.conservative_rtt();
  return rtt + std::max(rtt / 8, kTunables.recovery.ack_slack) + reorder_window_;
}

void SentPacketTracker::detect_losses(Instant now) {
  // RFC 8985 section 6.2. The window may have grown while a pause inflated the RTT.
  reorder_window_ = std::min(reorder_window_, rtt_.smoothed_rtt());
  if (reorder_window_ > 0ns && now - reordered_at_ > kTunables.recovery.reorder_half_life) {
    reorder_window_ =
        reorder_window_ < kTunables.recovery.reorder_window_min ? 0ns : reorder_window_ / 2;
    reordered_at_ = now;
  }
  // Packets above the largest acknowledged one are never declared lost, however old they are. A
  // radio link that has paused will still deliver them.
  for (; oldest_ < largest_acked_; ++oldest_) {
    const Packet& packet = at(oldest_);
    if (!packet.in_flight) continue;
    // At a high rate, three packets pass in microseconds. On a path that reorders, the later packet
    // must therefore also have been sent a whole reordering window later.
    const bool exceeds_threshold =
        largest_acked_ - oldest_ >= kTunables.recovery.packet_threshold &&
        at(largest_acked_).sent_at - packet.sent_at >= reorder_window_;
    if (!exceeds_threshold && now - packet.sent_at < loss_delay()) return;
    last_lost_[static_cast<std::size_t>(packets_lost_++ % last_lost_.size())] = oldest_;
    resolve(oldest_, true);
  }
  while (oldest_ < next_number_ && !at(oldest_).in_flight) ++oldest_;
}

std::optional<Instant> SentPacketTracker::loss_time() const {
  if (oldest_ >= largest_acked_) return std::nullopt;
  return packet(oldest_).sent_at + loss_delay();
}

void SentPacketTracker::declare_all_lost() {
  for (; oldest_ < next_number_; ++oldest_) {
    if (at(oldest_).in_flight) resolve(oldest_, true);
  }
  last_lost_ = {};
  reorder_window_ = 0ns;
  rtt_ = RttEstimator();
  largest_acked_ = next_number_ - 1;
}

std::optional<PacketOutcome> SentPacketTracker::poll_outcome() {
  if (outcomes_read_ == outcomes_.size()) {
    outcomes_.clear();
    outcomes_read_ = outcomes_seen_ = 0;
    return std::nullopt;
  }
  return outcomes_[outcomes_read_++];
}

std::span<const PacketOutcome> SentPacketTracker::take_new_outcomes() {
  const auto out = std::span<const PacketOutcome>(outcomes_).subspan(outcomes_seen_);
  outcomes_seen_ = outcomes_.size();
  return out;
}

}  // namespace ginnel::recovery
