#include "node/members/gossip/gossip_link.h"

#include <gtest/gtest.h>

namespace ginnel::node {
namespace {

void transfer_kcp(Instant now, GossipLink& from, GossipLink& to) {
  std::array<std::byte, 1200> buffer{};
  from.handle_timeout(now);
  Channels::Packet packet;
  while (const std::size_t size = from.poll_frame(now, packet, buffer)) {
    const ConstBytes body = ConstBytes(buffer).first(size).subspan(wire::kFrameHeaderBytes);
    from.handle_outcome(now, {.is_lost = !to.handle_kcp(now, *wire::parse<wire::Gossip>(body))});
  }
}

TEST(GossipLink, DeliversBlockedMessageWhenBudgetIsFreed) {
  constexpr std::size_t kLimit = 1 << 20;
  MemoryBudget free(kLimit, 0), full(kLimit, 0);
  full.charge_receive(kLimit);
  GossipLink sender, receiver;
  sender.open({}, free);
  receiver.open({}, full);
  const ByteVector message(kPeerGuaranteedBytes + 1);
  ASSERT_TRUE(sender.send(message));
  for (Instant now{}; now < Instant{} + 2s; now = now + 10ms) {
    transfer_kcp(now, sender, receiver);
    transfer_kcp(now, receiver, sender);
    ASSERT_FALSE(receiver.poll_message());
  }
  full.release_receive(kLimit);
  receiver.handle_budget_freed();
  EXPECT_TRUE(receiver.poll_message() == message);
}

TEST(GossipLink, BacklogChargesPerMessageOverhead) {
  GossipLink link;
  std::size_t count = 0;
  while (count < 200'000 && link.send(ByteVector(6))) ++count;
  EXPECT_LE(count * 64, kGossipBacklogBytesMax);
}

}  // namespace
}  // namespace ginnel::node
