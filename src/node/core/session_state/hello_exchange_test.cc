#include "node/core/session_state/hello_exchange.h"

#include <gtest/gtest.h>

#include "base/rng.h"

namespace ginnel::node {
namespace {

using Epoch = HelloExchange::Epoch;

constexpr Instant kFirstKeys{1'000'000'000};

wire::Hello hello_of(std::uint64_t epoch) {
  wire::Hello out;
  out.epoch = epoch;
  return out;
}

TEST(HelloExchange, OrdersIncarnationsByKeyPair) {
  HelloExchange exchange(1);
  EXPECT_EQ(exchange.classify(7, kFirstKeys), Epoch::kFirst);
  exchange.accept(kFirstKeys, hello_of(7), kFirstKeys);
  EXPECT_EQ(exchange.classify(7, kFirstKeys + 1s), Epoch::kSame);
  EXPECT_EQ(exchange.classify(8, kFirstKeys + 1s), Epoch::kNewer);
  EXPECT_EQ(exchange.classify(6, kFirstKeys + 1s), Epoch::kNewer);
}

TEST(HelloExchange, PeerLearnsTheLastMeteredFlagDespiteLoss) {
  Rng rng = Rng::from_seed(1);
  HelloExchange own(1), peer(2);
  Instant now = kFirstKeys;
  own.start(now);
  peer.start(now);
  const auto run = [&](int steps, bool is_metered, double loss) {
    for (; steps > 0; --steps, now = now + 300ms) {
      own.set_metered(now, is_metered);
      for (const auto& [from, to] : {std::pair(&own, &peer), std::pair(&peer, &own)}) {
        if (!from->is_due(now)) continue;
        const wire::Hello hello = from->next_hello(now);
        if (!rng.chance(loss)) to->accept(now, hello, kFirstKeys);
      }
    }
  };
  for (int round = 0; round < 200; ++round) {
    bool is_metered = false;
    for (int change = 0; change < 3; ++change) run(2, is_metered = rng.chance(0.5), 0.5);
    run(10, is_metered, 0);
    ASSERT_EQ(peer.is_peer_metered(), is_metered) << round;
    ASSERT_TRUE(own.is_complete() && peer.is_complete());
    ASSERT_FALSE(own.next_timeout() || peer.next_timeout());
  }
}

TEST(HelloExchange, HelloUnderOlderKeyPairIsStale) {
  HelloExchange exchange(1);
  exchange.accept(kFirstKeys + 1s, hello_of(8), kFirstKeys + 1s);
  EXPECT_EQ(exchange.classify(7, kFirstKeys), Epoch::kStale);
  EXPECT_EQ(exchange.classify(9, kFirstKeys), Epoch::kStale);
}

// A peer connects, is replaced by its clone, and then returns. Its KCP streams still use the first
// local epoch.
TEST(HelloExchange, ReturningIncarnationBumpsLocalEpoch) {
  HelloExchange exchange(1);
  exchange.accept(kFirstKeys, hello_of(7), kFirstKeys);
  exchange.accept(kFirstKeys + 1s, hello_of(8), kFirstKeys + 1s);
  EXPECT_EQ(exchange.own_epoch(), 1u);
  exchange.accept(kFirstKeys + 2s, hello_of(7), kFirstKeys + 2s);
  EXPECT_EQ(exchange.own_epoch(), 2u);
  EXPECT_TRUE(exchange.is_due(kFirstKeys + 2s)) << "the new epoch must be announced";
  exchange.accept(kFirstKeys + 2s, hello_of(7), kFirstKeys + 2s);
  EXPECT_EQ(exchange.own_epoch(), 2u);
}

// Each HELLO arrives in a session of its own.
TEST(HelloExchange, OnlyReplacedIncarnationGetsUnusedLocalEpochInLaterSession) {
  EpochHistory history;
  const auto own_epoch_for = [&](std::uint64_t peer_epoch) {
    HelloExchange exchange(1);
    exchange.accept(kFirstKeys, hello_of(peer_epoch), kFirstKeys, history);
    history = exchange.extend(history);
    return exchange.own_epoch();
  };
  EXPECT_EQ(own_epoch_for(7), 1u);
  EXPECT_EQ(own_epoch_for(7), 1u) << "suspended streams must resume";
  EXPECT_EQ(own_epoch_for(8), 1u) << "early parcels are addressed to this epoch";
  EXPECT_EQ(own_epoch_for(7), 2u);
  EXPECT_EQ(own_epoch_for(9), 1u);
  EXPECT_EQ(own_epoch_for(7), 3u);
}

// Each end has seen a clone of the other, whose epoch is far above any that the original reaches.
TEST(HelloExchange, EpochsSettleAfterBothEndsWereCloned) {
  HelloExchange a(100), b(200);
  a.accept(kFirstKeys, hello_of(200), kFirstKeys);
  b.accept(kFirstKeys, hello_of(100), kFirstKeys);
  a.accept(kFirstKeys + 1s, hello_of(9000), kFirstKeys + 1s);
  b.accept(kFirstKeys + 1s, hello_of(8000), kFirstKeys + 1s);
  const Instant now = kFirstKeys + 2s;
  for (int round = 0; round < 10; ++round) {
    for (const auto& [from, to] : {std::pair(&a, &b), std::pair(&b, &a)}) {
      if (from->is_due(now)) to->accept(now, from->next_hello(now), now);
    }
  }
  EXPECT_FALSE(a.next_timeout() || b.next_timeout());
  EXPECT_EQ(a.peer_epoch(), b.own_epoch());
  EXPECT_EQ(b.peer_epoch(), a.own_epoch());
}

TEST(HelloExchange, ChallengeRetransmitsWithoutReset) {
  HelloExchange exchange(1);
  wire::Hello response = hello_of(7);
  response.certificate_accepted = true;
  exchange.accept(kFirstKeys, response, kFirstKeys);
  ASSERT_TRUE(exchange.is_complete());
  exchange.challenge(kFirstKeys);
  for (const Nanoseconds after : {0ms, 250ms, 750ms}) {
    EXPECT_TRUE(exchange.is_due(kFirstKeys + after));
    EXPECT_TRUE(exchange.next_hello(kFirstKeys + after).reply_requested);
    EXPECT_TRUE(exchange.is_complete());
  }
  exchange.accept(kFirstKeys + 1s, response, kFirstKeys);
  EXPECT_FALSE(exchange.is_due(kFirstKeys + 9s));
}

TEST(HelloExchange, PersistentEpochMismatchRepeatsTheExchange) {
  HelloExchange exchange(1);
  exchange.handle_epoch_mismatch(kFirstKeys);
  EXPECT_FALSE(exchange.next_timeout()) << "the peer is not accepted";
  wire::Hello response = hello_of(7);
  response.certificate_accepted = true;
  exchange.accept(kFirstKeys, response, kFirstKeys);
  exchange.handle_epoch_mismatch(kFirstKeys + 500ms);
  EXPECT_FALSE(exchange.next_timeout()) << "the frame may be older than the HELLO";

  const Instant now = kFirstKeys + 2s;
  exchange.handle_epoch_mismatch(now);
  ASSERT_TRUE(exchange.is_due(now));
  EXPECT_TRUE(exchange.next_hello(now).reply_requested);
  exchange.handle_epoch_mismatch(now);
  EXPECT_FALSE(exchange.is_due(now)) << "further frames must not reset the backoff";
}

// Packets may be reordered.
TEST(HelloExchange, EpochMustIncreaseWithinKeyPair) {
  HelloExchange exchange(1);
  exchange.accept(kFirstKeys, hello_of(8), kFirstKeys);
  EXPECT_EQ(exchange.classify(7, kFirstKeys), Epoch::kStale);
  EXPECT_EQ(exchange.classify(9, kFirstKeys), Epoch::kNewer);
}

}  // namespace
}  // namespace ginnel::node
