#include "proto/kcp/kcpgo/segment_pacer.h"

#include <algorithm>

#include "proto/kcp/clock.h"

namespace ginnel::kcpgo {
namespace {

// A flow with so few unacknowledged bytes cannot build a queue, and may bypass the pacing delay.
constexpr std::size_t kSparseFlowBytes = 16 << 10;
// Bounds on the gap length that is attributed to lost ACK datagrams.
constexpr std::uint32_t kGapMin = 4;
constexpr std::uint32_t kGapSpans = 3;

}  // namespace

bool SegmentPacer::may_send(Instant now, std::size_t unacked_bytes) const {
  return path_.may_send(now) || path_.wants_probe() ||
         (unacked_bytes < kSparseFlowBytes && path_.may_send_urgent(now));
}

void SegmentPacer::on_sent(Instant now, ConstBytes segments, std::size_t bytes, bool has_more) {
  const recovery::PacketNumber number = path_.next_number();
  bool has_data = false;
  Reader reader(segments);
  while (reader.remaining() >= kcp::kHeaderBytes) {
    const auto segment = kcp::parse_segment(reader);
    if (!segment) break;
    if (segment->cmd != kcp::Cmd::kPush) continue;
    has_data = true;
    const bool is_first = segment->sn >= end_;
    if (is_first) end_ = segment->sn + 1;
    last_.reserve(una_, static_cast<std::size_t>(end_ - una_));
    last_.at(segment->sn) = {static_cast<std::uint32_t>(number), true, is_first, now};
  }
  if (has_data) path_.on_packet_sent(now, bytes, !has_more);
}

void SegmentPacer::on_received(Instant now, ConstBytes segments) {
  lowest_ = highest_ = 0;
  Reader reader(segments);
  while (reader.remaining() >= kcp::kHeaderBytes) {
    const auto segment = kcp::parse_segment(reader);
    if (!segment) break;
    if (segment->cmd == kcp::Cmd::kAck && segment->sn >= una_ && segment->sn < end_) {
      Transmission& last = last_.at(segment->sn);
      // Ignore ACKs of earlier transmissions, which the pacer has already declared lost.
      if (kcp::to_timestamp(last.sent_at) == segment->ts) mark_acked(now, last);
      last.in_flight = false;
    }
    advance_una(now, segment->una);
  }
  infer_lost_acks(now);
  std::array<std::byte, recovery::AckFrame::kBytesMax> ack_frame;
  const std::size_t size = path_.write_ack(now, ack_frame);
  if (size > 0) static_cast<void>(path_.handle_ack(now, ConstBytes(ack_frame).first(size)));
  discard_outcomes();
}

// Credits only recent first transmissions. An older segment had its ACK lost and would give a bogus
// sample, and for a retransmitted one una is ambiguous.
void SegmentPacer::advance_una(Instant now, kcp::Sn una) {
  if (una.value() - una_.value() > end_.value() - una_.value()) return;
  const Nanoseconds recent = path_.smoothed_rtt() * 3 / 2;
  for (; una_ != una; ++una_) {
    Transmission& last = last_.at(una_);
    if (last.is_first && now - last.sent_at <= recent) mark_acked(now, last);
    last.in_flight = false;
  }
}

void SegmentPacer::mark_acked(Instant now, Transmission& transmission) {
  if (!transmission.in_flight) return;
  const std::uint32_t number = transmission.number;
  static_cast<void>(path_.on_packet_received(now, number));
  lowest_ = lowest_ == 0 ? number : std::min(lowest_, number);
  highest_ = std::max(highest_, number);
}

// ikcp.c batches several milliseconds of ACKs into one datagram and never repeats them. Losing it
// leaves a gap of about one batch between two batches. Data loss rarely has that pattern, so treat
// such a gap as delivered.
void SegmentPacer::infer_lost_acks(Instant now) {
  if (lowest_ == 0) return;
  const std::uint32_t span = highest_ - lowest_ + 1;
  const std::uint32_t gap = lowest_ > largest_acked_ ? lowest_ - largest_acked_ - 1 : 0;
  span_ = std::max(span, span_ - span_ / 8);
  if (largest_acked_ > 0 && gap >= kGapMin && gap <= kGapSpans * span_) {
    for (std::uint32_t i = 1; i <= gap; ++i)
      static_cast<void>(path_.on_packet_received(now, largest_acked_ + i));
  }
  largest_acked_ = std::max(largest_acked_, highest_);
}

void SegmentPacer::handle_timeout(Instant now) {
  path_.handle_timeout(now);
  discard_outcomes();
}

// Discards the pacer's packet outcomes, because Kcp does its own loss detection.
void SegmentPacer::discard_outcomes() {
  while (path_.poll_outcome()) {
  }
}

}  // namespace ginnel::kcpgo
