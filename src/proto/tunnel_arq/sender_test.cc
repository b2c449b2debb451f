#include "proto/tunnel_arq/sender.h"

#include <gtest/gtest.h>

#include "base/reader.h"
#include "base/rng.h"
#include "base/testing/heap.h"
#include "proto/tunnel_arq/testing/packets.h"

namespace ginnel::tunnel_arq {
namespace {

using testing::ack;
using testing::tcp;
using testing::udp;

constexpr Instant kBegin{};
constexpr std::uint16_t kVxlanPort = 4789;

struct SenderHarness {
  Sender sender;
  recovery::PacketNumber next = 1;

  // Returns the next frame, or an empty one.
  Frame write(Instant now = kBegin) {
    std::size_t size = sender.is_urgent(now) ? 0 : sender.write_real_time(now, next, buffer);
    was_unpaced = size > 0;
    if (size == 0) size = sender.write(now, next, buffer);
    ++next;
    return size == 0 ? Frame{} : *Frame::parse(ConstBytes(buffer).first(size));
  }
  std::array<std::byte, 1600> buffer{};
  bool was_unpaced = false;  // the last frame
};

int mark(const Frame& frame) {
  if (frame.packet.empty()) return 0;
  return std::to_integer<int>(frame.packet[frame.packet[9] == std::byte{6} ? 40 : 28]);
}
std::uint32_t acknowledged(const Frame& frame) {
  return frame.packet.empty() ? 0 : Reader(frame.packet.subspan(28)).u32be();
}
// Enqueues full-size TCP packets.
void fill(SenderHarness& harness, std::uint16_t port, int packets) {
  for (int i = 1; i <= packets; ++i)
    ASSERT_TRUE(harness.sender.push(kBegin, tcp(port, static_cast<std::uint8_t>(i))));
}

TEST(ArqSender, RetransmitsLostPacket) {
  SenderHarness harness;
  fill(harness, 1, 2);
  EXPECT_EQ(mark(harness.write()), 1);
  EXPECT_EQ(mark(harness.write()), 2);
  harness.sender.handle_outcome(kBegin + 100ms, {.number = 1, .is_lost = true});
  harness.sender.handle_outcome(kBegin + 100ms, {.number = 2});
  const Frame resent = harness.write(kBegin + 100ms);
  EXPECT_EQ(mark(resent), 1);
  EXPECT_EQ(resent.number, 3u);
  EXPECT_EQ(resent.seq, 0u);
  harness.sender.handle_outcome(kBegin + 200ms, {.number = 3});
  EXPECT_EQ(harness.sender.stats().recovered, 1u);
  EXPECT_EQ(harness.sender.packets(), 0u);
}

TEST(ArqSender, RetransmitsNearSequenceWraparound) {
  SenderHarness harness;
  Instant now = kBegin;
  // Each peer timeout advances the sequence number by kCapacityMax.
  for (std::uint32_t seq = 0;;) {
    now = now + 20s;
    ASSERT_TRUE(harness.sender.push(now, tcp(1, 7)));
    const std::uint32_t before = std::exchange(seq, harness.write(now).seq);
    ASSERT_TRUE(seq == 0 || seq > before + 1000);
    if (seq >= Frame::kSeqModulus - kCapacityMax) break;
    harness.sender.handle_outcome(now, {.number = harness.next - 1});
    ASSERT_TRUE(harness.sender.push(now, tcp(1, 8)));
    harness.write(now);
  }
  for (std::uint8_t i = 1; i <= 30; ++i) {  // becomes a bulk flow
    ASSERT_TRUE(harness.sender.push(now, tcp(1, i)));
    ASSERT_EQ(mark(harness.write(now)), i);
  }
  harness.sender.handle_outcome(now, {.number = harness.next - 1, .is_lost = true});
  EXPECT_EQ(mark(harness.write(now)), 30);
}

TEST(ArqSender, PrioritizesSparseFlows) {
  SenderHarness harness;
  fill(harness, 1, 50);
  while (harness.sender.is_urgent(kBegin)) harness.write();  // its first packets
  ASSERT_TRUE(harness.sender.push(kBegin, udp(9, 99)));
  EXPECT_TRUE(harness.sender.is_urgent(kBegin));
  EXPECT_EQ(mark(harness.write()), 99);
}

// From sqm-scripts#49.
TEST(ArqSender, UdpFlowGetsAsMuchAsAllTcpFlows) {
  SenderHarness harness;
  for (std::uint16_t port = 1; port <= 8; ++port) fill(harness, port, 100);
  for (int i = 0; i < 300; ++i)
    ASSERT_TRUE(harness.sender.push(kBegin, udp(kVxlanPort, 200, 1392)));
  int call_packets = 0;
  for (int i = 0; i < 500; ++i) call_packets += mark(harness.write()) == 200;
  EXPECT_NEAR(call_packets, 235, 30);
}

TEST(ArqSender, SendsKeyFrameUnpacedAndInOrder) {
  SenderHarness harness;
  harness.sender.set_path({.rate = 1e4, .rtt = 20ms});
  for (std::uint8_t i = 1; i <= 120; ++i) ASSERT_TRUE(harness.sender.push(kBegin, udp(9, i, 1200)));
  for (int i = 1; i <= 120; ++i) {
    const bool is_sparse = harness.sender.is_urgent(kBegin);
    ASSERT_EQ(mark(harness.write()), i);
    EXPECT_TRUE(is_sparse || harness.was_unpaced);
  }
}

TEST(ArqSender, OrdersOnlyUdpThatCarriesReliableTransport) {
  Rng rng = Rng::from_seed(1);
  const auto ordered = [](std::uint16_t port, auto first_byte) {
    SenderHarness harness;
    int count = 0;
    for (int i = 0; i < 1000; ++i) {
      (void)harness.sender.push(kBegin, udp(port, static_cast<std::uint8_t>(first_byte(i)), 1200));
      count += harness.write().order == Ordering::kShortWait;
    }
    return count;
  };
  EXPECT_GT(ordered(kVxlanPort, [](int) { return 8; }), 980);
  EXPECT_GT(ordered(9, [&](int) { return 0x40 + rng.below(32); }), 980) << "QUIC";
  EXPECT_GT(ordered(9, [&](int) { return rng.below(128); }), 980) << "QUIC with RFC 9287";
  EXPECT_EQ(ordered(9, [](int) { return 0x80; }), 0) << "RTP";
  EXPECT_EQ(ordered(9, [](int) { return 0x47; }), 0) << "MPEG-TS";
  EXPECT_EQ(ordered(9, [](int i) { return i; }), 0) << "a counter";
  EXPECT_LT(ordered(9, [&](int) { return rng.below(256); }), 5) << "encrypted";
}

TEST(ArqSender, PacesRealTimeFlowOnlyDuringLastingOverload) {
  SenderHarness harness;
  Instant now = kBegin;
  const auto is_paced_after = [&](Nanoseconds time, bool loses_half) {
    bool is_paced = false;
    for (int i = 0; i < time / 5ms; ++i, now = now + 5ms) {
      EXPECT_TRUE(harness.sender.push(now, udp(9, 1, 1200)));
      harness.write(now);
      is_paced = !harness.was_unpaced;
      harness.sender.handle_outcome(
          now, {.number = harness.next - 1, .is_lost = loses_half && i % 2 == 0});
      while (mark(harness.write(now)) != 0) harness.sender.handle_outcome(now, {harness.next - 1});
    }
    return is_paced;
  };
  EXPECT_FALSE(is_paced_after(500ms, true));
  EXPECT_FALSE(is_paced_after(1s, false));
  EXPECT_TRUE(is_paced_after(1500ms, true));
  EXPECT_FALSE(is_paced_after(3s, false));
}

// A UDP flow of 200 packets per second. The path permits any number of unpaced packets.
struct UdpFlow {
  explicit UdpFlow(std::uint16_t source_port = 9) : port(source_port) {}

  std::uint16_t port;
  SenderHarness harness;
  Instant now = kBegin;

  struct Conditions {
    int paced_per_second = 200;
    bool loses_half = false;  // of the unpaced packets
  };
  // Returns whether the flow's last packet was unpaced.
  bool run(Nanoseconds time, Conditions conditions) {
    bool is_unpaced = false;
    for (int i = 0; i < time / 5ms; ++i, now = now + 5ms) {
      (void)harness.sender.push(now, udp(port, 1, 1200));
      is_unpaced = false;
      while (harness.sender.write_real_time(now, harness.next, harness.buffer) > 0) {
        is_unpaced = true;
        harness.sender.handle_outcome(now, {harness.next++, conditions.loses_half && i % 2 == 0});
      }
      if (i % (200 / conditions.paced_per_second) != 0) continue;
      if (harness.sender.write(now, harness.next, harness.buffer) > 0)
        harness.sender.handle_outcome(now, {.number = harness.next++});
    }
    return is_unpaced;
  }
};

TEST(ArqSender, StopsPacingTunnelThatIsNoDownload) {
  for (const int paced_per_second : {200, 100}) {  // no backlog, or one that overflows
    UdpFlow flow(kVxlanPort);
    flow.harness.sender.set_path({.rate = 1200. * paced_per_second, .rtt = 40ms});
    EXPECT_FALSE(flow.run(1s, {paced_per_second}));
    EXPECT_TRUE(flow.run(9s, {paced_per_second})) << paced_per_second;
  }
}

TEST(ArqSender, RetestsTunnelOnceWhenBottleneckQueueLasts) {
  UdpFlow flow(kVxlanPort);
  flow.harness.sender.set_path({.rate = 240e3, .rtt = 40ms});
  EXPECT_TRUE(flow.run(10s, {}));
  flow.harness.sender.set_path({.rate = 240e3, .rtt = 140ms, .has_queue = true});
  EXPECT_TRUE(flow.run(1s, {}));
  EXPECT_FALSE(flow.run(2s, {}));
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(flow.run(6s, {}));
}

TEST(ArqSender, KeepsPacingTunnelWithLastingBacklog) {
  UdpFlow flow(kVxlanPort);
  flow.harness.sender.set_path({.rate = 240e3, .rtt = 40ms});
  for (int i = 0; i < 10; ++i)
    ASSERT_TRUE(flow.harness.sender.push(kBegin, udp(kVxlanPort, 1, 1200)));
  EXPECT_FALSE(flow.run(60s, {}));
}

TEST(ArqSender, ProtectsTunnelWithFecOnLossyPath) {
  UdpFlow flow(kVxlanPort);
  flow.harness.sender.set_path({.rate = 1e6, .rtt = 40ms, .loss = 0.01});
  EXPECT_FALSE(flow.run(60s, {}));
  EXPECT_GT(flow.harness.sender.stats().fec_packets, 0u);
}

TEST(ArqSender, PacesBackloggedRealTimeFlowOnlyIfBriefOverloadRecurs) {
  constexpr UdpFlow::Conditions kOverload{.paced_per_second = 50, .loses_half = true};
  constexpr UdpFlow::Conditions kSmallShare{.paced_per_second = 50};
  UdpFlow flow;
  flow.harness.sender.set_path({.rate = 60e3, .rtt = 40ms});
  EXPECT_FALSE(flow.run(2s, kOverload));
  EXPECT_TRUE(flow.run(4s, kSmallShare));
  EXPECT_FALSE(flow.run(2s, kOverload));
  EXPECT_FALSE(flow.run(60s, kSmallShare));
}

TEST(ArqSender, DuplicatesSparsePacketOnLossyPath) {
  SenderHarness harness;
  ASSERT_TRUE(harness.sender.push(kBegin, udp(9, 1)));
  EXPECT_EQ(mark(harness.write()), 1);
  EXPECT_EQ(harness.sender.next_timeout(), std::nullopt);

  harness.sender.set_path({.rate = 1e6, .rtt = 100ms, .loss = 0.02});
  ASSERT_TRUE(harness.sender.push(kBegin, udp(9, 2)));
  EXPECT_EQ(mark(harness.write()), 2);
  ASSERT_EQ(harness.sender.next_timeout(), kBegin + 5ms);
  EXPECT_FALSE(harness.sender.has_packet(kBegin + 4ms));
  EXPECT_EQ(mark(harness.write(kBegin + 5ms)), 2);
}

TEST(ArqSender, CountsRecoveryByDuplicate) {
  for (const recovery::PacketNumber lost : {1u, 2u}) {
    SenderHarness harness;
    harness.sender.set_path({.loss = 0.005});
    ASSERT_TRUE(harness.sender.push(kBegin, udp(9, 1)));
    harness.write();
    harness.write(kBegin + 5ms);
    harness.sender.handle_outcome(kBegin + 100ms, {.number = 3 - lost});
    harness.sender.handle_outcome(kBegin + 110ms, {.number = lost, .is_lost = true});
    EXPECT_EQ(harness.sender.stats().recovered, lost == 1 ? 1u : 0u);
  }
}

TEST(FlowQueues, ShrinksAfterDraining) {
  FlowQueues queues;
  const std::size_t before = ginnel::testing::heap_bytes();
  for (std::uint16_t flow = 0; flow < 20; ++flow) {
    for (Slot slot = 0; slot < 3000; ++slot) queues.push(flow, {slot, 40}, true);
    for (Slot slot = 0; slot < 2999; ++slot) ASSERT_EQ(queues.pop(flow).slot, slot);
  }
  EXPECT_LE(ginnel::testing::heap_bytes(), before + 50'000);
}

TEST(ArqSender, ThinsPureAcks) {
  SenderHarness harness;
  for (std::uint32_t i = 1; i <= 10; ++i)
    ASSERT_TRUE(harness.sender.push(kBegin + 1us * i, ack(1, i)));
  EXPECT_EQ(acknowledged(harness.write(kBegin + 1ms)), 1u) << "the first ACK is sent immediately";
  EXPECT_FALSE(harness.sender.has_packet(kBegin + 1ms));
  const auto due = harness.sender.next_timeout();
  ASSERT_TRUE(due);
  EXPECT_EQ(acknowledged(harness.write(*due)), 10u);
  EXPECT_FALSE(harness.sender.has_packet(*due));
  EXPECT_EQ(harness.sender.stats().packets, 2u);
}

TEST(ArqSender, DoesNotDuplicateSupersededAck) {
  SenderHarness harness;
  harness.sender.set_path({.rate = 1e6, .rtt = 100ms, .loss = 0.02});
  ASSERT_TRUE(harness.sender.push(kBegin, ack(1, 1)));
  EXPECT_EQ(acknowledged(harness.write()), 1u);
  ASSERT_TRUE(harness.sender.push(kBegin + 4ms, ack(1, 2)));
  EXPECT_EQ(acknowledged(harness.write(kBegin + 4ms)), 2u);
  EXPECT_EQ(acknowledged(harness.write(kBegin + 5ms)), 0u);
  EXPECT_EQ(acknowledged(harness.write(kBegin + 9ms)), 2u);
}

TEST(ArqSender, SharesFairlyBetweenBulkFlows) {
  SenderHarness harness;
  fill(harness, 1, 60);
  fill(harness, 2, 60);
  int first = 0;
  std::optional<std::uint16_t> flow;
  for (int i = 0; i < 60; ++i) {
    const Frame frame = harness.write();
    if (!flow) flow = frame.flow;
    first += frame.flow == *flow;
  }
  EXPECT_NEAR(first, 30, 6);
}

TEST(ArqSender, DropsWhenSojournExceedsTarget) {
  SenderHarness harness;
  harness.sender.set_path({.rate = 1e6, .rtt = 20ms});
  fill(harness, 1, 80);
  for (int i = 0; i < 40; ++i) harness.write(kBegin + 100ms + 5ms * i);
  EXPECT_GE(harness.sender.stats().dropped, 1u);
  EXPECT_LE(harness.sender.stats().dropped, 5u);
}

// From zerotier#815: a stream of UDP that is a little faster than the link.
TEST(ArqSender, DropsOldTcpBacklogOnlyIfPathIsTooSlowForIt) {
  for (const double rate : {5e4, 5e6}) {
    SenderHarness harness;
    harness.sender.set_path({.rate = rate});
    fill(harness, 1, 250);
    for (int i = 0; i < 250; ++i) harness.write(kBegin + 5s);
    EXPECT_EQ(harness.sender.stats().dropped > 100, rate == 5e4);
  }
}

TEST(ArqSender, BoundsDelayOfUnresponsiveFlow) {
  SenderHarness harness;
  harness.sender.set_path({.rate = 125e3, .rtt = 40ms});
  for (int ms = 0; ms < 20'000; ++ms) {
    if (ms % 8 == 0) (void)harness.sender.push(kBegin + 1ms * ms, udp(1, 1, 1200));
    if (ms % 10 != 0) continue;
    harness.write(kBegin + 1ms * ms);
    harness.sender.handle_outcome(kBegin + 1ms * ms, {.number = harness.next - 1});
  }
  EXPECT_LT(harness.sender.packets(), 40u);  // 320 ms
}

TEST(ArqSender, OneFlowCannotFillTheQueue) {
  SenderHarness harness;
  int accepted = 0;
  while (harness.sender.push(kBegin, tcp(1)) && accepted < 10'000) ++accepted;
  EXPECT_LT(accepted, 500);
  EXPECT_TRUE(harness.sender.push(kBegin, tcp(2)));
}

TEST(ArqSender, DiscardsPacketsAfterPeerTimeout) {
  SenderHarness harness;
  fill(harness, 1, 50);
  for (int i = 0; i < 20; ++i) harness.write();
  ASSERT_TRUE(harness.sender.push(kBegin + 3s, udp(9, 1)));
  EXPECT_EQ(harness.sender.packets(), 51u);
  ASSERT_TRUE(harness.sender.push(kBegin + 4s, udp(9, 2)));
  EXPECT_EQ(harness.sender.packets(), 1u);
  ASSERT_TRUE(harness.sender.push(kBegin + 8s, udp(9, 3)));
  EXPECT_EQ(harness.sender.packets(), 1u);
  EXPECT_EQ(mark(harness.write(kBegin + 8s)), 3);
}

TEST(ArqSender, BudgetLimitsRedundancyButNotRetransmissions) {
  SenderHarness harness;
  harness.sender.set_path({.rate = 1e7, .rtt = 100ms, .loss = 0.1});
  harness.sender.set_redundancy_ratio(0.02);
  for (int i = 0; i < 20'000; ++i) {
    ASSERT_TRUE(harness.sender.push(kBegin, tcp(1, 1)));
    while (harness.sender.has_packet(kBegin)) harness.write();
    for (recovery::PacketNumber n = harness.next - 1; n > 0 && n + 3 > harness.next; --n)
      harness.sender.handle_outcome(kBegin, {.number = n});
  }
  const Sender::Stats& stats = harness.sender.stats();
  EXPECT_GT(stats.fec_packets, 0u);
  EXPECT_LT(stats.overhead_bytes, stats.bytes / 50 + 101'600);
  ASSERT_TRUE(harness.sender.push(kBegin, tcp(1, 7)));
  EXPECT_EQ(mark(harness.write()), 7);
  harness.sender.handle_outcome(kBegin, {.number = harness.next - 1, .is_lost = true});
  int retransmitted = 0;
  while (harness.sender.has_packet(kBegin + 1s))
    retransmitted += mark(harness.write(kBegin + 1s)) == 7;
  EXPECT_GE(retransmitted, 1);
}

TEST(ArqSender, EnablesFecMidFlowWhenLossAppears) {
  const Instant now = kBegin + 1h;
  SenderHarness harness;
  harness.sender.set_path({.rate = 1e7, .rtt = 100ms, .loss = 0});
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(harness.sender.push(now, tcp(1, 1)));
  for (int i = 0; i < 20; ++i) harness.write(now);
  harness.sender.set_path({.rate = 1e7, .rtt = 100ms, .loss = 0.05});
  while (harness.sender.has_packet(now)) harness.write(now);
  EXPECT_GT(harness.sender.stats().fec_packets, 0u);
}

TEST(ArqSender, SparseFloodDoesNotStarveBulkFlow) {
  SenderHarness harness;
  fill(harness, 1, 10);
  for (int i = 0; i < 20'000; ++i)
    (void)harness.sender.push(kBegin, udp(static_cast<std::uint16_t>(i % 5000 + 2)));
  fill(harness, 1, 100);
  int bulk = 0;
  for (int i = 0; i < 2300; ++i) bulk += harness.write().order == Ordering::kLongWait;
  EXPECT_EQ(bulk, 110);  // the flood got two packets per queue
}

TEST(ArqSender, PreservesOrderWhenFlowBecomesBulk) {
  SenderHarness harness;
  fill(harness, 1, 20);
  for (int i = 1; i <= 20; ++i) EXPECT_EQ(mark(harness.write()), i);
}

TEST(ArqSender, SparseFloodDoesNotDelayInteractiveFlow) {
  SenderHarness harness;
  harness.sender.set_path({.rate = 1e6, .rtt = 100ms});
  int late = 0, waiting = 0;
  for (int ms = 0; ms < 10'000; ++ms) {  // 3x overload
    const Instant now = kBegin + 1ms * ms;
    for (int i = 0; i < 3; ++i) {
      const auto port = static_cast<std::uint16_t>((3 * ms + i) % 300 + 2);
      (void)harness.sender.push(now, udp(port, 1, 1000));
    }
    if (ms >= 3000 && ms % 50 == 0) {
      late += waiting + !harness.sender.push(now, tcp(1, 99, 50));
      waiting = 1;
    }
    if (mark(harness.write(now)) == 99) waiting = 0;
    harness.sender.handle_outcome(now, {.number = harness.next - 1});
  }
  EXPECT_EQ(late, 0);
}

// Many downloads with a slow return path.
TEST(ArqSender, AckFloodDoesNotStarveOtherFlows) {
  for (const int flows : {16, 32, 400}) {
    SenderHarness harness;
    harness.sender.set_path({.rate = 125e3, .rtt = 100ms});
    std::array<int, 256> sent{};
    std::ptrdiff_t budget = 0;  // bytes
    for (int ms = 1; ms <= 10'000; ++ms) {
      const Instant now = kBegin + 1ms * ms;
      for (int i = 4 * ms; i < 4 * ms + 4; ++i) {
        const auto port = static_cast<std::uint16_t>(i % flows + 10);
        (void)harness.sender.push(now, ack(port, static_cast<std::uint32_t>(i)));
      }
      if (ms % 50 == 0) (void)harness.sender.push(now, tcp(1, 1));
      if (ms % 100 == 0) (void)harness.sender.push(now, tcp(2, 2, 80));
      for (budget += 125; budget > 0 && harness.sender.has_packet(now);) {
        const Frame frame = harness.write(now);
        budget -= std::ssize(frame.packet);
        if (frame.order == Ordering::kLongWait) ++sent[static_cast<std::size_t>(mark(frame))];
        harness.sender.handle_outcome(now, {.number = harness.next - 1});
      }
    }
    EXPECT_GT(sent[1], flows < 100 ? 150 : 30) << flows;  // of 200
    EXPECT_GT(sent[2], 95) << flows;                      // of 100
  }
}

TEST(ArqSender, LimitsRetransmissionsOfFinalAck) {
  SenderHarness harness;
  ASSERT_TRUE(harness.sender.push(kBegin, ack(1, 1)));
  while (harness.next < 1000 && acknowledged(harness.write()) != 0)
    harness.sender.handle_outcome(kBegin, {.number = harness.next - 1, .is_lost = true});
  EXPECT_LT(harness.next, 20u);
}

// Forged loss reports could otherwise direct a flood at a third party.
TEST(ArqSender, AbandonsPacketAfterRetransmitLimit) {
  SenderHarness harness;
  fill(harness, 1, 1);
  while (harness.next < 1000 && mark(harness.write()) != 0)
    harness.sender.handle_outcome(kBegin, {.number = harness.next - 1, .is_lost = true});
  EXPECT_LT(harness.next, 20u);
  EXPECT_EQ(harness.sender.stats().abandoned, 1u);
}

TEST(ArqSender, RejectsInvalidOrOversizedPacket) {
  SenderHarness harness;
  EXPECT_FALSE(harness.sender.push(kBegin, *from_hex("0000")));
  EXPECT_FALSE(harness.sender.push(kBegin, tcp(1, 0, 1600)));
}

}  // namespace
}  // namespace ginnel::tunnel_arq
