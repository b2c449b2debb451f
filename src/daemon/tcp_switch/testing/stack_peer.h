// Plays the other end of a TcpStack's connections with handmade packets.
#pragma once
#include "daemon/tcp_switch/tcp_stack.h"
#include "dataplane/testing/packets.h"

namespace ginnel::tcp_switch::testing {

inline constexpr Address kOwnAddress = Address::v4(10, 66, 0, 1);
inline constexpr Address kPeerAddress = Address::v4(10, 66, 0, 2);
inline const Address kOwnAddress6 = *Address::parse("fd00::1");
inline const Address kPeerAddress6 = *Address::parse("fd00::2");
inline constexpr std::uint16_t kServedPort = 80, kSourcePort = 50000;
inline constexpr std::uint8_t kFin = 1, kSyn = 2, kRst = 4, kAck = 16;

// Returns up to 64 KiB of a pattern in which each byte depends only on its sequence number.
inline ConstBytes stream_bytes(std::uint32_t sequence, std::size_t size) {
  static const ByteVector kPattern = [] {
    ByteVector out(2 << 16);
    for (std::size_t i = 0; i < out.size(); ++i) out[i] = static_cast<std::byte>(i ^ i >> 8);
    return out;
  }();
  return ConstBytes(kPattern).subspan(sequence & 0xffff, size);
}

struct Segment {
  Endpoint from{kPeerAddress, 40000};
  Endpoint to{kOwnAddress, kServedPort};
  std::uint8_t flags = kAck;
  std::uint32_t sequence = 0;
  std::uint32_t acknowledged = 0;
  std::uint16_t window = UINT16_MAX;
  std::uint16_t mss = 0;  // 0 omits the option
  std::size_t payload_bytes = 0;
  ByteVector options;  // follow the MSS option; a multiple of 4 bytes

  ByteVector packet() const {
    const bool is_v4 = from.address.is_v4();
    const std::size_t header_bytes = (mss ? 24 : 20) + options.size();
    ByteVector out((is_v4 ? 20 : 40) + header_bytes + payload_bytes);
    Writer writer(out);
    if (is_v4) {
      writer.u32be(0x45000000).u32be(0).u32be(0x40060000);
    } else {
      writer.u32be(0x60000000).u32be(0x0640);
    }
    writer.put(from.address.wire()).put(to.address.wire());
    writer.u16be(from.port).u16be(to.port).u32be(sequence).u32be(acknowledged);
    writer.u8(static_cast<std::uint8_t>(header_bytes << 2)).u8(flags).u16be(window).u32be(0);
    if (mss) writer.u32be(0x02040000u | mss);
    writer.put(options).put(stream_bytes(sequence, payload_bytes));
    dataplane::testing::fix_lengths_and_checksums(out);
    return out;
  }
};

class StackPeer {
 public:
  explicit StackPeer(TcpStack::Mode mode = TcpStack::Mode::kHost)
      : stack(Rng::from_seed(1), drops, mode) {
    if (mode == TcpStack::Mode::kTransparent) return;
    stack.set_addresses({kOwnAddress, kOwnAddress6});
    stack.set_listening_ports({kServedPort});
  }

  void inject(ByteVector packet) {
    packet.insert(packet.begin(), dataplane::kVnetHeaderBytes, std::byte{0});
    if (const auto parsed = dataplane::TunPacket::parse(packet)) stack.handle_packet(*parsed);
  }
  void inject_coalesced(const Segment& segment, std::size_t gso_size) {
    const ByteVector read = dataplane::testing::as_tun_read(segment.packet(), gso_size);
    if (const auto parsed = dataplane::TunPacket::parse(read)) stack.handle_packet(*parsed);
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

  DropCounters drops;
  TcpStack stack;
};

}  // namespace ginnel::tcp_switch::testing
