#include "node/core/session_state/hello_exchange.h"

#include <gtest/gtest.h>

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

// Packets may be reordered.
TEST(HelloExchange, EpochMustIncreaseWithinKeyPair) {
  HelloExchange exchange(1);
  exchange.accept(kFirstKeys, hello_of(8), kFirstKeys);
  EXPECT_EQ(exchange.classify(7, kFirstKeys), Epoch::kStale);
  EXPECT_EQ(exchange.classify(9, kFirstKeys), Epoch::kNewer);
}

}  // namespace
}  // namespace ginnel::node
