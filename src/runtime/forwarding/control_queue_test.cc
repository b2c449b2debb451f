#include "runtime/forwarding/control_queue.h"

#include <gtest/gtest.h>
#include <poll.h>

#include <cstring>
#include <thread>

#include "base/rng.h"
#include "crypto/testing/allocations.h"

namespace ginnel::forwarding {
namespace {

using EventKind = dataplane::RxEvent::Kind;

struct ControlQueueTest : ::testing::Test {
  static ControlItem from_peer(std::uint32_t peer, EventKind kind = EventKind::kFrames) {
    return {.event = {.kind = kind, .peer = wireguard::PeerHandle(peer)}};
  }
  // Pushes full-sized packets until one is dropped, and returns the bytes that were accepted.
  std::size_t fill(const ControlItem& item) {
    std::size_t bytes = 0;
    while (producer.push(item, packet)) bytes += packet.size();
    producer.flush({});
    return bytes;
  }
  void drain() {
    while (!queue.take().empty()) {
    }
  }
  bool push_heartbeat(Instant at) {
    return producer.push(
        {.event = {.kind = EventKind::kFrames, .deferrable = true, .received_at = at}});
  }
  bool is_woken(int timeout_ms = 0) const {
    pollfd ready{queue.fd(), POLLIN, 0};
    return ::poll(&ready, 1, timeout_ms) == 1;
  }

  ControlQueue queue{io::Wakeup::make().value()};
  ControlQueue::Producer& producer = queue.add_producer();
  const ByteVector packet = ByteVector(1400);
};

TEST_F(ControlQueueTest, HoldsATcpWindowWithoutAllocating) {
  const auto before = ginnel::testing::allocations();
  const std::size_t bytes = fill(from_peer(1));
  drain();
  EXPECT_EQ(ginnel::testing::allocations(), before);
  EXPECT_GT(bytes, 8u << 20);
  EXPECT_EQ(queue.dropped(), 1u);
  EXPECT_EQ(fill(from_peer(1)), bytes);
}

// A flush per packet must not cost a buffer per packet.
TEST_F(ControlQueueTest, LonePacketsShareBuffersAndLeaveAsOneBatch) {
  for (int i = 0; i < 40; ++i) {
    for (const std::uint32_t peer : {1u, 2u}) ASSERT_TRUE(producer.push(from_peer(peer), packet));
    producer.flush({});
  }
  EXPECT_EQ(queue.take().size(), 40u);
  EXPECT_EQ(queue.take().size(), 40u);
  EXPECT_TRUE(queue.take().empty());
}

TEST_F(ControlQueueTest, FloodsNeitherDisplaceNorDelayAnotherPeer) {
  constexpr std::uint32_t kFlooding = 20;
  for (std::uint32_t peer = 1; peer <= kFlooding; ++peer) fill(from_peer(peer));
  fill(from_peer(0, EventKind::kDatagram));
  EXPECT_LE(queue.resident_bytes(), 16u << 20);
  ASSERT_TRUE(producer.push(from_peer(kFlooding + 1), packet));
  producer.flush({});
  std::size_t batches_before = 0;
  while (queue.take().front()->event.peer.value() != kFlooding + 1) ++batches_before;
  EXPECT_LE(batches_before, kFlooding + 1);
}

TEST_F(ControlQueueTest, FloodFromTheHostDelaysNeitherAnotherFlowNorAnotherPeer) {
  const auto to_peer = [](std::uint32_t peer, std::uint32_t flow) {
    return ControlItem{.kind = ControlItem::Kind::kTunPacket,
                       .event = {.peer = wireguard::PeerHandle(peer)},
                       .flow = flow};
  };
  const auto batches_before = [&](const ControlItem& item) {
    EXPECT_TRUE(producer.push(item));
    producer.flush({});
    std::size_t batches = 0;
    for (auto batch = queue.take(); !batch.empty(); batch = queue.take(), ++batches) {
      if (batch.front()->bytes().empty()) break;
    }
    drain();
    return batches;
  };
  fill(to_peer(1, 0));
  EXPECT_EQ(batches_before(to_peer(1, 1)), 1u);
  for (std::uint32_t flow = 0; flow < 1000; ++flow) fill(to_peer(1, flow));
  EXPECT_LE(batches_before(to_peer(2, 0)), ControlQueue::kFlowSubqueuesPerPeer);
}

TEST_F(ControlQueueTest, ManyFlowsFromTheHostNeitherDisplaceNorDelayReceivedFrames) {
  for (std::uint32_t peer = 0; peer < 16; ++peer) {
    for (std::uint32_t flow = 0; flow < ControlQueue::kFlowSubqueuesPerPeer; ++flow) {
      fill({.kind = ControlItem::Kind::kTunPacket,
            .event = {.peer = wireguard::PeerHandle(peer)},
            .flow = flow});
    }
  }
  ASSERT_TRUE(producer.push(from_peer(1, EventKind::kFrames)));
  producer.flush({});
  const auto is_received = [&] {
    return queue.take().front()->kind == ControlItem::Kind::kReceived;
  };
  EXPECT_TRUE(is_received() || is_received());
}

TEST_F(ControlQueueTest, UnverifiedPacketsShareOneMebibyte) {
  EXPECT_GT(fill(from_peer(1, EventKind::kDatagram)), 0u);
  EXPECT_EQ(fill(from_peer(2, EventKind::kUnknownIndex)), 0u);
  EXPECT_EQ(fill({.kind = ControlItem::Kind::kUnrouted}), 0u);
  EXPECT_EQ(fill({.kind = ControlItem::Kind::kPortUnreachable}), 0u);
  EXPECT_LE(queue.resident_bytes(), 1u << 20);
}

TEST_F(ControlQueueTest, KeyConfirmationSurvivesItsPeersFlood) {
  while (producer.push(from_peer(1))) {
  }
  EXPECT_TRUE(producer.push(from_peer(1, EventKind::kSessionUpdate)));
}

TEST_F(ControlQueueTest, DropsOversizedItem) {
  EXPECT_TRUE(producer.append(from_peer(1), kItemBytesMax));
  EXPECT_FALSE(producer.append(from_peer(1), kItemBytesMax + 1));
  EXPECT_EQ(queue.dropped(), 1u);
}

TEST_F(ControlQueueTest, MemoryFollowsTheLoad) {
  EXPECT_EQ(queue.resident_bytes(), 0u);
  const std::size_t bytes = fill(from_peer(1));
  drain();
  EXPECT_GE(queue.resident_bytes(), bytes);
  queue.trim();
  EXPECT_EQ(queue.resident_bytes(), 0u);
}

// The consumer runs only when it is woken, so a lost wakeup fails this test too.
TEST_F(ControlQueueTest, EveryItemArrivesIntactAndInOrderOrIsCounted) {
  constexpr std::uint32_t kThreads = 3;
  constexpr std::uint32_t kPeersPerThread = 4;
  constexpr std::uint32_t kItems = 20'000;
  const auto produce = [](ControlQueue::Producer& own, std::uint32_t thread) {
    Rng rng = Rng::from_seed(thread);
    ControlItem item = from_peer(thread * kPeersPerThread);
    for (std::uint32_t number = 1; number <= kItems; ++number) {
      if (rng.below(10) == 0)
        item = from_peer(thread * kPeersPerThread +
                         static_cast<std::uint32_t>(rng.below(kPeersPerThread)));
      item.event.index = wireguard::ReceiverIndex(number);
      if (const auto bytes = own.append(item, rng.below(kItemBytesMax + 1)))
        std::memset(bytes->data(), static_cast<char>(number), bytes->size());
      if (rng.below(20) == 0) own.flush({});
    }
    own.flush({});
  };
  std::vector<std::jthread> threads;
  for (std::uint32_t i = 0; i < kThreads; ++i)
    threads.emplace_back(produce, std::ref(queue.add_producer()), i);

  std::array<std::uint32_t, kThreads * kPeersPerThread> last{};
  for (std::size_t taken = 0; taken + queue.dropped() < kThreads * kItems;) {
    // The last items may be dropped, which wakes nobody.
    if (!is_woken(10'000)) {
      ASSERT_EQ(taken + queue.dropped(), kThreads * kItems);
    }
    const auto batch = queue.take();
    queue.trim();
    for (const ControlItem* item : batch) {
      const std::uint32_t number = item->event.index.value();
      ASSERT_GT(number, std::exchange(last.at(item->event.peer.value()), number));
      ASSERT_EQ(as_string_view(item->bytes()),
                std::string(item->bytes().size(), static_cast<char>(number)));
    }
    taken += batch.size();
  }
}

TEST_F(ControlQueueTest, CoalescesHeartbeatWakeups) {
  const Instant first{1'000'000'000};
  EXPECT_FALSE(producer.next_wake());
  for (const auto delay : {0ms, 20ms, 49ms}) {
    EXPECT_TRUE(push_heartbeat(first + delay));
    producer.flush(first + delay);
    EXPECT_FALSE(is_woken());
  }
  EXPECT_EQ(producer.next_wake(), first + kWakeupDelayMax);
  producer.flush(first + kWakeupDelayMax);
  EXPECT_TRUE(is_woken());
  EXPECT_FALSE(producer.next_wake());
}

TEST_F(ControlQueueTest, UrgentItemFlushesDeferredOnes) {
  const Instant now{1'000'000'000};
  EXPECT_TRUE(push_heartbeat(now));
  EXPECT_TRUE(producer.push(from_peer(1, EventKind::kSessionUpdate)));
  EXPECT_TRUE(push_heartbeat(now));
  producer.flush(now);
  EXPECT_TRUE(is_woken());
  EXPECT_FALSE(producer.next_wake());
  drain();
  EXPECT_FALSE(is_woken());
}

}  // namespace
}  // namespace ginnel::forwarding
