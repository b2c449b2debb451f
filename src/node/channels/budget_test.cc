// Tests that a hostile peer cannot monopolize the node's memory budget.
#include "node/channels/budget.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>

#include "base/testing/heap.h"
#include "base/timers.h"
#include "node/channels/channels.h"

namespace ginnel::node {
namespace {

using wire::FrameType;
constexpr std::size_t kNodeBytes = std::size_t{64} << 20;
constexpr std::size_t kSmallBytes = 1000;

class BudgetTest : public ::testing::Test {
 protected:
  struct Peer {
    Peer(std::uint64_t epoch, MemoryBudget& node)
        : local({.own_epoch = 1, .peer_epoch = epoch}, node),
          remote({.own_epoch = epoch, .peer_epoch = 1}, remote_budget) {}
    MemoryBudget remote_budget{kNodeBytes};
    Channels local;
    Channels remote;
    Channels::Packet packet;
    std::size_t consumed = 0;  // bytes read by the local application
    bool never_acks = false;
  };

  Peer& add_peer() {
    return *peers_.emplace_back(std::make_unique<Peer>(peers_.size() + 2, node_));
  }
  void transfer(Channels& from, Channels& to) {
    std::array<std::byte, 1168> buffer{};
    Channels::Packet packet;
    while (const std::size_t size = from.poll_frame(now_, packet, buffer)) {
      transferred_ += size;
      const ConstBytes body = ConstBytes(buffer).first(size).subspan(wire::kFrameHeaderBytes);
      const auto type = static_cast<FrameType>(buffer[0]);
      if (to.handle_kcp(now_, type, body) || type != FrameType::kKcp)
        from.handle_outcome(now_, {.number = packet.number});
      ++packet.number;
    }
    from.declare_all_lost(now_);
  }
  void consume(Peer& peer) {
    for (const KcpStreamKey& key : peer.local.readable_streams()) {
      while (const auto message = peer.local.take(key)) peer.consumed += message->data.size();
    }
  }
  void step() {
    now_ = now_ + 10ms;
    for (const auto& peer : peers_) {
      peer->local.handle_timeout(now_);
      peer->remote.handle_timeout(now_);
      transfer(peer->remote, peer->local);
      if (consuming_) consume(*peer);
      if (!peer->never_acks) transfer(peer->local, peer->remote);
    }
    if (!node_.take_freed()) return;
    for (const auto& peer : peers_) peer->local.handle_budget_freed();
  }
  bool run(Nanoseconds limit, const std::function<bool()>& done) {
    for (const Instant end = now_ + limit; now_ < end && !done();) step();
    return done();
  }
  // Opens a stream and declares a message of `size` bytes without sending its body.
  void send_header_only(Peer& peer, std::uint32_t kcp_stream, std::size_t size) {
    const std::string channel = "c" + std::to_string(kcp_stream);
    ByteVector bytes(wire::KcpStreamOpen::kBytesMax + wire::kMessageHeaderBytes);
    Writer w(bytes);
    encode(wire::KcpStreamOpen{.channel = channel}, w);
    encode(wire::MessageHeader{static_cast<std::uint32_t>(size), 0}, w);
    ByteVector body(4 + kcp::kHeaderBytes + w.size());
    Writer frame(body);
    frame.u16le(static_cast<std::uint16_t>(peer.local.peer_epoch())).u16le(1);
    kcp::write_header(frame, {.conv = kcp::Conv(kcp_stream)}, w.size());
    frame.put(w.written());
    EXPECT_TRUE(peer.local.handle_kcp(now_, FrameType::kKcp, body));
  }
  // Leaves the short final segment of each stream unacknowledged.
  void acknowledge_full_segments(Peer& peer) {
    now_ = now_ + 10ms;
    peer.local.handle_timeout(now_);
    std::array<std::byte, 1168> buffer{};
    for (Channels::Packet& packet = peer.packet;
         const std::size_t size = peer.local.poll_frame(now_, packet, buffer); ++packet.number) {
      Reader r(ConstBytes(buffer).first(size).subspan(wire::kFrameHeaderBytes + 4));
      kcp::Segment ack = *kcp::parse_segment(r);
      if (ack.payload.size() < kBaseKcpPacketBytes - kcp::kHeaderBytes) continue;
      ack.cmd = kcp::Cmd::kWins;
      ack.wnd = kWindowSegmentsMax;
      peer.local.handle_outcome(now_, {.number = packet.number});
      ByteVector body(4 + kcp::kHeaderBytes);
      Writer w(body);
      w.u16le(static_cast<std::uint16_t>(peer.local.peer_epoch())).u16le(1);
      kcp::write_header(w, ack, 0);
      EXPECT_TRUE(peer.local.handle_kcp(now_, FrameType::kKcpWindow, body));
    }
  }
  void reserve_full_quota(Peer& peer) {
    std::uint32_t kcp_stream = 0;
    for (int i = 0; i < 4; ++i) send_header_only(peer, ++kcp_stream, wire::kMessageBytesMax);
    for (std::size_t size = wire::kMessageBytesMax; size > 64; size /= 2) {
      send_header_only(peer, ++kcp_stream, size);
    }
  }

  Instant now_{1'000'000'000};
  MemoryBudget node_{kNodeBytes};
  std::vector<std::unique_ptr<Peer>> peers_;
  std::size_t transferred_ = 0;  // bytes, in both directions
  bool consuming_ = true;        // the local application is reading
};

// Data received on an outgoing stream would never be read or charged to the budget.
TEST_F(BudgetTest, RejectsDataOnOutgoingStream) {
  Peer& peer = add_peer();
  ASSERT_TRUE(peer.local.send("chat", 0, ByteVector(1)));
  ASSERT_TRUE(run(1s, [&] { return peer.local.outstanding_messages() == 0; }));
  step();  // the window update
  transferred_ = 0;
  for (const std::uint32_t kcp_stream : {wire::kControlKcpStream, 1u}) {
    ByteVector body(4 + kcp::kHeaderBytes + kSmallBytes);
    Writer w(body);
    w.u16le(static_cast<std::uint16_t>(peer.local.peer_epoch())).u16le(1);
    kcp::write_header(w, {.conv = kcp::Conv(kcp_stream), .wnd = 128}, kSmallBytes);
    const auto handled = peer.local.handle_kcp(now_, FrameType::kKcpWindow, body);
    EXPECT_TRUE(!handled && handled.error() == Channels::Drop::kRejected) << kcp_stream;
  }
  step();
  EXPECT_EQ(transferred_, 0u) << "must not be acknowledged";
}

TEST_F(BudgetTest, PartiallyAckedStreamsStayWithinCharge) {
  for (const std::size_t message_bytes : {std::size_t{10'000}, std::size_t{500'000}}) {
    Peer& mallory = add_peer();
    const std::size_t before = ginnel::testing::heap_bytes() - node_.used();
    for (std::uint32_t kcp_stream = 1; kcp_stream <= 10; ++kcp_stream) {
      for (std::size_t sent = 0; sent < 500'000; sent += message_bytes)
        ASSERT_TRUE(
            mallory.local.send("c" + std::to_string(kcp_stream), 0, ByteVector(message_bytes)));
      for (int i = 0; i < 50; ++i) acknowledge_full_segments(mallory);
    }
    ASSERT_LT(mallory.local.outstanding_messages(), 20'000u);
    EXPECT_LT(ginnel::testing::heap_bytes() - node_.used(), before + 1'500'000) << message_bytes;
  }
}

TEST_F(BudgetTest, TinyUnackedMessagesStayWithinCharge) {
  Peer& mallory = add_peer();
  const std::size_t before = ginnel::testing::heap_bytes();
  for (int i = 0; i < 10'000; ++i) {
    ASSERT_TRUE(mallory.local.send("chat", 0, ByteVector(1)));
    ASSERT_TRUE(mallory.local.send_control(wire::ControlType::kMessageAck, ByteVector(8)));
  }
  EXPECT_LT(ginnel::testing::heap_bytes() - before, node_.used() + 4 * mallory.local.outstanding());
}

TEST_F(BudgetTest, CoalescesArrivalEvents) {
  Peer& mallory = add_peer();
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(mallory.remote.send("chat", 0, ByteVector(1)));
  ASSERT_TRUE(run(1s, [&] { return mallory.consumed == 100; }));
  EXPECT_TRUE(mallory.local.poll_event());
  EXPECT_FALSE(mallory.local.poll_event());
}

TEST_F(BudgetTest, UnusedReservationsDoNotBlockOtherPeers) {
  Peer& bob = add_peer();
  reserve_full_quota(add_peer());
  EXPECT_LE(node_.used(), kPeerBytesMax);
  ASSERT_TRUE(bob.remote.send("chat", 0, ByteVector(wire::kMessageBytesMax)));
  ASSERT_TRUE(bob.local.send("chat", 0, ByteVector(wire::kMessageBytesMax)));
  EXPECT_TRUE(run(60s, [&] { return bob.consumed == wire::kMessageBytesMax; }));
}

TEST_F(BudgetTest, SmallMessagesPassWhenBudgetIsReserved) {
  Peer& bob = add_peer();
  for (int i = 0; i < 8; ++i) reserve_full_quota(add_peer());
  EXPECT_LT(node_.receive_available(), wire::kMessageBytesMax);
  ASSERT_TRUE(bob.remote.send("chat", 0, ByteVector(kSmallBytes)));
  EXPECT_TRUE(bob.local.send("chat", 0, ByteVector(kSmallBytes)));
  EXPECT_TRUE(run(1s, [&] { return bob.consumed == kSmallBytes; }));
}

TEST_F(BudgetTest, ReleasesStalledReservation) {
  Peer& mallory = add_peer();
  send_header_only(mallory, 1, wire::kParcelBytesMax);
  EXPECT_EQ(node_.used(), kLargestMessageBytes);
  EXPECT_TRUE(run(3 * kStallTimeout, [&] { return node_.used() <= wire::kMessageHeaderBytes; }));
}

TEST_F(BudgetTest, StalledMessageFreesItsBuffer) {
  Peer& mallory = add_peer();
  ASSERT_TRUE(mallory.remote.send("chat", 0, ByteVector(wire::kMessageBytesMax)));
  mallory.never_acks = true;  // the sender stops at the initial window
  const std::size_t before = ginnel::testing::heap_bytes();
  run(3 * kStallTimeout, [] { return false; });
  EXPECT_LT(ginnel::testing::heap_bytes(), before + kChannelWindowBytes);
}

TEST_F(BudgetTest, StalledChannelsDoNotBlockReplies) {
  Peer& bob = add_peer();
  consuming_ = false;
  const Payload payload = std::make_shared<ByteVector>(300'000);
  run(2s, [&] {
    for (std::size_t i = 0; i < kChannelsMax; ++i)
      (void)bob.remote.send({.channel = std::to_string(i)}, 0, {}, payload);
    return false;
  });
  ASSERT_EQ(bob.remote.send("more", 0, {}).error(), Channels::SendError::kTooManyStreams);
  const KcpStreamKey replies{KcpStreamKind::kReplies, "chat"};
  ASSERT_TRUE(bob.remote.send(replies, 1, ByteVector(kReplyReserveBytes / 2)));
  EXPECT_TRUE(run(10s, [&] { return bob.local.has_message(replies); }));
}

TEST_F(BudgetTest, FullStreamTableAdmitsOnlyReplies) {
  Peer& bob = add_peer();
  consuming_ = false;
  for (std::size_t i = 0; i <= kIncomingMax; ++i) {
    ASSERT_TRUE(bob.remote.send(std::to_string(i), 0, {}));
    step();
  }
  const KcpStreamKey replies{KcpStreamKind::kReplies, "chat"};
  ASSERT_TRUE(bob.remote.send(replies, 1, {}));
  EXPECT_TRUE(run(1s, [&] { return bob.local.has_message(replies); }));
  EXPECT_EQ(bob.local.readable_streams().size(), kIncomingMax + 1);
}

TEST_F(BudgetTest, PeerThatNeverAcksDoesNotBlockOthers) {
  Peer& bob = add_peer();
  Peer& mallory = add_peer();
  mallory.never_acks = true;
  for (std::size_t i = 0; i < kChannelsMax; ++i) {
    (void)mallory.local.send("c" + std::to_string(i), 0, ByteVector(kChannelWindowBytes / 2));
  }
  EXPECT_LE(node_.used(), kPeerBytesMax);
  EXPECT_TRUE(bob.local.send("chat", 0, ByteVector(kChannelWindowBytes)));
}

// 320 streams, each with a message that never completes. Accepted segments must be retained.
TEST_F(BudgetTest, LimitsReceiveWindowsPerPeer) {
  Peer& bob = add_peer();
  Peer& mallory = add_peer();
  std::size_t accepted = 0;
  ByteVector body(4 + 24 + 1100);
  for (std::uint32_t kcp_stream = 1; kcp_stream <= kIncomingMax; ++kcp_stream) {
    send_header_only(mallory, kcp_stream, wire::kMessageBytesMax);
    for (std::uint32_t sn = 1; sn <= 950; ++sn) {
      Writer w(body);
      w.u16le(static_cast<std::uint16_t>(mallory.local.peer_epoch())).u16le(1);
      w.u32le(kcp_stream).u8(81).u8(0).u16le(1024).u32le(0).u32le(sn).u32le(0).u32le(1100);
      if (mallory.local.handle_kcp(now_, FrameType::kKcp, body)) accepted += 1100;
    }
  }
  const std::size_t guaranteed = kIncomingMax * 2 * kStreamGuaranteedBytes;
  EXPECT_LE(accepted, kPeerBytesMax + kPeerWindowBytes + guaranteed);
  ASSERT_TRUE(bob.remote.send("chat", 0, ByteVector(wire::kMessageBytesMax)));
  EXPECT_TRUE(run(60s, [&] { return bob.consumed == wire::kMessageBytesMax; }));
}

TEST_F(BudgetTest, ThousandsOfPausedStreamsLeaveTheBudgetToOthers) {
  Peer& bob = add_peer();
  Peer& mallory = add_peer();
  consuming_ = false;
  const Payload chunk = std::make_shared<ByteVector>(15'000);
  for (std::uint64_t number = 1; number <= 5000; ++number) {
    const KcpStreamKey key{KcpStreamKind::kStream, "bytes", number};
    ASSERT_TRUE(mallory.local.send({KcpStreamKind::kStreamReverse, "bytes", number}, 0, {}, chunk));
    if (number > 1500) continue;
    ASSERT_TRUE(mallory.remote.send(key, 0, {}, chunk));
    transfer(mallory.remote, mallory.local);
    ASSERT_TRUE(mallory.local.has_message(key)) << number;
    mallory.local.admit_stream(key);
  }
  mallory.never_acks = true;
  ASSERT_TRUE(bob.local.send("chat", 0, ByteVector(4 * kChannelWindowBytes)));
  ASSERT_TRUE(bob.remote.send("chat", 0, ByteVector(4 * kChannelWindowBytes)));
  EXPECT_TRUE(run(10s, [&] { return bob.local.has_message({.channel = "chat"}); }));
}

TEST_F(BudgetTest, LimitsTinyOutOfOrderSegmentsPerPeer) {
  Peer& mallory = add_peer();
  const std::size_t before = ginnel::testing::heap_bytes();
  ByteVector body(4 + 24 + 1);
  const auto push = [&](std::uint32_t kcp_stream, std::uint32_t sn) {
    Writer w(body);
    w.u16le(static_cast<std::uint16_t>(mallory.local.peer_epoch())).u16le(1);
    w.u32le(kcp_stream).u8(81).u8(0).u16le(1024).u32le(0).u32le(sn).u32le(0).u32le(1);
    return mallory.local.handle_kcp(now_, FrameType::kKcp, body).has_value();
  };
  for (std::uint32_t kcp_stream = 1; kcp_stream <= 20; ++kcp_stream) {
    for (std::uint32_t sn = 1; sn < kWindowSegmentsMax; ++sn) push(kcp_stream, sn);
  }
  // The allocator rounds each block up.
  EXPECT_LE(ginnel::testing::heap_bytes() - before, kPeerWindowBytes * 5 / 4);
  EXPECT_TRUE(push(20, 0)) << "a gap must always be fillable";
}

// From kcptun#722: connections whose server has stopped reading.
TEST_F(BudgetTest, UnreadStreamsGoIdleWithoutBlockingOthers) {
  for (const int stalled : {20, 60}) {
    const unsigned min_bytes = stalled == 20 ? 20'000'000 : 1'000'000;
    Peer& bob = add_peer();
    consuming_ = false;
    const auto fill = [&](const std::string& channel) {
      while (bob.remote.send(channel, 0, ByteVector(8000))) {
      }
    };
    run(10s, [&] {
      for (int i = 0; i < stalled; ++i) fill("c" + std::to_string(i));
      return false;
    });
    transferred_ = 0;
    run(10s, [] { return false; });
    EXPECT_LT(transferred_, 100'000u) << "expected only window probes";
    run(3s, [&] {
      fill("read");
      while (const auto message = bob.local.take("read")) bob.consumed += message->data.size();
      return false;
    });
    EXPECT_GE(bob.consumed, min_bytes) << stalled;
    peers_.clear();
  }
}

TEST_F(BudgetTest, DrainedStreamReleasesWindow) {
  Peer& bob = add_peer();
  const std::size_t space = node_.window_available();
  consuming_ = false;
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(bob.remote.send("bulk", 0, ByteVector(10'000)));
  ASSERT_TRUE(run(10s, [&] { return bob.remote.outstanding_messages() == 0; }));
  EXPECT_LT(node_.window_available(), space - 900'000);
  consuming_ = true;
  while (bob.local.take("bulk")) {
  }
  EXPECT_EQ(node_.window_available(), space);
}

// 64 stream windows exceed the per-peer quota.
TEST_F(BudgetTest, ResumesWhenPeerQuotaIsFreed) {
  Peer& bob = add_peer();
  const auto message_size = std::size_t{400} << 10;
  consuming_ = false;
  std::size_t sent = 0;
  for (int round = 0; round < 4 && sent == 0; ++round) {
    for (std::size_t i = 0; i < kChannelsMax; ++i)
      (void)bob.remote.send("c" + std::to_string(i), 0, ByteVector(message_size));
    run(10s, [&] { return bob.remote.outstanding_messages() == 0; });
    sent = bob.remote.outstanding_messages();
  }
  ASSERT_GT(sent, 0u);
  consuming_ = true;
  EXPECT_TRUE(run(60s, [&] { return bob.remote.outstanding_messages() == 0; })) << sent;
}

TEST_F(BudgetTest, DeliversConcurrentMaxSizeMessages) {
  for (int i = 0; i < 6; ++i) {
    ASSERT_TRUE(add_peer().remote.send("bulk", 0, ByteVector(wire::kMessageBytesMax)));
  }
  EXPECT_TRUE(run(600s, [&] {
    return std::ranges::all_of(
        peers_, [](const auto& peer) { return peer->consumed == wire::kMessageBytesMax; });
  }));
  EXPECT_EQ(node_.used(), 0u);
}

}  // namespace
}  // namespace ginnel::node
