// Interprets arbitrary bytes as a script for both ends of a TcpStack's connections. The peer aims
// its segments at the boundaries of the real windows and of the sequence space.
//
// Aborts if the stack alters either byte stream, exceeds its receive window or its MTU, or keeps a
// connection that both ends have abandoned. LeakSanitizer detects memory that lwIP keeps.
#pragma once
#include "base/assert.h"
#include "base/reader.h"
#include "daemon/tcp_switch/testing/stack_peer.h"

namespace ginnel::tcp_switch::testing {

class HostilePeer : StackPeer {
 public:
  explicit HostilePeer(ConstBytes script, TcpStack::Mode mode = TcpStack::Mode::kHost)
      : StackPeer(mode), script_(script), is_transparent_(mode == TcpStack::Mode::kTransparent) {}

  void run() {
    open();
    while (script_.remaining() > 0) {
      step();
      observe();
      if (!stack.needs_ticks() || rarely(2)) open();
    }
    state_ = {};
    tick(3min / TcpStack::kTickInterval);
    GINNEL_ASSERT(!stack.needs_ticks());
  }

 private:
  static constexpr std::uint32_t kWindow = UINT16_MAX;

  // The sequence variables are the stack's (RFC 9293 section 3.3.1), as seen on the wire.
  struct State {
    std::unique_ptr<Connection> connection;
    std::optional<std::uint32_t> iss;
    bool is_synchronized = false;
    std::uint32_t rcv_nxt = 0, snd_una = 0, snd_nxt = 0;
    std::uint32_t next_read = 0, next_write = 0;
  };

  bool rarely(int in_256) { return script_.u8() >= 256 - in_256; }
  std::uint32_t pick(std::initializer_list<std::uint32_t> values) {
    return values.begin()[script_.u8() % values.size()];
  }
  // Every order of magnitude is equally likely.
  std::uint16_t amount() {
    const std::uint16_t value = script_.u16be();
    return static_cast<std::uint16_t>(value >> value % 17);
  }
  std::uint32_t offset() {
    const std::uint32_t far = rarely(32) ? pick({1u << 31, 1u << 31, 1u << 30, 3u << 30}) : 0;
    const std::uint32_t any = amount();
    return far + pick({0, 0, 0, 0, 1, -1u, any, -any});
  }
  std::uint32_t window_end() const { return state_.next_read + kWindow; }

  void open() {
    state_ = {};
    const bool is_v6 = rarely(128), is_outbound = rarely(128);
    last_.from = {is_v6 ? kPeerAddress6 : kPeerAddress, ++port_};
    last_.to = {is_v6 ? kOwnAddress6 : kOwnAddress, kServedPort};
    state_.rcv_nxt = offset();
    if (is_outbound) {
      auto dialed = stack.dial(last_.to.address, {kSourcePort, last_.from});
      GINNEL_ASSERT(dialed.has_value());
      state_.connection = *std::move(dialed);
    }
    observe();
    if (is_outbound && rarely(32)) return;
    const Segment syn = in_order(is_outbound ? kSyn | kAck : kSyn);
    if (is_transparent_ && !is_outbound) stack.accept(syn.packet());
    send(syn);
    if (!rarely(64)) send(in_order(kAck));
  }

  void step() {
    switch (script_.u8() % 16) {
      case 0: return send_other();
      case 1: return tick(script_.u8() % 32);
      case 2: return send_burst();
      case 3: return send_duplicate_acks();
      case 4:
      case 5:
      case 6: return use_connection();
      default: return send_hostile();
    }
  }

  void tick(std::int64_t count) {
    for (; count > 0; --count) stack.tick();
  }

  void use_connection() {
    Connection* const connection = state_.connection.get();
    if (!connection) return;
    if (rarely(24)) return connection->shutdown_write();
    const std::size_t size = 1u + amount();
    if (rarely(160)) {
      const std::size_t written = connection->write(stream_bytes(state_.next_write, size)).size;
      state_.next_write += static_cast<std::uint32_t>(written);
      return;
    }
    ByteVector data(size);
    data.resize(connection->read(data).size);
    check_stream(state_.next_read, data);
    state_.next_read += static_cast<std::uint32_t>(data.size());
  }

  Segment in_order(std::uint8_t flags) {
    Segment out{last_.from, last_.to, flags, state_.rcv_nxt, state_.snd_nxt};
    out.window =
        static_cast<std::uint16_t>(pick({kWindow, 0, 1u << 15, last_.window, amount(), amount()}));
    if (!rarely(flags & kSyn ? 224 : 2)) return out;
    out.mss = amount();
    out.options.resize(4);
    const std::uint32_t any = script_.u32be();
    const std::uint32_t window_scale = 0x01030300 | any % 16, truncated = 0x01010100 | any % 16;
    Writer(out.options).u32be(rarely(32) ? pick({any, truncated}) : pick({0, window_scale}));
    return out;
  }

  void send_hostile() {
    Segment out = in_order(rarely(24) ? script_.u8() : rarely(24) ? kFin | kAck : kAck);
    const std::uint32_t size = pick({0, 1, amount() % 1400u, (window_end() - out.sequence) % 1400});
    const auto last_end = static_cast<std::uint32_t>(last_.sequence + last_.payload_bytes);
    out.payload_bytes = size;
    out.sequence = pick({state_.rcv_nxt, state_.rcv_nxt, window_end(), last_.sequence, last_end});
    if (rarely(64)) out.sequence -= size;
    out.sequence += offset();
    out.acknowledged = pick({state_.snd_una, state_.snd_una, state_.snd_nxt, state_.next_write});
    out.acknowledged += offset();
    send(out, out.flags == kAck && rarely(32) ? 1 + size / 4 : 0);
  }

  // Fills most of the receive window.
  void send_burst() {
    Segment out = in_order(kAck);
    out.payload_bytes = std::min(window_end() - out.sequence, kWindow - 48);
    out.payload_bytes -= std::min<std::size_t>(out.payload_bytes, amount());
    out.sequence += offset();
    send(out, 1200);
  }

  void send_duplicate_acks() {
    Segment out = in_order(kAck);
    out.acknowledged = state_.snd_una;
    for (int i = 0; i < 4; ++i) send(out);
  }

  // Sends raw bytes, UDP or ICMP. Raw TCP for the current connection would break the pattern.
  void send_other() {
    namespace packets = dataplane::testing;
    if (rarely(16)) {
      const ConstBytes raw = script_.take(script_.u8());
      const auto ip = dataplane::IpPacket::parse(raw);
      if (is_transparent_) return;  // TunBridge passes only the packets of open connections
      if (ip && ip->protocol == dataplane::kProtocolTcp &&
          (ip->source == kPeerAddress || ip->source == kPeerAddress6))
        return;
      inject(to_vector(raw));
      return;
    }
    const bool is_v4 = last_.from.address.is_v4();
    ByteVector packet = Segment{.from = last_.from, .to = last_.to, .payload_bytes = 1500}.packet();
    const std::size_t start = is_v4 ? 20 : 40;
    packet.resize(start + 8 + amount() % 1500u);
    const bool is_echo = rarely(128);
    packet[is_v4 ? 9 : 6] = static_cast<std::byte>(!is_echo ? 17 : is_v4 ? 1 : 58);
    packets::fix_lengths_and_checksums(packet);
    if (is_echo) {
      const Bytes echo = Bytes(packet).subspan(start);
      Writer(echo).u32be(is_v4 ? 8u << 24 : 128u << 24);
      const std::uint64_t pseudo_header =
          is_v4 ? 0 : packets::reference_sum(Bytes(packet).subspan(8, 32), echo.size() + 58);
      packets::put_u16(echo, 2, 0xffffu - packets::reference_sum(echo, pseudo_header));
    }
    inject(std::move(packet));
  }

  void send(const Segment& segment, std::size_t gso_size = 0) {
    last_ = segment;
    if (segment.acknowledged - state_.snd_una <= state_.snd_nxt - state_.snd_una)
      state_.snd_una = segment.acknowledged;
    inject_coalesced(segment, gso_size);
    observe();
  }

  void observe() {
    stack.flush_acks();
    while (const auto packet = stack.poll_packet()) {
      const auto ip = *dataplane::IpPacket::parse(*packet);
      if (ip.protocol != dataplane::kProtocolTcp) continue;
      GINNEL_ASSERT(!ip.is_fragment && ip.size <= TcpStack::kMtuBytes);
      const ConstBytes segment = ConstBytes(*packet).subspan(ip.header_bytes);
      if (Endpoint{ip.destination, dataplane::u16be_at(segment, 2)} == last_.from)
        observe_segment(segment);
    }
    while (auto accepted = stack.poll_accepted()) {
      if (accepted->flow.remote == last_.from) state_.connection = std::move(accepted->connection);
    }
  }

  void observe_segment(ConstBytes segment) {
    const auto flags = std::to_integer<std::uint8_t>(segment[dataplane::kTcpFlagsOffset]);
    if (flags & kRst) return;
    const std::uint32_t sequence = dataplane::u32be_at(segment, 4);
    if ((flags & kSyn) && state_.iss != sequence) {
      if (flags & kAck) state_ = {};
      state_.iss = sequence;
      state_.snd_una = state_.snd_nxt = state_.next_write = sequence + 1;
      last_.to.port = dataplane::u16be_at(segment, 0);
    }
    if (!(flags & kAck)) return;
    state_.rcv_nxt = dataplane::u32be_at(segment, 8);
    if (!std::exchange(state_.is_synchronized, true)) state_.next_read = state_.rcv_nxt;
    GINNEL_ASSERT(state_.rcv_nxt - state_.next_read <= kWindow);

    const ConstBytes payload = segment.subspan(dataplane::tcp_header_bytes(segment));
    check_stream(sequence, payload);
    std::uint32_t end = sequence + static_cast<std::uint32_t>(payload.size());
    if (flags & kFin) {
      GINNEL_ASSERT(end == state_.next_write);
      ++end;
    }
    if (end - state_.snd_nxt <= kWindow) state_.snd_nxt = end;
  }

  static void check_stream(std::uint32_t sequence, ConstBytes data) {
    GINNEL_ASSERT(std::ranges::equal(data, stream_bytes(sequence, data.size())));
  }

  Reader script_;
  const bool is_transparent_;
  State state_;
  Segment last_;  // the last one that the peer sent
  std::uint16_t port_ = 0;
};

}  // namespace ginnel::tcp_switch::testing
