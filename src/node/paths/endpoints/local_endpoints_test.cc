#include "node/paths/endpoints/local_endpoints.h"

#include "node/testing/component_test.h"

namespace ginnel::node {
namespace {

struct LocalEndpointsTest : ComponentTest {
  LocalEndpoints local_endpoints{context(), own, 1, Rng::from_seed(3)};
  const Address lan = *Address::parse("192.168.1.5");
};

TEST_F(LocalEndpointsTest, AdvertisesReflexiveButNotLanCandidates) {
  EXPECT_TRUE(local_endpoints.set_interfaces({*Prefix::parse("192.168.1.0/24")}, {lan}, 7700));
  EXPECT_FALSE(local_endpoints.set_interfaces({*Prefix::parse("192.168.1.0/24")}, {lan}, 7700));
  const Endpoint outside{*Address::parse("198.51.100.7"), 40000};
  EXPECT_TRUE(local_endpoints.set_observed(add_peer("hub-b", Role::kHub), outside));
  EXPECT_EQ(local_endpoints.candidates().size(), 2u);
  const auto info = wire::parse_network_info(local_endpoints.network_info());
  ASSERT_TRUE(info);
  ASSERT_EQ(info->candidates.size(), 1u);
  EXPECT_EQ(info->candidates[0].endpoint, outside);
}

TEST_F(LocalEndpointsTest, LyingObserverOnlyAddsCandidate) {
  const Endpoint real = *Endpoint::parse("198.51.100.7:40000");
  const Endpoint victim = *Endpoint::parse("192.0.2.1:7700");
  local_endpoints.set_observed(add_peer("hub-b", Role::kHub), real);
  const ByteVector published = local_endpoints.network_info();
  local_endpoints.set_peer_observed({victim, real});
  EXPECT_EQ(local_endpoints.network_info(), published);
  EXPECT_EQ(local_endpoints.nat_class().mapping, stun::Mapping::kEim);
  path::CandidateFilter filter;
  filter.set_local_candidates(local_endpoints.punch_candidates());
  EXPECT_EQ(filter.local_candidates().size(), 2u);
  EXPECT_TRUE(filter.acceptable(victim));
}

TEST_F(LocalEndpointsTest, ReusesSignatureWhenUnchanged) {
  const ByteVector before = local_endpoints.network_info();
  EXPECT_EQ(local_endpoints.network_info(), before);
}

TEST_F(LocalEndpointsTest, RecognizesOverlayAddresses) {
  EXPECT_TRUE(local_endpoints.is_in_overlay(*Address::parse("10.66.1.1")));
  EXPECT_FALSE(local_endpoints.is_in_overlay(lan));
}

}  // namespace
}  // namespace ginnel::node
