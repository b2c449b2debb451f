// Send side of Channels: frame scheduling and packet outcomes.
#include <algorithm>

#include "node/messaging/channels/channels.h"

namespace ginnel::node {

using wire::FrameType;

// Priority order: window updates, the control stream, sparse streams, bulk streams.
std::size_t Channels::poll_frame(Instant now, Packet& packet, Bytes buffer) {
  if (packet.is_probe && !packet.needs_number && !has_unsent()) repeat_latest();
  if (nothing_to_send_ || !packet.permit.allows_urgent) return 0;
  if (in_flight_.size() >= kSegmentsInFlightMax) return 0;
  frame_bytes_max_ = std::max(frame_bytes_max_, static_cast<std::uint16_t>(packet.frame_bytes));
  std::size_t size = poll_window_updates(now, packet, buffer);
  if (size == 0) size = poll_data(now, packet, buffer);
  if (size > 0) packet.has_more = has_unsent();
  cached_timeout_.reset();
  nothing_to_send_ = size == 0 && packet.permit.allows_bulk && buffer.size() >= frame_bytes_max_;
  return size;
}

std::size_t Channels::poll_window_updates(Instant now, Packet& packet, Bytes buffer) {
  std::size_t size =
      control_ ? write_frame(now, packet, control_->in.kcp(), FrameType::kKcpWindow, buffer) : 0;
  for (auto kcp_stream = in_.begin(); size == 0 && kcp_stream != in_.end(); ++kcp_stream)
    size = write_frame(now, packet, kcp_stream->second->kcp(), FrameType::kKcpWindow, buffer);
  return size;
}

std::size_t Channels::poll_data(Instant now, Packet& packet, Bytes buffer) {
  std::size_t size = control_ ? poll_stream(now, packet, control_->out, buffer) : 0;
  const bool bulk_first = (frames_sent_ + 1) % kBulkFrameInterval == 0;
  if (size == 0) size = poll_streams(now, packet, buffer, bulk_first);
  if (size == 0) size = poll_streams(now, packet, buffer, !bulk_first);
  return size;
}

// Polls either the bulk or the sparse streams in round-robin order.
std::size_t Channels::poll_streams(Instant now, Packet& packet, Bytes buffer, bool bulk) {
  std::uint32_t& last_served = last_served_[bulk ? 1 : 0];
  auto next = out_.upper_bound(last_served);
  for (std::size_t i = 0; i < out_.size(); ++i, ++next) {
    if (next == out_.end()) next = out_.begin();
    if (next->second->is_bulk() != bulk) continue;
    if (const auto n = poll_stream(now, packet, *next->second, buffer)) {
      last_served = next->first;
      ++frames_sent_;
      return n;
    }
  }
  return 0;
}

std::size_t Channels::poll_stream(Instant now, Packet& packet, KcpSendStream& kcp_stream,
                                  Bytes buffer) {
  if (kcp_stream.is_bulk() && !packet.permit.allows_bulk) return 0;
  kcp_stream.set_bdp(packet.permit.bdp_bytes, packet.permit.is_lossy);
  if (kcp_stream.number() != wire::kControlKcpStream)
    kcp_stream.set_bulk_packet_bytes(packet.frame_bytes - kFramePrefixBytes);
  return write_frame(now, packet, kcp_stream.kcp(), FrameType::kKcp, buffer);
}

std::size_t Channels::write_frame(Instant now, Packet& packet, const LazyKcp& kcp, FrameType type,
                                  Bytes buffer) {
  if (!kcp.active() || buffer.size() <= kFramePrefixBytes) return 0;
  const auto written = kcp.active()->poll_transmit(now, buffer.subspan(kFramePrefixBytes));
  if (!written) return 0;
  Writer(buffer)
      .u8(static_cast<std::uint8_t>(type))
      .u16le(static_cast<std::uint16_t>(kEpochBytes + written->size))
      .u16le(low16(options_.own_epoch))
      .u16le(low16(options_.peer_epoch));
  for (Reader segments(buffer.subspan(kFramePrefixBytes, written->size));
       segments.remaining() > 0;) {
    const kcp::Segment segment = kcp::parse_segment(segments).value();
    in_flight_.emplace_hint(in_flight_.end(), packet.number,
                            SentSegment{segment.conv.value(), segment.cmd, segment.sn});
  }
  packet.needs_number = true;
  return kFramePrefixBytes + written->size;
}

bool Channels::has_unsent() const {
  const auto has_data = [](const LazyKcp& kcp) {
    return kcp.active() && kcp.active()->has_data_to_send();
  };
  return (control_ && has_data(control_->out.kcp())) ||
         std::ranges::any_of(out_,
                             [&](const auto& entry) { return has_data(entry.second->kcp()); });
}

bool Channels::handle_outcome(Instant now, const recovery::PacketOutcome& outcome) {
  const auto [first, last] = in_flight_.equal_range(outcome.number);
  if (first == last) return false;
  for (auto it = first; it != last; ++it) handle_segment_outcome(it->second, outcome.is_lost);
  in_flight_.erase(first, last);
  if (now >= next_shrink_) shrink_buffers(now);
  return true;
}

std::vector<recovery::PacketNumber> Channels::packets_in_flight(std::uint64_t kcp_stream) const {
  std::vector<recovery::PacketNumber> out;
  for (const auto& [number, segment] : in_flight_) {
    if (segment.kcp_stream == kcp_stream && segment.cmd == kcp::Cmd::kPush) out.push_back(number);
  }
  return out;
}

void Channels::declare_all_lost(Instant now) {
  while (!in_flight_.empty())
    handle_outcome(now, {.number = in_flight_.begin()->first, .is_lost = true});
}

// The packet stays in flight, since it may only be late.
void Channels::repeat_latest() {
  if (in_flight_.empty()) return;
  for (auto it = in_flight_.lower_bound(in_flight_.rbegin()->first); it != in_flight_.end(); ++it)
    handle_segment_outcome(it->second, true);
}

void Channels::handle_segment_outcome(const SentSegment& segment, bool is_lost) {
  invalidate_caches();
  if (segment.cmd == kcp::Cmd::kPush) {
    KcpSendStream* kcp_stream = find_outgoing(segment.kcp_stream);
    if (!kcp_stream || !kcp_stream->kcp().active()) return;
    kcp_stream->kcp().active()->handle_outcome(segment.cmd, segment.sn, is_lost);
    if (!is_lost) after_ack(*kcp_stream);
  } else if (segment.cmd == kcp::Cmd::kWins && is_lost) {
    const auto advertise = [&](auto& kcp_stream) {
      kcp_stream.kcp().activate().handle_outcome(segment.cmd, segment.sn, true);
      kcp_stream.update_window();
    };
    if (segment.kcp_stream == wire::kControlKcpStream) return advertise(control().in);
    if (const auto found = in_.find(segment.kcp_stream); found != in_.end())
      advertise(*found->second);
  }
}

}  // namespace ginnel::node
