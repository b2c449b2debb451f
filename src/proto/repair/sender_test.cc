#include "proto/repair/sender.h"

#include <gtest/gtest.h>

#include "base/reader.h"
#include "base/testing/heap.h"
#include "proto/repair/testing/packets.h"

namespace ginnel::repair {
namespace {

using testing::ack;
using testing::tcp;
using testing::udp;

constexpr Instant kBegin{};

struct Queue {
  Sender sender;
  pace::Number next = 1;

  // The next frame; the mark of its packet is 0 if there is none.
  Frame write(Instant now = kBegin) {
    const std::size_t size = sender.write(now, next++, buffer);
    return size == 0 ? Frame{} : *Frame::parse(ConstBytes(buffer).first(size));
  }
  std::array<std::byte, 1600> buffer{};
};

int mark(const Frame& frame) {
  if (frame.packet.empty()) return 0;
  return std::to_integer<int>(frame.packet[frame.packet[9] == std::byte{6} ? 40 : 28]);
}
std::uint32_t acknowledged(const Frame& frame) {
  return frame.packet.empty() ? 0 : Reader(frame.packet.subspan(28)).u32be();
}
// A flow that is thick already.
void fill(Queue& world, std::uint16_t port, int packets) {
  for (int i = 1; i <= packets; ++i)
    ASSERT_TRUE(world.sender.push(kBegin, tcp(port, static_cast<std::uint8_t>(i))));
}

TEST(RepairSender, SendsAgainWhatWasLost) {
  Queue world;
  fill(world, 1, 2);
  EXPECT_EQ(mark(world.write()), 1);
  EXPECT_EQ(mark(world.write()), 2);
  world.sender.handle(kBegin + 100ms, {.number = 1, .is_lost = true});
  world.sender.handle(kBegin + 100ms, {.number = 2});
  const Frame again = world.write(kBegin + 100ms);
  EXPECT_EQ(mark(again), 1);
  EXPECT_EQ(again.number, 3u);
  EXPECT_EQ(again.place, 0u);
  world.sender.handle(kBegin + 200ms, {.number = 3});
  EXPECT_EQ(world.sender.figures().saved, 1u);
  EXPECT_EQ(world.sender.packets(), 0u);
}

TEST(RepairSender, SendsAgainWhatWasLostJustBeforeItsPlacesBeginAnew) {
  Queue world;
  Instant now = kBegin;
  // A flow skips many places after each long silence.
  for (std::uint32_t place = 0;;) {
    now = now + 20s;
    ASSERT_TRUE(world.sender.push(now, tcp(1, 7)));
    const std::uint32_t before = std::exchange(place, world.write(now).place);
    ASSERT_TRUE(place == 0 || place > before + 1000);
    if (place >= Frame::kPlaces - Sender::kPacketsMax) break;
    world.sender.handle(now, {.number = world.next - 1});
    ASSERT_TRUE(world.sender.push(now, tcp(1, 8)));
    world.write(now);
  }
  for (std::uint8_t i = 1; i <= 30; ++i) {  // it becomes thick
    ASSERT_TRUE(world.sender.push(now, tcp(1, i)));
    ASSERT_EQ(mark(world.write(now)), i);
  }
  world.sender.handle(now, {.number = world.next - 1, .is_lost = true});
  EXPECT_EQ(mark(world.write(now)), 30);
}

TEST(RepairSender, ThinFlowsGoFirst) {
  Queue world;
  fill(world, 1, 50);
  while (world.sender.is_urgent(kBegin)) world.write();  // its first packets
  ASSERT_TRUE(world.sender.push(kBegin, udp(9, 99)));
  EXPECT_TRUE(world.sender.is_urgent(kBegin));
  EXPECT_EQ(mark(world.write()), 99);
}

// From sqm-scripts#49.
TEST(RepairSender, ACallGetsAsMuchAsAllDownloadsTogether) {
  Queue world;
  for (std::uint16_t port = 1; port <= 8; ++port) fill(world, port, 100);
  for (int i = 0; i < 300; ++i) ASSERT_TRUE(world.sender.push(kBegin, udp(9, 200, 1392)));
  int of_call = 0;
  for (int i = 0; i < 500; ++i) of_call += mark(world.write()) == 200;
  EXPECT_NEAR(of_call, 235, 30);
}

TEST(RepairSender, AThinPacketIsCopiedWhereTheLinkLosesSome) {
  Queue world;
  ASSERT_TRUE(world.sender.push(kBegin, udp(9, 1)));
  EXPECT_EQ(mark(world.write()), 1);
  EXPECT_EQ(world.sender.next_timeout(), std::nullopt);

  world.sender.set_path({.rate = 1e6, .round_trip = 100ms, .loss = 0.02});
  ASSERT_TRUE(world.sender.push(kBegin, udp(9, 2)));
  EXPECT_EQ(mark(world.write()), 2);
  ASSERT_EQ(world.sender.next_timeout(), kBegin + 5ms);
  EXPECT_FALSE(world.sender.has_packet(kBegin + 4ms));
  EXPECT_EQ(mark(world.write(kBegin + 5ms)), 2);
}

TEST(RepairSender, APacketIsSavedIfItIsLostAndItsCopyArrives) {
  for (const pace::Number lost : {1u, 2u}) {
    Queue world;
    world.sender.set_path({.loss = 0.005});
    ASSERT_TRUE(world.sender.push(kBegin, udp(9, 1)));
    world.write();
    world.write(kBegin + 5ms);
    world.sender.handle(kBegin + 100ms, {.number = 3 - lost});
    world.sender.handle(kBegin + 110ms, {.number = lost, .is_lost = true});
    EXPECT_EQ(world.sender.figures().saved, lost == 1 ? 1u : 0u);
  }
}

TEST(FlowQueues, AQueueThatWasLongKeepsLittleMemory) {
  FlowQueues queues;
  const std::size_t before = ginnel::testing::heap_bytes();
  for (std::uint16_t flow = 0; flow < 20; ++flow) {
    for (Slot slot = 0; slot < 3000; ++slot) queues.push(flow, {slot, 40}, true);
    for (Slot slot = 0; slot < 2999; ++slot) ASSERT_EQ(queues.pop(flow).slot, slot);
  }
  EXPECT_LE(ginnel::testing::heap_bytes(), before + 50'000);
}

TEST(RepairSender, OfManyAcksTheLastOneGoes) {
  Queue world;
  for (std::uint32_t i = 1; i <= 10; ++i)
    ASSERT_TRUE(world.sender.push(kBegin + 1us * i, ack(1, i)));
  EXPECT_EQ(acknowledged(world.write(kBegin + 1ms)), 1u)
      << "nothing was under way: it goes at once";
  EXPECT_FALSE(world.sender.has_packet(kBegin + 1ms));
  const auto due = world.sender.next_timeout();
  ASSERT_TRUE(due);
  EXPECT_EQ(acknowledged(world.write(*due)), 10u);
  EXPECT_FALSE(world.sender.has_packet(*due));
  EXPECT_EQ(world.sender.figures().packets, 2u);
}

TEST(RepairSender, AnAckIsNotCopiedOnceALaterOneWent) {
  Queue world;
  world.sender.set_path({.rate = 1e6, .round_trip = 100ms, .loss = 0.02});
  ASSERT_TRUE(world.sender.push(kBegin, ack(1, 1)));
  EXPECT_EQ(acknowledged(world.write()), 1u);
  ASSERT_TRUE(world.sender.push(kBegin + 4ms, ack(1, 2)));
  EXPECT_EQ(acknowledged(world.write(kBegin + 4ms)), 2u);
  EXPECT_EQ(acknowledged(world.write(kBegin + 5ms)), 0u);
  EXPECT_EQ(acknowledged(world.write(kBegin + 9ms)), 2u);
}

TEST(RepairSender, ThickFlowsTakeTurns) {
  Queue world;
  fill(world, 1, 60);
  fill(world, 2, 60);
  int first = 0;
  std::optional<std::uint16_t> flow;
  for (int i = 0; i < 60; ++i) {
    const Frame frame = world.write();
    if (!flow) flow = frame.flow;
    first += frame.flow == *flow;
  }
  EXPECT_NEAR(first, 30, 6);
}

TEST(RepairSender, SlowsDownAFlowWhosePacketsWaitTooLong) {
  Queue world;
  world.sender.set_path({.rate = 1e6, .round_trip = 20ms});
  fill(world, 1, 80);
  for (int i = 0; i < 40; ++i) world.write(kBegin + 100ms + 5ms * i);
  EXPECT_GE(world.sender.figures().dropped, 1u);
  EXPECT_LE(world.sender.figures().dropped, 5u);
}

// From zerotier#815: a stream of UDP that is a little faster than the link.
TEST(RepairSender, PacketsOfAFlowThatDoesNotSlowDownWaitNoSeconds) {
  Queue world;
  world.sender.set_path({.rate = 125e3, .round_trip = 40ms});
  for (int ms = 0; ms < 20'000; ++ms) {
    if (ms % 8 == 0) (void)world.sender.push(kBegin + 1ms * ms, udp(1, 1, 1200));
    if (ms % 10 != 0) continue;
    world.write(kBegin + 1ms * ms);
    world.sender.handle(kBegin + 1ms * ms, {.number = world.next - 1});
  }
  EXPECT_LT(world.sender.packets(), 40u);  // 320 ms
}

TEST(RepairSender, OneFlowCannotFillTheQueue) {
  Queue world;
  int taken = 0;
  while (world.sender.push(kBegin, tcp(1)) && taken < 10'000) ++taken;
  EXPECT_LT(taken, 500);
  EXPECT_TRUE(world.sender.push(kBegin, tcp(2)));
}

TEST(RepairSender, KeepsNothingForAPeerThatHasLongBeenSilent) {
  Queue world;
  fill(world, 1, 50);
  for (int i = 0; i < 20; ++i) world.write();
  ASSERT_TRUE(world.sender.push(kBegin + 14s, udp(9, 1)));
  EXPECT_EQ(world.sender.packets(), 51u);
  ASSERT_TRUE(world.sender.push(kBegin + 16s, udp(9, 2)));
  EXPECT_EQ(world.sender.packets(), 1u);
  EXPECT_EQ(mark(world.write(kBegin + 16s)), 2);
}

TEST(RepairSender, CopiesAndCodedPacketsEndAtTheirLimitAndRepetitionsDoNot) {
  Queue world;
  world.sender.set_path({.rate = 1e7, .round_trip = 100ms, .loss = 0.1});
  world.sender.set_extra_max(0.02);
  for (int i = 0; i < 20'000; ++i) {
    ASSERT_TRUE(world.sender.push(kBegin, tcp(1, 1)));
    while (world.sender.has_packet(kBegin)) world.write();
    for (pace::Number n = world.next - 1; n > 0 && n + 3 > world.next; --n)
      world.sender.handle(kBegin, {.number = n});
  }
  const Sender::Figures& figures = world.sender.figures();
  EXPECT_GT(figures.coded, 0u);
  EXPECT_LT(figures.bytes_extra, figures.bytes / 50 + 101'600);
  ASSERT_TRUE(world.sender.push(kBegin, tcp(1, 7)));
  EXPECT_EQ(mark(world.write()), 7);
  world.sender.handle(kBegin, {.number = world.next - 1, .is_lost = true});
  int repeated = 0;
  while (world.sender.has_packet(kBegin + 1s)) repeated += mark(world.write(kBegin + 1s)) == 7;
  EXPECT_GE(repeated, 1);
}

TEST(RepairSender, AFlowThatBeganBeforeAnyLossGetsItsCodeAtTheFirstOne) {
  const Instant now = kBegin + 1h;
  Queue world;
  world.sender.set_path({.rate = 1e7, .round_trip = 100ms, .loss = 0});
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(world.sender.push(now, tcp(1, 1)));
  for (int i = 0; i < 20; ++i) world.write(now);
  world.sender.set_path({.rate = 1e7, .round_trip = 100ms, .loss = 0.05});
  while (world.sender.has_packet(now)) world.write(now);
  EXPECT_GT(world.sender.figures().coded, 0u);
}

TEST(RepairSender, ManyThinFlowsLeaveThickOnesTheirTurnAndTheirRoom) {
  Queue world;
  fill(world, 1, 10);
  for (int i = 0; i < 20'000; ++i)
    (void)world.sender.push(kBegin, udp(static_cast<std::uint16_t>(i % 5000 + 2)));
  fill(world, 1, 100);
  int thick = 0;
  for (int i = 0; i < 2300; ++i) thick += world.write().order == Order::kPatient;
  EXPECT_EQ(thick, 110);  // of the others, two for each queue were taken
}

TEST(RepairSender, AFlowThatTurnsThickKeepsItsOrder) {
  Queue world;
  fill(world, 1, 20);
  for (int i = 1; i <= 20; ++i) EXPECT_EQ(mark(world.write()), i);
}

TEST(RepairSender, ManyThinFlowsThatFillThePathDoNotHoldUpAnotherOne) {
  Queue world;
  world.sender.set_path({.rate = 1e6, .round_trip = 100ms});
  int late = 0, waiting = 0;
  for (int ms = 0; ms < 10'000; ++ms) {  // the path takes a packet in each one, and three come
    const Instant now = kBegin + 1ms * ms;
    for (int i = 0; i < 3; ++i) {
      const auto port = static_cast<std::uint16_t>((3 * ms + i) % 300 + 2);
      (void)world.sender.push(now, udp(port, 1, 1000));
    }
    if (ms >= 3000 && ms % 50 == 0) {
      late += waiting + !world.sender.push(now, tcp(1, 99, 50));
      waiting = 1;
    }
    if (mark(world.write(now)) == 99) waiting = 0;
    world.sender.handle(now, {.number = world.next - 1});
  }
  EXPECT_EQ(late, 0);
}

// Many downloads over a thin way back.
TEST(RepairSender, TheAcksOfManyFlowsLeaveOthersTheirTurn) {
  for (const int flows : {16, 32, 400}) {
    Queue world;
    world.sender.set_path({.rate = 125e3, .round_trip = 100ms});
    std::array<int, 256> sent{};
    std::ptrdiff_t room = 0;  // bytes
    for (int ms = 1; ms <= 10'000; ++ms) {
      const Instant now = kBegin + 1ms * ms;
      for (int i = 4 * ms; i < 4 * ms + 4; ++i) {
        const auto port = static_cast<std::uint16_t>(i % flows + 10);
        (void)world.sender.push(now, ack(port, static_cast<std::uint32_t>(i)));
      }
      if (ms % 50 == 0) (void)world.sender.push(now, tcp(1, 1));
      if (ms % 100 == 0) (void)world.sender.push(now, tcp(2, 2, 80));
      for (room += 125; room > 0 && world.sender.has_packet(now);) {
        const Frame frame = world.write(now);
        room -= std::ssize(frame.packet);
        if (frame.order == Order::kPatient) ++sent[static_cast<std::size_t>(mark(frame))];
        world.sender.handle(now, {.number = world.next - 1});
      }
    }
    EXPECT_GT(sent[1], flows < 100 ? 150 : 30) << flows;  // of 200
    EXPECT_GT(sent[2], 95) << flows;                      // of 100
  }
}

TEST(RepairSender, TheLastAckIsGivenUpToo) {
  Queue world;
  ASSERT_TRUE(world.sender.push(kBegin, ack(1, 1)));
  while (world.next < 1000 && acknowledged(world.write()) != 0)
    world.sender.handle(kBegin, {.number = world.next - 1, .is_lost = true});
  EXPECT_LT(world.next, 20u);
}

// Receipts that say so may be forged, and go to somebody who never asked for these packets.
TEST(RepairSender, APacketThatIsAlwaysLostIsGivenUp) {
  Queue world;
  fill(world, 1, 1);
  while (world.next < 1000 && mark(world.write()) != 0)
    world.sender.handle(kBegin, {.number = world.next - 1, .is_lost = true});
  EXPECT_LT(world.next, 20u);
  EXPECT_EQ(world.sender.figures().given_up, 1u);
}

TEST(RepairSender, RefusesWhatIsNoIpPacket) {
  Queue world;
  EXPECT_FALSE(world.sender.push(kBegin, *from_hex("0000")));
  EXPECT_FALSE(world.sender.push(kBegin, tcp(1, 0, 1600)));
}

}  // namespace
}  // namespace ginnel::repair
