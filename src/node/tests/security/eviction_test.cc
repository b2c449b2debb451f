// A rejected node must back off so that it puts no load on its hub.
#include "node/admin/administration.h"
#include "node/paths/hub_client/hub_client.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class EvictionTest : public NodeTest {
 protected:
  // The number of packets in both directions between the hub and this node.
  std::size_t packets_in_a_minute(const TestNode& node) {
    std::size_t packets = 0;
    wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes) {
      const Endpoint at = node.host->endpoint;
      if ((from == at && to == kHubEndpoint) || (from == kHubEndpoint && to == at)) ++packets;
    };
    wire_.run(60s, [] { return false; });
    wire_.tap = nullptr;
    return packets;
  }
  // Allows a handshake, HELLOs and a rejection every 10 s, plus diagnostic STUN probes.
  static constexpr std::size_t kPacketsPerMinuteMax = 90;
};

TEST_F(EvictionTest, RevokedNodeBacksOff) {
  gossip_ = swim::Config();
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "alice"));
  for (int minute = 0; minute < 3; ++minute)
    EXPECT_LT(packets_in_a_minute(*alice), kPacketsPerMinuteMax);
}

TEST_F(EvictionTest, DisallowedNodeBacksOff) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*hub_, "alice"); }));
  hub_->node->set_allowed(wire_.now(), std::vector<Id>{});
  for (int minute = 0; minute < 3; ++minute)
    EXPECT_LT(packets_in_a_minute(*alice), kPacketsPerMinuteMax);
}

TEST_F(EvictionTest, RevokedNodeIsNotifiedImmediately) {
  const auto alice = join_and_start("alice");
  const auto has_hub = [&] { return alice->node->hub_client().has_online_hub(); };
  ASSERT_TRUE(wire_.run(3s, has_hub));
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "alice"));
  EXPECT_TRUE(wire_.run(1s, [&] { return !has_hub(); }));
  const auto hubs = alice->node->hub_client().statuses();
  ASSERT_EQ(hubs.size(), 1u);
  ASSERT_TRUE(hubs[0].diagnosis);
  EXPECT_EQ(hubs[0].diagnosis->code, Errc::kRevoked);
}

TEST_F(EvictionTest, OneHubCannotConvinceANodeThatAnotherAccepts) {
  const LocalIdentity evil = enroll("evil", Role::kHub).second;
  const auto alice = join_and_start("alice");
  const auto has_master = [&] { return alice->node->resolve("@master").has_value(); };
  ASSERT_TRUE(wire_.run(10s, has_master));
  const Endpoint at = next_endpoint();
  const auto hub = start_impostor(evil, *alice, at);
  hub->act_as_hub();
  hub->send_hello(evil.chain, 9);
  hub->send_records(forgery::hub_records(evil, at, wall()));
  ASSERT_TRUE(wire_.run(5s, [&] { return hub->received(wire::FrameType::kRegister); }));
  hub->send(wire::Rejected{wire::FrameType::kHello, wire::RejectCode::kRevoked, "revoked"});
  EXPECT_FALSE(wire_.run(5s, [&] { return !has_master(); }));
}

// The node has never had the hub's record, so only its certificate shows which hub this is.
TEST_F(EvictionTest, RevokedHubInTheConfigurationDoesNotMakeTheNodeLookRevoked) {
  const Endpoint at = next_endpoint();
  auto [hub_config, hub_identity] = enroll("old", Role::kHub);
  hub_config.hub = HubConfig{.public_endpoint = at};
  const auto old = start(hub_config, std::move(hub_identity), at, 5);
  ASSERT_TRUE(wire_.run(10s, [&] { return sees_online(*hub_, "old"); }));
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "old"));

  old->host->down = true;
  auto [config, identity] = enroll("alice");
  config.hubs.push_back({old->node->self().session_key, {at}});
  const auto alice = start(config, std::move(identity), next_endpoint(), 5);
  ASSERT_TRUE(
      wire_.run(5s, [&] { return alice->node->authority().is_revoked(old->identity.id()); }));
  old->host->down = false;
  const auto diagnosis = [&] {
    return alice->node->hub_client().statuses().back().diagnosis.value();
  };
  EXPECT_TRUE(wire_.run(30s, [&] { return diagnosis().text.ends_with("has been revoked"); }));
  EXPECT_NE(diagnosis().code, Errc::kRevoked) << diagnosis().text;
}

}  // namespace
}  // namespace ginnel::node
