#include "node/testing/administered_network.h"

namespace ginnel::node {
namespace {

const Address kDbAddress = Address::v4(10, 66, 200, 7);

// Peers look each other up on demand, so no pin protects the name and address of "db".
class HubAuthorityTest : public AdministeredNetwork {
 protected:
  void SetUp() override {
    watch_limit_ = 0;
    AdministeredNetwork::SetUp();
    ASSERT_TRUE(add("db", invite({.name = "db", .ipv4 = kDbAddress})));
    wait(2s);
  }
  const records::SigningKey& key_of(const std::string& hub) {
    return machines_[hub]->identity.identity;
  }
  records::Lease lease_of(const std::string& hub) {
    return forgery::certificate_of(machines_[hub]->identity).grant();
  }
  records::Lease moved(const std::string& hub) {
    records::Lease out = lease_of(hub);
    out.ipv4 = kDbAddress;
    return out;
  }
  // An enrollment under the founding invitation.
  records::Lease enrolled_as(const std::string& name, const records::SigningKey& identity) {
    records::Lease out = lease_of("hub");
    out.enrollment = records::sign_enrollment(*forgery::certificate_of(identity_).invitation,
                                              key_of("hub"), identity, name);
    return out;
  }
  // Starts a node that has the records, but has not met `hub`.
  void add_newcomer(const std::string& name, const std::string& hub) {
    stop(hub);
    wait(30s);
    ASSERT_TRUE(add(name, invite(), "hub-c"));
    wait(3s);
    ASSERT_FALSE(at(name).pins().contains(id_of(hub)));
  }
  // Whether `victim` accepts a certificate of `hub` with this lease.
  bool accepts(const std::string& victim, const std::string& hub, const records::RecordPtr& lease) {
    stop(hub);
    wait(2s);
    const LocalIdentity& thief = machines_[hub]->identity;
    records::Certificate forged = forgery::certificate_of(thief);
    forged.lease = lease;
    forged.sequence = records::next_version(wall(), 0);
    const Endpoint endpoint = next_endpoint();
    start_impostor(thief, *machines_[victim], endpoint)
        ->send_hello(records::sign_certificate(forged, thief.identity), forged.sequence);
    wait(5s);
    wire_.remove(endpoint.address);
    const Pins::Entry* pin = at(victim).pins().find(thief.id());
    return pin && pin->serial == forged.sequence;
  }
  void expect_fixed_at(const std::string& victim, const std::string& hub) {
    SCOPED_TRACE(hub + " at " + victim);
    const records::SigningKey& own = key_of(hub);
    EXPECT_FALSE(accepts(victim, hub, sign(own, moved(hub))));
    EXPECT_FALSE(accepts(victim, hub, sign(records::SigningKey::generate(rng_), moved(hub))));
    if (hub == "hub") {
      EXPECT_FALSE(accepts(victim, hub, sign(own, enrolled_as("db", own))));
    }
    records::Lease renewed = lease_of(hub);
    renewed.has_suffix = true;
    EXPECT_TRUE(accepts(victim, hub, sign(own, renewed)));
    EXPECT_EQ(at(victim).pins().name_of(id_of(hub)), hub);
  }
  void expect_fixed_at_newcomer(const std::string& hub) {
    add_newcomer("after-" + hub, hub);
    expect_fixed_at("after-" + hub, hub);
  }
};

TEST_F(HubAuthorityTest, HubsOfAFreshNetworkAreBoundFromTheStart) {
  ASSERT_TRUE(at("admin").admin_signer().sign(now(), records::NetworkLevel{}));
  for (const char* hub : {"hub", "hub-b"}) expect_fixed_at_newcomer(hub);
  EXPECT_EQ(admin().invite(now(), {.role = Role::kHub, .uses = 2}).error().code, Errc::kUsage);
}

TEST_F(HubAuthorityTest, TokenForAHubNeedsAName) {
  const auto token = admin().invite(now(), {.role = Role::kHub});
  ASSERT_FALSE(token);
  EXPECT_EQ(token.error().code, Errc::kUsage);
}

class UnboundHubTest : public HubAuthorityTest {
 protected:
  UnboundHubTest() { has_unbound_hubs_ = true; }
};

TEST_F(UnboundHubTest, DirectInvitationAdmitsOnlyItsOwnKey) {
  const auto other = records::SigningKey::generate(rng_);
  EXPECT_EQ(at("hub-b").replication().publish(now(), sign(key_of("hub"), enrolled_as("db", other))),
            records::Insertion::kUnauthorized);
}

TEST_F(UnboundHubTest, PinsAndOtherHubsFixTheAddressBeforeTheRaise) {
  expect_fixed_at("admin", "hub");
  expect_fixed_at_newcomer("hub-b");
}

TEST_F(UnboundHubTest, AdminIgnoresANameThatTheFirstHubGivesItself) {
  inject("hub", sign(key_of("hub"), enrolled_as("db", key_of("hub"))));
  wait(2s);
  EXPECT_EQ(admin().resolve(now(), "db").value_or(Id()), id_of("db"));
  inject("hub", sign(key_of("hub"), enrolled_as("wiki", key_of("hub"))));
  wait(2s);
  EXPECT_TRUE(admin().plan_approvals({.rules = only_from("wiki")}).empty());
}

TEST_F(UnboundHubTest, AdminSignsNoClaimThatATokenGivesToAPeer) {
  const std::string token = invite({.name = "hub-b"});
  EXPECT_FALSE(admin().bind_hubs(now()));
  ASSERT_TRUE(admin().cancel_invite(now(), invitation_id(token)));
  EXPECT_TRUE(admin().bind_hubs(now()));
}

TEST_F(UnboundHubTest, RaiseBindsEveryHubAndKeepsItsSessions) {
  const wireguard::PeerHandle session = at("db").sessions().find(id_of("hub"))->handle;
  raise_level();
  EXPECT_NE(at("db").sessions().find(session), nullptr);
  EXPECT_EQ(at("db").authority().store_location()->current.hub, id_of("hub"));
  for (const char* hub : {"hub", "hub-b"}) expect_fixed_at_newcomer(hub);
}

TEST_F(UnboundHubTest, RaiseEndsAClaimThatANodeHasPinned) {
  add_newcomer("victim", "hub");
  ASSERT_TRUE(accepts("victim", "hub", sign(key_of("hub"), moved("hub"))));
  raise_level();
  EXPECT_FALSE(at("victim").directory().find(id_of("hub")));
  EXPECT_TRUE(reaches("victim", "db"));
}

TEST_F(UnboundHubTest, OfflineHubReturnsWhateverAThiefHasLeasedToIt) {
  stop("hub-b");
  inject("hub", sign(key_of("hub"), moved("hub-b")));
  wait(2s);
  raise_level();
  add_newcomer("pc", "hub-b");
  skip_ahead(40 * 24h);
  restart("hub-b");
  wait(70s);
  EXPECT_TRUE(reaches("pc", "hub-b"));
}

TEST_F(UnboundHubTest, AdminSignsNoClaimThatIsInDoubt) {
  add_newcomer("deputy", "hub");
  appoint("deputy");
  ASSERT_EQ(at("deputy").admin().plan_hub_bindings().value().size(), 3u);
  const auto failure_after = [&](const records::RecordPtr& lease) {
    inject("hub-b", lease);
    wait(3s);
    const auto bound = at("deputy").admin().bind_hubs(now());
    return bound ? "" : bound.error().text;
  };
  EXPECT_TRUE(failure_after(sign(key_of("hub"), moved("hub"))).ends_with("has one of them too"));
  EXPECT_TRUE(failure_after(sign(key_of("hub-b"), lease_of("hub"))).ends_with("each other"));
}

TEST_F(UnboundHubTest, HubThatTheRaiseMissedIsExcludedUntilReadmitted) {
  const std::string late = invite_hub("admin", "hub-d"), unused = invite_hub("admin", "hub-e");
  ASSERT_TRUE(admin().bind_hubs(now()));
  ASSERT_TRUE(add("hub-d", late));
  ASSERT_TRUE(reaches("hub-d", "db"));
  ASSERT_TRUE(at("admin").admin_signer().sign(now(), records::NetworkLevel{2}));
  wait(2s);
  EXPECT_FALSE(reaches("hub-d", "db"));
  ASSERT_TRUE(admin().raise_level(now()));
  wait(90s);
  ASSERT_EQ(at("db").authority().level(), records::kNewestLevel);
  EXPECT_FALSE(reaches("hub-d", "db")) << "a later raise has readmitted it";
  EXPECT_FALSE(add("hub-e", unused));
  ASSERT_TRUE(admin().readmit(now(), "hub-d"));
  wait(90s);
  EXPECT_TRUE(reaches("hub-d", "db"));
}

// Release 0.3 signs such tokens for `invite --hub --address`.
TEST_F(UnboundHubTest, TokenThatFixesOnlyTheAddressChoosesNoNameAfterTheRaise) {
  const Address spare = Address::v4(10, 66, 200, 9);
  ASSERT_TRUE(add("hub-d", invite_unnamed_hub("admin", Address::v4(10, 66, 200, 8))));
  const std::string unused = invite_unnamed_hub("admin", spare);
  const std::string stolen = invite_unnamed_hub("admin", Address::v4(10, 66, 200, 10));
  wait(3s);
  raise_level();
  EXPECT_TRUE(reaches("hub-d", "db"));
  EXPECT_FALSE(add("mail", unused));

  force_join("hub", stolen, "wiki", "wiki", spare, /*names_sponsor=*/false);
  wait(10s);
  EXPECT_FALSE(reaches("wiki", "db"));
  for (const char* node : {"db", "hub-b"}) EXPECT_FALSE(at(node).holder_of("wiki")) << node;
}

TEST_F(UnboundHubTest, HubProvesItsBindingToANodeThatHasOnlyTheLevel) {
  stop("db");
  raise_level();
  at("db").replication().merge(at("admin").authority().all<records::NetworkLevel>());
  machines_["db"]->host->down = false;
  wait(30s);
  EXPECT_TRUE(reaches("db", "hub-b"));
}

}  // namespace
}  // namespace ginnel::node
