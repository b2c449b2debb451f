#include "node/paths/hub_client/learned_hubs.h"

#include <gtest/gtest.h>

#include "base/token_bucket.h"

namespace ginnel::node {
namespace {

const Endpoint kOldEndpoint{Address::v4(203, 0, 113, 9), 7700},
    kNewEndpoint{Address::v4(203, 0, 113, 10), 7700};

TEST(LearnedHubs, ResponseValidatesEndpoint) {
  const Id id(Role::kHub, {1});
  LearnedHubs hubs;
  hubs.all()[id].info.endpoints = {kOldEndpoint, kNewEndpoint};
  EXPECT_FALSE(hubs.is_validated(kOldEndpoint));
  hubs.mark_validated(id, kOldEndpoint);
  EXPECT_TRUE(hubs.is_validated(kOldEndpoint));
  EXPECT_FALSE(hubs.is_validated(kNewEndpoint));
}

TEST(KeyedTokenBucket, KeysAreIndependent) {
  KeyedTokenBucket<int> all(TokenBucket(2, 1s));
  const Instant now{1'000'000'000'000};
  EXPECT_TRUE(all.try_consume(now, 1) && all.try_consume(now, 1));
  EXPECT_FALSE(all.allows(now, 1));
  EXPECT_FALSE(all.try_consume(now, 1));
  EXPECT_TRUE(all.try_consume(now, 2));
  EXPECT_EQ(all.next_allowed(1), now + 1s);
  EXPECT_TRUE(all.try_consume(now + 1s, 1));
  EXPECT_FALSE(all.try_consume(now + 1s, 1));
}

}  // namespace
}  // namespace ginnel::node
