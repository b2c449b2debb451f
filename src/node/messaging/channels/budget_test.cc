// How several peers share the budget of one node, if one of them is hostile.
#include "node/messaging/channels/budget.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>

#include "base/testing/heap.h"
#include "base/timers.h"
#include "node/messaging/channels/channels.h"

namespace ginnel::node {
namespace {

using control::FrameType;
constexpr std::size_t kNodeBytes = std::size_t{64} << 20;
constexpr std::size_t kSmallBytes = 1000;

class BudgetTest : public ::testing::Test {
 protected:
  // One peer, and the channels between it and the node.
  struct Peer {
    Peer(std::uint64_t epoch, Budget& node)
        : here({.own_epoch = 1, .peer_epoch = epoch}, node),
          there({.own_epoch = epoch, .peer_epoch = 1}, own) {}
    Budget own{kNodeBytes};
    Channels here;
    Channels there;
    std::size_t taken = 0;   // bytes that the node's program took from it
    bool is_silent = false;  // it acknowledges nothing
  };

  Peer& add() { return *peers_.emplace_back(std::make_unique<Peer>(peers_.size() + 2, node_)); }
  void carry(Channels& from, Channels& to) {
    std::array<std::byte, 1168> room{};
    while (const std::size_t size = from.poll_frame(now_, room)) {
      carried_ += size;
      const ConstBytes body = ConstBytes(room).first(size).subspan(control::kFrameHeaderBytes);
      (void)to.handle_kcp(now_, static_cast<FrameType>(room[0]), body);
    }
  }
  void take(Peer& peer) {
    for (const LaneKey& key : peer.here.waiting()) {
      while (const auto message = peer.here.take(key)) peer.taken += message->data.size();
    }
  }
  void turn() {
    now_ = now_ + 10ms;
    for (const auto& peer : peers_) {
      peer->here.handle_timeout(now_);
      peer->there.handle_timeout(now_);
      carry(peer->there, peer->here);
      if (takes_) take(*peer);
      if (!peer->is_silent) carry(peer->here, peer->there);
    }
    if (!node_.take_freed()) return;
    for (const auto& peer : peers_) peer->here.handle_budget_freed();
  }
  bool run(Nanoseconds limit, const std::function<bool()>& done) {
    for (const Instant end = now_ + limit; now_ < end && !done();) turn();
    return done();
  }
  // Sends a lane with the header of a message of `size` bytes, and no data after it.
  void announce(Peer& by, std::uint32_t lane, std::size_t size) {
    const std::string channel = "c" + std::to_string(lane);
    ByteVector bytes(control::LaneOpen::kBytesMax + control::kMessageHeaderBytes);
    Writer w(bytes);
    encode(control::LaneOpen{.channel = channel}, w);
    encode(control::MessageHeader{static_cast<std::uint32_t>(size), 0}, w);
    LaneKcp kcp(lane);
    ASSERT_TRUE(kcp.wake().send(w.written()));
    ByteVector body(4 + kLanePacketBytes);
    const auto packet = kcp.live()->poll_transmit(now_, Bytes(body).subspan(4));
    ASSERT_TRUE(packet);
    Writer(body).u16le(static_cast<std::uint16_t>(by.here.peer_epoch())).u16le(1);
    EXPECT_TRUE(
        by.here.handle_kcp(now_, FrameType::kKcp, ConstBytes(body).first(4 + packet->size)));
  }
  // So not the last one of a lane.
  void acknowledge_full_segments(Peer& by) {
    now_ = now_ + 10ms;
    by.here.handle_timeout(now_);
    std::array<std::byte, 1168> room{};
    while (const std::size_t size = by.here.poll_frame(now_, room)) {
      Reader r(ConstBytes(room).first(size).subspan(control::kFrameHeaderBytes + 4));
      kcp::Segment ack = *kcp::parse_segment(r);
      if (ack.payload.size() < kLanePacketBytes - kcp::kHeaderBytes) continue;
      ack.cmd = kcp::Cmd::kAck;
      ByteVector body(4 + kcp::kHeaderBytes);
      Writer w(body);
      w.u16le(static_cast<std::uint16_t>(by.here.peer_epoch())).u16le(1);
      kcp::write_header(w, ack, 0);
      EXPECT_TRUE(by.here.handle_kcp(now_, FrameType::kKcpBack, body));
    }
  }
  void announce_all(Peer& by) {
    std::uint32_t lane = 0;
    for (int i = 0; i < 4; ++i) announce(by, ++lane, control::kMessageBytesMax);
    for (std::size_t size = control::kMessageBytesMax; size > 64; size /= 2) {
      announce(by, ++lane, size);
    }
  }

  Instant now_{1'000'000'000};
  Budget node_{kNodeBytes};
  std::vector<std::unique_ptr<Peer>> peers_;
  std::size_t carried_ = 0;  // bytes, in both directions
  bool takes_ = true;        // the node's programs read what comes
};

// No budget counts what one of our own lanes receives, and nobody would read it.
TEST_F(BudgetTest, DataAgainstTheDirectionOfALaneIsNotTaken) {
  Peer& peer = add();
  ASSERT_TRUE(peer.here.send("chat", 0, ByteVector(1)));
  ASSERT_TRUE(run(1s, [&] { return peer.here.outstanding_messages() == 0; }));
  carried_ = 0;
  for (const std::uint32_t lane : {control::kControlLane, 1u}) {
    ByteVector body(4 + kcp::kHeaderBytes + kSmallBytes);
    Writer w(body);
    w.u16le(static_cast<std::uint16_t>(peer.here.peer_epoch())).u16le(1);
    kcp::write_header(w, {.conv = kcp::Conv(lane), .wnd = 128}, kSmallBytes);
    const auto taken = peer.here.handle_kcp(now_, FrameType::kKcpBack, body);
    EXPECT_TRUE(!taken && taken.error() == Channels::Drop::kRefused) << lane;
  }
  turn();
  EXPECT_EQ(carried_, 0u) << "nothing is acknowledged";
}

TEST_F(BudgetTest, LanesWhoseLastBytesNeverArriveHoldNoMoreThanTheyCountFor) {
  for (const std::size_t message_bytes : {std::size_t{10'000}, std::size_t{500'000}}) {
    Peer& mallory = add();
    const std::size_t before = ginnel::testing::heap_bytes() - node_.used();
    for (std::uint32_t lane = 1; lane <= 10; ++lane) {
      for (std::size_t sent = 0; sent < 500'000; sent += message_bytes)
        ASSERT_TRUE(mallory.here.send("c" + std::to_string(lane), 0, ByteVector(message_bytes)));
      for (int i = 0; i < 50; ++i) acknowledge_full_segments(mallory);
    }
    ASSERT_LT(mallory.here.outstanding_messages(), 20'000u);
    EXPECT_LT(ginnel::testing::heap_bytes() - node_.used(), before + 1'500'000) << message_bytes;
  }
}

TEST_F(BudgetTest, TinyMessagesThatNobodyAcknowledgesHoldLittleMoreThanTheyCountFor) {
  Peer& mallory = add();
  const std::size_t before = ginnel::testing::heap_bytes();
  for (int i = 0; i < 10'000; ++i) {
    ASSERT_TRUE(mallory.here.send("chat", 0, ByteVector(1)));
    ASSERT_TRUE(mallory.here.send_control(control::ControlType::kTaken, ByteVector(8)));
  }
  EXPECT_LT(ginnel::testing::heap_bytes() - before, node_.used() + 4 * mallory.here.outstanding());
}

TEST_F(BudgetTest, ManyMessagesThatAreTakenAtOnceLeaveOneEvent) {
  Peer& mallory = add();
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(mallory.there.send("chat", 0, ByteVector(1)));
  ASSERT_TRUE(run(1s, [&] { return mallory.taken == 100; }));
  EXPECT_TRUE(mallory.here.poll_event());
  EXPECT_FALSE(mallory.here.poll_event());
}

TEST_F(BudgetTest, OnePeerThatAnnouncesMuchAndSendsNothingStopsNobodyElse) {
  Peer& bob = add();
  announce_all(add());
  EXPECT_LE(node_.used(), kPeerBytesMax);
  ASSERT_TRUE(bob.there.send("chat", 0, ByteVector(control::kMessageBytesMax)));
  ASSERT_TRUE(bob.here.send("chat", 0, ByteVector(control::kMessageBytesMax)));
  EXPECT_TRUE(run(60s, [&] { return bob.taken == control::kMessageBytesMax; }));
}

TEST_F(BudgetTest, ManyPeersThatAnnounceMuchDoNotStopSmallMessages) {
  Peer& bob = add();
  for (int i = 0; i < 8; ++i) announce_all(add());
  EXPECT_LT(node_.receive_room(), control::kMessageBytesMax);
  ASSERT_TRUE(bob.there.send("chat", 0, ByteVector(kSmallBytes)));
  EXPECT_TRUE(bob.here.send("chat", 0, ByteVector(kSmallBytes)));
  EXPECT_TRUE(run(1s, [&] { return bob.taken == kSmallBytes; }));
}

TEST_F(BudgetTest, WhatWasAnnouncedAndDoesNotComeGivesItsRoomBack) {
  Peer& mallory = add();
  announce(mallory, 1, control::kMessageBytesMax);
  EXPECT_EQ(node_.used(), kLargestMessageBytes);
  EXPECT_TRUE(run(3 * kStallTime, [&] { return node_.used() <= control::kMessageHeaderBytes; }));
}

TEST_F(BudgetTest, OnePeerThatAcknowledgesNothingDoesNotStopWhatIsForOthers) {
  Peer& bob = add();
  Peer& mallory = add();
  mallory.is_silent = true;
  for (std::size_t i = 0; i < kLanesMax; ++i) {
    (void)mallory.here.send("c" + std::to_string(i), 0, ByteVector(kChannelWindowBytes / 2));
  }
  EXPECT_LE(node_.used(), kPeerBytesMax);
  EXPECT_TRUE(bob.here.send("chat", 0, ByteVector(kChannelWindowBytes)));
}

// 320 lanes, and in each of them a message that never ends. What is accepted here must be kept.
TEST_F(BudgetTest, OnePeerFillsNoMoreWindowsThanItsShare) {
  Peer& bob = add();
  Peer& mallory = add();
  std::size_t kept = 0;
  ByteVector body(4 + 24 + 1100);
  for (std::uint32_t lane = 1; lane <= kLanesMax + kStreamsMax; ++lane) {
    announce(mallory, lane, control::kMessageBytesMax);
    for (std::uint32_t sn = 1; sn <= 950; ++sn) {
      Writer w(body);
      w.u16le(static_cast<std::uint16_t>(mallory.here.peer_epoch())).u16le(1);
      w.u32le(lane).u8(81).u8(0).u16le(1024).u32le(0).u32le(sn).u32le(0).u32le(1100);
      if (mallory.here.handle_kcp(now_, FrameType::kKcp, body)) kept += 1100;
    }
  }
  const std::size_t free = (kLanesMax + kStreamsMax) * 2 * kLaneFreeBytes;
  EXPECT_LE(kept, kPeerBytesMax + kPeerWindowBytes + free);
  ASSERT_TRUE(bob.there.send("chat", 0, ByteVector(control::kMessageBytesMax)));
  EXPECT_TRUE(run(60s, [&] { return bob.taken == control::kMessageBytesMax; }));
}

// After 250 bytes, one far ahead makes a lane's table of segments as long as the window.
TEST_F(BudgetTest, OnePeerMakesNoMoreLongTablesThanItsShare) {
  constexpr std::uint32_t kFarAhead = 16'000;
  constexpr std::size_t kSlotBytes = 32;
  Peer& mallory = add();
  std::size_t tables = 0;
  ByteVector body(4 + 24 + 1);
  const auto push = [&](std::uint32_t lane, std::uint32_t sn) {
    Writer w(body);
    w.u16le(static_cast<std::uint16_t>(mallory.here.peer_epoch())).u16le(1);
    w.u32le(lane).u8(81).u8(0).u16le(1024).u32le(0).u32le(sn).u32le(0).u32le(1);
    return mallory.here.handle_kcp(now_, FrameType::kKcp, body).has_value();
  };
  for (std::uint32_t lane = 1; lane <= kLanesMax + kStreamsMax; ++lane) {
    for (std::uint32_t sn = 1; sn <= 250; ++sn) push(lane, sn);
    tables += push(lane, kFarAhead);
  }
  EXPECT_GT(tables, 0u);
  EXPECT_LE(tables * kFarAhead * kSlotBytes, kPeerWindowBytes);
}

// From kcptun#722: connections whose server has stopped reading.
TEST_F(BudgetTest, LanesThatNobodyReadsSendNothingAndStopNoOtherOne) {
  for (const int stuck : {20, 60}) {
    const unsigned least = stuck == 20 ? 20'000'000 : 1'000'000;
    Peer& bob = add();
    takes_ = false;
    const auto fill = [&](const std::string& channel) {
      while (bob.there.send(channel, 0, ByteVector(8000))) {
      }
    };
    run(10s, [&] {
      for (int i = 0; i < stuck; ++i) fill("c" + std::to_string(i));
      return false;
    });
    carried_ = 0;
    run(10s, [] { return false; });
    EXPECT_LT(carried_, 100'000u) << "only questions for the window";
    run(3s, [&] {
      fill("read");
      while (const auto message = bob.here.take("read")) bob.taken += message->data.size();
      return false;
    });
    EXPECT_GE(bob.taken, least) << stuck;
    peers_.clear();
  }
}

TEST_F(BudgetTest, ALaneThatWasReadEmptyGivesItsTableBack) {
  Peer& bob = add();
  const std::size_t room = node_.window_room();
  takes_ = false;
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(bob.there.send("bulk", 0, ByteVector(10'000)));
  ASSERT_TRUE(run(10s, [&] { return bob.there.outstanding_messages() == 0; }));
  EXPECT_LT(node_.window_room(), room - 900'000);
  takes_ = true;
  while (bob.here.take("bulk")) {
  }
  EXPECT_GE(node_.window_room(), room - kLaneFreeBytes);
}

// The windows of 64 lanes are larger than the share of a peer.
TEST_F(BudgetTest, WhatWaitedForTheShareOfItsPeerArrivesOnceThereIsRoom) {
  Peer& bob = add();
  const auto each = std::size_t{400} << 10;
  takes_ = false;
  std::size_t sent = 0;
  for (int round = 0; round < 4 && sent == 0; ++round) {
    for (std::size_t i = 0; i < kLanesMax; ++i)
      (void)bob.there.send("c" + std::to_string(i), 0, ByteVector(each));
    run(10s, [&] { return bob.there.outstanding_messages() == 0; });
    sent = bob.there.outstanding_messages();
  }
  ASSERT_GT(sent, 0u);
  takes_ = true;
  EXPECT_TRUE(run(60s, [&] { return bob.there.outstanding_messages() == 0; })) << sent;
}

TEST_F(BudgetTest, TheLargestMessagesOfManyPeersAtOnceAllArrive) {
  for (int i = 0; i < 6; ++i) {
    ASSERT_TRUE(add().there.send("bulk", 0, ByteVector(control::kMessageBytesMax)));
  }
  EXPECT_TRUE(run(600s, [&] {
    return std::ranges::all_of(
        peers_, [](const auto& peer) { return peer->taken == control::kMessageBytesMax; });
  }));
  EXPECT_EQ(node_.used(), 0u);
}

}  // namespace
}  // namespace ginnel::node
