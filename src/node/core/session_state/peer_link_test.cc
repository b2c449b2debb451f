#include "node/core/session_state/peer_link.h"

#include <gtest/gtest.h>

#include "dataplane/testing/packets.h"
#include "proto/tunnel_arq/frame.h"

namespace ginnel::node {
namespace {

// Nothing can be sent while the session has no keys. A deadline stuck in the past would then spin
// the event loop.
TEST(PeerLink, SendTimersFireOnceIfNothingIsSent) {
  const Instant now{1'000'000'000};
  PeerLink link(now, 100ms, 1);
  std::array<std::byte, 1400> out{};
  while (link.path().may_send(now)) link.number_stream_packet(now, {.has_more = true}, 1200, out);
  link.path().on_packet_received(now, 1);
  int timeouts = 0;
  for (; link.next_timeout() && timeouts < 100; ++timeouts)
    link.handle_timeout(*link.next_timeout(), [](ConstBytes) {});
  EXPECT_EQ(timeouts, 3);  // ACK, pacer and probe
}

// A sender and a receiver; each test delivers packets by hand.
struct LinkPair {
  explicit LinkPair(WindowBudget* budget = nullptr)
      : sender(now, 100ms, 1, budget), receiver(now, 100ms, 1, budget) {}
  bool push() {
    const Address any = *Address::parse("10.0.0.1");
    return sender.push(
        now, dataplane::testing::make_packet({.source = any, .destination = any, .payload = 1000}));
  }
  std::size_t poll(PeerLink& link) {
    while (link.poll_outcome(now)) continue;
    if (const std::size_t size = link.write_ack(now, out)) return size;
    if (const std::size_t size = link.write_repaired(now, out, 60)) return size;
    return link.write_copy_or_probe(now, out, 60);
  }
  void transfer(PeerLink& from, PeerLink& to) {
    while (const std::size_t size = poll(from)) {
      wire::FrameReader frames(ConstBytes(out).first(size));
      to.handle_frame(now, *frames.next(), [&](ConstBytes) { ++delivered; });
    }
  }
  void exchange() {
    for (auto [from, to] : {std::pair(&sender, &receiver), std::pair(&receiver, &sender)}) {
      now = now + 10ms;
      transfer(*from, *to);
    }
  }

  Instant now{1'000'000'000};
  PeerLink sender, receiver;
  std::array<std::byte, 1400> out{};
  int delivered = 0;
};

// A hub resets its sender whenever the node's address changes.
TEST(PeerLink, DeliversAfterUnobservedSenderResets) {
  for (int unseen = 1; unseen < 20; ++unseen) {
    LinkPair links;
    for (int i = 0; i <= unseen + 1; ++i) {
      links.sender.reset_sender();
      links.push();
      if (i == 0 || i > unseen) links.exchange();
    }
    links.push();
    links.exchange();
    EXPECT_GE(links.delivered, 2) << unseen;
  }
}

TEST(PeerLink, OneTimeoutSkipsAllExpiredGaps) {
  LinkPair links;
  const ByteVector packet(20);
  const auto count = [&](ConstBytes) { ++links.delivered; };
  for (std::uint32_t i = 1; i <= 50; ++i) {
    const tunnel_arq::Frame frame{i, 0, 0, tunnel_arq::Ordering::kLongWait, 2 * i, packet};
    const ConstBytes body = ConstBytes(links.out).first(frame.write(links.out));
    links.receiver.handle_frame(links.now, {wire::FrameType::kRepaired, body}, count);
  }
  links.receiver.handle_timeout(links.now + 9s, count);
  EXPECT_EQ(links.delivered, 50);
}

TEST(PeerLink, SendsAtMostThreeTimesToUnresponsivePeer) {
  LinkPair links;
  links.push();
  int large = 0;
  for (int i = 0; i < 3000; ++i) {
    links.now = links.now + 10ms;
    links.sender.handle_timeout(links.now, [](ConstBytes) {});
    large += links.poll(links.sender) > 1000;
  }
  EXPECT_EQ(large, 3);
}

TEST(PeerLink, EnforcesAndReleasesSendCapacity) {
  constexpr auto kOut = PeerLink::Direction::kOut;
  LinkPair without_budget;
  int accepted = 0;
  while (without_budget.push()) ++accepted;
  EXPECT_LE(accepted, 256);

  WindowBudget budget(32 << 20);
  LinkPair links(&budget);
  for (int i = 0; i < 400; ++i) ASSERT_TRUE(links.push());
  EXPECT_EQ(links.sender.capacity(kOut), 1024u);
  EXPECT_GT(budget.used(), 512u * 1500);
  for (int i = 0; i < 300; ++i) {
    links.exchange();
    for (PeerLink* link : {&links.sender, &links.receiver})
      link->handle_timeout(links.now, [](ConstBytes) {});
  }
  EXPECT_EQ(links.sender.capacity(kOut), PeerLink::min_capacity(kOut));
  EXPECT_EQ(budget.used(), 0u);
}

// Sends packets behind a gap that it never fills.
struct GapSender {
  GapSender(Instant now, WindowBudget& budget) : link(now, 100ms, 1, &budget) {}
  void send(Instant now, int count) {
    const ByteVector packet(20);
    std::array<std::byte, 64> out{};
    for (int i = 0; i < count; ++i) {
      seq += i == 1 ? 2 : 1;
      const tunnel_arq::Frame frame{seq, 0, 0, tunnel_arq::Ordering::kLongWait, seq, packet};
      const ConstBytes body = ConstBytes(out).first(frame.write(out));
      link.handle_frame(now, {wire::FrameType::kRepaired, body}, [](ConstBytes) {});
    }
  }
  std::size_t capacity() const { return link.capacity(PeerLink::Direction::kIn); }

  PeerLink link;
  std::uint32_t seq = 0;
};

TEST(PeerLink, ReorderBufferHoldsAGigabitPath) {
  const Instant now{1'000'000'000};
  WindowBudget budget(window_budget_for_memory(std::uint64_t{1} << 30));
  GapSender peer(now, budget);
  peer.send(now, 14'000);
  EXPECT_EQ(peer.capacity(), 32'768u);
}

TEST(PeerLink, GreedyPeersShareTheBudgetOfASmallServer) {
  Instant now{1'000'000'000};
  WindowBudget budget(window_budget_for_memory(128 << 20));
  std::vector<std::unique_ptr<GapSender>> peers;
  for (int i = 0; i < 5; ++i) peers.push_back(std::make_unique<GapSender>(now, budget));
  for (int second = 0; second < 8; ++second) {
    for (const auto& peer : peers) {
      peer->link.handle_timeout(now, [](ConstBytes) {});
      peer->send(now, 6000);
      ASSERT_LE(budget.used(), budget.limit());
    }
    now = now + 1s;
  }
  for (const auto& peer : peers) {
    EXPECT_GE(peer->capacity(), 1024u);
    EXPECT_LE(peer->capacity(), 2 * peers.back()->capacity());
  }
  peers.clear();
  EXPECT_EQ(budget.used(), 0u);
}

TEST(PeerLink, IdleStreamsDoNotCountAsBacklog) {
  LinkPair links;
  (void)links.sender.number_stream_packet(links.now, {.has_more = true}, 1200, links.out);
  for (int i = 0; i < 200; ++i) {
    links.push();
    links.exchange();
  }
  EXPECT_GT(links.now - links.sender.path().stats().saturated_at, 2s);
}

TEST(PeerLink, DeliversBufferedPacketsOnOverflow) {
  LinkPair links;
  const Address any = *Address::parse("10.0.0.1");
  const auto packet = dataplane::testing::make_packet({.source = any, .destination = any});
  const std::size_t capacity = PeerLink::min_capacity(PeerLink::Direction::kIn);
  for (std::uint32_t seq = 0; seq <= capacity + 2; seq += seq == 0 ? 2 : 1) {
    const tunnel_arq::Frame frame{seq + 1, 0, 0, tunnel_arq::Ordering::kLongWait, seq, packet};
    const ConstBytes body = ConstBytes(links.out).first(frame.write(links.out));
    links.receiver.handle_frame(links.now, {wire::FrameType::kRepaired, body},
                                [&](ConstBytes) { ++links.delivered; });
  }
  EXPECT_GT(links.delivered, static_cast<int>(capacity));
}

TEST(PeerLink, MalformedFrameDoesNotCreateReceiver) {
  PeerLink link({}, 100ms, 1);
  link.handle_frame(Instant{} + 1s, {wire::FrameType::kRepaired, {}}, [](ConstBytes) {});
  EXPECT_EQ(link.next_timeout(), std::nullopt);
}

}  // namespace
}  // namespace ginnel::node
