#include "node/core/session_state/peer_timeout.h"

#include <gtest/gtest.h>

namespace ginnel::node {
namespace {

const Instant kStart{1'000'000'000};

TEST(PeerTimeout, AccumulatesSilenceWhileDataIsPending) {
  PeerTimeout timeout;
  for (int i = 0; i <= 30; ++i) timeout.tick(kStart + i * 1s, std::nullopt, true);
  EXPECT_EQ(timeout.elapsed(), 30s);
  EXPECT_EQ(timeout.next_tick(), kStart + 31s);
}

TEST(PeerTimeout, ResetsOnActivity) {
  PeerTimeout timeout;
  for (int i = 0; i <= 60; ++i) timeout.tick(kStart + i * 1s, kStart + (i / 10) * 10s, true);
  EXPECT_LE(timeout.elapsed(), 10s);
}

TEST(PeerTimeout, StopsWithoutPendingData) {
  PeerTimeout timeout;
  timeout.tick(kStart, std::nullopt, true);
  timeout.tick(kStart + 1s, std::nullopt, false);
  EXPECT_EQ(timeout.elapsed(), 0s);
  EXPECT_FALSE(timeout.next_tick());
  timeout.tick(kStart + 100s, std::nullopt, true);
  EXPECT_EQ(timeout.elapsed(), 0s);
}

TEST(PeerTimeout, IgnoresLocalSuspend) {
  PeerTimeout timeout;
  timeout.tick(kStart, std::nullopt, true);
  timeout.tick(kStart + 60s, std::nullopt, true);
  EXPECT_EQ(timeout.elapsed(), 2s);
}

}  // namespace
}  // namespace ginnel::node
