// A hub that a node can reach only through another hub, and the peers behind it.
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class FarHubTest : public NodeTest {
 protected:
  // alice reaches only the first hub, bob only the second one. The hubs reach each other.
  void SetUp() override {
    NodeTest::SetUp();
    auto [config, identity] = enrol("hub-two", Role::kHub);
    config.hub = HubConfig{.public_endpoint = kSecondAt};
    second_ = start(std::move(config), std::move(identity), kSecondAt, 5);
    auto [of_bob, bob_identity] = enrol("bob");
    of_bob.hubs = {{second_->node->self().session_key, {kSecondAt}}};
    const Endpoint alice_at = next_place(), bob_at = next_place();
    wire_.drop = [=, this](const Endpoint& from, const Endpoint& to) {
      const auto between = [&](const Endpoint& a, const Endpoint& b) {
        return (from.address == a.address && to.address == b.address) ||
               (from.address == b.address && to.address == a.address);
      };
      return cut_ &&
             (between(alice_at, kSecondAt) || between(bob_at, kHubAt) || between(alice_at, bob_at));
    };
    auto [of_alice, alice_identity] = enrol("alice");
    of_alice.hubs = {{hub_->node->self().session_key, {kHubAt}}};
    alice_ = start(std::move(of_alice), std::move(alice_identity), alice_at, 5);
    bob_ = start(std::move(of_bob), std::move(bob_identity), bob_at, 5);
    for (const auto& node : {alice_, bob_}) node->node->messages().subscribe("chat");
  }
  bool arrives(Running& from, const std::string& to, Running& at, const std::string& text) {
    if (!from.node->messages().send(wire_.now(), to, "chat", bytes_of(text))) return false;
    return wire_.run(5s, [&] { return !at.messages.empty() && at.messages.back().second == text; });
  }
  std::string via(const Running& node, const std::string& hub) {
    for (const HubStatus& row : node.node->look().status(wire_.now()).hubs) {
      if (row.name == hub) return row.via;
    }
    return "none";
  }

  const Endpoint kSecondAt{Address::v4(203, 0, 113, 10), 7700};
  bool cut_ = true;
  std::shared_ptr<Running> second_, alice_, bob_;
};

TEST_F(FarHubTest, PeersWithoutAHubInCommonReachEachOtherOverTwo) {
  ASSERT_TRUE(wire_.run(30s, [&] { return knows(*alice_, "bob") && knows(*bob_, "alice"); }));
  EXPECT_TRUE(arrives(*alice_, "bob", *bob_, "to bob"));
  EXPECT_TRUE(arrives(*bob_, "alice", *alice_, "to alice"));
  ASSERT_TRUE(wire_.run(30s, [&] { return alice_->node->attachment().has_all_hubs(); }));
  EXPECT_EQ(via(*alice_, "hub-two"), "hub");
  EXPECT_EQ(via(*alice_, "hub"), "");
  // A packet as large as frames get, with both relay headers, still fits a path of 1280 bytes.
  wire_.mtu_bytes = 1280;
  EXPECT_TRUE(arrives(*alice_, "bob", *bob_, std::string(5000, 'x')));
}

// A packet with many relay headers would let hubs send it back and forth.
TEST_F(FarHubTest, TwoHubsDoNotSendAPacketToEachOtherAgainAndAgain) {
  ASSERT_TRUE(wire_.run(30s, [&] { return via(*alice_, "hub-two") == "hub"; }));
  ASSERT_TRUE(wire_.run(30s, [&] { return alice_->node->attachment().has_all_hubs(); }));
  struct Leg {
    relay::Index own, other;
    crypto::SipKey key;
  };
  const auto leg = [&](const Running& at, const Running& other) {
    const auto* alice = alice_->node->sessions().find(at.node->self().id)->registration();
    const auto* hub = other.node->sessions().find(at.node->self().id)->registration();
    return Leg{relay::Index(alice->relay_index), relay::Index(hub->relay_index), alice->relay_key};
  };
  const Leg legs[] = {leg(*hub_, *second_), leg(*second_, *hub_)};
  ByteVector packet(64, std::byte{0});
  packet[0] = std::byte{4};
  for (int i = 40; i-- > 0;) {
    packet.insert(packet.begin(), relay::kHeaderBytes, std::byte{0});
    relay::write_header({.source = legs[i % 2].own, .destination = legs[i % 2].other},
                        legs[i % 2].key, packet);
  }
  int between_hubs = 0;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    const bool is_between =
        (from == kHubAt && to == kSecondAt) || (from == kSecondAt && to == kHubAt);
    if (is_between && bytes.size() > 64 && relay::is_nested(bytes.subspan(16))) ++between_hubs;
  };
  wire_.send(alice_->station->at, kHubAt, packet);
  wire_.run(5s, [] { return false; });
  EXPECT_EQ(between_hubs, 1);
}

TEST_F(FarHubTest, AHubThatCanBeReachedAgainIsReachedDirectly) {
  ASSERT_TRUE(wire_.run(30s, [&] { return via(*alice_, "hub-two") == "hub"; }));
  ASSERT_TRUE(wire_.run(30s, [&] { return alice_->node->attachment().has_all_hubs(); }));
  alice_->events.clear();
  cut_ = false;
  const auto is_direct = [&] {
    return alice_->node->attachment().has_all_hubs() && via(*alice_, "hub-two").empty();
  };
  EXPECT_TRUE(wire_.run(60s, is_direct));
  for (const Event& event : alice_->events) {
    const auto* change = std::get_if<HubChanged>(&event);
    EXPECT_FALSE(change && !change->online) << "the hub was not lost meanwhile";
  }
}

TEST_F(FarHubTest, WithTheNearHubTheFarOneIsLostAtOnce) {
  ASSERT_TRUE(wire_.run(30s, [&] { return alice_->node->attachment().has_all_hubs(); }));
  hub_->station->down = true;
  EXPECT_TRUE(wire_.run(10s, [&] { return !alice_->node->attachment().has_online_hub(); }));
  hub_->station->down = false;
  EXPECT_TRUE(wire_.run(60s, [&] { return alice_->node->attachment().has_all_hubs(); }));
}

}  // namespace
}  // namespace ginnel::node
