// A hub that a node can reach only through another hub, and the peers behind it.
#include "node/messaging/message_sender.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class FarHubTest : public NodeTest {
 protected:
  // alice reaches only the first hub, bob only the second one. The hubs reach each other.
  void SetUp() override {
    NodeTest::SetUp();
    auto [config, identity] = enroll("hub-two", Role::kHub);
    config.hub = HubConfig{.public_endpoint = kSecondHubEndpoint};
    second_ = start(std::move(config), std::move(identity), kSecondHubEndpoint, 5);
    auto [bob_config, bob_identity] = enroll("bob");
    bob_config.hubs = {{second_->node->self().session_key, {kSecondHubEndpoint}}};
    const Endpoint alice_at = next_endpoint(), bob_at = next_endpoint();
    wire_.drop = [=, this](const Endpoint& from, const Endpoint& to) {
      const auto between = [&](const Endpoint& a, const Endpoint& b) {
        return (from.address == a.address && to.address == b.address) ||
               (from.address == b.address && to.address == a.address);
      };
      return partitioned_ && (between(alice_at, kSecondHubEndpoint) ||
                              between(bob_at, kHubEndpoint) || between(alice_at, bob_at));
    };
    auto [alice_config, alice_identity] = enroll("alice");
    alice_config.hubs = {{hub_->node->self().session_key, {kHubEndpoint}}};
    alice_ = start(std::move(alice_config), std::move(alice_identity), alice_at, 5);
    bob_ = start(std::move(bob_config), std::move(bob_identity), bob_at, 5);
    for (const auto& node : {alice_, bob_}) node->node->receiver().subscribe("chat");
  }
  bool delivers(TestNode& from, const std::string& to, TestNode& at, const std::string& text) {
    if (!from.node->messages().send(wire_.now(), to, "chat", bytes_of(text))) return false;
    return wire_.run(5s, [&] { return !at.messages.empty() && at.messages.back().second == text; });
  }
  std::string via(const TestNode& node, const std::string& hub) {
    for (const HubStatus& entry : node.node->status().snapshot(wire_.now()).hubs) {
      if (entry.name == hub) return entry.via;
    }
    return "none";
  }

  const Endpoint kSecondHubEndpoint{Address::v4(203, 0, 113, 10), 7700};
  bool partitioned_ = true;
  std::shared_ptr<TestNode> second_, alice_, bob_;
};

TEST_F(FarHubTest, PeersWithoutCommonHubRelayThroughTwoHubs) {
  ASSERT_TRUE(
      wire_.run(30s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
  EXPECT_TRUE(delivers(*alice_, "bob", *bob_, "to bob"));
  EXPECT_TRUE(delivers(*bob_, "alice", *alice_, "to alice"));
  ASSERT_TRUE(wire_.run(30s, [&] { return alice_->node->hub_client().has_all_hubs(); }));
  EXPECT_EQ(via(*alice_, "hub-two"), "hub");
  EXPECT_EQ(via(*alice_, "hub"), "");
  // A maximum-size frame with two relay headers must fit a 1280-byte MTU.
  wire_.mtu_bytes = 1280;
  EXPECT_TRUE(delivers(*alice_, "bob", *bob_, std::string(5000, 'x')));
}

TEST_F(FarHubTest, NestedRelayHeadersDoNotLoop) {
  ASSERT_TRUE(wire_.run(30s, [&] { return via(*alice_, "hub-two") == "hub"; }));
  ASSERT_TRUE(wire_.run(30s, [&] { return alice_->node->hub_client().has_all_hubs(); }));
  struct Hop {
    relay::Index own, other;
    crypto::SipKey key;
  };
  const auto make_hop = [&](const TestNode& at, const TestNode& other) {
    const auto* alice = alice_->node->sessions().find(at.node->self().id)->registration();
    const auto* hub = other.node->sessions().find(at.node->self().id)->registration();
    return Hop{relay::Index(alice->relay_index), relay::Index(hub->relay_index), alice->relay_key};
  };
  const Hop hops[] = {make_hop(*hub_, *second_), make_hop(*second_, *hub_)};
  ByteVector packet(64, std::byte{0});
  packet[0] = std::byte{4};
  for (int i = 40; i-- > 0;) {
    packet.insert(packet.begin(), relay::kHeaderBytes, std::byte{0});
    relay::write_header({.source = hops[i % 2].own, .destination = hops[i % 2].other},
                        hops[i % 2].key, packet);
  }
  int between_hubs = 0;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    const bool is_between = (from == kHubEndpoint && to == kSecondHubEndpoint) ||
                            (from == kSecondHubEndpoint && to == kHubEndpoint);
    // Match the payload, since ciphertext can look like a relay header.
    if (is_between && bytes.size() > 64 && equal(bytes.last(64), ConstBytes(packet).last(64)))
      ++between_hubs;
  };
  wire_.send(alice_->host->endpoint, kHubEndpoint, packet);
  wire_.run(5s, [] { return false; });
  EXPECT_EQ(between_hubs, 1);
}

TEST_F(FarHubTest, SwitchesToDirectPathWhenHubIsReachable) {
  ASSERT_TRUE(wire_.run(30s, [&] { return via(*alice_, "hub-two") == "hub"; }));
  ASSERT_TRUE(wire_.run(30s, [&] { return alice_->node->hub_client().has_all_hubs(); }));
  alice_->events.clear();
  partitioned_ = false;
  const auto is_direct = [&] {
    return alice_->node->hub_client().has_all_hubs() && via(*alice_, "hub-two").empty();
  };
  EXPECT_TRUE(wire_.run(60s, is_direct));
  for (const Event& event : alice_->events) {
    const auto* change = std::get_if<HubChanged>(&event);
    EXPECT_FALSE(change && !change->online) << "the hub must stay online during the switch";
  }
}

TEST_F(FarHubTest, LosingRelayHubAlsoLosesFarHub) {
  ASSERT_TRUE(wire_.run(30s, [&] { return alice_->node->hub_client().has_all_hubs(); }));
  hub_->host->down = true;
  EXPECT_TRUE(wire_.run(10s, [&] { return !alice_->node->hub_client().has_online_hub(); }));
  hub_->host->down = false;
  EXPECT_TRUE(wire_.run(60s, [&] { return alice_->node->hub_client().has_all_hubs(); }));
}

}  // namespace
}  // namespace ginnel::node
