// Connects HubRegistry and TableCopy directly: a follower's copy must have what the hub sends.
#include <gtest/gtest.h>

#include "node/attachment/table_copy.h"
#include "node/hub/hub_registry.h"
#include "node/identity/founder.h"

namespace ginnel::node {
namespace {

constexpr Wall kTableTime{1'700'000'000'000'000'000};
const Prefix kRange = *Prefix::parse("10.66.0.0/16");

class HubTable : public ::testing::Test {
 protected:
  PeerRecord peer(const std::string& name) {
    const OwnIdentity holder = make_identity(Role::kPeer, network_, rng_);
    const auto chain = issuer_.issue(request_for(holder, name, kTableTime), trust_, kTableTime);
    return trust_.admit(*chain, kTableTime).value();
  }
  // Moves the registry's messages for `follower` into `copy`; returns their number.
  int pull(const Id& follower, TableCopy& copy) {
    int count = 0;
    while (const auto message = registry_.next_for(follower, now_)) {
      EXPECT_TRUE(copy.handle(message->type, message->body));
      registry_.done(follower);
      ++count;
    }
    while (auto change = copy.poll_change()) {
      if (const auto* set = std::get_if<RowSet>(&*change)) names_.insert(set->id);
      if (const auto* removed = std::get_if<RowRemoved>(&*change)) names_.erase(removed->id);
    }
    return count;
  }
  bool attach(const PeerRecord& record, std::uint32_t index, std::string_view info = "info") {
    return attach(record, index, info, {});
  }
  bool attach(const PeerRecord& record, std::uint32_t index, std::string_view info,
              control::TablePosition held) {
    const bool out = registry_.attach(now_, record, bytes_of(info), {}, index, held);
    publish();
    return out;
  }
  void detach(const Id& id) {
    registry_.detach(now_, id);
    publish();
  }
  // Publishes each change separately.
  void publish() {
    (void)registry_.publish(now_);
    now_ = now_ + kGatherTime;
    (void)registry_.publish(now_);
  }

  Rng rng_ = Rng::from_seed(1);
  crypto::NetworkSecret network_key_ = crypto::NetworkSecret::generate(rng_);
  crypto::NetworkPublic network_ = crypto::public_of(network_key_);
  Issuer issuer_{network_key_.clone(), kRange};
  Trust trust_{network_};
  Instant now_;
  HubRegistry registry_{77};
  std::set<Id> names_;
};

TEST_F(HubTable, ASnapshotThenDeltasKeepTheCopyEqual) {
  const auto a = peer("a"), b = peer("b"), c = peer("c");
  attach(a, 1);
  attach(b, 2);
  TableCopy copy(network_);
  pull(a.id, copy);
  EXPECT_EQ(names_, (std::set<Id>{a.id, b.id}));
  attach(c, 3);
  EXPECT_EQ(pull(a.id, copy), 1);
  EXPECT_EQ(names_, (std::set<Id>{a.id, b.id, c.id}));
  detach(b.id);
  EXPECT_EQ(pull(a.id, copy), 1);
  EXPECT_EQ(names_, (std::set<Id>{a.id, c.id}));
  EXPECT_EQ(copy.position(), registry_.position());
}

TEST_F(HubTable, AChangeOfAKnownCertificateTravelsByHash) {
  const auto a = peer("a"), b = peer("b");
  attach(a, 1);
  attach(b, 2);
  TableCopy copy(network_);
  pull(a.id, copy);
  attach(b, 2, "elsewhere");
  const auto delta = registry_.next_for(a.id, now_);
  ASSERT_TRUE(delta);
  EXPECT_LT(delta->body.size(), 100u);
  EXPECT_TRUE(copy.handle(delta->type, delta->body));
  const auto change = copy.poll_change();
  ASSERT_TRUE(change);
  EXPECT_EQ(text_of(std::get<RowSet>(*change).network_info), "elsewhere");
  EXPECT_EQ(std::get<RowSet>(*change).chain, b.chain);
}

TEST_F(HubTable, ARepeatedRegistrationTellsNobody) {
  const auto a = peer("a"), b = peer("b");
  attach(a, 1);
  attach(b, 2);
  TableCopy copy(network_);
  pull(a.id, copy);
  attach(b, 2);
  EXPECT_EQ(pull(a.id, copy), 0);
}

TEST_F(HubTable, AGapAsksForASnapshotAndTheOldRowsStayUntilItIsWhole) {
  const auto a = peer("a"), b = peer("b"), c = peer("c");
  attach(a, 1);
  TableCopy copy(network_);
  pull(a.id, copy);
  attach(b, 2);
  (void)registry_.next_for(a.id, now_);
  registry_.done(a.id);  // the message was lost
  attach(c, 3);
  const auto gap = registry_.next_for(a.id, now_);
  EXPECT_FALSE(copy.handle(gap->type, gap->body));
  EXPECT_TRUE(copy.needs_snapshot());
  EXPECT_EQ(copy.size(), 1u);
  registry_.restart(a.id);
  pull(a.id, copy);
  EXPECT_EQ(names_, (std::set<Id>{a.id, b.id, c.id}));
  EXPECT_FALSE(copy.needs_snapshot());
}

TEST_F(HubTable, ARowThatLeavesDuringASnapshotIsLeftOutOfItAndTheRestGoesOn) {
  const auto a = peer("a"), b = peer("b"), c = peer("c");
  attach(a, 1);
  attach(b, 2);
  attach(c, 3);
  TableCopy copy(network_);
  const auto begin = registry_.next_for(a.id, now_);
  copy.handle(begin->type, begin->body);
  registry_.done(a.id);
  detach(b.id);
  EXPECT_EQ(pull(a.id, copy), 3);  // rows, their end, and its leaving
  EXPECT_EQ(names_, (std::set<Id>{a.id, c.id}));
  EXPECT_EQ(copy.position(), registry_.position());
}

TEST_F(HubTable, ARowThatComesDuringASnapshotFollowsIt) {
  const auto a = peer("a"), b = peer("b");
  attach(a, 1);
  TableCopy copy(network_);
  const auto begin = registry_.next_for(a.id, now_);
  copy.handle(begin->type, begin->body);
  registry_.done(a.id);
  attach(b, 2);
  EXPECT_EQ(pull(a.id, copy), 3);
  EXPECT_EQ(names_, (std::set<Id>{a.id, b.id}));
  EXPECT_EQ(copy.position(), registry_.position());
}

TEST_F(HubTable, ChangesThatComeCloseTogetherAreToldOncePerRow) {
  const auto a = peer("a"), b = peer("b"), c = peer("c"), d = peer("d");
  attach(a, 1);
  attach(b, 2);
  TableCopy copy(network_);
  pull(a.id, copy);
  registry_.attach(now_, c, bytes_of("info"), {}, 3, {});
  ASSERT_TRUE(registry_.publish(now_));  // the first change at once
  for (const std::string_view info : {"1", "2", "3"}) {
    registry_.attach(now_, b, bytes_of(info), {}, 2, {});
  }
  registry_.attach(now_, d, bytes_of("info"), {}, 4, {});
  registry_.detach(now_, d.id);
  EXPECT_FALSE(registry_.publish(now_ + kGatherTime - 1ns));
  EXPECT_EQ(registry_.publish_due(), now_ + kGatherTime);
  EXPECT_TRUE(registry_.publish(now_ + kGatherTime));
  EXPECT_EQ(pull(a.id, copy), 2);  // c came, b changed; d was never announced
  EXPECT_FALSE(registry_.publish_due());
}

TEST_F(HubTable, OneThatLeftAndCameBackMeanwhileIsOneChangeAndCanStillLeave) {
  const auto a = peer("a"), b = peer("b");
  attach(a, 1);
  attach(b, 2);
  TableCopy copy(network_);
  pull(a.id, copy);
  registry_.detach(now_, b.id);
  registry_.attach(now_, b, bytes_of("info"), {}, 5, {});
  publish();
  EXPECT_EQ(pull(a.id, copy), 1);
  EXPECT_EQ(names_, (std::set<Id>{a.id, b.id}));
  registry_.detach(now_, b.id);
  registry_.attach(now_, b, bytes_of("info"), {}, 6, {});
  registry_.detach(now_, b.id);
  publish();
  EXPECT_EQ(pull(a.id, copy), 1);
  EXPECT_EQ(names_, (std::set<Id>{a.id}));
}

TEST_F(HubTable, AFollowerThatIsTooFarBehindGetsASnapshot) {
  const auto a = peer("a"), b = peer("b");
  attach(a, 1);
  TableCopy copy(network_);
  pull(a.id, copy);
  for (std::size_t i = 0; i <= kLogMax; ++i) attach(b, static_cast<std::uint32_t>(2 + i % 2));
  EXPECT_LE(pull(a.id, copy), 4);
  EXPECT_EQ(copy.position(), registry_.position());
}

TEST_F(HubTable, AFollowerThatHoldsThisTableIsContinued) {
  const auto a = peer("a"), b = peer("b");
  attach(a, 1);
  attach(b, 2);
  TableCopy copy(network_);
  pull(a.id, copy);
  detach(a.id);
  attach(a, 1, "info", copy.position());
  EXPECT_EQ(pull(a.id, copy), 2);  // the removal and return of itself
  EXPECT_EQ(names_, (std::set<Id>{a.id, b.id}));
}

TEST_F(HubTable, TellsWhoFellSilent) {
  const auto a = peer("a"), b = peer("b");
  attach(a, 1);
  now_ = now_ + 3s;
  attach(b, 2);
  EXPECT_EQ(registry_.silent(now_ - 1s), (std::vector<Id>{a.id}));
  registry_.heard(now_, a.id);
  EXPECT_TRUE(registry_.silent(now_ - 1s).empty());
}

// A hub that did not notice the follower's absence continues with deltas. But a follower that
// dropped the hub's rows needs all of them again.
TEST_F(HubTable, WhoForgotItsPositionGetsEveryRowAgain) {
  const auto a = peer("a"), b = peer("b");
  attach(a, 1);
  attach(b, 2);
  TableCopy copy(network_);
  pull(a.id, copy);
  names_.clear();
  copy.forget_position();
  detach(a.id);
  attach(a, 3, "info", copy.position());
  pull(a.id, copy);
  EXPECT_EQ(names_, (std::set<Id>{a.id, b.id}));
  EXPECT_EQ(copy.position(), registry_.position());
}

TEST_F(HubTable, ANewRunOfAFollowerIsSentTheIssuersAgain) {
  const OwnIdentity hub = make_identity(Role::kHub, network_, rng_);
  const auto hub_chain = issuer_.issue(request_for(hub, "hub", kTableTime), trust_, kTableTime);
  Issuer delegated(network_, hub.identity.clone(), control::parse_chain(*hub_chain)->leaf);
  const OwnIdentity alice = make_identity(Role::kPeer, network_, rng_);
  const auto chain = delegated.issue(request_for(alice, "a", kTableTime), trust_, kTableTime);
  ASSERT_TRUE(chain);
  const auto a = trust_.admit(*chain, kTableTime).value();
  attach(a, 1);
  TableCopy copy(network_);
  pull(a.id, copy);
  TableCopy new_run(network_);
  registry_.restart(a.id);
  pull(a.id, new_run);
  EXPECT_EQ(new_run.size(), 1u);
}

}  // namespace
}  // namespace ginnel::node
