// Send side of Channels: frame scheduling and packet outcomes.
#include <algorithm>

#include "base/timers.h"
#include "node/channels/channels.h"
#include "node/channels/tail_fec.h"

namespace ginnel::node {

using wire::FrameType;

std::size_t Channels::poll_frame(Instant now, Packet& packet, Bytes buffer) {
  if (packet.permit.min_rtt > 0ns)
    rtt_ms_ = static_cast<std::uint16_t>(std::min(packet.permit.min_rtt, kWindowRttMax) / 1ms);
  if (packet.is_probe && !packet.needs_number && !has_unsent()) repeat_latest(now);
  if (nothing_to_send_ || !packet.permit.allows_urgent) return 0;
  if (in_flight_.size() >= kSegmentsInFlightMax) return 0;
  frame_bytes_max_ = std::max(frame_bytes_max_, static_cast<std::uint16_t>(packet.frame_bytes));
  Writer out(buffer.subspan(std::min(buffer.size(), kFramePrefixBytes)));
  const auto segment = poll_segment(now, packet, out);
  if (!segment && !poll_repair(packet, out)) {
    // A packet that was restricted or nearly full does not show that nothing is waiting.
    nothing_to_send_ =
        !packet.is_control_only && packet.permit.allows_bulk && buffer.size() >= frame_bytes_max_;
    return 0;
  }
  if (segment) {
    in_flight_.add({packet.number, segment->conv.value(), segment->sn, segment->cmd});
    protect(now, packet.tail_fec, *segment, buffer.subspan(kFramePrefixBytes, out.size()));
  }
  const bool is_window = segment && segment->cmd == kcp::Cmd::kWins;
  const FrameType type = is_window ? FrameType::kKcpWindow : FrameType::kKcp;
  Writer(buffer)
      .u8(static_cast<std::uint8_t>(type))
      .u16le(static_cast<std::uint16_t>(kEpochBytes + out.size()))
      .u16le(low16(options_.own_epoch))
      .u16le(low16(options_.peer_epoch));
  packet.needs_number = true;
  packet.has_more = !packet.is_control_only && has_unsent();
  return kFramePrefixBytes + out.size();
}

// Marks the segment in `encoded` if repairs will cover it.
void Channels::protect(Instant now, const TailFecPolicy& policy, kcp::Segment segment,
                       Bytes encoded) {
  if (policy.loss == 0 || segment.cmd != kcp::Cmd::kPush) return;
  const KcpSendStream& kcp_stream = *find_outgoing(segment.conv.value());
  if (!kcp_stream.key().is_stream()) return;
  segment.payload = encoded.subspan(kcp::kHeaderBytes);
  TailFec* const fec =
      TailFec::can_start_flight(kcp_stream, segment) ? use_tail_fec() : tail_fec_.get();
  if (!fec || !fec->protect(now, policy, kcp_stream, segment)) return;
  segment.frg = kProtectedFrg;
  Writer header(encoded);
  kcp::write_header(header, segment, segment.payload.size());
}

// Repairs use only what the congestion window and all streams leave, so they displace no data.
bool Channels::poll_repair(const Packet& packet, Writer& out) {
  if (!tail_fec_ || !packet.permit.allows_bulk || packet.is_control_only || packet.is_probe)
    return false;
  return !has_unsent() && tail_fec_->write_repair(out);
}

// Priority order: window updates, the control streams, sparse streams, bulk streams.
std::optional<kcp::Segment> Channels::poll_segment(Instant now, const Packet& packet, Writer& out) {
  for (const auto& control : controls_) {
    if (!control) continue;
    if (auto segment = control->in.poll_segment(out)) return segment;
  }
  if (owes_window_.size() > 0) {
    const std::uint32_t number = *owes_window_.begin();
    if (auto segment = in_.at(number)->poll_segment(out)) {
      owes_window_.erase(number);
      return segment;
    }
  }
  for (const auto& control : controls_) {
    if (!control || (control->out.is_bulk() && !packet.permit.allows_bulk)) continue;
    if (auto segment = control->out.poll_segment(now, kBaseKcpPacketBytes, out)) return segment;
  }
  const bool bulk_first = (frames_sent_ + 1) % kBulkFrameInterval == 0;
  if (auto segment = poll_streams(now, packet, out, bulk_first)) return segment;
  return poll_streams(now, packet, out, !bulk_first);
}

// Polls either the bulk or the sparse streams in round-robin order.
std::optional<kcp::Segment> Channels::poll_streams(Instant now, const Packet& packet, Writer& out,
                                                   bool bulk) {
  if (bulk && !packet.permit.allows_bulk) return std::nullopt;
  // Sparse streams use small packets, so that an undetected MTU drop does not stall them. So do
  // probes, whose ACK then reveals the lost flight.
  const std::size_t packet_bytes =
      bulk && !packet.is_probe ? packet.frame_bytes - kFramePrefixBytes : kBaseKcpPacketBytes;
  std::uint32_t& last_served = last_served_[bulk ? 1 : 0];
  std::uint32_t number = last_served;
  std::size_t misfits = 0;
  // In a packet that is nearly full, the search for a segment that fits is cut short.
  for (std::size_t left = sendable_.size(); left > 0 && misfits < kChannelsMax; --left) {
    const auto next = std::ranges::upper_bound(sendable_, number);
    number = next == sendable_.end() ? *sendable_.begin() : *next;
    KcpSendStream& kcp_stream = *out_.at(number);
    if (kcp_stream.is_bulk() != bulk) continue;
    if (packet.is_control_only && !kcp_stream.key().is_kv()) continue;
    kcp_stream.set_bdp(now, packet.permit.bdp_bytes, packet.permit.is_lossy);
    const auto segment = kcp_stream.poll_segment(now, packet_bytes, out);
    probe_at_ = earlier(probe_at_, kcp_stream.next_timeout());
    if (!kcp_stream.needs_poll()) {
      sendable_.erase(number);
    } else if (!segment) {
      ++misfits;
    }
    if (segment) {
      last_served = number;
      ++frames_sent_;
      return segment;
    }
  }
  return std::nullopt;
}

bool Channels::has_unsent() const {
  const auto has_data = [](const auto& control) {
    return control && control->out.has_data_to_send();
  };
  return std::ranges::any_of(controls_, has_data) ||
         std::ranges::any_of(
             sendable_, [&](std::uint32_t number) { return out_.at(number)->has_data_to_send(); });
}

bool Channels::handle_outcome(Instant now, const recovery::PacketOutcome& outcome) {
  return in_flight_.remove(outcome.number, [&](const SentSegment& segment) {
    handle_segment_outcome(now, segment, outcome.is_lost);
  });
}

void Channels::declare_all_lost(Instant now) {
  while (in_flight_.size() > 0)
    handle_outcome(now, {.number = in_flight_.latest(), .is_lost = true});
}

// Gives a probe something to carry, by sending the newest packet's segments again. That packet
// stays in flight, since it may only be late.
void Channels::repeat_latest(Instant now) {
  if (in_flight_.size() == 0) return;
  in_flight_.for_each(in_flight_.latest(), [&](const SentSegment& segment) {
    handle_segment_outcome(now, segment, true);
  });
}

void Channels::handle_segment_outcome(Instant now, const SentSegment& segment, bool is_lost) {
  invalidate_caches();
  if (segment.cmd == kcp::Cmd::kPush) {
    KcpSendStream* kcp_stream = find_outgoing(segment.kcp_stream);
    if (!kcp_stream) return;
    const std::size_t outstanding_before = kcp_stream->outstanding();
    kcp_stream->handle_outcome(segment.sn, is_lost);
    track(*kcp_stream, outstanding_before);
    if (is_lost) return;
    kcp_stream->record_progress(now);
    after_ack(*kcp_stream);
  } else if (segment.cmd == kcp::Cmd::kWins && is_lost) {
    if (wire::is_control_stream(segment.kcp_stream))
      return control(segment.kcp_stream).in.request_window_update();
    if (const auto found = in_.find(segment.kcp_stream); found != in_.end()) {
      found->second->request_window_update();
      track(*found->second);
    }
  }
}

}  // namespace ginnel::node
