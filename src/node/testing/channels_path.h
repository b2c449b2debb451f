// Carries Channels over a path transport as a node does, for tests that have no node.
#pragma once
#include "base/timers.h"
#include "node/channels/channels.h"
#include "proto/congestion/path_transport.h"

namespace ginnel::node {

class ChannelsPath {
 public:
  static constexpr std::size_t kPacketBytes = 1168;

  // Returns the plaintext of the next packet, or nothing.
  ByteVector poll(Instant now, Channels& channels) {
    transport.handle_timeout(now);
    while (const auto outcome = transport.poll_outcome()) channels.handle_outcome(now, *outcome);
    ByteVector out(kPacketBytes);
    if (const auto due = transport.next_ack(); due && *due <= now) {
      ByteVector ack(recovery::AckFrame::kBytesMax);
      ack.resize(transport.write_ack(now, ack));
      out.resize(wire::write_frame(wire::FrameType::kAck, ack, out));
      return out;
    }
    Channels::Packet packet{.number = transport.next_number(),
                            .permit = transport.permit(now),
                            .is_probe = transport.wants_data_in_probe()};
    const std::size_t size = channels.poll_frame(now, packet, Bytes(out).first(packet.frame_bytes));
    if (size == 0 && !transport.wants_probe()) return {};
    std::array<std::byte, 4> number{};
    Writer(number).u32le(static_cast<std::uint32_t>(packet.number));
    out.resize(size +
               wire::write_frame(wire::FrameType::kNumbered, number, Bytes(out).subspan(size)));
    transport.on_packet_sent(now, out.size(), !packet.has_more);
    return out;
  }

  // Ignores frames of other types.
  Result<void, Channels::Drop> handle_frame(Instant now, Channels& channels,
                                            const wire::Frame& frame) {
    using enum wire::FrameType;
    if (frame.type == kAck) (void)transport.handle_ack(now, frame.body);
    while (const auto outcome = transport.poll_outcome()) channels.handle_outcome(now, *outcome);
    if (frame.type == kNumbered && !std::exchange(has_dropped_, false))
      transport.on_packet_received(now, Reader(frame.body).u32le());
    if (frame.type != kKcp && frame.type != kKcpWindow) return {};
    const auto handled = channels.handle_kcp(now, frame.type, frame.body);
    has_dropped_ |= !handled && frame.type == kKcp;
    return handled;
  }

  std::optional<Instant> next_timeout(Instant now) const {
    return earlier(earlier(transport.next_timeout(), transport.next_ack()),
                   transport.may_send(now) ? std::nullopt : transport.next_send(now));
  }

  congestion::PathTransport transport;

 private:
  bool has_dropped_ = false;  // data of the current packet
};

}  // namespace ginnel::node
