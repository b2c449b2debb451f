// Hubs that come, go and move while their nodes are running.
#include "node/testing/network.h"
#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

TEST_F(NodeTest, AHubThatHasMovedIsFoundThereAlsoAfterARestart) {
  const auto [config, identity] = enrol("alice");
  const Endpoint place = next_place();
  auto alice = start(config, identity.clone(), place, 5);
  const auto is_attached = [&] { return alice->node->attachment().has_online_hub(); };
  ASSERT_TRUE(wire_.run(3s, [&] { return is_attached() && hub_->disk.contains("peers"); }));
  hub_->station->down = true;

  Stored stored{hub_->disk["pins"], hub_->disk["revocations"], hub_->disk["tokens"],
                hub_->disk["peers"]};
  hub_ = start(hub_->config, identity_.clone(), {Address::v4(203, 0, 113, 77), 7700}, 2, stored);
  ASSERT_TRUE(wire_.run(60s, [&] { return knows(*hub_, "alice") && knows(*alice, "hub"); }));
  ASSERT_TRUE(wire_.run(60s, [&] {
    return text_of(alice->disk["hubs"]).find("203.0.113.77:7700") != std::string_view::npos;
  }));

  alice->station->down = true;
  ASSERT_TRUE(wire_.run(60s, [&] { return !knows(*hub_, "alice"); }));
  Stored kept;
  kept.hubs = alice->disk["hubs"];
  kept.handshakes = alice->disk["handshakes"];
  const Endpoint elsewhere = next_place();
  alice = start(config, identity.clone(), elsewhere, 6, kept);
  EXPECT_TRUE(wire_.run(10s, [&] { return knows(*hub_, "alice"); }));
}

// The only hub moves, and does not remember its nodes, so it calls nobody.
class MovedHubTest : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    ASSERT_TRUE(wire_.run(5s, [&] { return knows(*alice_, "bob") && knows(*bob_, "alice"); }));
    ASSERT_TRUE(wire_.run(20s, [&] { return talks_directly(*alice_, "bob"); }));
    ASSERT_TRUE(wire_.run(LastPeers::kLookEvery + 60s, [&] { return has_noted_bob(); }));
    hub_->station->down = true;
    Config config = hub_->config;
    config.hub->public_endpoint = kThere;
    const Stored stored{hub_->disk["pins"], hub_->disk["revocations"], hub_->disk["tokens"], {}};
    hub_ = start(std::move(config), identity_.clone(), kThere, 2, stored);
  }
  bool talks_directly(Running& from, const std::string& to) {
    (void)from.node->messages().send(wire_.now(), to, "chat", bytes_of("hello"));
    const auto info = from.node->look().peer_info(wire_.now(), *from.node->resolve(to));
    return info && info->path.kind != PathKind::kNone && info->path.via.empty();
  }
  bool has_noted_bob() {
    const auto peers = parse_stored_peers(alice_->disk["peers"]);
    return !peers.empty() && peers.front().at == bob_->station->at;
  }
  bool is_attached(const Running& node) const { return node.node->attachment().has_online_hub(); }

  const Endpoint kThere{Address::v4(203, 0, 113, 77), 7700};
  std::shared_ptr<Running> alice_, bob_;
};

TEST_F(MovedHubTest, IsFoundByOnePeerThatIsToldAndByTheOthersFromIt) {
  ASSERT_TRUE(wire_.run(20s, [&] { return !is_attached(*alice_) && !is_attached(*bob_); }));
  EXPECT_FALSE(wire_.run(20s, [&] { return is_attached(*alice_) || is_attached(*bob_); }));
  ASSERT_TRUE(alice_->node->look_for_hubs(wire_.now(), {kThere}));
  EXPECT_TRUE(wire_.run(3s, [&] { return is_attached(*alice_); }));
  EXPECT_TRUE(wire_.run(3s, [&] { return is_attached(*bob_); }));
}

TEST_F(MovedHubTest, LeavesSessionsBetweenPeersAsTheyAre) {
  ASSERT_TRUE(wire_.run(20s, [&] { return !is_attached(*alice_) && !is_attached(*bob_); }));
  bob_->node->messages().subscribe("orphans");
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "orphans", bytes_of("still here")));
  EXPECT_TRUE(wire_.run(
      1s, [&] { return !bob_->messages.empty() && bob_->messages.back().second == "still here"; }));
}

TEST_F(MovedHubTest, IsNotWhereSomebodyElseAnswers) {
  const Endpoint elsewhere = next_place();
  OwnIdentity stranger = make_identity(Role::kHub, identity_.network, rng_);
  const auto impostor = impose(stranger, *alice_, elsewhere);
  ASSERT_TRUE(wire_.run(20s, [&] { return !is_attached(*alice_); }));
  ASSERT_TRUE(alice_->node->look_for_hubs(wire_.now(), {elsewhere}));
  EXPECT_FALSE(wire_.run(20s, [&] { return is_attached(*alice_); }));
}

TEST_F(MovedHubTest, IsFoundByANodeThatWasOffMeanwhileFromItsPeers) {
  const Stored kept{{}, {}, {}, alice_->disk["peers"], alice_->disk["handshakes"]};
  const Endpoint home = alice_->station->at;
  alice_->station->down = true;
  ASSERT_TRUE(wire_.run(20s, [&] { return !is_attached(*bob_); }));
  ASSERT_TRUE(bob_->node->look_for_hubs(wire_.now(), {kThere}));
  ASSERT_TRUE(wire_.run(3s, [&] { return is_attached(*bob_); }));
  alice_ = start(alice_->config, alice_->identity.clone(), home, 6, kept);
  EXPECT_TRUE(wire_.run(10s, [&] { return is_attached(*alice_); }));
}

class SecondHubTest : public NodeTest {
 protected:
  // alice has only the first hub in her configuration, and hears of the second one.
  void SetUp() override {
    NodeTest::SetUp();
    std::tie(config_, alice_identity_) = enrol("alice");
    auto [config, identity] = enrol("hub-two", Role::kHub);
    config.hub = HubConfig{.public_endpoint = kSecondAt};
    second_ = start(std::move(config), std::move(identity), kSecondAt, 5);
    alice_ = start(config_, alice_identity_.clone(), next_place(), 5);
    ASSERT_TRUE(wire_.run(30s, [&] { return has_both() && alice_->disk.contains("hubs"); }));
  }
  std::size_t hubs() const { return alice_->node->look().status(wire_.now()).hubs.size(); }
  bool has_both() const { return hubs() == 2 && alice_->node->attachment().has_all_hubs(); }
  void restart_alice() {
    Stored stored;
    stored.hubs = alice_->disk["hubs"];
    stored.handshakes = alice_->disk["handshakes"];
    stored.revocations = alice_->disk["revocations"];
    alice_->station->down = true;
    alice_ = start(config_, alice_identity_.clone(), next_place(), 6, stored);
  }

  const Endpoint kSecondAt{Address::v4(203, 0, 113, 10), 7700};
  Config config_;
  OwnIdentity alice_identity_ = make_identity(Role::kPeer, identity_.network, rng_);
  std::shared_ptr<Running> second_, alice_;
};

TEST_F(SecondHubTest, IsUsedAfterARestartWhileTheFirstHubIsDown) {
  hub_->station->down = true;
  restart_alice();
  EXPECT_TRUE(wire_.run(10s, [&] { return alice_->node->attachment().has_online_hub(); }));
  EXPECT_TRUE(knows(*alice_, "hub-two"));
}

TEST_F(SecondHubTest, IsNamedByTokensOfTheFirstAndIsAskedIfThatOneIsSilent) {
  control::Token token =
      control::parse_token(hub_->node->hub().invite(wire_.now(), {}).value()).value();
  ASSERT_EQ(token.hubs.size(), 2u);
  EXPECT_EQ(token.hubs[0].session, hub_->node->self().session_key);
  EXPECT_EQ(token.hubs[1].session, second_->node->self().session_key);
  // The hub that knows the token is the second one here.
  std::swap(token.hubs[0], token.hubs[1]);
  second_->station->down = true;
  OwnIdentity bob = make_identity(Role::kPeer, identity_.network, rng_);
  const Instant start = wire_.now();
  EXPECT_TRUE(join(control::token_text(token), bob, "bob", kSecondAt));
  EXPECT_LT(wire_.now() - start, 3s);
}

TEST_F(SecondHubTest, IsForgottenWhenItIsGoneForLong) {
  second_->station->down = true;
  ASSERT_TRUE(wire_.run(60s, [&] { return !alice_->node->attachment().has_all_hubs(); }));
  EXPECT_TRUE(wire_.run(LearnedHubs::kSilenceMax + 60s,
                        [&] { return alice_->node->attachment().has_all_hubs(); }));
  EXPECT_EQ(hubs(), 1u);
  restart_alice();
  EXPECT_EQ(hubs(), 1u);
}

TEST_F(SecondHubTest, IsNotUsedAfterARestartIfItIsRevoked) {
  const ByteVector before = alice_->disk["hubs"];
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "hub-two", false));
  ASSERT_TRUE(wire_.run(30s, [&] { return alice_->disk.contains("revocations"); }));
  alice_->disk["hubs"] = before;
  restart_alice();
  EXPECT_EQ(hubs(), 1u);
}

// As `ginnel init` makes it. Other hubs accept tokens only of a hub with powers.
TEST_F(NodeTest, AFirstHubWhoseCertificateNamesNoPowersRenewsItAtOnce) {
  control::Certificate leaf = control::parse_chain(identity_.chain)->leaf;
  leaf.delegation.reset();
  control::sign_certificate(leaf, *identity_.network_key);
  hub_->station->down = true;
  identity_.chain = control::to_bytes(control::Chain{leaf, std::nullopt});
  hub_ = start_hub(identity_, 2);
  const auto has_powers = [&] {
    return control::parse_chain(hub_->node->self().chain)->leaf.delegation.has_value();
  };
  ASSERT_FALSE(has_powers());
  EXPECT_TRUE(wire_.run(1s, has_powers));
}

}  // namespace
}  // namespace ginnel::node
