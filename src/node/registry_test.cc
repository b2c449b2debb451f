// Certificate issuance and revocation with complete nodes. The fixture's hub holds the network key
// and enrolls hub-b.
#include "node/testing/forged_renew.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

const Endpoint kHubBEndpoint{Address::v4(203, 0, 113, 10), 7700};

class MemberLifecycleTest : public NodeTest {
 protected:
  static PersistentState stored(std::map<std::string, ByteVector>& disk) {
    return {disk["pins"],       disk["revocations"], disk["tokens"], disk["peers"],
            disk["handshakes"], disk["tags"],        disk["issued"]};
  }
  // Restarts the hub with the given state files.
  void restart_hub(std::map<std::string, ByteVector> disk) {
    hub_->host->down = true;
    hub_ = start_hub(identity_, ++epoch_, stored(disk));
    hub_->disk = std::move(disk);
  }
  void add_hub_b() {
    const std::string token =
        hub_->node->hub().invite(wire_.now(), {.role = Role::kHub, .name = "hub-b"}).value();
    LocalIdentity identity = make_identity(Role::kHub, identity_.network, rng_);
    const auto joined = join(token, identity, "hub-b");
    ASSERT_TRUE(joined) << joined.error().text;
    identity.chain = joined->chain;
    Config config = config_of(*joined);
    config.hub = HubConfig{.public_endpoint = kHubBEndpoint, .probe_port = 7701};
    hub_b_ = start(std::move(config), std::move(identity), kHubBEndpoint, 1);
    ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*hub_, "hub-b"); }));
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
    const std::string token = hub_b_->node->hub().invite(wire_.now(), {}).value();
    LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
    const auto joined = join(token, identity, name, kHubBEndpoint);
    if (!joined) {
      ADD_FAILURE() << joined.error().text;
      return nullptr;
    }
    identity.chain = joined->chain;
    return start(config_of(*joined), std::move(identity), next_endpoint(), 5);
  }
  static bool is_revoked_at(const TestNode& hub, const TestNode& node) {
    return hub.node->hub().members().is_revoked(node.node->self().id);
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
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "alice"));
  alice->host->down = false;
  run_for(20s);
  EXPECT_FALSE(sees_online(*hub_, "alice"));
  EXPECT_EQ(hub_->node->hub().registered_count(), 0u);
  EXPECT_EQ(hub_->node->hub().revoke(wire_.now(), "nobody").error().code, Errc::kUnknownPeer);
}

TEST_F(MemberLifecycleTest, RevokedNodeCannotReuseTokenOrSpareCertificate) {
  const std::string token = hub_->node->hub().invite(wire_.now(), {}).value();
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

  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "alice"));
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
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "alice"));
  ASSERT_TRUE(hub_b_->node->hub().revoke(wire_.now(), "bob"));
  EXPECT_TRUE(wire_.run(5s, [&] {
    return is_revoked_at(*hub_, *bob) && is_revoked_at(*hub_b_, *alice) &&
           !carol->node->resolve("alice") && !carol->node->resolve("bob");
  }));
  EXPECT_TRUE(sees_online(*carol, "hub"));
}

TEST_F(MemberLifecycleTest, RevokingHubRequiresNetworkKey) {
  add_hub_b();
  ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*hub_b_, "hub"); }));
  EXPECT_EQ(hub_b_->node->hub().revoke(wire_.now(), "hub").error().code, Errc::kDenied);
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "hub-b"));
  EXPECT_TRUE(wire_.run(5s, [&] { return !sees_online(*hub_, "hub-b"); }));
}

TEST_F(MemberLifecycleTest, RevokingHubRevokesItsUnconfirmedNodes) {
  add_hub_b();
  const auto mallory = join_by_hub_b("mallory");
  const auto carol = join_by_hub_b("carol");
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(
      5s, [&] { return sees_online(*alice, "mallory") && sees_online(*alice, "carol"); }));
  // Renewal by the other hub does not count as confirmation.
  hub_b_->host->down = true;
  ASSERT_TRUE(wire_.run(10s, [&] { return !sees_online(*mallory, "hub-b"); }));
  ASSERT_TRUE(mallory->node->certificate().rotate_session_key(
      wire_.now(), crypto::SessionSecret::generate(rng_)));
  const auto serial = mallory->node->self().serial;
  ASSERT_TRUE(wire_.run(5s, [&] { return mallory->node->self().serial > serial; }));

  ASSERT_EQ(hub_->node->hub().confirm(wire_.now(), "carol").value().size(), 1u);
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "hub-b"));
  EXPECT_TRUE(wire_.run(5s, [&] { return !alice->node->resolve("mallory"); }));
  run_for(5s);
  EXPECT_TRUE(sees_online(*alice, "carol"));
  EXPECT_FALSE(sees_online(*hub_, "mallory"));
}

TEST_F(MemberLifecycleTest, ConfirmingRestoresNodesOfRevokedHub) {
  add_hub_b();
  const auto carol = join_by_hub_b("carol");
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*alice, "carol"); }));
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "hub-b"));
  ASSERT_TRUE(wire_.run(5s, [&] { return !sees_online(*alice, "carol"); }));
  run_for(300s);
  ASSERT_EQ(hub_->node->hub().confirm(wire_.now(), "hub-b").value().size(), 1u);
  EXPECT_TRUE(wire_.run(60s, [&] { return sees_online(*alice, "carol"); }));
}

TEST_F(MemberLifecycleTest, LiftOptionIsRejectedForPeers) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*hub_, "alice"); }));
  EXPECT_EQ(hub_->node->hub().revoke(wire_.now(), "alice", true).error().code, Errc::kUsage);
  EXPECT_FALSE(is_revoked_at(*hub_, *alice));
  run_for(1s);
  EXPECT_TRUE(sees_online(*hub_, "alice"));
}

TEST_F(MemberLifecycleTest, RevokedHubsRevocationsAreAdoptedOrLifted) {
  for (const bool lift : {false, true}) {
    const std::string name = lift ? "alice" : "bob";
    add_hub_b();
    const auto peer = join_and_start(name);
    ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*hub_b_, name); }));
    ASSERT_TRUE(hub_b_->node->hub().revoke(wire_.now(), name));
    ASSERT_TRUE(wire_.run(5s, [&] { return is_revoked_at(*hub_, *peer); }));
    ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "hub-b", lift));
    EXPECT_EQ(is_revoked_at(*hub_, *peer), !lift);
    EXPECT_EQ(wire_.run(30s, [&] { return sees_online(*hub_, name); }), lift);
    hub_b_->host->down = true;
    hub_b_.reset();
  }
}

TEST_F(MemberLifecycleTest, CertificateExpiryClosesSession) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  ASSERT_GT(bob->node->sessions().live_count(), 0u);
  bob->node->set_wall(wire_.now(), wall() + kCertificateLifetime + 1h);
  EXPECT_TRUE(wire_.run(1s, [&] { return bob->node->sessions().live_count() == 0; }));
}

// Regression test: issued certificates used to expire with the hub's startup certificate.
TEST_F(MemberLifecycleTest, DelegatedHubIssuesWithRenewedCertificate) {
  add_hub_b();
  ASSERT_TRUE(wire_.run(5s, [&] { return hub_b_->node->hub_client().has_all_hubs(); }));
  const auto serial = hub_b_->node->self().serial;
  run_for(2s);
  ASSERT_TRUE(hub_b_->node->certificate().rotate_session_key(
      wire_.now(), crypto::SessionSecret::generate(rng_)));
  ASSERT_TRUE(wire_.run(5s, [&] { return hub_b_->node->self().serial > serial; }));
  const auto alice = join_by_hub_b("alice");
  ASSERT_TRUE(alice);
  const auto chain = wire::parse_chain(alice->identity.chain);
  EXPECT_EQ(chain->issuer->serial, hub_b_->node->self().serial);
}

TEST_F(MemberLifecycleTest, RejectsDuplicateSessionKey) {
  const std::string token = hub_->node->hub().invite(wire_.now(), {.uses = 2}).value();
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  ASSERT_TRUE(join(token, identity, "alice"));
  LocalIdentity other = make_identity(Role::kPeer, identity_.network, rng_);
  other.session = identity.session.clone();
  EXPECT_EQ(rejection(token, other, "bob"), wire::RejectCode::kNotAllowed);
}

// Certifying Bob's key would attribute his packets to Mallory. The second key is not in the
// registry, so only the proof of possession can catch it.
TEST_F(MemberLifecycleTest, RenewalRequiresProofOfPossession) {
  const auto bob = join_and_start("bob");
  const LocalIdentity mallory = enroll("mallory").second;
  const auto attacker = start_impostor(mallory, *hub_, next_endpoint());
  attacker->send_hello(mallory.chain, 7);
  const auto hub = hub_->node->self().session_key;
  const auto unknown = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
  const auto own = crypto::derive_public_key(mallory.session);
  for (const auto& key : {bob->node->self().session_key, unknown, own}) {
    attacker->send(forged_renew(mallory, key, hub));
  }
  const auto renewed = [&] { return attacker->count_received(wire::ControlType::kRenewed); };
  EXPECT_TRUE(wire_.run(10s, [&] { return renewed() > 0; }));
  EXPECT_EQ(attacker->count_received(wire::ControlType::kRenewRejected), 2u);
}

TEST_F(MemberLifecycleTest, TokenCanFixName) {
  const std::string token = hub_->node->hub().invite(wire_.now(), {.name = "bob"}).value();
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const auto joined = join(token, identity, "mallory");
  ASSERT_TRUE(joined);
  EXPECT_EQ(joined->self.name, "bob");
  EXPECT_FALSE(hub_->node->hub().invite(wire_.now(), {.uses = 2, .name = "bob"}));
}

TEST_F(MemberLifecycleTest, ReenrollingWithNewNameReleasesOldName) {
  const std::string token = hub_->node->hub().invite(wire_.now(), {}).value();
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  ASSERT_TRUE(join(token, identity, "alice"));
  run_for(2s);
  ASSERT_TRUE(join(token, identity, "carol"));
  LocalIdentity other = make_identity(Role::kPeer, identity_.network, rng_);
  EXPECT_TRUE(join(hub_->node->hub().invite(wire_.now(), {}).value(), other, "alice"));
}

TEST_F(MemberLifecycleTest, ReissuesCertificateAfterHubClockCorrection) {
  const std::string token = hub_->node->hub().invite(wire_.now(), {}).value();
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
  clock_error_ = kCertificateLifetime / 2;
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
  const std::string token = hub_->node->hub().invite(wire_.now(), {.uses = 2}).value();
  const auto tag = hub_->node->hub().tokens().list().at(0).tag;
  ASSERT_TRUE(hub_->node->hub().cancel_invite(wire_.now(), to_hex(std::as_bytes(std::span(tag)))));
  EXPECT_FALSE(hub_->node->hub().cancel_invite(wire_.now(), "00"));
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  EXPECT_EQ(rejection(token, identity, "alice"), wire::RejectCode::kTokenCancelled);
}

// The backup predates Carol's enrollment and Mallory's revocation.
TEST_F(MemberLifecycleTest, RestoredHubResyncsBeforeIssuing) {
  const auto alice = join_and_start("alice");
  const auto mallory = join_and_start("mallory");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "mallory"); }));
  const std::string token = hub_->node->hub().invite(wire_.now(), {}).value();
  run_for(10s);
  const auto backup = hub_->disk;

  LocalIdentity carol_identity = make_identity(Role::kPeer, identity_.network, rng_);
  const auto carol = join(token, carol_identity, "carol");
  ASSERT_TRUE(carol);
  carol_identity.chain = carol->chain;
  const auto running = start(config_of(*carol), carol_identity.clone(), next_endpoint(), 5);
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "carol"); }));
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "mallory"));
  ASSERT_TRUE(wire_.run(3s, [&] { return !alice->node->resolve("mallory"); }));
  running->host->down = true;  // the hub must learn of Carol from Alice

  restart_hub(backup);
  LocalIdentity dave_identity = make_identity(Role::kPeer, identity_.network, rng_);
  EXPECT_EQ(rejection(token, dave_identity, "dave"), wire::RejectCode::kTokenUsed);
  const std::string fresh = hub_->node->hub().invite(wire_.now(), {}).value();
  EXPECT_EQ(rejection(fresh, dave_identity, "carol"), wire::RejectCode::kNameTaken);
  const auto dave = join(fresh, dave_identity, "dave");
  ASSERT_TRUE(dave) << dave.error().text;
  EXPECT_NE(dave->self.addresses.front(), carol->self.addresses.front());
  EXPECT_TRUE(is_revoked_at(*hub_, *mallory));
  EXPECT_FALSE(sees_online(*hub_, "mallory"));
}

// The hub was off for months and no other hub is reachable.
TEST_F(MemberLifecycleTest, ReportsExpiredHubCertificateOnEnrollment) {
  add_hub_b();
  hub_->host->down = true;
  hub_b_->host->down = true;
  clock_error_ = kCertificateLifetime + 86400s;
  hub_b_ = start(hub_b_->config, hub_b_->identity.clone(), kHubBEndpoint, 2, stored(hub_b_->disk));
  const std::string token = hub_b_->node->hub().invite(wire_.now(), {}).value();
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const auto joined = join(token, identity, "late", kHubBEndpoint);
  ASSERT_FALSE(joined);
  EXPECT_TRUE(joined.error().text.starts_with("the hub's certificate is not currently valid"))
      << joined.error().text;
}

}  // namespace
}  // namespace ginnel::node
