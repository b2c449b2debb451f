// Replication from PeerTable to PeerTableReplica.
#include <gtest/gtest.h>

#include "node/hub_server/peer_table.h"
#include "node/identity/bootstrap.h"
#include "node/session_state/peer_table_replica.h"

namespace ginnel::node {
namespace {

constexpr Wall kTableTime{1'700'000'000'000'000'000};
const Prefix kRange = *Prefix::parse("10.66.0.0/16");

class PeerTableTest : public ::testing::Test {
 protected:
  PeerRecord peer(const std::string& name) {
    const LocalIdentity holder = make_identity(Role::kPeer, network_, rng_);
    const auto chain =
        issuer_.issue(make_certificate_request(holder, name, kTableTime), trust_, kTableTime);
    return trust_.admit(*chain, kTableTime).value();
  }
  // Delivers the follower's pending messages and returns their count.
  int pull(const Id& follower, PeerTableReplica& replica) {
    int count = 0;
    while (const auto message = table_.next_for(follower, now_)) {
      EXPECT_TRUE(replica.handle(message->type, message->body));
      table_.advance(follower);
      ++count;
    }
    while (auto change = replica.poll_change()) {
      if (const auto* set = std::get_if<EntryUpdated>(&*change)) ids_.insert(set->id);
      if (const auto* removed = std::get_if<EntryRemoved>(&*change)) ids_.erase(removed->id);
    }
    return count;
  }
  bool add(const PeerRecord& record, std::uint32_t index, std::string_view info = "info") {
    return add(record, index, info, {});
  }
  bool add(const PeerRecord& record, std::uint32_t index, std::string_view info,
           wire::TablePosition position) {
    const bool out = table_.upsert(now_, record, bytes_of(info), {}, index, position);
    publish();
    return out;
  }
  void remove(const Id& id) {
    table_.remove(now_, id);
    publish();
  }
  // Publishes each change separately.
  void publish() {
    (void)table_.publish(now_);
    now_ = now_ + kCoalesceInterval;
    (void)table_.publish(now_);
  }

  Rng rng_ = Rng::from_seed(1);
  crypto::NetworkSecret network_key_ = crypto::NetworkSecret::generate(rng_);
  crypto::NetworkPublic network_ = crypto::derive_public_key(network_key_);
  Issuer issuer_{network_key_.clone(), kRange};
  TrustStore trust_{network_};
  Instant now_;
  PeerTable table_{77, 2s};
  std::set<Id> ids_;
};

TEST_F(PeerTableTest, SyncsWithSnapshotThenDeltas) {
  const auto a = peer("a"), b = peer("b"), c = peer("c");
  add(a, 1);
  add(b, 2);
  PeerTableReplica replica(network_);
  pull(a.id, replica);
  EXPECT_EQ(ids_, (std::set<Id>{a.id, b.id}));
  add(c, 3);
  EXPECT_EQ(pull(a.id, replica), 1);
  EXPECT_EQ(ids_, (std::set<Id>{a.id, b.id, c.id}));
  remove(b.id);
  EXPECT_EQ(pull(a.id, replica), 1);
  EXPECT_EQ(ids_, (std::set<Id>{a.id, c.id}));
  EXPECT_EQ(replica.position(), table_.position());
}

TEST_F(PeerTableTest, SendsKnownCertificateByHash) {
  const auto a = peer("a"), b = peer("b");
  add(a, 1);
  add(b, 2);
  PeerTableReplica replica(network_);
  pull(a.id, replica);
  add(b, 2, "elsewhere");
  const auto delta = table_.next_for(a.id, now_);
  ASSERT_TRUE(delta);
  EXPECT_LT(delta->body.size(), 100u);
  EXPECT_TRUE(replica.handle(delta->type, delta->body));
  const auto change = replica.poll_change();
  ASSERT_TRUE(change);
  EXPECT_EQ(as_string_view(std::get<EntryUpdated>(*change).network_info), "elsewhere");
  EXPECT_EQ(std::get<EntryUpdated>(*change).chain, b.chain);
}

TEST_F(PeerTableTest, UnchangedRegistrationProducesNoDelta) {
  const auto a = peer("a"), b = peer("b");
  add(a, 1);
  add(b, 2);
  PeerTableReplica replica(network_);
  pull(a.id, replica);
  add(b, 2);
  EXPECT_EQ(pull(a.id, replica), 0);
}

TEST_F(PeerTableTest, GapTriggersSnapshotAndKeepsOldEntries) {
  const auto a = peer("a"), b = peer("b"), c = peer("c");
  add(a, 1);
  PeerTableReplica replica(network_);
  pull(a.id, replica);
  add(b, 2);
  (void)table_.next_for(a.id, now_);
  table_.advance(a.id);  // the message was lost
  add(c, 3);
  const auto gap = table_.next_for(a.id, now_);
  EXPECT_FALSE(replica.handle(gap->type, gap->body));
  EXPECT_TRUE(replica.needs_snapshot());
  EXPECT_EQ(replica.size(), 1u);
  table_.restart(a.id);
  pull(a.id, replica);
  EXPECT_EQ(ids_, (std::set<Id>{a.id, b.id, c.id}));
  EXPECT_FALSE(replica.needs_snapshot());
}

TEST_F(PeerTableTest, HandlesRemovalDuringSnapshot) {
  const auto a = peer("a"), b = peer("b"), c = peer("c");
  add(a, 1);
  add(b, 2);
  add(c, 3);
  PeerTableReplica replica(network_);
  const auto begin = table_.next_for(a.id, now_);
  replica.handle(begin->type, begin->body);
  table_.advance(a.id);
  remove(b.id);
  EXPECT_EQ(pull(a.id, replica), 3);  // entries, snapshot end, removal
  EXPECT_EQ(ids_, (std::set<Id>{a.id, c.id}));
  EXPECT_EQ(replica.position(), table_.position());
}

TEST_F(PeerTableTest, HandlesInsertionDuringSnapshot) {
  const auto a = peer("a"), b = peer("b");
  add(a, 1);
  PeerTableReplica replica(network_);
  const auto begin = table_.next_for(a.id, now_);
  replica.handle(begin->type, begin->body);
  table_.advance(a.id);
  add(b, 2);
  EXPECT_EQ(pull(a.id, replica), 3);
  EXPECT_EQ(ids_, (std::set<Id>{a.id, b.id}));
  EXPECT_EQ(replica.position(), table_.position());
}

TEST_F(PeerTableTest, CoalescesChangesPerEntry) {
  const auto a = peer("a"), b = peer("b"), c = peer("c"), d = peer("d");
  add(a, 1);
  add(b, 2);
  PeerTableReplica replica(network_);
  pull(a.id, replica);
  table_.upsert(now_, c, bytes_of("info"), {}, 3, {});
  ASSERT_TRUE(table_.publish(now_));  // the first change is immediate
  for (const std::string_view info : {"1", "2", "3"}) {
    table_.upsert(now_, b, bytes_of(info), {}, 2, {});
  }
  table_.upsert(now_, d, bytes_of("info"), {}, 4, {});
  table_.remove(now_, d.id);
  EXPECT_FALSE(table_.publish(now_ + kCoalesceInterval - 1ns));
  EXPECT_EQ(table_.publish_due(), now_ + kCoalesceInterval);
  EXPECT_TRUE(table_.publish(now_ + kCoalesceInterval));
  EXPECT_EQ(pull(a.id, replica), 2);  // c added, b updated; d was never announced
  EXPECT_FALSE(table_.publish_due());
}

TEST_F(PeerTableTest, CoalescesRemoveAndReAdd) {
  const auto a = peer("a"), b = peer("b");
  add(a, 1);
  add(b, 2);
  PeerTableReplica replica(network_);
  pull(a.id, replica);
  table_.remove(now_, b.id);
  table_.upsert(now_, b, bytes_of("info"), {}, 5, {});
  publish();
  EXPECT_EQ(pull(a.id, replica), 1);
  EXPECT_EQ(ids_, (std::set<Id>{a.id, b.id}));
  table_.remove(now_, b.id);
  table_.upsert(now_, b, bytes_of("info"), {}, 6, {});
  table_.remove(now_, b.id);
  publish();
  EXPECT_EQ(pull(a.id, replica), 1);
  EXPECT_EQ(ids_, (std::set<Id>{a.id}));
}

TEST_F(PeerTableTest, LaggingFollowerGetsSnapshot) {
  const auto a = peer("a"), b = peer("b");
  add(a, 1);
  PeerTableReplica replica(network_);
  pull(a.id, replica);
  for (std::size_t i = 0; i <= kLogMax; ++i) add(b, static_cast<std::uint32_t>(2 + i % 2));
  EXPECT_LE(pull(a.id, replica), 4);
  EXPECT_EQ(replica.position(), table_.position());
}

TEST_F(PeerTableTest, ResumesFromFollowerPosition) {
  const auto a = peer("a"), b = peer("b");
  add(a, 1);
  add(b, 2);
  PeerTableReplica replica(network_);
  pull(a.id, replica);
  remove(a.id);
  add(a, 1, "info", replica.position());
  EXPECT_EQ(pull(a.id, replica), 2);  // a removed, then added again
  EXPECT_EQ(ids_, (std::set<Id>{a.id, b.id}));
}

TEST_F(PeerTableTest, ReportsSilentNodes) {
  const auto a = peer("a"), b = peer("b");
  add(a, 1);
  now_ = now_ + 3s;
  add(b, 2);
  EXPECT_EQ(table_.silent_nodes(now_ + 1500ms), (std::vector<Id>{a.id}));
  table_.touch(now_, a.id);
  EXPECT_TRUE(table_.silent_nodes(now_ + 1500ms).empty());
}

// Without reset_position(), the hub would resume with deltas.
TEST_F(PeerTableTest, ResetPositionForcesSnapshot) {
  const auto a = peer("a"), b = peer("b");
  add(a, 1);
  add(b, 2);
  PeerTableReplica replica(network_);
  pull(a.id, replica);
  ids_.clear();
  replica.reset_position();
  remove(a.id);
  add(a, 3, "info", replica.position());
  pull(a.id, replica);
  EXPECT_EQ(ids_, (std::set<Id>{a.id, b.id}));
  EXPECT_EQ(replica.position(), table_.position());
}

TEST_F(PeerTableTest, ResendsIssuersAfterFollowerRestart) {
  const LocalIdentity hub = make_identity(Role::kHub, network_, rng_);
  const auto hub_chain =
      issuer_.issue(make_certificate_request(hub, "hub", kTableTime), trust_, kTableTime);
  Issuer delegated(network_, hub.identity.clone(), wire::parse_chain(*hub_chain)->leaf);
  const LocalIdentity alice = make_identity(Role::kPeer, network_, rng_);
  const auto chain =
      delegated.issue(make_certificate_request(alice, "a", kTableTime), trust_, kTableTime);
  ASSERT_TRUE(chain);
  const auto a = trust_.admit(*chain, kTableTime).value();
  add(a, 1);
  PeerTableReplica replica(network_);
  pull(a.id, replica);
  PeerTableReplica restarted(network_);
  table_.restart(a.id);
  pull(a.id, restarted);
  EXPECT_EQ(restarted.size(), 1u);
}

}  // namespace
}  // namespace ginnel::node
