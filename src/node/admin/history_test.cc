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

  // A third each are revoked, leave, or are tagged and then retired.
  void churn_machines(int count) {
    std::vector<LocalIdentity> nodes;
    for (int i = 0; i < count; ++i)
      nodes.push_back(enroll_offline(invite(), "machine-" + std::to_string(serial_)));
    wait(1s);
    for (const LocalIdentity& node : nodes) {
      const std::string id = node.id().text();
      switch (++former_machines_ % 3) {
        case 0: ASSERT_TRUE(admin().revoke(now(), id)); break;
        case 1:
          at("hub").replication().publish(now(),
                                          sign(node.identity, records::Departure{node.chain}));
          break;
        default:
          ASSERT_TRUE(admin().tag(now(), id, {{"state", "old"}}, {}));
          ASSERT_TRUE(admin().revoke(now(), id, {.retires_name = false, .is_unlisted = true}));
      }
    }
    wait(1s);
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
      run_jobs(jobs_per_period);
      pass(period);
    }
  }

  // Makes the admin sign tombstones for whatever it may.
  void force_tombstones() {
    for (std::size_t i = 0; i <= 2 * records::kCompactionBatch; ++i) {
      const Id unknown(Role::kPeer, rng_.array<sizeof(Id::Uuid)>());
      ASSERT_TRUE(admin().revoke(now(), unknown.text()));
    }
    wait(2s);
  }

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

  void expect_cost_to_follow_live_nodes(int periods, int machines, int jobs, Nanoseconds period);

  std::uint32_t serial_ = 0;
  std::size_t former_machines_ = 0;
};

void HistoryTest::expect_cost_to_follow_live_nodes(int periods, int machines, int jobs,
                                                   Nanoseconds period) {
  stop("hub-b");
  stop("hub-c");
  ASSERT_TRUE(add("db", invite({.tags = {{"role", "ops"}}}), "hub"));
  const std::string mallory_token = invite();
  const LocalIdentity mallory = enroll_offline(mallory_token, "mallory");
  wait(2s);
  ASSERT_TRUE(admin().revoke(now(), "mallory") && admin().tag(now(), "db", {}, {"role"}));
  const std::string old_token = invite({.ttl = 6 * 365 * 24h});
  ASSERT_NO_FATAL_FAILURE(age(periods, machines, jobs, period));

  // A hub has the records of the retention period, and of the batch before and after it. A token
  // takes up to four: the invitation, a lease, and the records that tag and remove its node.
  const auto retained_periods = static_cast<std::size_t>(records::kHistoryRetention / period + 3);
  const std::size_t recent = retained_periods * static_cast<std::size_t>(4 * machines + 2 * jobs);
  const std::size_t tombstones = at("hub").authority().all<records::Tombstones>().size();
  EXPECT_LT(stored("hub").count, recent + tombstones + 6 * records::kCompactionBatch);
  EXPECT_LT(stored("admin").count, recent + tombstones + 6 * records::kCompactionBatch);
  EXPECT_FALSE(at("hub").registry().find(mallory.id()));

  const std::clock_t start = std::clock();
  ASSERT_TRUE(add("newcomer", old_token, "hub"));
  ASSERT_TRUE(wire_.run(30s, [&] { return at("newcomer").replication().is_synced_with_a_hub(); }));
  std::cout << "join, with the hub's part: " << (std::clock() - start) * 1000 / CLOCKS_PER_SEC
            << " ms of CPU\n";
  for (const char* name : {"newcomer", "db", "hub"})
    std::cout << name << ": " << stored(name).count << " records, " << stored(name).bytes
              << " bytes\n";
  for (const char* peer : {"newcomer", "db"}) {
    EXPECT_LT(stored(peer).count, former_machines_ / 64 + 2 * records::kCompactionBatch) << peer;
    EXPECT_LT(stored(peer).bytes, former_machines_ * 48 + records::kCompactionBatch * 1024) << peer;
  }

  // The key is rotated for the first time, and the oldest decisions still hold.
  const std::string last_good = head();
  const auto plan = at("hub").admin_keys().plan_removal("admin", {.last_good = {last_good}});
  EXPECT_TRUE(plan.value().voided.empty());
  EXPECT_FALSE(add("mallory", invite(), "hub", "namesake"));
  remove_admin("hub", "admin", {.last_good = {last_good}});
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
           records::Tombstones{{id_of("mallory"), id_of("alice")}, {}, {revocation->version}},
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
  stop("hub-c");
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

TEST_F(HistoryTest, AnotherKeysTombstoneIsAuditedAndDoesNotOutlastARotation) {
  stop("hub-b");
  stop("hub-c");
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
