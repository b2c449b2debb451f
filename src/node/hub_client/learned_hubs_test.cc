#include "node/hub_client/learned_hubs.h"

#include <gtest/gtest.h>

#include "crypto/dh.h"
#include "node/session_state/signature_budget.h"

namespace ginnel::node {
namespace {

const Endpoint kOldEndpoint{Address::v4(203, 0, 113, 9), 7700},
    kNewEndpoint{Address::v4(203, 0, 113, 10), 7700};

Id id_of(std::uint8_t n) { return {Role::kHub, {n}}; }

wire::NetworkInfo info(std::uint32_t sequence, std::vector<Endpoint> endpoints) {
  wire::NetworkInfo out;
  out.epoch = 5;
  out.sequence = sequence;
  for (const Endpoint& at : endpoints) {
    out.candidates.push_back({wire::Candidate::Kind::kPublic, at});
  }
  return out;
}

TEST(LearnedHubs, AcceptsOnlyNewerRecords) {
  LearnedHubs hubs;
  EXPECT_TRUE(hubs.is_newer(id_of(1), info(2, {kOldEndpoint})));
  EXPECT_EQ(hubs.update(id_of(1), info(2, {kOldEndpoint})), std::vector{kOldEndpoint});
  EXPECT_FALSE(hubs.is_newer(id_of(1), info(2, {kNewEndpoint})));
  EXPECT_FALSE(hubs.is_newer(id_of(1), info(1, {kNewEndpoint})));
  EXPECT_TRUE(hubs.is_newer(id_of(1), info(3, {kOldEndpoint})));
  EXPECT_FALSE(hubs.update(id_of(1), info(3, {kOldEndpoint})));  // it has not moved
  EXPECT_EQ(hubs.update(id_of(1), info(4, {kNewEndpoint})), std::vector{kNewEndpoint});
}

TEST(LearnedHubs, ResponseValidatesEndpoint) {
  LearnedHubs hubs;
  (void)hubs.update(id_of(1), info(1, {kOldEndpoint}));
  EXPECT_TRUE(hubs.is_unvalidated(kOldEndpoint));
  hubs.mark_validated(id_of(1), kOldEndpoint);
  EXPECT_FALSE(hubs.is_unvalidated(kOldEndpoint));
  (void)hubs.update(id_of(1), info(2, {kOldEndpoint, kNewEndpoint}));
  EXPECT_FALSE(hubs.is_unvalidated(kOldEndpoint));
  EXPECT_TRUE(hubs.is_unvalidated(kNewEndpoint));
}

TEST(LearnedHubs, EnforcesCapacity) {
  LearnedHubs hubs;
  for (std::uint8_t n = 1; n <= LearnedHubs::kHubsMax; ++n) {
    ASSERT_TRUE(hubs.is_newer(id_of(n), info(1, {kOldEndpoint})));
    (void)hubs.update(id_of(n), info(1, {kOldEndpoint}));
  }
  EXPECT_FALSE(hubs.is_newer(id_of(99), info(1, {kOldEndpoint})));
  hubs.remove(id_of(1));
  EXPECT_TRUE(hubs.is_newer(id_of(99), info(1, {kOldEndpoint})));
}

TEST(LearnedHubs, RoundTrips) {
  Rng rng = Rng::from_seed(1);
  const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng));
  LearnedHubs hubs;
  EXPECT_FALSE(hubs.set_record(id_of(1), key, bytes_of("chain"), bytes_of("info")))
      << "unknown hub";
  (void)hubs.update(id_of(1), info(1, {kOldEndpoint}));
  EXPECT_TRUE(hubs.set_record(id_of(1), key, bytes_of("chain"), bytes_of("info")));
  EXPECT_FALSE(hubs.set_record(id_of(1), key, bytes_of("chain")));
  EXPECT_TRUE(hubs.set_record(id_of(1), key, bytes_of("renewed")));
  const std::string lines = "hub:1 203.0.113.9:7700\nsigned\nsigned x\nsigned !! !!\n";
  const auto parsed = LearnedHubs::parse(bytes_of(lines + hubs.write()));
  ASSERT_EQ(parsed.size(), 1u);
  EXPECT_EQ(as_string_view(parsed[0].chain), "renewed");
  EXPECT_EQ(as_string_view(parsed[0].network_info), "info");
}

TEST(SignatureBudget, LimitsPerSessionAndAcrossUnauthenticatedPeers) {
  SignatureBudget budget;
  const Instant now{1'000'000'000'000};
  const auto checks = [&](Instant at, SignatureBudget::Bucket& bucket, bool is_unauthenticated) {
    int out = 0;
    while (out < 5000 && budget.allow(at, bucket, is_unauthenticated)) ++out;
    return out;
  };
  SignatureBudget::Bucket member, unauthenticated;
  EXPECT_EQ(checks(now, member, false), 32);
  EXPECT_EQ(checks(now, unauthenticated, true), 8);
  EXPECT_EQ(checks(now + 1s, unauthenticated, true), 2);
  int all = 10;
  for (int i = 0; i < 1000; ++i) {
    SignatureBudget::Bucket next;
    all += checks(now + 1s, next, true);
  }
  EXPECT_LE(all, 2010);
  EXPECT_EQ(checks(now + 1s, member, false), 10);  // members have a separate budget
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
