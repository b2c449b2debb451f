// Certificate issuance and revocation with complete nodes. The fixture's hub holds an admin key
// and enrolls hub-b.
#include "node/admin/administration.h"
#include "node/hub/registrar.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

const Endpoint kHubBEndpoint{Address::v4(203, 0, 113, 10), 7700};

class MemberLifecycleTest : public NodeTest {
 protected:
  // Restarts the hub with the given state files.
  void restart_hub(std::map<std::string, ByteVector> disk) {
    hub_->host->down = true;
    hub_ = start_hub(identity_, ++epoch_, PersistentState::from_records(disk));
    hub_->disk = std::move(disk);
  }
  void add_hub_b() {
    const std::string token =
        hub_->node->admin().invite(wire_.now(), {.role = Role::kHub, .name = "hub-b"}).value();
    LocalIdentity identity = make_identity(Role::kHub, identity_.network, rng_);
    const auto joined = join(token, identity, "hub-b");
    ASSERT_TRUE(joined) << joined.error().text;
    identity.chain = joined->chain;
    Config config = config_of(*joined);
    config.hub = HubConfig{.public_endpoint = kHubBEndpoint, .probe_port = 7701};
    hub_b_ = start(std::move(config), std::move(identity), kHubBEndpoint, 1);
    make_admin(*hub_b_);
    ASSERT_TRUE(wire_.run(3s, [&] { return hub_b_->node->replication().is_synced_with_a_hub(); }));
  }
  Config config_of(const JoinResult& joined) const {
    Config config;
    config.network_name = joined.network_name;
    config.overlay_v4 = joined.overlay_v4;
    config.hubs.push_back({session_key_of(*hub_), {kHubEndpoint}});
    if (hub_b_) config.hubs.push_back({session_key_of(*hub_b_), {kHubBEndpoint}});
    return config;
  }
  static crypto::SessionPublic session_key_of(const TestNode& hub) {
    return hub.node->self().session_key;
  }
  // Enrolls through hub-b and registers with both hubs.
  std::shared_ptr<TestNode> join_by_hub_b(const std::string& name) {
    const std::string token = hub_b_->node->admin().invite(wire_.now(), {.ttl = 3s}).value();
    LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
    const auto joined = join(token, identity, name, kHubBEndpoint);
    if (!joined) {
      ADD_FAILURE() << joined.error().text;
      return nullptr;
    }
    identity.chain = joined->chain;
    return start(config_of(*joined), std::move(identity), next_endpoint(), 5);
  }
  // The first hub sees this node only after its token has expired, and so does not vouch for it.
  std::shared_ptr<TestNode> join_unseen(const std::string& name) {
    hub_->host->down = true;
    const auto out = join_by_hub_b(name);
    run_for(3s);
    hub_->host->down = false;
    return out;
  }
  static bool is_revoked_at(const TestNode& hub, const TestNode& node) {
    return hub.node->authority().is_revoked(node.node->self().id);
  }
  wire::RejectCode rejection(const std::string& token, LocalIdentity& identity,
                             const std::string& name) {
    const auto joined = join(token, identity, name);
    return joined ? wire::RejectCode{} : joined.error().code;
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }

  std::shared_ptr<TestNode> hub_b_;
  std::uint64_t epoch_ = 1;
};

TEST_F(MemberLifecycleTest, RevokesOfflineNodeByNameAfterRestart) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*hub_, "alice"); }));
  alice->host->down = true;
  ASSERT_TRUE(wire_.run(10s, [&] { return !sees_online(*hub_, "alice"); }));
  restart_hub(hub_->disk);
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "alice"));
  alice->host->down = false;
  run_for(20s);
  EXPECT_FALSE(sees_online(*hub_, "alice"));
  EXPECT_EQ(hub_->node->registrar()->registered_count(), 0u);
  EXPECT_EQ(hub_->node->admin().revoke(wire_.now(), "nobody").error().code, Errc::kUnknownPeer);
}

TEST_F(MemberLifecycleTest, RevokedNodeCannotReuseTokenOrSpareCertificate) {
  const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const auto first = join(token, identity, "alice");
  ASSERT_TRUE(first);
  identity.chain = first->chain;
  const auto alice = start(config_of(*first), identity.clone(), next_endpoint(), 5);
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*hub_, "alice"); }));
  run_for(2s);
  identity.session = crypto::SessionSecret::generate(rng_);
  const auto spare = join(token, identity, "alice");
  ASSERT_TRUE(spare) << spare.error().text;
  identity.chain = spare->chain;

  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "alice"));
  alice->host->down = true;
  const auto back = start(config_of(*spare), identity.clone(), next_endpoint(), 6);
  run_for(10s);
  EXPECT_FALSE(sees_online(*hub_, "alice"));
  identity.session = crypto::SessionSecret::generate(rng_);
  EXPECT_EQ(rejection(token, identity, "alice"), wire::RejectCode::kRevoked);
}

TEST_F(MemberLifecycleTest, MergesConcurrentRevocations) {
  add_hub_b();
  const auto alice = join_by_hub_b("alice");
  const auto bob = join_by_hub_b("bob");
  const auto carol = join_by_hub_b("carol");
  ASSERT_TRUE(
      wire_.run(5s, [&] { return sees_online(*carol, "alice") && sees_online(*carol, "bob"); }));
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "alice"));
  ASSERT_TRUE(hub_b_->node->admin().revoke(wire_.now(), "bob"));
  EXPECT_TRUE(wire_.run(5s, [&] {
    return is_revoked_at(*hub_, *bob) && is_revoked_at(*hub_b_, *alice) &&
           !carol->node->resolve("alice") && !carol->node->resolve("bob");
  }));
  EXPECT_TRUE(sees_online(*carol, "hub"));
}

TEST_F(MemberLifecycleTest, RevokingHubRevokesItsUnconfirmedNodes) {
  add_hub_b();
  const auto mallory = join_unseen("mallory");
  const auto carol = join_by_hub_b("carol");
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(
      5s, [&] { return sees_online(*alice, "mallory") && sees_online(*alice, "carol"); }));
  // Renewal by the other hub does not count as confirmation.
  hub_b_->host->down = true;
  ASSERT_TRUE(wire_.run(10s, [&] { return !sees_online(*mallory, "hub-b"); }));
  clock_error_ = records::kLeaseLifetime / 2;
  for (const auto& node : {hub_, alice, carol, mallory}) node->node->set_wall(wire_.now(), wall());
  ASSERT_TRUE(
      wire_.run(5s, [&] { return mallory->node->self().provenance.issuer == identity_.id(); }));

  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "hub-b"));
  EXPECT_TRUE(wire_.run(5s, [&] { return !alice->node->resolve("mallory"); }));
  run_for(5s);
  EXPECT_TRUE(sees_online(*alice, "carol"));
  EXPECT_FALSE(sees_online(*hub_, "mallory"));
}

TEST_F(MemberLifecycleTest, ConfirmingRestoresNodesOfRevokedHub) {
  add_hub_b();
  const auto carol = join_unseen("carol");
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*alice, "carol"); }));
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "hub-b"));
  ASSERT_TRUE(wire_.run(5s, [&] { return !sees_online(*alice, "carol"); }));
  run_for(300s);
  ASSERT_TRUE(hub_->node->admin().readmit(wire_.now(), "carol"));
  EXPECT_TRUE(wire_.run(60s, [&] { return sees_online(*alice, "carol"); }));
}

TEST_F(MemberLifecycleTest, OnlyHubsCanBeRetired) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*hub_, "alice"); }));
  EXPECT_EQ(hub_->node->admin().revoke(wire_.now(), "alice", {.is_retirement = true}).error().code,
            Errc::kUsage);
  EXPECT_FALSE(is_revoked_at(*hub_, *alice));
  run_for(1s);
  EXPECT_TRUE(sees_online(*hub_, "alice"));
}

TEST_F(MemberLifecycleTest, CertificateExpiryClosesSession) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  ASSERT_GT(bob->node->sessions().live_count(), 0u);
  bob->node->set_wall(wire_.now(), wall() + records::kLeaseLifetime + 1h);
  EXPECT_TRUE(wire_.run(1s, [&] { return bob->node->sessions().live_count() == 0; }));
}

// Accepting Bob's key would attribute his packets to Mallory.
TEST_F(MemberLifecycleTest, RejectsRotationToKeyOfAnotherNode) {
  const auto bob = join_and_start("bob");
  const LocalIdentity mallory = enroll("mallory").second;
  const auto attacker = start_impostor(mallory, *hub_, next_endpoint());
  attacker->send_hello(mallory.chain, 7);
  run_for(1s);
  records::Certificate forged = forgery::certificate_of(mallory);
  forged.session = bob->node->self().session_key;
  ++forged.sequence;
  attacker->send_hello(records::sign_certificate(forged, mallory.identity), 7);
  run_for(1s);
  EXPECT_EQ(attacker->rejections(), std::vector{wire::RejectCode::kCertificateInvalid});
  EXPECT_TRUE(sees_online(*hub_, "bob"));
}

TEST_F(MemberLifecycleTest, TokenCanFixName) {
  const std::string token = hub_->node->admin().invite(wire_.now(), {.name = "bob"}).value();
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const auto joined = join(token, identity, "mallory");
  ASSERT_TRUE(joined);
  EXPECT_EQ(joined->self.name, "bob");
  EXPECT_FALSE(hub_->node->admin().invite(wire_.now(), {.uses = 2, .name = "bob"}));
}

TEST_F(MemberLifecycleTest, JoiningAgainDoesNotRename) {
  const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  ASSERT_TRUE(join(token, identity, "alice"));
  run_for(2s);
  EXPECT_EQ(join(token, identity, "carol").value().self.name, "alice") << "the token is spent";
  EXPECT_EQ(join(hub_->node->admin().invite(wire_.now(), {}).value(), identity, "carol")
                .value()
                .self.name,
            "alice");
  LocalIdentity other = make_identity(Role::kPeer, identity_.network, rng_);
  EXPECT_FALSE(join(hub_->node->admin().invite(wire_.now(), {}).value(), other, "alice"));
}

TEST_F(MemberLifecycleTest, ReissuesCertificateAfterHubClockCorrection) {
  const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  hub_->node->set_wall(wire_.now(), wall() + 30min);
  EXPECT_FALSE(join(token, identity, "alice"));
  hub_->node->set_wall(wire_.now(), wall());
  const auto joined = join(token, identity, "alice");
  ASSERT_TRUE(joined) << joined.error().text;
  identity.chain = joined->chain;
  const auto alice = start(config_of(*joined), identity.clone(), next_endpoint(), 5);
  EXPECT_TRUE(wire_.run(5s, [&] { return sees_online(*hub_, "alice"); }));
}

// The hub renews its own certificate while its clock is ahead.
TEST_F(MemberLifecycleTest, HubRecoversAfterClockCorrection) {
  const auto alice = join_and_start("alice");
  clock_error_ = records::kLeaseLifetime / 2;
  restart_hub(hub_->disk);
  run_for(1s);
  clock_error_ = 0s;
  hub_->node->set_wall(wire_.now(), wall());
  run_for(5s);
  const auto bob = join_and_start("bob");
  EXPECT_TRUE(
      wire_.run(5s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "hub"); }));
}

TEST_F(MemberLifecycleTest, RejectsCanceledToken) {
  const std::string token = hub_->node->admin().invite(wire_.now(), {.uses = 2}).value();
  const auto invitation = records::parse_records(wire::parse_token(token)->records).back();
  ASSERT_TRUE(hub_->node->admin().cancel_invite(wire_.now(), records::short_id(invitation->hash)));
  EXPECT_FALSE(hub_->node->admin().cancel_invite(wire_.now(), "00"));
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  EXPECT_EQ(rejection(token, identity, "alice"), wire::RejectCode::kTokenCancelled);
}

// The backup predates Carol's enrollment and Mallory's revocation.
TEST_F(MemberLifecycleTest, RestoredHubResyncsBeforeIssuing) {
  const auto alice = join_and_start("alice");
  const auto mallory = join_and_start("mallory");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "mallory"); }));
  const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
  run_for(10s);
  const auto backup = hub_->disk;

  LocalIdentity carol_identity = make_identity(Role::kPeer, identity_.network, rng_);
  const auto carol = join(token, carol_identity, "carol");
  ASSERT_TRUE(carol);
  carol_identity.chain = carol->chain;
  const auto running = start(config_of(*carol), carol_identity.clone(), next_endpoint(), 5);
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "carol"); }));
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "mallory"));
  ASSERT_TRUE(wire_.run(3s, [&] { return !alice->node->resolve("mallory"); }));
  running->host->down = true;  // the hub must learn of Carol from Alice

  restart_hub(backup);
  LocalIdentity dave_identity = make_identity(Role::kPeer, identity_.network, rng_);
  EXPECT_EQ(rejection(token, dave_identity, "dave"), wire::RejectCode::kTokenUsed);
  const std::string fresh = hub_->node->admin().invite(wire_.now(), {}).value();
  EXPECT_EQ(rejection(fresh, dave_identity, "carol"), wire::RejectCode::kNameTaken);
  const auto dave = join(fresh, dave_identity, "dave");
  ASSERT_TRUE(dave) << dave.error().text;
  EXPECT_NE(dave->self.addresses.front(), carol->self.addresses.front());
  EXPECT_TRUE(is_revoked_at(*hub_, *mallory));
  EXPECT_FALSE(sees_online(*hub_, "mallory"));
}

// The hub was off for months and no other hub is reachable.
TEST_F(MemberLifecycleTest, ExpiredHubRenewsItselfAndEnrolls) {
  add_hub_b();
  hub_->host->down = true;
  hub_b_->host->down = true;
  clock_error_ = records::kLeaseLifetime + 86400s;
  hub_b_ = start(hub_b_->config, hub_b_->identity.clone(), kHubBEndpoint, 2,
                 PersistentState::from_records(hub_b_->disk));
  const std::string token = hub_b_->node->admin().invite(wire_.now(), {}).value();
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const auto joined = join(token, identity, "late", kHubBEndpoint);
  EXPECT_TRUE(joined) << joined.error().text;
  EXPECT_GT(hub_b_->node->self().not_after, wall());
}

}  // namespace
}  // namespace ginnel::node
