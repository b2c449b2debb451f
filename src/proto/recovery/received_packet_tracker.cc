#include "proto/recovery/received_packet_tracker.h"

#include <algorithm>

#include "proto/recovery/tunables.h"

namespace ginnel::recovery {

bool ReceivedPacketTracker::add(Instant now, std::uint32_t truncated) {
  const PacketNumber largest = range_count_ == 0 ? 0 : ranges_[0].last;
  const PacketNumber number = decode_packet_number(truncated, largest);
  if (number + kRestartThreshold < largest) range_count_ = 0;  // the peer restarted its numbering
  const bool is_largest = range_count_ == 0 || number > largest;
  if (!insert(number)) return false;
  if (is_largest) largest_received_at_ = now;
  // The delay counts from the last ACK, so the first packet after a pause is acknowledged at once.
  if (!ack_deadline_) ack_deadline_ = std::max(now, last_ack_at_ + kMaxAckDelay);
  if (unacked_ < kTunables.recovery.ack_threshold) {
    ++unacked_;
    if (unacked_ == kTunables.recovery.ack_threshold) ack_deadline_ = now;
  }
  return true;
}

// Packets arrive nearly in order, so the linear search ends early.
bool ReceivedPacketTracker::insert(PacketNumber number) {
  std::size_t index = 0;
  while (index < range_count_ && ranges_[index].first > number + 1) ++index;
  if (index == range_count_ || ranges_[index].last + 1 < number) {  // starts a new range
    if (index == ranges_.size()) return true;                       // too old to track
    range_count_ = std::min(range_count_ + 1, ranges_.size());
    std::copy_backward(ranges_.begin() + static_cast<std::ptrdiff_t>(index),
                       ranges_.begin() + static_cast<std::ptrdiff_t>(range_count_ - 1),
                       ranges_.begin() + static_cast<std::ptrdiff_t>(range_count_));
    ranges_[index] = {number, number};
    return true;
  }
  Range& range = ranges_[index];
  if (range.first <= number && number <= range.last) return false;
  range.repeats_left = kTunables.recovery.range_repeats;
  if (number == range.last + 1) {
    range.last = number;
    return true;
  }
  range.first = number;
  if (index + 1 < range_count_ && ranges_[index + 1].last + 1 == number) {
    range.first = ranges_[index + 1].first;
    erase(index + 1);
  }
  return true;
}

void ReceivedPacketTracker::erase(std::size_t index) {
  std::copy(ranges_.begin() + static_cast<std::ptrdiff_t>(index + 1),
            ranges_.begin() + static_cast<std::ptrdiff_t>(range_count_),
            ranges_.begin() + static_cast<std::ptrdiff_t>(index));
  --range_count_;
}

void ReceivedPacketTracker::add_feedback(std::uint32_t item) {
  feedback_[feedback_next_++ % feedback_.size()] = {item, kTunables.recovery.feedback_repeats};
}

void ReceivedPacketTracker::write_feedback(AckFrame& ack) {
  for (Feedback& item : feedback_) {
    if (item.repeats_left == 0) continue;
    --item.repeats_left;
    ack.feedback[ack.feedback_count++] = item.value;
  }
}

std::size_t ReceivedPacketTracker::write_ack(Instant now, Bytes out) {
  if (!ack_deadline_) return 0;
  AckFrame ack;
  ack.largest_acked = static_cast<std::uint32_t>(ranges_[0].last);
  ack.ack_delay = static_cast<std::uint16_t>(std::clamp<std::int64_t>(
      (now - largest_received_at_) / AckFrame::kAckDelayUnit, 0, UINT16_MAX));
  ack.range_count = 0;
  std::size_t count = range_count_;
  while (count > 1 && ranges_[count - 1].repeats_left == 0) --count;
  for (std::size_t i = 0; i < count; ++i) {
    ranges_[i].repeats_left = std::max(ranges_[i].repeats_left - 1, 0);
    const PacketNumber length = ranges_[i].last - ranges_[i].first + 1;
    const PacketNumber gap = i + 1 < count ? ranges_[i].first - ranges_[i + 1].last - 1 : 1;
    AckFrame::Range& range = ack.ranges[ack.range_count++];
    range.length =
        static_cast<std::uint32_t>(std::min<PacketNumber>(length, AckFrame::kRangeLengthMax));
    if (length > AckFrame::kRangeLengthMax || gap > AckFrame::kRangeLengthMax) break;
    range.gap = static_cast<std::uint32_t>(gap);
  }
  write_feedback(ack);
  const std::size_t size = ack.write(out);
  if (size == 0) return 0;
  ack_deadline_.reset();
  last_ack_at_ = now;
  unacked_ = 0;
  return size;
}

}  // namespace ginnel::recovery
