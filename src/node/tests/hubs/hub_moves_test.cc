// Hubs that are added, removed or moved while their nodes are running.
#include "node/admin/administration.h"
#include "node/messaging/message_sender.h"
#include "node/paths/hub_client/peer_cache.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"
#include "node/trust/certificate_manager.h"
#include "proto/records/codec.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

TEST_F(NodeTest, RemembersMovedHubAcrossRestart) {
  const auto [config, identity] = enroll("alice");
  const Endpoint endpoint = next_endpoint();
  auto alice = start(config, identity.clone(), endpoint, 5);
  const auto is_registered = [&] { return alice->node->hub_client().has_online_hub(); };
  ASSERT_TRUE(wire_.run(3s, [&] {
    return is_registered() && !PersistentState::from_records(hub_->disk).registrations.empty();
  }));
  hub_->host->down = true;

  const auto stored = PersistentState::from_records(hub_->disk);
  hub_ = start(hub_->config, identity_.clone(), {Address::v4(203, 0, 113, 77), 7700}, 2, stored);
  ASSERT_TRUE(
      wire_.run(60s, [&] { return sees_online(*hub_, "alice") && sees_online(*alice, "hub"); }));
  ASSERT_TRUE(wire_.run(60s, [&] {
    const auto saved = records::decode<std::map<std::string, Endpoint>>(alice->disk["hubs"]);
    return saved && !saved->empty() && saved->begin()->second.text() == "203.0.113.77:7700";
  }));

  alice->host->down = true;
  ASSERT_TRUE(wire_.run(60s, [&] { return !sees_online(*hub_, "alice"); }));
  PersistentState saved;
  saved.hubs = alice->disk["hubs"];
  saved.handshakes = PersistentState::from_records(alice->disk).handshakes;
  const Endpoint elsewhere = next_endpoint();
  alice = start(config, identity.clone(), elsewhere, 6, saved);
  EXPECT_TRUE(wire_.run(10s, [&] { return sees_online(*hub_, "alice"); }));
}

// The only hub moves and loses its peer list, so it cannot contact its nodes.
class MovedHubTest : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    ASSERT_TRUE(
        wire_.run(5s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
    ASSERT_TRUE(wire_.run(20s, [&] { return has_direct_path(*alice_, "bob"); }));
    ASSERT_TRUE(wire_.run(PeerCache::kRefreshInterval + 60s, [&] { return has_cached_bob(); }));
    hub_->host->down = true;
    Config config = hub_->config;
    config.hub->public_endpoint = kNewEndpoint;
    auto stored = PersistentState::from_records(hub_->disk);
    stored.registrations.clear();
    hub_ = start(std::move(config), identity_.clone(), kNewEndpoint, 2, stored);
  }
  bool has_direct_path(TestNode& from, const std::string& to) {
    (void)from.node->messages().send(wire_.now(), to, "chat", bytes_of("hello"));
    const auto info = from.node->status().peer_info(wire_.now(), *from.node->resolve(to));
    return info && info->path.kind != PathKind::kNone && info->path.via.empty();
  }
  bool has_cached_bob() {
    const auto peers = records::decode<std::vector<StoredPeer>>(alice_->disk["peers"]);
    return peers && !peers->empty() && peers->front().endpoint == bob_->host->endpoint;
  }
  bool is_registered(const TestNode& node) const {
    return node.node->hub_client().has_online_hub();
  }

  const Endpoint kNewEndpoint{Address::v4(203, 0, 113, 77), 7700};
  std::shared_ptr<TestNode> alice_, bob_;
};

TEST_F(MovedHubTest, NewAddressSpreadsBetweenPeers) {
  ASSERT_TRUE(wire_.run(20s, [&] { return !is_registered(*alice_) && !is_registered(*bob_); }));
  EXPECT_FALSE(wire_.run(20s, [&] { return is_registered(*alice_) || is_registered(*bob_); }));
  ASSERT_TRUE(alice_->node->discover_hubs(wire_.now(), {kNewEndpoint}));
  EXPECT_TRUE(wire_.run(3s, [&] { return is_registered(*alice_); }));
  EXPECT_TRUE(wire_.run(3s, [&] { return is_registered(*bob_); }));
}

TEST_F(MovedHubTest, PeerSessionsSurvive) {
  ASSERT_TRUE(wire_.run(20s, [&] { return !is_registered(*alice_) && !is_registered(*bob_); }));
  bob_->node->receiver().subscribe("orphans");
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "orphans", bytes_of("still here")));
  EXPECT_TRUE(wire_.run(
      1s, [&] { return !bob_->messages.empty() && bob_->messages.back().second == "still here"; }));
}

TEST_F(MovedHubTest, IgnoresImpostorAtSuggestedAddress) {
  const Endpoint elsewhere = next_endpoint();
  LocalIdentity outsider = make_identity(Role::kHub, identity_.network, rng_);
  const auto impostor = start_impostor(outsider, *alice_, elsewhere);
  ASSERT_TRUE(wire_.run(20s, [&] { return !is_registered(*alice_); }));
  ASSERT_TRUE(alice_->node->discover_hubs(wire_.now(), {elsewhere}));
  EXPECT_FALSE(wire_.run(20s, [&] { return is_registered(*alice_); }));
}

TEST_F(MovedHubTest, RestartedNodeLearnsAddressFromPeers) {
  const auto saved = PersistentState::from_records(alice_->disk);
  const Endpoint home = alice_->host->endpoint;
  alice_->host->down = true;
  ASSERT_TRUE(wire_.run(20s, [&] { return !is_registered(*bob_); }));
  ASSERT_TRUE(bob_->node->discover_hubs(wire_.now(), {kNewEndpoint}));
  ASSERT_TRUE(wire_.run(3s, [&] { return is_registered(*bob_); }));
  alice_ = start(alice_->config, alice_->identity.clone(), home, 6, saved);
  EXPECT_TRUE(wire_.run(10s, [&] { return is_registered(*alice_); }));
}

// Alice is off while the hub changes its key. All that she has is the hub's record with the old
// key, and a DNS name in it that now resolves to the new address.
TEST_F(MovedHubTest, FindsHubThatHasAlsoChangedItsKey) {
  const auto saved = PersistentState::from_records(alice_->disk);
  alice_->host->down = bob_->host->down = true;
  const auto old_key = hub_->node->self().session_key;
  ASSERT_TRUE(hub_->node->certificate().rotate_session_key(wire_.now(),
                                                           crypto::SessionSecret::generate(rng_)));
  wire_.run(300s, [] { return false; });  // until the hub no longer accepts the old key
  ASSERT_NE(hub_->node->self().session_key, old_key);

  alice_ = start(alice_->config, alice_->identity.clone(), next_endpoint(), 6, saved);
  alice_->node->set_learned_hub_endpoints(wire_.now(), identity_.id(), {kNewEndpoint});
  EXPECT_TRUE(wire_.run(120s, [&] { return is_registered(*alice_); }));
}

class SecondHubTest : public NodeTest {
 protected:
  // Alice is configured with only the first hub and discovers the second.
  void SetUp() override {
    NodeTest::SetUp();
    std::tie(config_, alice_identity_) = enroll("alice");
    auto [config, identity] = enroll("hub-two", Role::kHub);
    config.hub = HubConfig{.public_endpoint = kSecondHubEndpoint};
    second_ = start(std::move(config), std::move(identity), kSecondHubEndpoint, 5);
    alice_ = start(config_, alice_identity_.clone(), next_endpoint(), 5);
    ASSERT_TRUE(wire_.run(30s, [&] { return has_both(); }));
  }
  std::size_t hubs() const { return alice_->node->status().snapshot(wire_.now()).hubs.size(); }
  bool has_both() const { return hubs() == 2 && alice_->node->hub_client().has_all_hubs(); }
  void restart_alice() {
    const auto stored = PersistentState::from_records(alice_->disk);
    alice_->host->down = true;
    alice_ = start(config_, alice_identity_.clone(), next_endpoint(), 6, stored);
  }

  const Endpoint kSecondHubEndpoint{Address::v4(203, 0, 113, 10), 7700};
  Config config_;
  LocalIdentity alice_identity_ = make_identity(Role::kPeer, identity_.network, rng_);
  std::shared_ptr<TestNode> second_, alice_;
};

TEST_F(SecondHubTest, UsedAfterRestartWhenFirstHubIsDown) {
  hub_->host->down = true;
  restart_alice();
  EXPECT_TRUE(wire_.run(10s, [&] { return alice_->node->hub_client().has_online_hub(); }));
  EXPECT_TRUE(sees_online(*alice_, "hub-two"));
}

TEST_F(SecondHubTest, ListedInTokensAsFallback) {
  wire::Token token =
      wire::parse_token(hub_->node->admin().invite(wire_.now(), {}).value()).value();
  ASSERT_EQ(token.hubs.size(), 2u);
  EXPECT_EQ(token.hubs[0].session, hub_->node->self().session_key);
  EXPECT_EQ(token.hubs[1].session, second_->node->self().session_key);
  // Put the issuing hub last.
  std::swap(token.hubs[0], token.hubs[1]);
  second_->host->down = true;
  LocalIdentity bob = make_identity(Role::kPeer, identity_.network, rng_);
  const Instant start = wire_.now();
  EXPECT_TRUE(join(wire::encode_token(token), bob, "bob", kSecondHubEndpoint));
  EXPECT_LT(wire_.now() - start, 3s);
}

TEST_F(SecondHubTest, ExpiresAfterLongOutage) {
  second_->host->down = true;
  ASSERT_TRUE(wire_.run(60s, [&] { return !alice_->node->hub_client().has_all_hubs(); }));
  EXPECT_TRUE(wire_.run(LearnedHubs::kSilenceMax + 60s,
                        [&] { return alice_->node->hub_client().has_all_hubs(); }));
  EXPECT_EQ(hubs(), 1u);
  second_->host->down = false;
  EXPECT_TRUE(wire_.run(60s, [&] { return has_both(); }));
}

TEST_F(SecondHubTest, NotUsedAfterRestartIfRevoked) {
  const ByteVector before = alice_->disk["hubs"];
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "hub-two"));
  ASSERT_TRUE(
      wire_.run(30s, [&] { return alice_->node->authority().is_revoked(second_->identity.id()); }));
  alice_->disk["hubs"] = before;
  restart_alice();
  EXPECT_EQ(hubs(), 1u);
}

}  // namespace
}  // namespace ginnel::node
