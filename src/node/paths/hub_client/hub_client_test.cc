#include "node/paths/hub_client/hub_client.h"

#include "node/testing/component_test.h"

namespace ginnel::node {
namespace {

struct HubClientTest : ComponentTest {
  LocalEndpoints local_endpoints{context(), own, 1, Rng::from_seed(3)};
  PathManager paths{context(), local_endpoints, rng};
  RecordService replication{context(), own, trust.authority()};
  HubClient hub_client{context(),        own, trust, replication, directory, local_endpoints, paths,
                       Rng::from_seed(4)};
  const Endpoint first{*Address::parse("203.0.113.9"), 7700};
  const Endpoint second{*Address::parse("203.0.113.10"), 7700};
};

TEST_F(HubClientTest, TriesNextEndpointOfUnresponsiveHub) {
  const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng));
  hub_client.add(now, key, {first, second});
  ASSERT_EQ(sessions.hubs().size(), 1u);
  Session& hub = *sessions.hubs().begin()->second;
  EXPECT_EQ(hub.route->endpoint, first);
  hub_client.handle_session_timeout(now + kHubEndpointTimeout, hub);
  EXPECT_EQ(hub.route->endpoint, second);
  EXPECT_FALSE(hub_client.has_online_hub());
  ASSERT_EQ(hub_client.statuses().size(), 1u);
  EXPECT_TRUE(hub_client.statuses()[0].diagnosis);
}

TEST_F(HubClientTest, FetchesCertificateWhenKeyIsUnknown) {
  config.hubs.push_back({.key = {}, .endpoints = {first}, .text = "hub.example.net"});
  hub_client.start(now);
  EXPECT_TRUE(sessions.hubs().empty());
  ByteVector slot(1500);
  const auto request = hub_client.poll_transmit(now, slot);
  ASSERT_TRUE(request);
  EXPECT_EQ(request->to, first);
}

}  // namespace
}  // namespace ginnel::node
