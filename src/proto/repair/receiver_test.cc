#include "proto/repair/receiver.h"

#include <gtest/gtest.h>

#include "proto/repair/testing/packets.h"

namespace ginnel::repair {
namespace {

constexpr Instant kStart{};

struct World {
  Receiver receiver{};
  std::vector<int> got{};  // the marks of the packets, as they come out
  std::uint32_t number = 0;

  static int mark(ConstBytes packet) { return std::to_integer<int>(packet[28]); }
  void receive(std::uint32_t place, Instant now = kStart, std::uint16_t flow = 1,
               Order order = Order::kPatient, std::uint8_t run = 0) {
    std::array<std::byte, 200> out{};
    const ByteVector packet = testing::udp(1, static_cast<std::uint8_t>(place));
    const std::size_t size = Frame{++number, flow, run, order, place, packet}.write(out);
    const auto taken = receiver.receive(now, ConstBytes(out).first(size));
    if (taken && !taken->packet.empty()) got.push_back(mark(taken->packet));
    poll();
  }
  void poll() {
    for (auto p = receiver.poll(); !p.empty(); p = receiver.poll()) got.push_back(mark(p));
  }
};
using Marks = std::vector<int>;

TEST(RepairReceiver, KeepsTheOrderOfAFlow) {
  World world;
  for (const std::uint32_t place : {1u, 3u, 4u, 6u, 2u, 5u, 7u}) world.receive(place);
  EXPECT_EQ(world.got, (Marks{1, 2, 3, 4, 5, 6, 7}));
  EXPECT_EQ(world.receiver.waiting(), 0u);
}

TEST(RepairReceiver, WhatWaitsIsPassedOnWhenItsFlowIsTooFarAhead) {
  World world;
  for (const std::uint32_t place : {1u, 3u, 4u}) world.receive(place);
  world.receive(2 + Receiver::kWaitingMax);
  EXPECT_EQ(world.got, (Marks{1, 3, 4}));
}

TEST(RepairReceiver, ABurstThatWasLostAtTheStartOfAFlowIsStillTaken) {
  World world;
  for (const std::uint32_t place : {20u, 0u, 1u, 0u}) world.receive(place);
  EXPECT_EQ(world.got, (Marks{20, 0, 1}));
}

TEST(RepairReceiver, OtherFlowsDoNotWait) {
  World world;
  world.receive(1);
  world.receive(3);
  world.receive(9, kStart, 2);
  EXPECT_EQ(world.got, (Marks{1, 9}));
}

TEST(RepairReceiver, APacketComesOutOnce) {
  World world;
  for (const std::uint32_t place : {1u, 1u, 3u, 3u, 2u, 3u, 2u}) world.receive(place);
  EXPECT_EQ(world.got, (Marks{1, 2, 3}));
  EXPECT_EQ(world.receiver.figures().duplicates, 4u);
}

TEST(RepairReceiver, GivesUpAHoleAfterAWhileAndTakesTheLatePacketStill) {
  World world;
  world.receiver.set_round_trip(100ms);
  world.receive(1);
  world.receive(4, kStart, 1, Order::kBrief);
  const auto due = world.receiver.next_timeout();
  ASSERT_TRUE(due);
  EXPECT_EQ(*due, kStart + 165ms);
  world.receiver.handle_timeout(*due);
  world.poll();
  EXPECT_EQ(world.got, (Marks{1, 4}));
  world.receive(3);
  world.receive(3);
  world.receive(2);
  EXPECT_EQ(world.got, (Marks{1, 4, 3, 2}));
}

TEST(RepairReceiver, DatagramsDoNotPileUpBehindAHole) {
  World world;
  world.receive(1);
  for (std::uint32_t place = 3; place < 603; ++place)
    world.receive(place, kStart, 1, Order::kBrief);
  EXPECT_GT(world.got.size(), 480u);
  const std::size_t before = world.got.size();
  world.receive(2, kStart, 1, Order::kBrief);
  EXPECT_EQ(world.got.size(), before + 1) << "it is late, and still taken";
}

TEST(RepairReceiver, LoosePacketsNeverWait) {
  World world;
  for (const std::uint32_t place : {1u, 5u, 3u, 3u, 6u})
    world.receive(place, kStart, 1, Order::kLoose);
  EXPECT_EQ(world.got, (Marks{1, 5, 3, 6}));
}

TEST(RepairReceiver, AnotherSenderBeginsAnew) {
  World world;
  world.receive(100);
  world.number = 2;
  world.receive(102);
  world.receive(1, kStart, 1, Order::kPatient, 1);
  world.number = 1;
  world.receive(101);  // a leftover of the first one
  world.number = 4;
  world.receive(2, kStart, 1, Order::kPatient, 1);
  EXPECT_EQ(world.got, (Marks{100, 1, 2}));
  EXPECT_EQ(world.receiver.waiting(), 0u);
}

TEST(RepairReceiver, HoldsNoMoreThanItsLimit) {
  World world;
  world.receive(0);
  for (std::uint32_t i = 0; i < 3 * Receiver::kWaitingMax; ++i)
    world.receive(2 * i + 2, kStart, static_cast<std::uint16_t>(i % 1000));
  EXPECT_LE(world.receiver.waiting(), Receiver::kWaitingMax);
}

TEST(RepairReceiver, ASmallerLimitHoldsToo) {
  World world{Receiver(64)};
  world.receive(0);
  for (std::uint32_t i = 0; i < 200; ++i) world.receive(2 * i + 2);
  EXPECT_LE(world.receiver.waiting(), 64u);
}

TEST(RepairReceiver, AsksForRoomBeforeItHasNone) {
  World world{Receiver(64)};
  world.receive(0);
  for (std::uint32_t i = 2; i < 200; ++i) {
    world.receive(i);
    if (world.receiver.wants_room()) world.receiver.raise_room(2 * world.receiver.room());
  }
  EXPECT_EQ(world.receiver.waiting(), 198u);
  EXPECT_EQ(world.receiver.room(), 512u);
}

}  // namespace
}  // namespace ginnel::repair
