// Compaction and collection of records; see docs/design/authority.md#history.
#include <ctime>

#include "node/testing/administered_network.h"
#include "proto/records/audit.h"

namespace ginnel::node {
namespace {

using records::RecordPtr;

class HistoryTest : public AdministeredNetwork {
 protected:
  // Enrolls a node at "hub" without running it.
  LocalIdentity enroll_offline(const std::string& token, const std::string& name) {
    const Address address =
        Address::v4(Address::v4(10, 66, 128, 0).v4_value() + serial_++ % 30'000);
    LocalIdentity node = force_enrollment("hub", token, name, address);
    const records::Certificate certificate = *records::parse_certificate(node.chain);
    at("hub").replication().merge(certificate.list());
    if (certificate.terms().is_ephemeral)
      at("hub").replication().sign(now(), certificate.invitation->hash,
                                   records::UseCount{certificate.invitation->hash, 1});
    return node;
  }

  // A quarter each are revoked, leave, are tagged and then retired, or stay switched off.
  // The first one is the gateway of a WireGuard client.
  void churn_machines(int count) {
    std::vector<LocalIdentity> nodes;
    for (int i = 0; i < count; ++i)
      nodes.push_back(enroll_offline(invite(), "machine-" + std::to_string(serial_)));
    wait(1s);
    const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
    ASSERT_TRUE(admin().add_wg_client(
        now(), {"phone-" + std::to_string(serial_), key, nodes.front().id()}));
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      const std::string id = nodes[i].id().text();
      ++former_machines_;
      switch (i % 4) {
        case 0: ASSERT_TRUE(admin().revoke(now(), id)); break;
        case 1: leave(nodes[i]); break;
        case 2:
          ASSERT_TRUE(admin().tag(now(), id, {{"state", "old"}}, {}));
          ASSERT_TRUE(admin().revoke(now(), id, {.retires_name = false, .is_unlisted = true}));
          break;
        default:
          if (i == 3) {
            ASSERT_TRUE(admin().tag(now(), id, {{"state", "lost"}}, {}));
          }
      }
    }
    wait(1s);
  }

  void leave(const LocalIdentity& node) {
    at("hub").replication().publish(now(), sign(node.identity, records::Departure{node.chain}));
  }

  // Each of these supersedes the one of the period before.
  void change_settings(int period) {
    const std::string number = std::to_string(period);
    ASSERT_TRUE(admin().tag(now(), "web", {{"build", number}, {"slot", number}}, {}));
    ASSERT_TRUE(admin().tag(now(), "web", {}, {"slot"}));
    ASSERT_TRUE(admin().rename(now(), "web", "web"));
    ASSERT_TRUE(admin().set_ownership(
        now(), admin().plan_ownership(now(), "web", {.owner = "team-" + number}).value()));
    ASSERT_TRUE(admin().readmit(now(), "web"));
    records::Policy policy{only_from("*")};
    policy.rules.push_back(only_from("build=" + number).front());
    ASSERT_TRUE(admin().apply_policy(now(), policy, 60s));
    ASSERT_TRUE(admin().confirm_policy(now()));
  }

  void retire_other_hubs() {
    for (const char* hub : {"hub-b", "hub-c"}) {
      ASSERT_TRUE(admin().revoke(now(), id_of(hub).text(), {.is_retirement = true}));
      wait(2s);
      stop(hub);
    }
  }

  void run_jobs(int count) {
    for (int i = 0; i < count; ++i) enroll_offline(invite({.is_ephemeral = true}), "job");
    wait(1s);
  }

  // Includes a collection.
  void pass(Nanoseconds time) {
    skip_ahead(time);
    wait(601s);
    for (const auto& [name, machine] : machines_) machine->events.clear();
  }

  // A `period` of more than 60 days would let the leases of the running nodes expire.
  void age(int periods, int machines_per_period, int jobs_per_period, Nanoseconds period) {
    for (int i = 0; i < periods; ++i) {
      ASSERT_NO_FATAL_FAILURE(churn_machines(machines_per_period));
      ASSERT_NO_FATAL_FAILURE(change_settings(i));
      run_jobs(jobs_per_period);
      pass(period);
    }
  }

  void pass_days(int days) {
    for (; days > 0; days -= 40) pass(std::min(days, 40) * 24h);
  }

  // Makes the admin sign tombstones for whatever it may.
  void force_tombstones() {
    for (std::size_t i = 0; i <= 2 * records::kCompactionBatch; ++i) {
      const Id unknown(Role::kPeer, rng_.array<sizeof(Id::Uuid)>());
      ASSERT_TRUE(admin().revoke(now(), unknown.text()));
    }
    wait(2s);
  }
  bool has_tombstone(const Id& id) { return at("hub").authority().tombstones().contains(id); }

  records::RecordSet::Usage stored(const std::string& name) {
    records::RecordSet::Usage out;
    for (const auto& [row, bytes] : machines_[name]->disk) {
      if (!row.starts_with(kRecordRowPrefix)) continue;
      ++out.count;
      out.bytes += bytes.size();
    }
    return out;
  }
  std::string head() { return records::short_id(*at("admin").admin_signer().head()); }

  static void print_cost(const char* what, const std::function<void()>& work) {
    const std::clock_t start = std::clock();
    work();
    std::cout << what << ": " << (std::clock() - start) * 1000 / CLOCKS_PER_SEC << " ms of CPU\n";
  }
  void print_command_costs();
  void expect_running_node_to_stay(bool names_sponsor);
  void expect_cost_to_follow_live_nodes(int periods, int machines, int jobs, Nanoseconds period);

  std::uint32_t serial_ = 0;
  std::size_t former_machines_ = 0;
};

// On the admin's node alone. Now and then, a command includes a compaction.
void HistoryTest::print_command_costs() {
  const std::string name = "spare-" + std::to_string(serial_);
  enroll_offline(invite(), name);
  wait(1s);
  print_cost("compaction", [&] { at("admin").admin_signer().compact(now()); });
  print_cost("invite", [&] { invite(); });
  print_cost("tag", [&] { EXPECT_TRUE(admin().tag(now(), name, {{"a", "1"}}, {})); });
  print_cost("readmit", [&] { EXPECT_TRUE(admin().readmit(now(), name)); });
  print_cost("revoke", [&] { EXPECT_TRUE(admin().revoke(now(), name)); });
  print_cost("policy apply",
             [&] { EXPECT_TRUE(admin().apply_policy(now(), {only_from("*")}, 0s)); });
  print_cost("members", [&] { at("admin").registry().members(); });
  print_cost("audit", [&] {
    records::audit_log(at("admin").authority(), wall(), records::AuditScope::kStanding, 200);
  });
  print_cost("audit --all", [&] { records::audit_log(at("admin").authority(), wall()); });
  wait(2s);
}

void HistoryTest::expect_cost_to_follow_live_nodes(int periods, int machines, int jobs,
                                                   Nanoseconds period) {
  ASSERT_NO_FATAL_FAILURE(retire_other_hubs());
  ASSERT_TRUE(add("db", invite({.tags = {{"role", "ops"}}}), "hub"));
  ASSERT_TRUE(add("web", invite(), "hub"));
  const std::string mallory_token = invite();
  const LocalIdentity mallory = enroll_offline(mallory_token, "mallory");
  wait(2s);
  ASSERT_TRUE(admin().revoke(now(), "mallory") && admin().tag(now(), "db", {}, {"role"}));
  const std::string old_token = invite({.ttl = 6 * 365 * 24h});
  std::cout << "In a new network\n";
  print_command_costs();
  const std::uint64_t first_period = records::to_seconds(wall());
  ASSERT_NO_FATAL_FAILURE(age(periods, machines, jobs, period));

  // A hub has the records of the retention period, and of the batch before and after it. A token
  // takes up to four: the invitation, a lease, and the records that tag and remove its node. One
  // whose node is switched off takes two, until the lease and then the absence have run out.
  const auto periods_in = [&](Nanoseconds time) { return static_cast<int>(time / period + 3); };
  const auto recent = static_cast<std::size_t>(
      periods_in(records::kHistoryRetention) * (4 * machines + 2 * jobs) +
      periods_in(records::kLeaseLifetime + records::kAbsenceMax) * machines / 2);
  const std::size_t tombstones = at("hub").authority().all<records::Tombstones>().size();
  EXPECT_LT(stored("hub").count, recent + tombstones + 6 * records::kCompactionBatch);
  EXPECT_LT(stored("admin").count, recent + tombstones + 6 * records::kCompactionBatch);
  EXPECT_FALSE(at("hub").registry().find(mallory.id()));
  for (const char* name : {"hub", "admin", "db"}) {
    for (const auto& [hash, entry] : at(name).authority().set().entries()) {
      const records::Record& record = *entry.record;
      const bool is_early = first_period < record.time && record.time < first_period + 3600;
      EXPECT_FALSE(is_early && !record.get_if<records::Tombstones>())
          << name << " still has a " << record.kind_name();
    }
  }

  std::cout << "In the aged network\n";
  print_cost("join, with the hub's part", [&] {
    ASSERT_TRUE(add("newcomer", old_token, "hub"));
    ASSERT_TRUE(
        wire_.run(30s, [&] { return at("newcomer").replication().is_synced_with_a_hub(); }));
  });
  for (const char* name : {"newcomer", "db", "hub"})
    std::cout << name << ": " << stored(name).count << " records, " << stored(name).bytes
              << " bytes\n";
  for (const char* peer : {"newcomer", "db"}) {
    EXPECT_LT(stored(peer).count, former_machines_ / 64 + 2 * records::kCompactionBatch) << peer;
    EXPECT_LT(stored(peer).bytes, former_machines_ * 48 + records::kCompactionBatch * 1024) << peer;
  }
  ASSERT_TRUE(reaches("web", "newcomer"));
  EXPECT_EQ(at("newcomer").directory().find(id_of("web"))->record.tags,
            (NodeTags{{"build", std::to_string(periods - 1)}}));
  print_command_costs();

  // The key is rotated for the first time, and the oldest decisions still hold.
  const std::string last_good = head();
  const auto plan = at("hub").admin_keys().plan_removal("admin", {.last_good = {last_good}});
  EXPECT_TRUE(plan.value().voided.empty());
  EXPECT_FALSE(add("mallory", invite(), "hub", "namesake"));
  print_cost("admin remove", [&] { remove_admin("hub", "admin", {.last_good = {last_good}}); });
  wait(5s);
  restart("db");
  wait(5s);
  EXPECT_TRUE(reaches("newcomer", "db"));
  EXPECT_TRUE(at("newcomer").directory().find(id_of("db"))->record.tags.empty());
  for (const char* name : {"newcomer", "db", "hub"})
    EXPECT_TRUE(at(name).authority().is_revoked(mallory.id())) << name;
}

TEST_F(HistoryTest, CostFollowsLiveNodes) {
  expect_cost_to_follow_live_nodes(24, 30, 40, 40 * 24h);
}

// Run by `./dev nightly aging`.
TEST_F(HistoryTest, DISABLED_CostFollowsLiveNodesForFiveYears) {
  expect_cost_to_follow_live_nodes(250, 80, 320, 176h);
}

TEST_F(HistoryTest, NodeIsRetiredOnlyAfterAYearOfAbsence) {
  ASSERT_TRUE(add("laptop", invite()) && add("lost", invite()));
  wait(2s);
  stop("laptop");
  stop("lost");
  pass_days(440);
  force_tombstones();
  ASSERT_TRUE(admin().readmit(now(), "laptop"));
  pass_days(60);

  // One hub's word is not enough.
  const auto is_retired = [&](const char* name) {
    force_tombstones();
    return has_tombstone(id_of(name));
  };
  stop("hub-b");
  stop("hub-c");
  wait(5min);
  EXPECT_FALSE(is_retired("lost"));
  restart("hub-b");
  wait(5min);
  EXPECT_TRUE(is_retired("lost"));
  EXPECT_TRUE(std::ranges::any_of(
      records::audit_log(at("hub").authority(), wall()),
      [](const records::AuditEntry& x) { return x.what.starts_with("revoke lost and compact"); }));
  EXPECT_FALSE(add("lost", invite(), "hub", "namesake"));

  restart("laptop");
  wait(1min);
  EXPECT_TRUE(reaches("laptop", "admin"));
}

TEST_F(HistoryTest, CommandThatTriggersACompactionCanStillReadmitANode) {
  ASSERT_NO_FATAL_FAILURE(retire_other_hubs());
  const std::string token = invite({.ttl = 600 * 24h, .uses = 1000});
  const Id laptop = enroll_offline(token, "laptop").id();
  pass_days(520);
  for (std::size_t i = 0; i < records::kCompactionBatch; ++i)
    leave(enroll_offline(token, "machine-" + std::to_string(i)));
  wait(2s);
  ASSERT_TRUE(admin().readmit(now(), "laptop"));
  wait(2s);
  ASSERT_FALSE(at("hub").authority().all<records::Tombstones>().empty());
  EXPECT_FALSE(has_tombstone(laptop));
}

void HistoryTest::expect_running_node_to_stay(bool names_sponsor) {
  const std::string token = invite();
  pass(2h);  // so that no other hub vouches
  LocalIdentity alice =
      force_enrollment("hub-b", token, "alice", Address::v4(10, 66, 9, 9), names_sponsor);
  records::Certificate certificate = *records::parse_certificate(alice.chain);
  const records::SigningKey& stolen = machines_["hub-b"]->identity.identity;
  records::Lease expired = certificate.grant();
  expired.expiry = 1;
  stop("hub-b");
  // The node shows each hub a current lease, while the records have an expired one.
  for (int i = 0; i < 13; ++i) {
    certificate.lease = sign(stolen, certificate.grant());
    ++certificate.sequence;
    alice.chain = records::sign_certificate(certificate, alice.identity);
    launch("alice", alice.clone());
    wait(10s);
    stop("alice");
    inject("hub", sign(stolen, expired));
    pass(40 * 24h);
  }
  force_tombstones();
  EXPECT_FALSE(has_tombstone(alice.id()));
  for (const char* hub : {"hub", "hub-c"})
    EXPECT_FALSE(at("admin").registry().vouchers_of(certificate).contains(id_of(hub)));
}

TEST_F(HistoryTest, StolenHubCannotMakeARunningNodeLookAbsent) {
  expect_running_node_to_stay(/*names_sponsor=*/false);
}

TEST_F(HistoryTest, FalseSponsorDoesNotMakeARunningNodeLookAbsent) {
  expect_running_node_to_stay(/*names_sponsor=*/true);
}

TEST_F(HistoryTest, PostdatedLeaseNeitherErasesANodeNorKeepsItForever) {
  ASSERT_NO_FATAL_FAILURE(retire_other_hubs());
  const LocalIdentity alice =
      force_enrollment("hub-b", invite(), "alice", Address::v4(10, 66, 9, 9));
  inject("hub", records::sign_record(machines_["hub-b"]->identity.identity, identity_.network,
                                     {1, records::kSecondsMax - 1'000'000},
                                     records::parse_certificate(alice.chain)->grant()));
  pass_days(40);
  EXPECT_TRUE(at("hub").registry().is_retired("alice"));
  pass_days(400);
  force_tombstones();
  EXPECT_TRUE(has_tombstone(alice.id()));
}

TEST_F(HistoryTest, ClientsThatHaveLostAccessGetTombstonesAndKeepTheirNames) {
  ASSERT_NO_FATAL_FAILURE(retire_other_hubs());
  const Id offboarded = add_client("phone", "hub", "admin", {.owner = "carol"}).value().id;
  const Id ended =
      add_client("guest", "hub", "admin", {.end = records::to_seconds(wall() + 1h)}).value().id;
  const Id live = add_client("tablet").value().id;
  ASSERT_TRUE(add("nas", invite(), "hub"));
  const Id orphan = add_client("camera", "nas").value().id;
  ASSERT_TRUE(admin().revoke(now(), "nas"));
  stop("nas");
  ASSERT_TRUE(at("admin").admin_signer().sign(now(), records::Offboarding{{"carol", 0}}));
  pass_days(160);
  force_tombstones();
  EXPECT_TRUE(has_tombstone(offboarded));
  EXPECT_FALSE(has_tombstone(ended));
  EXPECT_FALSE(has_tombstone(orphan));
  pass_days(280);
  force_tombstones();
  EXPECT_TRUE(has_tombstone(ended));
  EXPECT_TRUE(has_tombstone(orphan));
  EXPECT_FALSE(has_tombstone(live));
  EXPECT_FALSE(at("hub").authority().current<records::WgClient>(offboarded));
  EXPECT_TRUE(at("hub").registry().is_retired("phone"));
}

TEST_F(HistoryTest, DeparturesUnderAReusableTokenAreCompactedWithoutACommand) {
  ASSERT_NO_FATAL_FAILURE(retire_other_hubs());
  const std::string token = invite({.ttl = 365 * 24h, .uses = 1000});
  for (std::size_t i = 0; i < records::kCompactionBatch; ++i)
    leave(enroll_offline(token, "machine-" + std::to_string(i)));
  wait(2s);
  at("admin").admin_signer().compact(now());
  ASSERT_TRUE(add("newcomer", token, "hub"));
  ASSERT_TRUE(reaches("newcomer", "admin"));
  EXPECT_TRUE(at("newcomer").authority().all<records::Departure>().empty());
}

TEST_F(HistoryTest, OwnersLastPolicyOutlastsAThiefsLaterOnes) {
  ASSERT_NO_FATAL_FAILURE(retire_other_hubs());
  const records::Policy first{only_from("a=1")}, second{only_from("a=2")}, last{only_from("a=3")};
  for (const records::Policy& policy : {first, second, last, last})
    ASSERT_TRUE(admin().apply_policy(now(), policy, 0s));
  force_tombstones();
  force_tombstones();
  pass_days(160);
  EXPECT_EQ(at("hub").authority().all<records::Policy>().size(), 2u) << "for a rollback";

  for (const char* selector : {"b=1", "b=2"}) {
    inject("hub",
           sign(*machines_["admin"]->identity.admin_key, records::Policy{only_from(selector)}));
    wait(2s);
  }
  for (int i = 0; i < 2; ++i) {
    pass_days(160);
    force_tombstones();
  }
  remove_admin("hub", "admin", {.last_good = {head()}});
  EXPECT_EQ(at("hub").authority().current<records::Policy>()->as<records::Policy>(), last);
}

TEST_F(HistoryTest, WithheldEnrollmentDoesNotStopTheSummaries) {
  ASSERT_NO_FATAL_FAILURE(retire_other_hubs());
  const LocalIdentity late = force_enrollment("hub", invite(), "late", Address::v4(10, 66, 9, 9));
  const records::Certificate certificate = *records::parse_certificate(late.chain);
  pass_days(8);
  force_tombstones();
  pass_days(160);
  ASSERT_FALSE(at("admin").authority().set().find(certificate.invitation->hash));

  at("hub").replication().merge(certificate.list());
  wait(2s);
  ASSERT_TRUE(at("admin").authority().set().find(certificate.invitation->hash));
  force_tombstones();
  const std::size_t before = stored("hub").count;
  pass_days(160);
  EXPECT_LT(stored("hub").count + records::kCompactionBatch, before);
  const auto plan = at("admin").admin_keys().plan_removal("admin", {.last_good = {head()}});
  ASSERT_EQ(plan.value().voided.size(), 1u) << "the fork still shows";
  EXPECT_EQ(plan->voided.front()->hash, certificate.invitation->hash);
}

TEST_F(HistoryTest, SummaryWaitsForTheLeasesOfAPartitionedHub) {
  const records::Certificate late = *records::parse_certificate(
      force_enrollment("hub-b", invite(), "late", Address::v4(10, 66, 9, 9)).chain);
  stop("hub-b");
  pass(2h);
  force_tombstones();
  const RecordPtr summary = at("admin").authority().current<records::Summary>();
  ASSERT_TRUE(summary);
  EXPECT_EQ(std::ranges::count(summary->as<records::Summary>().ancestors, late.invitation->hash),
            1);

  stop("hub-c");
  pass_days(8);
  force_tombstones();
  EXPECT_EQ(at("admin").authority().current<records::Summary>(), summary);
}

TEST_F(HistoryTest, BranchFromBeforeARestoreCanStillBeKept) {
  ASSERT_NO_FATAL_FAILURE(retire_other_hubs());
  invite();
  wait(2s);
  const StoredRecords backup = machines_["admin"]->disk;
  ASSERT_TRUE(add("db", invite(), "hub"));
  force_tombstones();
  const RecordPtr summary = at("hub").authority().current<records::Summary>();
  ASSERT_TRUE(summary);
  restart("admin", backup);
  wait(1min);
  force_tombstones();
  force_tombstones();
  ASSERT_NE(at("hub").authority().current<records::Summary>(), summary);
  pass_days(160);

  remove_admin("hub", "admin", {.last_good = {head(), records::short_id(summary->hash)}});
  wait(5s);
  EXPECT_TRUE(reaches("db", "admin"));
}

TEST_F(HistoryTest, RecordsOfARemovedKeyAreCollected) {
  ASSERT_NO_FATAL_FAILURE(retire_other_hubs());
  for (std::size_t i = 0; i < records::kCompactionBatch; ++i) invite();
  wait(2s);
  remove_admin("hub", "admin", {.last_good = {head()}});
  pass_days(160);
  EXPECT_LT(at("hub").authority().all<records::Invitation>().size(), 10u);
  EXPECT_TRUE(reaches("admin", "hub"));
}

TEST_F(HistoryTest, StolenHubCannotReviveANodeWhoseRevocationIsCompacted) {
  ASSERT_TRUE(add("mallory", invite()));
  wait(2s);
  ASSERT_TRUE(admin().revoke(now(), "mallory"));
  force_tombstones();
  ASSERT_TRUE(add("newcomer", invite()));
  wait(5s);
  const records::Authority& authority = at("newcomer").authority();
  EXPECT_FALSE(authority.current<records::Revocation>(id_of("mallory")));
  records::Certificate renewed = *records::parse_certificate(at("mallory").self().chain);
  renewed.lease = sign(machines_["hub-b"]->identity.identity, renewed.grant());
  EXPECT_EQ(authority.check(renewed.provenance()), records::Verdict::kRevoked);

  // Withholding the tombstones does not help either.
  records::Authority stale = authority;
  stale.retract(authority.all<records::Tombstones>().at(0)->hash);
  EXPECT_FALSE(stale.has_reached(at("admin").authority().checkpoint()));
}

TEST_F(HistoryTest, RemovalUndoesAThiefsBackdatedCompaction) {
  ASSERT_TRUE(add("db", invite()) && add("alice", invite()) && add("mallory", invite()));
  wait(2s);
  invite();  // expires, and is then needed only as a link
  ASSERT_TRUE(admin().revoke(now(), "mallory"));
  const RecordPtr revocation =
      at("admin").authority().current<records::Revocation>(id_of("mallory"));
  const std::string last_good = head();
  stop("mallory");
  for (records::Body body : std::vector<records::Body>{
           records::Tombstones{{id_of("mallory"), id_of("alice")}, {}, {{revocation->version, {}}}},
           records::Summary{UINT64_MAX}})
    inject("hub", records::sign_record(*machines_["admin"]->identity.admin_key, identity_.network,
                                       {revocation->version + 1, 1, revocation->hash}, body));
  pass(1h);
  pass(40 * 24h);
  ASSERT_FALSE(at("db").authority().set().find(revocation->hash));
  ASSERT_FALSE(reaches("alice", "db"));

  remove_admin("hub", "admin", {.last_good = {last_good}});
  wait(4min);
  EXPECT_TRUE(reaches("alice", "db"));
  EXPECT_TRUE(at("db").authority().is_revoked(id_of("mallory")));
}

TEST_F(HistoryTest, CompactionDoesNotEndorseAThiefsRevocations) {
  ASSERT_TRUE(add("alice", invite()) && add("bob", invite()) && add("deputy", invite()));
  appoint("deputy");
  for (const char* name : {"alice", "bob"}) ASSERT_TRUE(admin().tag(now(), name, {{"a", "1"}}, {}));
  ASSERT_TRUE(at("deputy").admin().revoke(now(), "alice"));
  inject("hub", sign(*machines_["admin"]->identity.admin_key, records::Revocation{id_of("bob")}));
  wait(2s);
  force_tombstones();
  ASSERT_FALSE(at("hub").authority().all<records::Tombstones>().empty());

  remove_admin("hub", "deputy", {});
  remove_admin("hub", "admin", {.last_good = {head()}});
  wait(4min);
  EXPECT_TRUE(reaches("alice", "bob"));
  EXPECT_EQ(at("bob").self().tags, (NodeTags{{"a", "1"}}));
}

TEST_F(HistoryTest, BackdatedLeaseDoesNotHastenATombstone) {
  stop("hub-b");
  stop("hub-c");
  ASSERT_TRUE(add("deputy", invite(), "hub"));
  appoint("deputy");
  const LocalIdentity alice = enroll_offline(invite(), "alice");
  wait(2s);
  ASSERT_TRUE(at("deputy").admin().revoke(now(), "alice"));
  records::Lease lease = records::parse_certificate(alice.chain)->grant();
  lease.expiry = 1;
  ASSERT_TRUE(at("hub").replication().sign(now(), alice.id(), lease));
  pass(1h);
  for (int i = 0; i < 3; ++i) {
    force_tombstones();
    ASSERT_FALSE(at("hub").authority().tombstones().contains(alice.id()));
    pass(40 * 24h);
  }
  force_tombstones();
  EXPECT_TRUE(at("hub").authority().tombstones().contains(alice.id()));
}

TEST_F(HistoryTest, ReplayedInvitationIsNotAForkAndEndsWithTheStolenHub) {
  stop("hub-b");
  const records::Certificate job =
      *records::parse_certificate(enroll_offline(invite({.is_ephemeral = true}), "job").chain);
  const auto is_held = [&] { return at("admin").authority().set().find(job.invitation->hash); };
  const auto summarize = [&] {
    const std::size_t before = at("admin").authority().all<records::Summary>().size();
    force_tombstones();
    force_tombstones();
    return at("admin").authority().all<records::Summary>().size() > before;
  };
  pass(40 * 24h);
  ASSERT_TRUE(summarize());
  for (int i = 0; i < 4; ++i) pass(30 * 24h);
  ASSERT_FALSE(is_held());

  inject("hub", job.invitation);
  inject("hub", records::sign_record(machines_["hub-b"]->identity.identity, identity_.network,
                                     {1, records::kSecondsMax - 1'000'000}, job.grant()));
  pass(1h);
  ASSERT_TRUE(is_held());
  EXPECT_TRUE(summarize());
  const auto plan = at("admin").admin_keys().plan_removal("admin", {.last_good = {head()}});
  EXPECT_TRUE(plan.value().voided.empty());
  EXPECT_EQ(std::ranges::count(plan->kept, job.invitation->hash, &records::Record::hash), 0);

  ASSERT_TRUE(admin().revoke(now(), id_of("hub-b").text()));
  for (int i = 0; i < 3; ++i) pass(1h);
  EXPECT_FALSE(is_held());
}

TEST_F(HistoryTest, RemovalAccountsForAnEphemeralNodeThatASummaryHasMissed) {
  ASSERT_NO_FATAL_FAILURE(retire_other_hubs());
  const std::string token = invite({.is_ephemeral = true});
  pass_days(8);
  force_tombstones();
  const RecordPtr invitation =
      records::parse_certificate(enroll_offline(token, "job").chain)->invitation;
  wait(2s);
  const RecordPtr summary = at("admin").authority().current<records::Summary>();
  ASSERT_TRUE(summary);
  ASSERT_EQ(std::ranges::count(summary->as<records::Summary>().ancestors, invitation->hash), 0);
  skip_ahead(0s);  // a plan uses the clock as the driver has last set it
  const auto plan = at("admin").admin_keys().plan_removal("admin", {.last_good = {head()}});
  EXPECT_EQ(std::ranges::count(plan.value().kept, invitation->hash, &records::Record::hash), 1);
}

TEST_F(HistoryTest, AnotherKeysTombstoneIsAuditedAndDoesNotOutlastARotation) {
  stop("hub-b");
  ASSERT_TRUE(add("deputy", invite(), "hub"));
  appoint("deputy");
  const Id alice = enroll_offline(invite(), "alice").id(),
           bob = enroll_offline(invite(), "bob").id();
  pass(40 * 24h);
  force_tombstones();
  force_tombstones();
  ASSERT_FALSE(at("hub").authority().all<records::Summary>().empty());
  ASSERT_TRUE(admin().revoke(now(), "bob"));
  wait(2s);
  inject("hub", sign(*machines_["deputy"]->identity.admin_key, records::Tombstones{{alice, bob}}));
  wait(2s);
  EXPECT_EQ(records::audit_log(at("hub").authority(), wall()).back().what,
            "revoke alice and compact the records of 2 former nodes");

  remove_admin("hub", "admin", {.last_good = {head()}});
  remove_admin("hub", "deputy", {});
  EXPECT_EQ(at("hub").registry().find(alice).value().verdict, records::Verdict::kValid);
}

TEST_F(HistoryTest, OverlongForkBlocksNeitherRevocationsNorTheRemoval) {
  stop("hub-b");
  stop("hub-c");
  ASSERT_TRUE(add("mallory", invite(), "hub"));
  records::Record filler =
      *sign(*machines_["admin"]->identity.admin_key, records::Invitation{.expiry = 1});
  std::vector<RecordPtr> branch;
  for (std::size_t i = 0; i < records::kKeptRecordsMax; ++i) {
    filler.hash = records::hash_of(bytes_of(std::to_string(i)));
    branch.push_back(std::make_shared<records::Record>(filler));
  }
  const_cast<records::Authority&>(at("admin").authority()).load(branch);
  EXPECT_TRUE(admin().revoke(now(), "mallory"));
  EXPECT_TRUE(at("admin").admin_keys().plan_removal("admin", {.keep_all = true}));
}

TEST_F(HistoryTest, SuccessorKeepsTheTagChangesOfACollectedPredecessor) {
  stop("hub-b");
  stop("hub-c");
  const LocalIdentity old = enroll_offline(invite({.tags = {{"role", "ops"}}}), "db");
  wait(2s);
  ASSERT_TRUE(admin().tag(now(), "db", {}, {"role"}));
  ASSERT_TRUE(add("db", invite({.replace = "db"}), "hub"));
  for (int i = 0; i < 5; ++i) pass(40 * 24h);
  force_tombstones();
  for (int i = 0; i < 4; ++i) pass(40 * 24h);
  EXPECT_FALSE(at("hub").registry().find(old.id()));

  ASSERT_TRUE(add("newcomer", invite(), "hub"));
  ASSERT_TRUE(reaches("db", "newcomer"));
  EXPECT_TRUE(at("newcomer").directory().find(id_of("db"))->record.tags.empty());
  EXPECT_TRUE(at("newcomer").authority().is_revoked(old.id()));
  EXPECT_FALSE(at("newcomer").registry().find(id_of("db"))) << "peers no longer store its lease";
}

}  // namespace
}  // namespace ginnel::node
