// Hubs of one network elect a Master, and every node knows it.
#include <gtest/gtest.h>

#include "crypto/sign.h"
#include "node/testing/network.h"
#include "proto/control/identity.h"
#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

class MastershipTest : public NodeTest {
 protected:
  std::shared_ptr<Running> add_hub(const std::string& name) {
    auto [config, identity] = enrol(name, Role::kHub);
    const Endpoint at{Address::v4(203, 0, 113, static_cast<std::uint8_t>(20 + hubs_.size())), 7700};
    config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
    hubs_.push_back(start(std::move(config), std::move(identity), at, 5));
    return hubs_.back();
  }
  std::string master_of(const Running& node) {
    const auto master = node.node->mastership().master(wire_.now());
    if (!master || !master->is_present) return "";
    const auto info = node.node->look().peer_info(wire_.now(), master->id);
    return info ? info->name : node.node->self().id == master->id ? node.node->self().name : "?";
  }
  std::size_t voters(const Running& node) {
    const auto master = node.node->mastership().master(wire_.now());
    return master ? election::count_voters(master->members) : 0;
  }
  bool all_say(const std::string& name, const std::vector<std::shared_ptr<Running>>& nodes) {
    return std::ranges::all_of(nodes, [&](const auto& node) { return master_of(*node) == name; });
  }

  std::vector<std::shared_ptr<Running>> hubs_;
};

TEST_F(MastershipTest, TheOnlyHubIsMasterAndItsPeersKnowIt) {
  const auto alice = join_and_start("alice");
  EXPECT_TRUE(wire_.run(5s, [&] { return all_say("hub", {hub_, alice}); }));
  EXPECT_EQ(voters(*alice), 1u);
}

// Anybody can make a key and its Id, so a proof needs the certificates of those who voted.
TEST_F(MastershipTest, AHubWithoutACertificateIsNobodysMaster) {
  const auto secret = crypto::IdentitySecret::generate(rng_);
  const auto key = crypto::public_of(secret);
  const Id ghost = control::derive_id(identity_.network, Role::kHub, key);
  const election::Term term = control::seconds_of(wall()) + 1000;
  election::Mandate lie{term, ghost, {2 * term, {{ghost, key, true}}}, {}};
  lie.votes.push_back(
      {ghost, election::sign_vote(secret, identity_.network, term, ghost, lie.roster.members)});
  ASSERT_TRUE(lie.holds(identity_.network));
  auto [config, identity] = enrol("alice");
  Stored stored;
  stored.master = control::to_bytes(lie);
  const auto alice = start(std::move(config), std::move(identity), next_place(), 5, stored);
  EXPECT_FALSE(alice->node->mastership().master(wire_.now()));
  EXPECT_TRUE(wire_.run(5s, [&] { return master_of(*alice) == "hub"; }));
}

TEST_F(MastershipTest, OfTwoHubsTheLongerRunningOneStaysMaster) {
  const auto second = add_hub("hub-b");
  EXPECT_TRUE(wire_.run(10s, [&] { return all_say("hub", {hub_, second}); }));
  hub_->station->down = true;
  EXPECT_TRUE(wire_.run(20s, [&] { return master_of(*second).empty(); }));
  EXPECT_FALSE(wire_.run(20s, [&] { return !master_of(*second).empty(); }));
}

TEST_F(MastershipTest, AHubThatIsToldOfItsRevocationHasNoMaster) {
  const auto second = add_hub("hub-b");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_say("hub", {hub_, second}); }));
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "hub-b"));
  EXPECT_TRUE(wire_.run(10s, [&] { return master_of(*second).empty(); }));
  EXPECT_FALSE(wire_.run(30s, [&] { return !master_of(*second).empty(); }));
  EXPECT_EQ(master_of(*hub_), "hub");
}

TEST_F(MastershipTest, OfTwoPartedHubsTheSecondIsProvisionalUntilTheyMeet) {
  const auto second = add_hub("hub-b");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_say("hub", {hub_, second}); }));
  const Endpoint at = second->station->at;
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return (from == at && to == kHubAt) || (from == kHubAt && to == at);
  };
  const auto provisional = [&](const Running& node) {
    return node.node->mastership().provisional(wire_.now());
  };
  EXPECT_TRUE(wire_.run(20s, [&] { return provisional(*second) == second->node->self().id; }));
  EXPECT_EQ(master_of(*second), "");
  EXPECT_EQ(master_of(*hub_), "hub") << "the voter goes on, with its fence";
  EXPECT_EQ(provisional(*hub_), std::nullopt);
  wire_.drop = nullptr;
  EXPECT_TRUE(wire_.run(30s, [&] { return all_say("hub", {second}); }));
  EXPECT_EQ(provisional(*second), std::nullopt);
}

TEST_F(MastershipTest, OfThreeHubsAnyMayDie) {
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  ASSERT_TRUE(wire_.run(20s, [&] { return voters(*third) == 3 && all_say("hub", {third}); }));
  hub_->station->down = true;
  EXPECT_TRUE(wire_.run(5s, [&] {
    const std::string next = master_of(*second);
    return next.starts_with("hub-") && next == master_of(*third);
  }));
}

TEST_F(MastershipTest, OnSlowLinksTheMasterStays) {
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 200ms; };
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  ASSERT_TRUE(wire_.run(60s, [&] { return voters(*third) == 3 && !master_of(*third).empty(); }));
  wire_.run(10s, [] { return false; });  // the round trips are measured
  const auto fence = third->node->mastership().master(wire_.now())->fence;
  EXPECT_FALSE(wire_.run(60s, [&] {
    return third->node->mastership().master(wire_.now())->fence != fence;
  })) << "nobody stands for election, though an answer takes 450 ms of the 500 that are usual";
}

TEST_F(MastershipTest, ARevokedHubVotesNoMore) {
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  ASSERT_TRUE(wire_.run(20s, [&] { return voters(*third) == 3; }));
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "hub-c"));
  EXPECT_TRUE(wire_.run(10s, [&] { return voters(*second) == 1; }));
  EXPECT_TRUE(wire_.run(10s, [&] { return voters(*hub_) == 1; }));
}

TEST_F(MastershipTest, AHubThatIsTwoMachinesHasNoVote) {
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  ASSERT_TRUE(wire_.run(20s, [&] { return voters(*third) == 3; }));
  const Endpoint elsewhere{Address::v4(198, 51, 100, 77), 7700};
  const auto copy = start(third->config, third->identity.clone(), elsewhere, 6);
  const auto votes = [&](const Running& node) {
    const auto master = hub_->node->mastership().master(wire_.now());
    const auto member =
        std::ranges::find(master->members, node.node->self().id, &election::Member::id);
    return member != master->members.end() && member->votes;
  };
  EXPECT_TRUE(wire_.run(20s, [&] { return !votes(*third); }));
  EXPECT_TRUE(votes(*hub_));
  copy->station->down = true;
  wire_.run(10s, [] { return false; });
  ASSERT_TRUE(hub_->node->mastership().ask(wire_.now(), "hub-c", Role::kHub, true));
  EXPECT_TRUE(wire_.run(20s, [&] { return votes(*third); }));
}

TEST_F(MastershipTest, TwoThatAreRevokedAtOnceBothGo) {
  for (const char* name : {"hub-b", "hub-c", "hub-d", "hub-e"}) add_hub(name);
  ASSERT_TRUE(wire_.run(30s, [&] { return voters(*hub_) == 5 && !master_of(*hub_).empty(); }));
  for (const char* name : {"hub-d", "hub-e"})
    ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), name));
  EXPECT_TRUE(wire_.run(20s, [&] { return voters(*hub_) == 3; }));
}

TEST_F(MastershipTest, TwoHubsAndAWitnessHaveAMasterAgainAfterEitherDies) {
  const auto second = add_hub("hub-b");
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_say("hub", {second, alice}); }));
  ASSERT_TRUE(wire_.run(10s, [&] { return second->node->resolve("alice").has_value(); }));
  // The second hub is not Master, so it passes this on.
  const auto wish = second->node->mastership().ask(wire_.now(), "alice", Role::kPeer, true);
  ASSERT_TRUE(wish);
  ASSERT_TRUE(
      wire_.run(5s, [&] { return second->node->mastership().is_done(wire_.now(), *wish); }));
  EXPECT_EQ(voters(*alice), 3u);
  hub_->station->down = true;
  EXPECT_TRUE(wire_.run(5s, [&] { return all_say("hub-b", {second, alice}); }));
  hub_->station->down = false;
  EXPECT_TRUE(wire_.run(20s, [&] { return all_say("hub-b", {hub_}); }));
  second->station->down = true;
  EXPECT_TRUE(wire_.run(5s, [&] { return all_say("hub", {hub_, alice}); }));
}

TEST_F(MastershipTest, AWitnessThatIsTakenBackVotesNoMore) {
  const auto second = add_hub("hub-b");
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_say("hub", {second, alice}); }));
  Mastership& master = hub_->node->mastership();
  for (const bool takes_part : {true, false}) {
    const auto wish = master.ask(wire_.now(), "alice", Role::kPeer, takes_part);
    ASSERT_TRUE(wish);
    ASSERT_TRUE(wire_.run(5s, [&] { return master.is_done(wire_.now(), *wish); }));
    EXPECT_EQ(voters(*hub_), takes_part ? 3u : 1u);
  }
  EXPECT_TRUE(wire_.run(5s, [&] { return all_say("hub", {hub_, second, alice}); }));
}

TEST_F(MastershipTest, AMasterThatIsTakenOutHandsOver) {
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  ASSERT_TRUE(wire_.run(20s, [&] { return voters(*third) == 3 && all_say("hub", {third}); }));
  ASSERT_TRUE(hub_->node->mastership().ask(wire_.now(), "hub", Role::kHub, false));
  EXPECT_TRUE(wire_.run(10s, [&] {
    const std::string next = master_of(*hub_);
    return next.starts_with("hub-") && voters(*hub_) == 1 && all_say(next, {second, third});
  }));
  EXPECT_FALSE(wire_.run(10s, [&] { return voters(*second) != 1; })) << "nobody takes it in again";
}

TEST_F(MastershipTest, NobodyTakesOutTheLastHub) {
  const auto second = add_hub("hub-b");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_say("hub", {second}); }));
  Mastership& master = hub_->node->mastership();
  const auto first = master.ask(wire_.now(), "hub-b", Role::kHub, false);
  ASSERT_TRUE(first);
  ASSERT_TRUE(wire_.run(5s, [&] { return master.is_done(wire_.now(), *first); }));
  const auto last = master.ask(wire_.now(), "hub", Role::kHub, false);
  ASSERT_FALSE(last);
  EXPECT_EQ(last.error().code, Errc::kUsage);
}

TEST_F(MastershipTest, TheSurvivorOfTwoRecoversByItsUsersWord) {
  const auto second = add_hub("hub-b");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_say("hub", {second}); }));
  const auto fence = second->node->mastership().master(wire_.now())->fence;
  hub_->station->down = true;
  wire_.run(12s, [] { return false; });
  ASSERT_TRUE(second->node->mastership().recover(wire_.now()));
  EXPECT_TRUE(wire_.run(2s, [&] { return all_say("hub-b", {second}); }));
  EXPECT_GT(second->node->mastership().master(wire_.now())->fence, fence);
}

}  // namespace
}  // namespace ginnel::node
