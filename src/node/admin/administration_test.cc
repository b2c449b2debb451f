#include "node/hub/registrar.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/testing/administered_network.h"

namespace ginnel::node {
namespace {

class AdministrationTest : public AdministeredNetwork {};

const Address kSpareAddress = Address::v4(10, 66, 200, 200);

TEST_F(AdministrationTest, PlanOfRevocationsChecksEveryNameAndSignsNothing) {
  using Names = std::vector<std::string>;
  const auto head = at("admin").admin_signer().head();
  const auto plan = [&](const Names& names, bool is_retirement = false) {
    return admin().plan_revocations(now(), names, is_retirement);
  };
  EXPECT_EQ(plan({"hub-b", "typo"}).error().code, Errc::kUnknownPeer);
  EXPECT_EQ(plan({"hub-b", "admin"}).error().text, "a node cannot revoke itself");
  for (const bool is_retirement : {false, true}) {
    EXPECT_EQ(plan({"hub", "hub-b", "hub-c"}, is_retirement).error().text,
              "cannot revoke the last hub");
  }
  EXPECT_EQ(plan({"hub-c", "hub-b", id_of("hub-c").text()}).value(),
            (std::vector{id_of("hub-c"), id_of("hub-b")}));
  EXPECT_EQ(at("admin").admin_signer().head(), head);
}

TEST_F(AdministrationTest, HubsCannotAdminister) {
  for (const char* hub : {"hub", "hub-b"}) {
    EXPECT_EQ(at(hub).admin().invite(now(), {}).error().code, Errc::kDenied);
    EXPECT_EQ(at(hub).admin().revoke(now(), "admin").error().code, Errc::kDenied);
  }
}

TEST_F(AdministrationTest, RootKeySignsOnlyWhatItsHolderAskedFor) {
  using enum RootIntent::Action;
  const AdminKeys& keys = at("hub-b").admin_keys();
  const auto is_signed = [&](const RootRequest& request, const RootIntent& intent) {
    return sign_as_root(records::root_key(*identity_.root_key), request, intent, wall())
        .has_value();
  };
  const RemovalPlan plan = keys.plan_removal("admin", {}).value();
  const RootRequest appointment = keys.request_appointment({}, "admin").value(),
                    removal = keys.request_removal(plan).value(),
                    both = keys.request_removal(plan, appointment).value();
  EXPECT_TRUE(is_signed(appointment, {kAdd}) && is_signed(removal, {kRemove, "admin"}));
  EXPECT_FALSE(is_signed(appointment, {kAdd, "other"}));
  EXPECT_FALSE(is_signed(removal, {kRemove, "hub"}));
  for (const RootIntent::Action action : {kAdd, kRotate, kRemove})
    EXPECT_FALSE(is_signed(both, {action, "admin"})) << "the removed key is another node's";

  RootRequest irreversible = removal, renamed = removal;
  irreversible.last_version = UINT64_MAX - 1;
  EXPECT_FALSE(is_signed(irreversible, {kRemove, "admin"}));
  auto false_name = at("admin").admin_signer().appointment()->as<records::Appointment>();
  false_name.name = "hub";
  renamed.removed_appointment = sign(machines_["hub-b"]->identity.identity, false_name)->bytes();
  EXPECT_FALSE(is_signed(renamed, {kRemove, "hub"}));

  const std::string fingerprint = AdminKeys::fingerprint(plan.admin), other(16, 'a');
  RootRequest rotation = both;
  rotation.appointment->holder = id_of("admin");
  EXPECT_TRUE(is_signed(rotation, {kRotate, fingerprint}));
  for (const std::string& key : {other, std::string("admin"), std::string()})
    EXPECT_FALSE(is_signed(rotation, {kRotate, key})) << key;

  make_admin(*machines_["hub-b"], fingerprint);
  const records::Key decoy = crypto::derive_public_key(*machines_["hub-b"]->identity.admin_key);
  EXPECT_TRUE(is_signed(removal, {kRemove, fingerprint}));
  EXPECT_FALSE(is_signed(keys.request_removal({decoy, {}, {}}).value(), {kRemove, fingerprint}));
}

TEST_F(AdministrationTest, RevocationTakesEffectWithinOneSecond) {
  ASSERT_TRUE(add("alice", invite()) && add("bob", invite()));
  ASSERT_TRUE(reaches("alice", "bob"));
  ASSERT_TRUE(admin().revoke(now(), "alice"));
  EXPECT_FALSE(at("admin").replication().is_delivered());
  wait(1s);
  EXPECT_TRUE(at("admin").replication().is_delivered());
  EXPECT_EQ(at("bob").sessions().find(id_of("alice")), nullptr);
}

TEST_F(AdministrationTest, NetworkRunsForYearsWithoutAnAdmin) {
  const std::string token = invite({.ttl = 1000 * 24h, .uses = 2});
  ASSERT_TRUE(add("alice", token, "hub"));
  wait(2s);
  stop("admin");
  stop("hub");
  for (int i = 0; i < 20; ++i) {
    skip_ahead(40 * 24h);
    wait(70s);
  }
  ASSERT_TRUE(add("bob", token, "hub-c"));
  EXPECT_TRUE(reaches("alice", "bob"));
  EXPECT_FALSE(add("carol", token, "hub-b"));
}

TEST_F(AdministrationTest, OnlyAnAdminsNodeRenewsAnExpiredLease) {
  ASSERT_TRUE(add("pc", invite()) && add("mallory", invite()));
  wait(2s);
  for (const char* name : {"admin", "pc", "mallory"}) stop(name);
  for (int i = 0; i < 3; ++i) {
    skip_ahead(40 * 24h);
    wait(70s);
  }
  for (const char* name : {"admin", "pc", "mallory"}) restart(name);
  wait(5s);
  ASSERT_TRUE(admin().revoke(now(), "mallory"));
  EXPECT_LT(at("pc").self().not_after, wall());

  for (const char* name : {"pc", "mallory"}) appoint(name);
  wait(25s);
  EXPECT_TRUE(at("pc").admin().revoke(now(), "admin"));
  EXPECT_LT(at("mallory").self().not_after, wall());
}

TEST_F(AdministrationTest, RevokingAHubKeepsItsNodesAndDropsTheThiefs) {
  const std::string token = invite();
  ASSERT_TRUE(add("alice", token, "hub-b") && add("bob", invite(), "hub-b"));
  ASSERT_TRUE(reaches("alice", "bob"));
  force_join("hub-b", token, "intruder", "intruder", kSpareAddress, /*names_sponsor=*/false);
  // Honest hubs renew the intruder, but do not vouch for it.
  for (int i = 0; i < 3; ++i) {
    skip_ahead(35 * 24h);
    wait(70s);
  }
  ASSERT_TRUE(reaches("intruder", "bob") && reaches("alice", "bob"));

  const wireguard::PeerHandle session = at("bob").sessions().find(id_of("alice"))->handle;
  ASSERT_TRUE(admin().revoke(now(), "hub-b"));
  wait(1s);
  EXPECT_NE(at("bob").sessions().find(session), nullptr);
  EXPECT_TRUE(reaches("alice", "bob"));
  EXPECT_FALSE(reaches("intruder", "bob"));

  ASSERT_TRUE(admin().readmit(now(), "intruder"));
  wait(90s);
  EXPECT_TRUE(reaches("intruder", "bob"));
}

// Any two of the three hubs are stolen, and each has enrolled a node with a spent token.
class StolenHubsTest : public AdministrationTest,
                       public ::testing::WithParamInterface<std::pair<const char*, const char*>> {};

TEST_P(StolenHubsTest, VouchForNothingAndThePlanIsWhatHappens) {
  const std::vector<std::string> stolen{GetParam().first, GetParam().second};
  const std::string token = invite();
  ASSERT_TRUE(add("bob", token));
  wait(2s);
  force_join(stolen[0], token, "one", "one", kSpareAddress, /*names_sponsor=*/false);
  force_join(stolen[1], token, "two", "two", Address::v4(10, 66, 200, 201),
             /*names_sponsor=*/false);
  wait(5s);

  const std::vector<Id> plan = admin().plan_revocations(now(), stolen).value();
  const std::vector<std::string> preview = admin().dependents_of(now(), plan);
  EXPECT_EQ(preview, (std::vector<std::string>{"one", "two"}));
  for (const Id& id : plan) ASSERT_TRUE(admin().revoke(now(), id.text(), {.also_revoked = plan}));
  std::vector<std::string> lost;
  for (const records::Member& member : at("admin").registry().members()) {
    if (member.verdict == records::Verdict::kUnconfirmed) lost.push_back(member.name);
  }
  std::ranges::sort(lost);
  EXPECT_EQ(lost, preview);
}
INSTANTIATE_TEST_SUITE_P(Pairs, StolenHubsTest,
                         ::testing::Values(std::pair("hub", "hub-b"), std::pair("hub-b", "hub"),
                                           std::pair("hub", "hub-c"), std::pair("hub-c", "hub"),
                                           std::pair("hub-b", "hub-c"),
                                           std::pair("hub-c", "hub-b")));

TEST_F(AdministrationTest, RetiringAHubDoesNotConfirmAThiefsNodeThatItHasRenewed) {
  const std::string token = invite();
  ASSERT_TRUE(add("bob", token));
  wait(2s);
  force_join("hub-b", token, "intruder", "intruder", kSpareAddress, /*names_sponsor=*/false);
  wait(5s);
  const auto intruder = [&] { return at("admin").registry().find(id_of("intruder")).value(); };
  records::Lease renewal = intruder().membership.grant();
  renewal.sponsor = id_of("hub-b");
  inject("hub-c", sign(machines_["hub-c"]->identity.identity, renewal));
  wait(2s);
  ASSERT_TRUE(admin().revoke(now(), "hub-b"));
  ASSERT_EQ(intruder().verdict, records::Verdict::kUnconfirmed);
  ASSERT_TRUE(admin().revoke(now(), "hub-c", {.is_retirement = true}));
  EXPECT_FALSE(
      at("admin").authority().confirmation_of(intruder().membership.provenance().enrollment));
}

TEST_F(AdministrationTest, RenewingAtOneHubAfterAnotherDoesNotLaunderANode) {
  const std::string token = invite();
  ASSERT_TRUE(add("bob", token));
  wait(2s);
  force_join("hub-b", token, "vouched", "vouched", kSpareAddress, /*names_sponsor=*/false);
  force_join("hub-b", token, "sponsored", "sponsored", Address::v4(10, 66, 200, 201));
  for (const std::string renewer : {"hub-c", "hub"}) {
    wait(2s);
    for (const char* hub : {"hub", "hub-b", "hub-c"}) machines_[hub]->host->down = hub != renewer;
    wait(2min);
    skip_ahead(35 * 24h);
    wait(70s);
    EXPECT_EQ(at("vouched").self().provenance.issuer, id_of(renewer));
  }
  ASSERT_TRUE(admin().revoke(now(), "hub-b"));
  wait(1s);
  EXPECT_FALSE(reaches("vouched", "bob"));
  EXPECT_FALSE(reaches("sponsored", "bob"));

  ASSERT_TRUE(admin().readmit(now(), "sponsored"));
  wait(3min);
  EXPECT_EQ(at("sponsored").self().provenance.issuer, id_of("hub"));
  EXPECT_TRUE(reaches("sponsored", "bob"));
}

TEST_F(AdministrationTest, RetiringEveryOriginalHubChangesNoAccess) {
  const std::string ci_token = invite({.ttl = 100 * 24h, .uses = 10, .is_ephemeral = true});
  ASSERT_TRUE(add("laptop", invite({.tags = {{"role", "ops"}}}), "hub"));
  wait(2s);
  const Address address = *at("laptop").self().ipv4();
  stop("laptop");
  ASSERT_TRUE(admin().tag(now(), "laptop", {}, {"role"}));
  skip_ahead(48h);
  wait(1s);
  ASSERT_TRUE(add("hub-d", invite_hub("admin", "hub-d")));
  for (const char* hub : {"hub", "hub-b", "hub-c"}) {
    wait(5s);
    ASSERT_TRUE(admin().revoke(now(), hub));
    wait(1s);
    stop(hub);
  }
  EXPECT_EQ(admin().revoke(now(), "hub-d").error().code, Errc::kUsage);

  machines_["laptop"]->config.hubs = {{std::nullopt, {machines_["hub-d"]->host->endpoint}}};
  restart("laptop");
  ASSERT_TRUE(add("runner", ci_token, "hub-d"));
  ASSERT_TRUE(reaches("laptop", "runner"));
  const PeerRecord& seen = at("runner").directory().find(id_of("laptop"))->record;
  EXPECT_EQ(seen.ipv4(), address);
  EXPECT_TRUE(seen.tags.empty());
}

TEST_F(AdministrationTest, NewHubDoesNotLaunderWhatTheOnlyHubClaims) {
  for (const char* hub : {"hub-b", "hub-c"}) {
    ASSERT_TRUE(admin().revoke(now(), hub));
    wait(2s);
  }
  const std::string unused = invite();
  ASSERT_TRUE(add("db", invite()));
  skip_ahead(2h);
  force_join("hub", unused, "intruder", "intruder", kSpareAddress, /*names_sponsor=*/false);
  wait(2s);
  ASSERT_TRUE(add("hub-d", invite_hub("admin", "hub-d")));
  wait(5s);
  skip_ahead(7 * 24h);  // the theft goes unnoticed
  wait(5s);
  ASSERT_TRUE(admin().revoke(now(), "hub"));
  wait(5s);
  EXPECT_FALSE(reaches("intruder", "admin"));

  ASSERT_TRUE(admin().revoke(now(), "intruder"));
  move_store("etcd");
  ASSERT_TRUE(admin().revoke(now(), "hub", {.is_retirement = true}));
  wait(90s);
  EXPECT_TRUE(reaches("db", "admin"));
  EXPECT_FALSE(reaches("intruder", "admin"));
}

TEST_F(AdministrationTest, RevokingTheFirstHubDoesNotConfirmAHubFromAnExpiredToken) {
  const std::string unused = invite_hub("admin", "rogue");
  skip_ahead(2h);
  force_join("hub", unused, "rogue", "rogue", kSpareAddress);
  wait(5s);
  EXPECT_EQ(admin().revoke(now(), "hub").error().code, Errc::kUsage);
  ASSERT_TRUE(admin().readmit(now(), "hub-b") && admin().revoke(now(), "hub"));
  wait(2s);
  EXPECT_EQ(at("hub-c").authority().hubs().size(), 2u);
  EXPECT_TRUE(reaches("admin", "hub-c"));
}

TEST_F(AdministrationTest, RolledBackRulesCannotBeReplayedToNewcomers) {
  ASSERT_TRUE(admin().apply_policy(now(), {.rules = only_from("admin")}, 0s) &&
              admin().apply_policy(now(), {}, 60s));
  const records::RecordPtr trial = at("admin").access().network().latest();
  wait(70s);
  skip_ahead(24h);
  wait(1s);
  ASSERT_TRUE(add("db", invite()));
  at("db").replication().publish(now(), at("admin").admin_signer().appointment());
  ASSERT_EQ(at("db").replication().publish(now(), trial), records::Insertion::kAdded);
  wait(2s);
  EXPECT_EQ(at("db").access().network().active(), only_from("admin"));
}

TEST_F(AdministrationTest, DeferredVerificationNeverTrustsForgedListings) {
  const std::string token = invite({.uses = 100});
  wire::Token forged = *wire::parse_token(token);
  forged.secret = records::SigningKey::generate(rng_);
  std::uint8_t listed = 0;
  const auto list = [&](const std::string& text, const std::string& name) {
    const LocalIdentity node =
        force_enrollment("hub-b", text, name, Address::v4(10, 66, 251, ++listed));
    const PeerRecord record =
        TrustStore(node.network)
            .describe(*records::parse_certificate(node.chain), SharedBytes(node.chain));
    at("hub-b").registrar()->directory().publish(
        now(), record.id, {record.chain, {}, 1000u + listed, keys_of(record)});
    return node.id();
  };
  for (int i = 0; i < 40; ++i) list(token, "filler-" + std::to_string(i));
  wait(1s);
  const Id genuine = list(token, "web"), ghost = list(wire::encode_token(forged), "ghost"),
           squatter = list(wire::encode_token(forged), "db");
  wait(1s);
  const Directory& directory = at("admin").directory();
  for (const Id& id : {genuine, ghost, squatter})
    ASSERT_TRUE(directory.find(id) && !directory.find(id)->record.is_verified);

  EXPECT_EQ(at("admin").resolve("web").value_or(Id()), genuine);
  EXPECT_FALSE(at("admin").resolve("ghost"));
  ASSERT_TRUE(add("db", token, "hub"));
  wait(1s);
  EXPECT_EQ(directory.find(squatter), nullptr);
  EXPECT_EQ(at("admin").resolve("db").value_or(Id()), id_of("db"));
}

TEST_F(AdministrationTest, SpentTokensStaySpentWhenTheirHubsAreGone) {
  const std::string permanent = invite({.ttl = 100h}),
                    ephemeral = invite({.ttl = 100h, .is_ephemeral = true});
  ASSERT_TRUE(add("mallory", permanent) && add("runner", ephemeral));
  wait(2s);
  ASSERT_TRUE(admin().revoke(now(), "mallory"));
  stop("runner");
  skip_ahead(25h);
  wait(11min);
  ASSERT_TRUE(add("hub-d", invite_hub("admin", "hub-d")));
  for (const char* hub : {"hub", "hub-b", "hub-c"}) {
    wait(5s);
    move_store("etcd");
    ASSERT_TRUE(admin().revoke(now(), hub, {.is_retirement = true}));
  }
  wait(2s);
  EXPECT_FALSE(add("second", permanent, "hub-d"));
  EXPECT_FALSE(add("third", ephemeral, "hub-d"));
}

TEST_F(AdministrationTest, NewHubNeitherVouchesForASpentEphemeralTokenNorCountsAUseTwice) {
  const std::string spent = invite({.ttl = 100 * 24h, .is_ephemeral = true});
  ASSERT_TRUE(add("job", spent));
  wait(2s);
  stop("job");
  skip_ahead(25h);
  wait(11min);
  ASSERT_TRUE(add("runner", invite({.uses = 10, .is_ephemeral = true})));
  const records::Certificate forged = *records::parse_certificate(
      force_enrollment("hub-b", spent, "intruder", kSpareAddress).chain);
  records::Lease lease = forged.grant();
  lease.enrolled_at = records::to_seconds(wall() + 1h);
  inject("hub-b", sign(machines_["hub-b"]->identity.identity, lease));
  wait(2s);

  ASSERT_TRUE(add("hub-d", invite_hub("admin", "hub-d")));
  wait(10s);
  const records::Registry& registry = at("hub-d").registry();
  ASSERT_TRUE(registry.find(forged.id()));
  EXPECT_TRUE(registry.vouchers_of(forged).empty());
  EXPECT_EQ(registry.uses_of(at("runner").self().provenance.invitation), 1u);
}

TEST_F(AdministrationTest, EphemeralNodesThatAvoidTheHubsCanBeRevoked) {
  const std::string token = invite({.uses = 10, .is_ephemeral = true});
  ASSERT_TRUE(add("db", invite()) && add("one", token) && add("two", token));
  ASSERT_TRUE(reaches("one", "db") && reaches("two", "db"));
  wait(5s);
  for (const char* hub : {"hub", "hub-b", "hub-c"}) {
    cut("one", hub);
    cut("two", hub);
  }
  for (int i = 0; i < 30; ++i) {
    wait(4s);
    ASSERT_TRUE(reaches("one", "db") && reaches("two", "db"));
  }
  ASSERT_TRUE(admin().revoke(now(), "one"));
  wait(1s);
  EXPECT_TRUE(reaches("two", "db"));
  EXPECT_FALSE(reaches("one", "db"));
  ASSERT_TRUE(admin().cancel_invite(now(), invitation_id(token), true));
  wait(1s);
  EXPECT_FALSE(reaches("two", "db"));
}

TEST_F(AdministrationTest, StateStaysBoundedUnderEphemeralChurn) {
  const std::string token = invite({.ttl = 100 * 24h, .uses = 12, .is_ephemeral = true});
  std::set<std::size_t> sizes;
  for (int day = 0; day < 3; ++day) {
    for (int job = 0; job < 4; ++job) {
      ASSERT_TRUE(add("runner", token, job % 2 ? "hub-b" : "hub-c"));
      wait(1s);
      stop("runner");
    }
    skip_ahead(25h);
    wait(11min);
    sizes.insert(PersistentState::from_records(machines_["hub"]->disk).records.size());
  }
  EXPECT_EQ(sizes.size(), 1u);
  EXPECT_FALSE(add("runner", token, "hub"));
}

TEST_F(AdministrationTest, NewcomerDeniesTrafficUntilItHasReachedItsTokensCheckpoint) {
  ASSERT_TRUE(add("mallory", invite()));
  wait(2s);
  for (const char* other : {"hub", "hub-b", "admin"}) {
    cut("hub-c", other);
    cut("mallory", other);
  }
  ASSERT_TRUE(admin().revoke(now(), "mallory"));
  ASSERT_TRUE(add("newcomer", invite(), "hub-c"));
  for (const char* other : {"hub", "hub-b", "admin"}) cut("newcomer", other);
  wait(3s);
  ASSERT_TRUE(sees_online(*machines_["mallory"], "newcomer"));
  EXPECT_FALSE(reaches("mallory", "newcomer"));
  EXPECT_TRUE(at("newcomer").replication().incompleteness());
  cuts_.clear();
  wait(10s);
  EXPECT_TRUE(reaches("admin", "newcomer"));
}

// wait_online() depends on the event, although the node goes on denying all traffic.
TEST_F(AdministrationTest, BlockedNewcomerReportsThatItHasReachedItsCheckpoint) {
  ASSERT_TRUE(add("mallory", invite()));
  wait(2s);
  for (const char* other : {"hub", "hub-b", "admin"}) {
    cut("hub-c", other);
    cut("mallory", other);
  }
  ASSERT_TRUE(admin().revoke(now(), "mallory"));
  ASSERT_TRUE(add("newcomer", invite(), "hub-c"));
  for (const char* other : {"hub", "hub-b", "admin"}) cut("newcomer", other);
  const records::Opaque body{99, to_vector(bytes_of("newer"))};
  const records::RecordPtr unreadable = at("admin").admin_signer().sign(now(), body).value();
  wait(3s);
  ASSERT_TRUE(records::is_new(at("newcomer").replication().publish(now(), unreadable)));
  wait(3s);
  ASSERT_TRUE(at("newcomer").replication().is_blocked());
  ASSERT_TRUE(at("newcomer").replication().is_incomplete());

  machines_["newcomer"]->events.clear();
  cuts_.clear();
  ASSERT_TRUE(wire_.run(60s, [&] { return !at("newcomer").replication().is_incomplete(); }));
  wait(1s);
  EXPECT_TRUE(at("newcomer").replication().is_blocked());
  EXPECT_TRUE(std::ranges::any_of(machines_["newcomer"]->events, [](const Event& event) {
    return std::holds_alternative<PolicyChanged>(event);
  }));
}

TEST_F(AdministrationTest, NewcomerUsesNoPartOfAPolicyFromARemovedKey) {
  const auto selectors = [](const char* text) {
    return std::vector{*acl::PrincipalSelector::parse(text)};
  };
  const records::RecordPtr forged =
      sign(*identity_.admin_key,
           records::Policy{.routes = {{selectors("*"), {kAllIpv4}, selectors("hub")}},
                           .dns = {{{"db", {kSpareAddress}}}}});
  const std::string token = invite();
  StoredRecords disk = machines_["hub"]->disk;
  const records::RecordPtr removal = at("hub").authority().all<records::Removal>().front();
  ASSERT_EQ(disk.erase(row_name(*removal)), 1u);
  for (const char* other : {"hub-b", "hub-c", "admin"}) stop(other);
  restart("hub", disk);
  ASSERT_EQ(at("hub").replication().publish(now(), forged), records::Insertion::kAdded);
  wait(10s);
  ASSERT_TRUE(add("newcomer", token, "hub"));
  wait(3s);

  ASSERT_EQ(at("newcomer").authority().current<records::Policy>()->hash, forged->hash);
  const NetworkRules& rules = at("newcomer").access().network();
  EXPECT_TRUE(rules.denies_all());
  EXPECT_EQ(rules.policy(), records::Policy());
  EXPECT_EQ(at("newcomer").dns(), wire::DnsSettings());
  EXPECT_TRUE(rules.assigned_routes().empty());
}

TEST_F(AdministrationTest, HubCannotChooseAJoinersRangeOrNetworkName) {
  machines_["hub"]->config.network_name = "com";
  machines_["hub"]->config.overlay_v4 = *Prefix::parse("10.0.0.0/8");
  restart("hub");
  wait(10s);
  wire::Token token = *wire::parse_token(invite());
  token.hubs = {{at("hub").self().session_key, {kHubEndpoint.text()}}};
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const JoinResult joined = join(wire::encode_token(token), identity, "pc").value();
  EXPECT_EQ(joined.network_name, "home");
  EXPECT_EQ(joined.overlay_v4, kOverlay);
}

TEST_F(AdministrationTest, PeersPassOnARevocationThatNoHubDelivers) {
  ASSERT_TRUE(add("alice", invite()) && add("bob", invite()) && add("mallory", invite()));
  ASSERT_TRUE(reaches("alice", "bob") && reaches("mallory", "bob"));
  wait(3s);
  for (const char* hub : {"hub", "hub-b", "hub-c"}) cut("bob", hub);
  ASSERT_TRUE(admin().revoke(now(), "mallory"));
  wait(1s);
  EXPECT_TRUE(at("bob").authority().is_revoked(id_of("mallory")));
}

TEST_F(AdministrationTest, LaterOfTwoPartitionedEnrollmentsIsRenamed) {
  const std::string token = invite({.uses = 2});
  for (const char* other : {"hub", "hub-b", "admin"}) cut("hub-c", other);
  wait(10s);
  ASSERT_TRUE(add("web", token, "hub", "first"));
  cut("first", "hub-c");
  wait(5min);
  ASSERT_TRUE(add("web", token, "hub-c", "second"));
  for (const char* other : {"hub", "hub-b"}) cut("second", other);
  wait(5min);
  cuts_.clear();
  wait(2min);
  EXPECT_EQ(at("first").self().name, "web");
  EXPECT_EQ(at("second").self().name, records::with_suffix("web", id_of("second")));
  EXPECT_TRUE(reaches("first", "second") && reaches("second", "first"));
}

TEST_F(AdministrationTest, TokenFixesTheAddressAndNoHubCanChangeIt) {
  make_admin(*machines_["hub-b"], "concurrent");
  wait(1s);
  const std::string late = at("hub-b").admin().invite(now(), {.ipv4 = kSpareAddress}).value(),
                    token = invite({.ipv4 = kSpareAddress});
  EXPECT_FALSE(admin().invite(now(), {.ipv4 = kSpareAddress})) << "an open token has it";
  EXPECT_FALSE(records::parse_certificate(
      force_enrollment("hub-b", token, "db", Address::v4(10, 66, 200, 201)).chain));
  ASSERT_TRUE(add("db", token));
  EXPECT_EQ(at("db").self().ipv4(), kSpareAddress);
  wait(2s);
  EXPECT_FALSE(add("web", late));
  EXPECT_FALSE(admin().invite(now(), {.uses = 2, .ipv4 = Address::v4(10, 66, 0, 7)}));
  for (const Address& address :
       {kSpareAddress, Address::v4(10, 67, 0, 1), Address::v4(10, 66, 1, 255)})
    EXPECT_FALSE(admin().invite(now(), {.ipv4 = address})) << address.text();

  const std::string successor = invite({.replace = "db"});
  EXPECT_FALSE(records::parse_certificate(
      force_enrollment("hub-b", successor, "db", Address::v4(10, 66, 200, 201)).chain));
  ASSERT_TRUE(add("new-db", successor));
  EXPECT_EQ(at("new-db").self().ipv4(), kSpareAddress);
}

TEST_F(AdministrationTest, JoinerTriesAnotherHubWhileOneIsStarting) {
  wire::Token token = *wire::parse_token(invite());
  token.hubs.clear();
  for (const char* hub : {"hub", "hub-b"})
    token.hubs.push_back({at(hub).self().session_key, {machines_[hub]->host->endpoint.text()}});
  restart("hub");
  const Instant start = now();
  ASSERT_TRUE(add("db", wire::encode_token(token)));
  EXPECT_LT(now() - start, 1s);
}

// The local API retries after this error.
TEST_F(AdministrationTest, NewHubInvitesAsSoonAsItHasTheRecords) {
  ASSERT_TRUE(add("hub-d", invite_hub("admin", "hub-d")));
  make_admin(*machines_["hub-d"], "hub-d");
  EXPECT_EQ(at("hub-d").admin().invite(now(), {}).error().code, Errc::kHubUnreachable);
  wait(1s);
  EXPECT_TRUE(add("db", at("hub-d").admin().invite(now(), {}).value(), "hub-d"));
}

TEST_F(AdministrationTest, RestoredAdminCarriesOnAndBothBranchesCanBeKept) {
  ASSERT_TRUE(add("db", invite()));
  wait(2s);
  const StoredRecords backup = machines_["admin"]->disk;
  ASSERT_TRUE(admin().tag(now(), "db", {{"a", "1"}}, {}));
  const std::string first_head = records::short_id(*at("admin").admin_signer().head());
  wait(2s);
  restart("admin", backup);
  wait(5s);
  ASSERT_TRUE(admin().tag(now(), "db", {{"b", "2"}}, {}));
  const std::string second_head = records::short_id(*at("admin").admin_signer().head());
  wait(2s);
  remove_admin("hub", "admin", {.last_good = {second_head}});
  wait(2s);
  EXPECT_EQ(at("db").self().tags, (NodeTags{{"b", "2"}}));
  remove_admin("hub", "admin", {.last_good = {first_head, second_head}});
  wait(2s);
  EXPECT_EQ(at("db").self().tags, (NodeTags{{"a", "1"}, {"b", "2"}}));
}

TEST_F(AdministrationTest, RemovalWorksAfterTheThiefHasRevokedEveryone) {
  ASSERT_TRUE(add("alice", invite()) && add("bob", invite()));
  ASSERT_TRUE(admin().apply_policy(now(), {.rules = only_from("alice")}, 0s));
  wait(3s);
  const std::string head = records::short_id(*at("admin").admin_signer().head());
  const records::SigningKey& stolen = *machines_["admin"]->identity.admin_key;
  std::vector<records::RecordPtr> damage{sign(stolen, records::Policy{}, UINT64_MAX - 1)};
  for (const auto& [name, machine] : machines_)
    damage.push_back(sign(stolen, records::Revocation{id_of(name)}));
  for (const auto& [name, machine] : machines_) machine->node->replication().merge(damage);
  wait(10min);
  restart("bob");
  ASSERT_FALSE(reaches("alice", "bob"));

  remove_admin("admin", "admin", {.last_good = {head}});
  wait(4min);
  EXPECT_TRUE(reaches("alice", "bob"));
  EXPECT_FALSE(reaches("bob", "alice"));
}

TEST_F(AdministrationTest, RestoredHubLearnsOfSpentAndCanceledTokensFromAPlainPeer) {
  const std::string spent = invite(), canceled = invite(), open = invite();
  ASSERT_TRUE(add("db", invite()));
  wait(3s);
  StoredRecords backup = machines_["hub"]->disk;
  ASSERT_TRUE(add("pc", spent) && admin().cancel_invite(now(), invitation_id(canceled)));
  wait(3s);
  for (const char* name : {"hub-b", "hub-c", "admin", "pc"}) stop(name);
  cut("hub", "db");
  mark_restored(backup, wall());
  restart("hub", backup);
  wait(10s);
  EXPECT_FALSE(add("thief", spent, "hub") || add("thief", canceled, "hub"));
  cuts_.clear();
  wait(90s);
  EXPECT_FALSE(add("thief", spent, "hub"));
  EXPECT_FALSE(add("thief", canceled, "hub"));
  EXPECT_TRUE(add("new", open, "hub"));
}

TEST_F(AdministrationTest, EveryHubReportsATokenThatAPartitionHasOverused) {
  const std::string token = invite();
  for (const char* other : {"admin", "hub", "hub-b"}) cut("hub-c", other);
  ASSERT_TRUE(add("first", token, "hub"));
  stop("first");
  ASSERT_TRUE(add("second", token, "hub-c"));
  cuts_.clear();
  wait(60s);
  for (const char* hub : {"hub", "hub-b", "hub-c"})
    EXPECT_EQ(at(hub).registry().overused_invitations(wall()).size(), 1u) << hub;
  ASSERT_TRUE(admin().revoke(now(), "second"));
  EXPECT_TRUE(at("admin").registry().overused_invitations(wall()).empty());
}

TEST_F(AdministrationTest, PeerRecoversTheElection) {
  wait(10s);
  EXPECT_EQ(admin().recover_election(now(), "hub-c").error().code, Errc::kUsage);
  stop("hub");
  stop("hub-b");
  wait(30s);
  ASSERT_TRUE(admin().recover_election(now()));
  wait(10s);
  EXPECT_EQ(at("admin").election_manager().current_master().value_or(Id()), id_of("hub-c"));
}

}  // namespace

}  // namespace ginnel::node
