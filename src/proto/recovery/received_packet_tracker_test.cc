#include "proto/recovery/received_packet_tracker.h"

#include <gtest/gtest.h>

#include "proto/recovery/tunables.h"

namespace ginnel::recovery {
namespace {

constexpr Instant kStart{};

AckFrame take_ack(ReceivedPacketTracker& tracker, Instant now = kStart + 4ms) {
  std::array<std::byte, AckFrame::kBytesMax> out{};
  const std::size_t size = tracker.write_ack(now, out);
  return *AckFrame::parse(ConstBytes(out).first(size));
}

TEST(ReceivedPacketTracker, ReportsAckRanges) {
  ReceivedPacketTracker tracker;
  for (const std::uint32_t number : {1u, 2u, 5u, 4u, 9u}) EXPECT_TRUE(tracker.add(kStart, number));
  const AckFrame ack = take_ack(tracker);
  ASSERT_EQ(ack.range_count, 3);
  EXPECT_EQ(ack.largest_acked, 9u);
  EXPECT_EQ(ack.ranges[0].gap, 3u);
  EXPECT_EQ(ack.ranges[1].length, 2u);
  EXPECT_EQ(ack.ranges[1].gap, 1u);
  EXPECT_EQ(ack.ranges[2].length, 2u);
}

TEST(ReceivedPacketTracker, DetectsDuplicates) {
  ReceivedPacketTracker tracker;
  for (const std::uint32_t number : {1u, 3u, 2u}) EXPECT_TRUE(tracker.add(kStart, number));
  for (const std::uint32_t number : {1u, 2u, 3u}) EXPECT_FALSE(tracker.add(kStart, number));
}

TEST(ReceivedPacketTracker, SendsOneDelayedAck) {
  ReceivedPacketTracker tracker;
  EXPECT_EQ(tracker.next_ack(), std::nullopt);
  tracker.add(kStart, 1);
  tracker.add(kStart + 1ms, 2);
  EXPECT_EQ(tracker.next_ack(), kStart + ReceivedPacketTracker::kMaxAckDelay);
  EXPECT_EQ(take_ack(tracker).ack_delay, 3ms / AckFrame::kAckDelayUnit);
  EXPECT_EQ(tracker.next_ack(), std::nullopt);
}

TEST(ReceivedPacketTracker, AcksAtOnceAfterPauseOrManyPackets) {
  ReceivedPacketTracker tracker;
  const Instant now = kStart + 1s;
  tracker.add(now, 1);
  EXPECT_EQ(tracker.next_ack(), now);
  take_ack(tracker, now);
  for (std::uint32_t i = 0; i < kTunables.recovery.ack_threshold; ++i) {
    EXPECT_NE(tracker.next_ack(), now);
    tracker.add(now, 2 + i);
  }
  EXPECT_EQ(tracker.next_ack(), now);
}

TEST(ReceivedPacketTracker, ReorderedPacketDoesNotResetAckDelay) {
  ReceivedPacketTracker tracker;
  tracker.add(kStart, 5);
  tracker.add(kStart + 3ms, 4);
  EXPECT_EQ(take_ack(tracker).ack_delay, 4ms / AckFrame::kAckDelayUnit);
}

TEST(ReceivedPacketTracker, HandlesPacketNumberWraparound) {
  ReceivedPacketTracker tracker;
  tracker.add(kStart, 0x7fffffff);
  tracker.add(kStart, 0xffffffff);
  tracker.add(kStart, 1);
  EXPECT_EQ(take_ack(tracker).largest_acked, 1u);
}

TEST(ReceivedPacketTracker, EvictsOldestRanges) {
  ReceivedPacketTracker tracker;
  for (std::uint32_t i = 1; i <= 100; ++i) tracker.add(kStart, 2 * i);
  const AckFrame ack = take_ack(tracker);
  EXPECT_EQ(ack.range_count, AckFrame::kRangesMax);
  EXPECT_EQ(ack.largest_acked, 200u);
}

TEST(ReceivedPacketTracker, OmitsRepeatedRangesUntilTheyChange) {
  ReceivedPacketTracker tracker;
  for (const std::uint32_t number : {1u, 4u, 6u}) tracker.add(kStart, number);
  std::size_t ranges = 0;
  for (std::uint32_t number = 7; number < 30; ++number) {
    tracker.add(kStart, number);
    ranges = take_ack(tracker).range_count;
  }
  EXPECT_EQ(ranges, 1u);
  tracker.add(kStart, 2);
  EXPECT_EQ(take_ack(tracker).range_count, 3);
}

TEST(ReceivedPacketTracker, HandlesPeerRestart) {
  ReceivedPacketTracker tracker;
  tracker.add(kStart, 5'000'000);
  (void)take_ack(tracker);
  EXPECT_TRUE(tracker.add(kStart + 5ms, 7));
  EXPECT_EQ(take_ack(tracker, kStart + 9ms).largest_acked, 7u);
}

}  // namespace
}  // namespace ginnel::recovery
