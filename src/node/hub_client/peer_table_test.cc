// Replication from PeerTable to PeerTableReplica.
#include <gtest/gtest.h>

#include "node/hub_server/peer_table.h"
#include "node/session_state/peer_table_replica.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

class PeerTableTest : public ::testing::Test {
 protected:
  PeerRecord peer(const std::string& name) {
    PeerRecord out;
    out.id = Id(Role::kPeer, {++peers_});
    out.chain = SharedBytes(bytes_of(name + std::string(800, '.')));
    return out;
  }
  std::vector<Id> add_many(std::size_t count) {
    std::vector<Id> out;
    while (out.size() < count) {
      const PeerRecord record = peer(std::to_string(out.size()));
      add(record, 1);
      out.push_back(record.id);
    }
    return out;
  }
  // Returns the number of certificates in the response.
  std::size_t request(const Id& follower, const std::vector<Id>& nodes) {
    table_.handle_certificate_request(follower, wire::to_bytes(wire::CertificateRequest{nodes}));
    std::size_t count = 0;
    for (; const auto message = table_.next_for(follower, now_); table_.advance(follower))
      count += wire::parse_certificates(message->body).value().chains.size();
    return count;
  }
  // Delivers the follower's pending messages and returns their count.
  int pull(const Id& follower, PeerTableReplica& replica) {
    int count = 0;
    while (const auto message = table_.next_for(follower, now_)) {
      EXPECT_TRUE(replica.handle(message->type, message->body));
      table_.advance(follower);
      ++count;
    }
    while (const auto id = replica.poll_change()) {
      const ListedNode* entry = replica.find(*id);
      if (!entry) ids_.erase(*id);
      if (entry) ids_.insert(*id);
      if (entry && entry->chain.empty()) replica.await(*id, now_);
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

  std::uint8_t peers_ = 0;
  Instant now_;
  PeerTable table_{77, 2s};
  std::set<Id> ids_;
};

TEST_F(PeerTableTest, SyncsWithSnapshotThenDeltas) {
  const auto a = peer("a"), b = peer("b"), c = peer("c");
  add(a, 1);
  add(b, 2);
  PeerTableReplica replica;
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
  PeerTableReplica replica;
  pull(a.id, replica);
  add(b, 2, "elsewhere");
  const auto delta = table_.next_for(a.id, now_);
  ASSERT_TRUE(delta);
  EXPECT_LT(delta->body.size(), 100u);
  EXPECT_TRUE(replica.handle(delta->type, delta->body));
  ASSERT_EQ(replica.poll_change(), b.id);
  EXPECT_EQ(as_string_view(replica.find(b.id)->network_info), "elsewhere");
  EXPECT_EQ(replica.find(b.id)->chain, b.chain);
}

TEST_F(PeerTableTest, UnchangedRegistrationProducesNoDelta) {
  const auto a = peer("a"), b = peer("b");
  add(a, 1);
  add(b, 2);
  PeerTableReplica replica;
  pull(a.id, replica);
  add(b, 2);
  EXPECT_EQ(pull(a.id, replica), 0);
}

TEST_F(PeerTableTest, GapTriggersSnapshotAndKeepsOldEntries) {
  const auto a = peer("a"), b = peer("b"), c = peer("c");
  add(a, 1);
  PeerTableReplica replica;
  pull(a.id, replica);
  add(b, 2);
  (void)table_.next_for(a.id, now_);
  table_.advance(a.id);  // the message was lost
  add(c, 3);
  const auto gap = table_.next_for(a.id, now_);
  EXPECT_FALSE(replica.handle(gap->type, gap->body));
  EXPECT_TRUE(replica.needs_snapshot());
  EXPECT_EQ(replica.entries().size(), 1u);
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
  PeerTableReplica replica;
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
  PeerTableReplica replica;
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
  PeerTableReplica replica;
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
  PeerTableReplica replica;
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
  PeerTableReplica replica;
  pull(a.id, replica);
  for (std::size_t i = 0; i <= kLogMax; ++i) add(b, static_cast<std::uint32_t>(2 + i % 2));
  EXPECT_LE(pull(a.id, replica), 4);
  EXPECT_EQ(replica.position(), table_.position());
}

TEST_F(PeerTableTest, ResumesFromFollowerPosition) {
  const auto a = peer("a"), b = peer("b");
  add(a, 1);
  add(b, 2);
  PeerTableReplica replica;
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
  PeerTableReplica replica;
  pull(a.id, replica);
  ids_.clear();
  replica.reset_position();
  remove(a.id);
  add(a, 3, "info", replica.position());
  pull(a.id, replica);
  EXPECT_EQ(ids_, (std::set<Id>{a.id, b.id}));
  EXPECT_EQ(replica.position(), table_.position());
}

TEST_F(PeerTableTest, LargeTableIsLoadedOnceItsCertificatesHaveArrived) {
  const std::vector<Id> nodes = add_many(50);
  PeerTableReplica replica;
  pull(nodes[0], replica);
  EXPECT_EQ(request(nodes[0], replica.poll_request(now_).value().nodes), 50u);
  EXPECT_FALSE(replica.poll_request(now_));
  EXPECT_TRUE(replica.poll_request(now_ + replica.request_timeout()));
  remove(nodes[1]);  // its certificate is no longer needed
  for (const auto& [id, entry] : table_.entries()) {
    EXPECT_FALSE(replica.is_loaded());
    replica.supply(entry.hash, entry.chain);
    pull(nodes[0], replica);
  }
  EXPECT_TRUE(replica.is_loaded());
  table_.restart(nodes[0]);
  pull(nodes[0], replica);
  EXPECT_FALSE(replica.next_request());
}

TEST_F(PeerTableTest, RateLimitsCertificates) {
  const std::vector<Id> nodes = add_many(100);
  PeerTableReplica replica;
  pull(nodes[0], replica);
  std::size_t count = 0;
  for (int i = 0; i < 200; ++i) count += request(nodes[0], nodes);
  EXPECT_LT(count, 8u * 1024);
  now_ = table_.snapshot_due().value();
  EXPECT_EQ(request(nodes[0], {}), nodes.size());
}

}  // namespace
}  // namespace ginnel::node
