#include "proto/tunnel_arq/receiver.h"

#include <gtest/gtest.h>

#include "proto/tunnel_arq/testing/packets.h"

namespace ginnel::tunnel_arq {
namespace {

constexpr Instant kStart{};

struct ReceiverHarness {
  Receiver receiver{};
  std::vector<int> delivered{};  // packet marks in delivery order
  std::uint32_t number = 0;

  static int mark(ConstBytes packet) { return std::to_integer<int>(packet[28]); }
  void receive(std::uint32_t seq, Instant now = kStart, std::uint16_t flow = 1,
               Ordering order = Ordering::kLongWait, std::uint8_t incarnation = 0) {
    std::array<std::byte, 200> out{};
    const ByteVector packet = testing::udp(1, static_cast<std::uint8_t>(seq));
    const std::size_t size = Frame{++number, flow, incarnation, order, seq, packet}.write(out);
    const auto result = receiver.receive(now, ConstBytes(out).first(size));
    if (result && !result->packet.empty()) delivered.push_back(mark(result->packet));
    poll();
  }
  void poll() {
    for (auto p = receiver.poll(); !p.empty(); p = receiver.poll()) delivered.push_back(mark(p));
  }
};
using Marks = std::vector<int>;

TEST(ArqReceiver, RestoresFlowOrder) {
  ReceiverHarness harness;
  for (const std::uint32_t seq : {1u, 3u, 4u, 6u, 2u, 5u, 7u}) harness.receive(seq);
  EXPECT_EQ(harness.delivered, (Marks{1, 2, 3, 4, 5, 6, 7}));
  EXPECT_EQ(harness.receiver.buffered(), 0u);
}

TEST(ArqReceiver, FlushesBufferOnLargeSequenceJump) {
  ReceiverHarness harness;
  for (const std::uint32_t seq : {1u, 3u, 4u}) harness.receive(seq);
  harness.receive(2 + kCapacityMax);
  EXPECT_EQ(harness.delivered, (Marks{1, 3, 4}));
}

TEST(ArqReceiver, WaitsForAGapOfALongFastPath) {
  ReceiverHarness harness;
  harness.receive(1);
  harness.receive(2 + kDefaultCapacity);
  EXPECT_EQ(harness.delivered, (Marks{1}));
}

TEST(ArqReceiver, KeepsBufferedPacketsWhenCapacityFalls) {
  ReceiverHarness harness{Receiver(256)};
  harness.receive(0);
  for (std::uint32_t seq = 2; seq < 200; ++seq) harness.receive(seq);
  harness.receiver.set_capacity(64);
  EXPECT_EQ(harness.receiver.allocated(), 256u);
  harness.receive(1);
  EXPECT_EQ(harness.delivered.size(), 200u);
  EXPECT_TRUE(std::ranges::is_sorted(harness.delivered));
  harness.receiver.set_capacity(64);
  EXPECT_EQ(harness.receiver.allocated(), 64u);
}

TEST(ArqReceiver, AcceptsLatePacketsFromFlowStart) {
  ReceiverHarness harness;
  for (const std::uint32_t seq : {20u, 0u, 1u, 0u}) harness.receive(seq);
  EXPECT_EQ(harness.delivered, (Marks{20, 0, 1}));
}

TEST(ArqReceiver, GapDoesNotBlockOtherFlows) {
  ReceiverHarness harness;
  harness.receive(1);
  harness.receive(3);
  harness.receive(9, kStart, 2);
  EXPECT_EQ(harness.delivered, (Marks{1, 9}));
}

TEST(ArqReceiver, DropsDuplicates) {
  ReceiverHarness harness;
  for (const std::uint32_t seq : {1u, 1u, 3u, 3u, 2u, 3u, 2u}) harness.receive(seq);
  EXPECT_EQ(harness.delivered, (Marks{1, 2, 3}));
  EXPECT_EQ(harness.receiver.stats().duplicates, 4u);
}

TEST(ArqReceiver, SkipsGapOnTimeoutButDeliversLatePacket) {
  ReceiverHarness harness;
  harness.receiver.set_rtt(100ms);
  harness.receive(1);
  harness.receive(4, kStart, 1, Ordering::kShortWait);
  const auto due = harness.receiver.next_timeout();
  ASSERT_TRUE(due);
  EXPECT_EQ(*due, kStart + 165ms);
  harness.receiver.handle_timeout(*due);
  harness.poll();
  EXPECT_EQ(harness.delivered, (Marks{1, 4}));
  harness.receive(3);
  harness.receive(3);
  harness.receive(2);
  EXPECT_EQ(harness.delivered, (Marks{1, 4, 3, 2}));
}

TEST(ArqReceiver, BoundsDatagramsBufferedBehindGap) {
  ReceiverHarness harness;
  harness.receive(1);
  for (std::uint32_t seq = 3; seq < 603; ++seq)
    harness.receive(seq, kStart, 1, Ordering::kShortWait);
  EXPECT_GT(harness.delivered.size(), 480u);
  const std::size_t before = harness.delivered.size();
  harness.receive(2, kStart, 1, Ordering::kShortWait);
  EXPECT_EQ(harness.delivered.size(), before + 1) << "the late packet must be delivered";
}

TEST(ArqReceiver, DeliversUnorderedPacketsImmediately) {
  ReceiverHarness harness;
  for (const std::uint32_t seq : {1u, 5u, 3u, 3u, 6u})
    harness.receive(seq, kStart, 1, Ordering::kUnordered);
  EXPECT_EQ(harness.delivered, (Marks{1, 5, 3, 6}));
}

TEST(ArqReceiver, ResetsOnNewIncarnation) {
  ReceiverHarness harness;
  harness.receive(100);
  harness.number = 2;
  harness.receive(102);
  harness.receive(1, kStart, 1, Ordering::kLongWait, 1);
  harness.number = 1;
  harness.receive(101);  // from the old incarnation
  harness.number = 4;
  harness.receive(2, kStart, 1, Ordering::kLongWait, 1);
  EXPECT_EQ(harness.delivered, (Marks{100, 1, 2}));
  EXPECT_EQ(harness.receiver.buffered(), 0u);
}

TEST(ArqReceiver, EnforcesDefaultCapacity) {
  ReceiverHarness harness;
  harness.receive(0);
  for (std::uint32_t i = 0; i < 3 * kDefaultCapacity; ++i)
    harness.receive(2 * i + 2, kStart, static_cast<std::uint16_t>(i % 1000));
  EXPECT_LE(harness.receiver.buffered(), kDefaultCapacity);
}

TEST(ArqReceiver, EnforcesCustomCapacity) {
  ReceiverHarness harness{Receiver(64)};
  harness.receive(0);
  for (std::uint32_t i = 0; i < 200; ++i) harness.receive(2 * i + 2);
  EXPECT_LE(harness.receiver.buffered(), 64u);
}

TEST(ArqReceiver, RequestsCapacityBeforeOverflow) {
  ReceiverHarness harness{Receiver(64)};
  harness.receive(0);
  for (std::uint32_t i = 2; i < 200; ++i) {
    harness.receive(i);
    if (harness.receiver.needs_capacity())
      harness.receiver.set_capacity(2 * harness.receiver.capacity());
  }
  EXPECT_EQ(harness.receiver.buffered(), 198u);
  EXPECT_EQ(harness.receiver.capacity(), 512u);
}

}  // namespace
}  // namespace ginnel::tunnel_arq
