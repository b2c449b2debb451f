#include "node/repair/link_repair.h"

#include <gtest/gtest.h>

#include "node/forward/testing/packets.h"
#include "node/repair/queue_watch.h"
#include "proto/repair/frame.h"

namespace ginnel::node {
namespace {

// A deadline that stays in the past would keep the event loop awake.
TEST(LinkRepair, WhatNobodyWaitsForAnyMoreIsDueOnce) {
  LinkRepair link;
  const Instant now{1'000'000'000};
  std::array<std::byte, 1400> out{};
  link.begin_sending(now, 100ms, 0);
  while (link.share(now).for_bulk) (void)link.number(now, 1200, true, 60, out);
  const auto due = link.next_timeout();
  ASSERT_TRUE(due);
  link.end_sending();
  link.handle_timeout(*due, [](ConstBytes) {});
  ASSERT_TRUE(link.next_timeout());
  EXPECT_GT(*link.next_timeout(), *due);
}

// One direction of a path, on which only what a test passes on arrives.
struct Ends {
  Ends() { here.begin_sending(now, 100ms, 0); }
  bool push() {
    const Address any = *Address::parse("10.0.0.1");
    return here.push(
        now, forward::testing::make_packet({.source = any, .destination = any, .payload = 1000}));
  }
  std::size_t poll() { return here.poll(now, out, 60); }
  void pass(LinkRepair& from, LinkRepair& to) {
    while (const std::size_t size = from.poll(now, out, 60)) {
      control::FrameReader frames(ConstBytes(out).first(size));
      to.handle_frame(now, *frames.next(), [&](ConstBytes) { ++arrived; });
    }
  }
  void exchange() {
    for (auto [from, to] : {std::pair(&here, &there), std::pair(&there, &here)}) {
      now = now + 10ms;
      pass(*from, *to);
    }
  }

  Instant now{1'000'000'000};
  LinkRepair here, there;
  std::array<std::byte, 1400> out{};
  int arrived = 0;
};

// Each new address of a node makes its hub begin anew.
TEST(LinkRepair, PacketsArriveAfterAnyNumberOfBeginningsThatNobodySaw) {
  for (int unseen = 1; unseen < 20; ++unseen) {
    Ends ends;
    for (int i = 0; i <= unseen + 1; ++i) {
      ends.here.rest();
      ends.push();
      if (i == 0 || i > unseen) ends.exchange();
    }
    ends.push();
    ends.exchange();
    EXPECT_GE(ends.arrived, 2) << unseen;
  }
}

TEST(LinkRepair, OneTimeoutGivesUpAllOldHoles) {
  Ends ends;
  const ByteVector packet(20);
  const auto count = [&](ConstBytes) { ++ends.arrived; };
  for (std::uint32_t i = 1; i <= 50; ++i) {
    const repair::Frame frame{i, 0, 0, repair::Order::kPatient, 2 * i, packet};
    const ConstBytes body = ConstBytes(ends.out).first(frame.write(ends.out));
    ends.there.handle_frame(ends.now, {control::FrameType::kRepaired, body}, count);
  }
  ends.there.handle_timeout(ends.now + 9s, count);
  EXPECT_EQ(ends.arrived, 50);
}

TEST(LinkRepair, WhoNeverAnswersGetsAPacketThreeTimesAtMost) {
  Ends ends;
  ends.push();
  int large = 0;
  for (int i = 0; i < 3000; ++i) {
    ends.now = ends.now + 10ms;
    ends.here.handle_timeout(ends.now, [](ConstBytes) {});
    large += ends.poll() > 1000;
  }
  EXPECT_EQ(large, 3);
}

TEST(LinkRepair, ASenderKeepsNoMoreThanItsRoomAndGivesItBack) {
  constexpr auto kOut = LinkRepair::Way::kOut;
  Ends ends;
  int taken = 0;
  while (ends.push()) ++taken;
  EXPECT_LE(taken, 256);
  ASSERT_TRUE(ends.here.wants_room(ends.now, kOut));
  ends.here.offer_room(ends.now, kOut, 1024);
  EXPECT_TRUE(ends.push());
  ends.here.shrink();
  EXPECT_EQ(ends.here.room(kOut), 1024u);
  for (int i = 0; i < 100; ++i) ends.exchange();
  ends.here.shrink();
  EXPECT_EQ(ends.here.room(kOut), LinkRepair::least_room(kOut));
}

TEST(LinkRepair, LanesThatHaveFallenSilentDoNotMakeThePathLookFull) {
  Ends ends;
  (void)ends.here.number(ends.now, 1200, true, 60, ends.out);
  for (int i = 0; i < 200; ++i) {
    ends.push();
    ends.exchange();
  }
  EXPECT_GT(ends.now - ends.here.path().full_at, 2s);
}

TEST(LinkRepair, WhenAHoleIsGivenUpForWantOfRoomThePacketsBehindItGoOnAtOnce) {
  Ends ends;
  const Address any = *Address::parse("10.0.0.1");
  const auto packet = forward::testing::make_packet({.source = any, .destination = any});
  const std::size_t room = LinkRepair::least_room(LinkRepair::Way::kIn);
  for (std::uint32_t place = 0; place <= room + 2; place += place == 0 ? 2 : 1) {
    const repair::Frame frame{place + 1, 0, 0, repair::Order::kPatient, place, packet};
    const ConstBytes body = ConstBytes(ends.out).first(frame.write(ends.out));
    ends.there.handle_frame(ends.now, {control::FrameType::kRepaired, body},
                            [&](ConstBytes) { ++ends.arrived; });
  }
  EXPECT_GT(ends.arrived, static_cast<int>(room));
}

TEST(LinkRepair, AMalformedFrameKeepsNoReceiverAlive) {
  LinkRepair link;
  link.handle_frame(Instant{} + 1s, {control::FrameType::kRepaired, {}}, [](ConstBytes) {});
  EXPECT_EQ(link.next_timeout(), std::nullopt);
}

TEST(QueueWatch, AHostThatThePaceMakesSlowerIsLeftAlone) {
  for (const double paced : {0.9e6, 0.5e6}) {
    QueueWatch watch;
    Instant now = Instant{} + 1h;
    std::optional<pace::Known> path;
    for (std::uint64_t sent = 0; !path; sent += 400'000, now = now + 400ms) {
      ASSERT_TRUE(watch.asks(now, 1ms));
      path = watch.answer(now, 40ms, sent);
    }
    EXPECT_NEAR(path->rate, 1e6, 1);
    EXPECT_EQ(watch.has_slowed(now + 6s, paced), paced < 0.6e6);
    EXPECT_FALSE(watch.has_slowed(now + 7s, 1)) << "later the link itself may become slower";
    EXPECT_EQ(watch.asks(now + 1min, 1ms), paced > 0.6e6);
    EXPECT_EQ(watch.rests(now + 1min), paced < 0.6e6);
  }
}

}  // namespace
}  // namespace ginnel::node
