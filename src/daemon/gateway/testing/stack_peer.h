// Plays the other end of a TcpStack's connections with handmade packets.
#pragma once
#include "daemon/gateway/tcp_stack.h"
#include "dataplane/testing/packets.h"

namespace ginnel::gateway::testing {

inline constexpr Address kOwnAddress = Address::v4(10, 66, 0, 1);
inline constexpr Address kPeerAddress = Address::v4(10, 66, 0, 2);
inline constexpr std::uint16_t kServedPort = 80;
inline constexpr std::uint8_t kFin = 1, kSyn = 2, kRst = 4, kAck = 16;

struct Segment {
  Endpoint from{kPeerAddress, 40000};
  Endpoint to{kOwnAddress, kServedPort};
  std::uint8_t flags = kAck;
  std::uint32_t sequence = 0;
  std::uint32_t acknowledged = 0;
  std::uint16_t window = UINT16_MAX;
  std::uint16_t mss = 0;  // 0 omits the option
  std::size_t payload_bytes = 0;

  ByteVector packet() const {
    ByteVector out((mss ? 44 : 40) + payload_bytes);
    Writer writer(out);
    for (const std::uint32_t word :
         {0x45000000u, 0u, 0x40060000u, from.address.v4_value(), to.address.v4_value()})
      writer.u32be(word);
    writer.u16be(from.port);
    writer.u16be(to.port);
    writer.u32be(sequence);
    writer.u32be(acknowledged);
    writer.u8(mss ? 0x60 : 0x50);
    writer.u8(flags);
    writer.u16be(window);
    writer.u32be(0);
    if (mss) writer.u32be(0x02040000u | mss);
    dataplane::testing::fix_lengths_and_checksums(out);
    return out;
  }
};

class StackPeer {
 public:
  StackPeer() {
    stack.set_addresses({kOwnAddress, *Address::parse("fd00::1")});
    stack.set_listening_ports({kServedPort});
  }

  void inject(ByteVector packet) {
    packet.insert(packet.begin(), dataplane::kVnetHeaderBytes, std::byte{0});
    if (const auto parsed = dataplane::TunPacket::parse(packet)) stack.handle_packet(*parsed);
  }
  // Returns the flags and sequence numbers of the last segment that the stack has sent.
  std::optional<Segment> last_sent() {
    stack.flush_acks();
    std::optional<Segment> out;
    while (const auto packet = stack.poll_packet()) {
      if (packet->size() < 40) continue;
      out = Segment{.flags = std::to_integer<std::uint8_t>((*packet)[33]),
                    .sequence = dataplane::u32be_at(*packet, 24),
                    .acknowledged = dataplane::u32be_at(*packet, 28)};
    }
    return out;
  }
  std::optional<Segment> exchange(const Segment& segment) {
    inject(segment.packet());
    return last_sent();
  }
  // Completes a handshake, and sets `next` up as the following segment.
  std::unique_ptr<Connection> establish(Segment& next) {
    next.acknowledged =
        exchange({.from = next.from, .flags = kSyn, .mss = 1200}).value().sequence + 1;
    next.sequence = 1;
    exchange(next);
    return stack.poll_accepted().value().connection;
  }

  TcpStack stack{Rng::from_seed(1)};
};

}  // namespace ginnel::gateway::testing
