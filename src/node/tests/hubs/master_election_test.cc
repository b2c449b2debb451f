// Master election with complete nodes.
#include <gtest/gtest.h>

#include "crypto/sign.h"
#include "node/admin/administration.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"
#include "proto/records/codec.h"
#include "proto/wire/identity.h"

namespace ginnel::node {
namespace {

class MasterElectionTest : public NodeTest {
 protected:
  std::shared_ptr<TestNode> add_hub(const std::string& name, bool is_admin = true) {
    auto [config, identity] = enroll(name, Role::kHub);
    const Endpoint at{Address::v4(203, 0, 113, static_cast<std::uint8_t>(20 + hubs_.size())), 7700};
    config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
    hubs_.push_back(start(std::move(config), std::move(identity), at, 5));
    if (is_admin) make_admin(*hubs_.back());
    return hubs_.back();
  }
  std::string master_of(const TestNode& node) {
    const auto master = node.node->election_manager().master(wire_.now());
    if (!master || !master->is_present) return "";
    const auto info = node.node->status().peer_info(wire_.now(), master->id);
    return info ? info->name : node.node->self().id == master->id ? node.node->self().name : "?";
  }
  std::size_t voters(const TestNode& node) {
    const auto master = node.node->election_manager().master(wire_.now());
    return master ? raft::count_voters(master->members) : 0;
  }
  bool all_agree_on(const std::string& name, const std::vector<std::shared_ptr<TestNode>>& nodes) {
    return std::ranges::all_of(nodes, [&](const auto& node) { return master_of(*node) == name; });
  }

  std::vector<std::shared_ptr<TestNode>> hubs_;
};

TEST_F(MasterElectionTest, SingleHubIsMaster) {
  const auto alice = join_and_start("alice");
  EXPECT_TRUE(wire_.run(5s, [&] { return all_agree_on("hub", {hub_, alice}); }));
  EXPECT_EQ(voters(*alice), 1u);
}

// A new generation outranks the current one, so an admin must have signed for it.
TEST_F(MasterElectionTest, RejectsUnauthorizedGeneration) {
  const LocalIdentity evil = enroll("evil", Role::kHub).second;
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(5s, [&] { return all_agree_on("hub", {hub_, alice}); }));
  const auto forged = raft::QuorumCertificate::bootstrap(evil.network, evil.identity, {64, 1}, {});
  for (const auto& target : {hub_, alice}) {
    const auto attacker = start_impostor(evil, *target, next_endpoint());
    attacker->send_hello(evil.chain, 7);
    attacker->send(wire::ControlType::kMaster, records::encode(raft::Announcement{{}, forged}));
    EXPECT_FALSE(wire_.run(5s, [&] { return master_of(*target) != "hub"; }));
    EXPECT_TRUE(attacker->is_done());
  }
}

TEST_F(MasterElectionTest, OlderOfTwoHubsRemainsMaster) {
  const auto second = add_hub("hub-b");
  EXPECT_TRUE(wire_.run(10s, [&] { return all_agree_on("hub", {hub_, second}); }));
  hub_->host->down = true;
  EXPECT_TRUE(wire_.run(20s, [&] { return master_of(*second).empty(); }));
  EXPECT_FALSE(wire_.run(20s, [&] { return !master_of(*second).empty(); }));
}

TEST_F(MasterElectionTest, RevokedHubHasNoMaster) {
  const auto second = add_hub("hub-b");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_agree_on("hub", {hub_, second}); }));
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "hub-b"));
  EXPECT_TRUE(wire_.run(10s, [&] { return master_of(*second).empty(); }));
  EXPECT_FALSE(wire_.run(30s, [&] { return !master_of(*second).empty(); }));
  EXPECT_EQ(master_of(*hub_), "hub");
}

TEST_F(MasterElectionTest, SecondHubIsProvisionalDuringPartition) {
  const auto second = add_hub("hub-b");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_agree_on("hub", {hub_, second}); }));
  const Endpoint at = second->host->endpoint;
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return (from == at && to == kHubEndpoint) || (from == kHubEndpoint && to == at);
  };
  const auto provisional = [&](const TestNode& node) {
    return node.node->election_manager().provisional(wire_.now());
  };
  EXPECT_TRUE(wire_.run(20s, [&] { return provisional(*second) == second->node->self().id; }));
  EXPECT_EQ(master_of(*second), "");
  EXPECT_EQ(master_of(*hub_), "hub") << "the sole voter remains Master";
  EXPECT_EQ(provisional(*hub_), std::nullopt);
  wire_.drop = nullptr;
  EXPECT_TRUE(wire_.run(30s, [&] { return all_agree_on("hub", {second}); }));
  EXPECT_EQ(provisional(*second), std::nullopt);
}

TEST_F(MasterElectionTest, ThreeHubsTolerateMasterFailure) {
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  ASSERT_TRUE(wire_.run(20s, [&] { return voters(*third) == 3 && all_agree_on("hub", {third}); }));
  hub_->host->down = true;
  EXPECT_TRUE(wire_.run(5s, [&] {
    const std::string next = master_of(*second);
    return next.starts_with("hub-") && next == master_of(*third);
  }));
}

TEST_F(MasterElectionTest, MasterIsStableOnHighRttLinks) {
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 200ms; };
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  ASSERT_TRUE(wire_.run(60s, [&] { return voters(*third) == 3 && !master_of(*third).empty(); }));
  wire_.run(10s, [] { return false; });  // let RTT estimates converge
  const auto fence = third->node->election_manager().master(wire_.now())->fence;
  EXPECT_FALSE(wire_.run(60s, [&] {
    return third->node->election_manager().master(wire_.now())->fence != fence;
  })) << "a 450 ms RTT must not trigger the default 500 ms election timeout";
}

TEST_F(MasterElectionTest, RevokedHubLosesVote) {
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  ASSERT_TRUE(wire_.run(20s, [&] { return voters(*third) == 3; }));
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "hub-c"));
  EXPECT_TRUE(wire_.run(10s, [&] { return voters(*second) == 1; }));
  EXPECT_TRUE(wire_.run(10s, [&] { return voters(*hub_) == 1; }));
}

TEST_F(MasterElectionTest, DuplicateIdentityLosesVote) {
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  ASSERT_TRUE(wire_.run(20s, [&] { return voters(*third) == 3; }));
  const Endpoint elsewhere{Address::v4(198, 51, 100, 77), 7700};
  const auto copy = start(third->config, third->identity.clone(), elsewhere, 6);
  const auto votes = [&](const TestNode& node) {
    const auto master = hub_->node->election_manager().master(wire_.now());
    const auto member = std::ranges::find(master->members, node.node->self().id, &raft::Member::id);
    return member != master->members.end() && member->is_voter;
  };
  EXPECT_TRUE(wire_.run(20s, [&] { return !votes(*third); }));
  EXPECT_TRUE(votes(*hub_));
  copy->host->down = true;
  wire_.run(10s, [] { return false; });
  ASSERT_TRUE(hub_->node->admin().set_vote(wire_.now(), "hub-c", true));
  EXPECT_TRUE(wire_.run(20s, [&] { return votes(*third); }));
}

TEST_F(MasterElectionTest, RemovesTwoConcurrentlyRevokedVoters) {
  for (const char* name : {"hub-b", "hub-c", "hub-d", "hub-e"}) add_hub(name);
  ASSERT_TRUE(wire_.run(30s, [&] { return voters(*hub_) == 5 && !master_of(*hub_).empty(); }));
  for (const char* name : {"hub-d", "hub-e"})
    ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), name));
  EXPECT_TRUE(wire_.run(20s, [&] { return voters(*hub_) == 3; }));
}

TEST_F(MasterElectionTest, TwoHubsAndWitnessTolerateEitherHubFailing) {
  const auto second = add_hub("hub-b");
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_agree_on("hub", {second, alice}); }));
  ASSERT_TRUE(wire_.run(10s, [&] { return second->node->resolve("alice").has_value(); }));
  // The second hub forwards the request to the Master.
  const auto change = second->node->admin().set_vote(wire_.now(), "alice", true);
  ASSERT_TRUE(change);
  ASSERT_TRUE(wire_.run(5s, [&] {
    return second->node->election_manager().is_conf_change_complete(wire_.now(), *change);
  }));
  EXPECT_EQ(voters(*alice), 3u);
  hub_->host->down = true;
  EXPECT_TRUE(wire_.run(5s, [&] { return all_agree_on("hub-b", {second, alice}); }));
  hub_->host->down = false;
  EXPECT_TRUE(wire_.run(20s, [&] { return all_agree_on("hub-b", {hub_}); }));
  second->host->down = true;
  EXPECT_TRUE(wire_.run(5s, [&] { return all_agree_on("hub", {hub_, alice}); }));
}

TEST_F(MasterElectionTest, RemovedWitnessLosesVote) {
  const auto second = add_hub("hub-b");
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_agree_on("hub", {second, alice}); }));
  ElectionManager& master = hub_->node->election_manager();
  for (const bool is_member : {true, false}) {
    const auto change = hub_->node->admin().set_vote(wire_.now(), "alice", is_member);
    ASSERT_TRUE(change);
    ASSERT_TRUE(
        wire_.run(5s, [&] { return master.is_conf_change_complete(wire_.now(), *change); }));
    EXPECT_EQ(voters(*hub_), is_member ? 3u : 1u);
  }
  EXPECT_TRUE(wire_.run(5s, [&] { return all_agree_on("hub", {hub_, second, alice}); }));
}

TEST_F(MasterElectionTest, DemotedMasterTransfersLeadership) {
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  ASSERT_TRUE(wire_.run(20s, [&] { return voters(*third) == 3 && all_agree_on("hub", {third}); }));
  ASSERT_TRUE(hub_->node->admin().set_vote(wire_.now(), "hub", false));
  EXPECT_TRUE(wire_.run(10s, [&] {
    const std::string next = master_of(*hub_);
    return next.starts_with("hub-") && voters(*hub_) == 1 && all_agree_on(next, {second, third});
  }));
  EXPECT_FALSE(wire_.run(10s, [&] { return voters(*second) != 1; }))
      << "must not be promoted again automatically";
}

TEST_F(MasterElectionTest, CannotDemoteLastHub) {
  const auto second = add_hub("hub-b");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_agree_on("hub", {second}); }));
  ElectionManager& master = hub_->node->election_manager();
  const auto first = hub_->node->admin().set_vote(wire_.now(), "hub-b", false);
  ASSERT_TRUE(first);
  ASSERT_TRUE(wire_.run(5s, [&] { return master.is_conf_change_complete(wire_.now(), *first); }));
  const auto last = hub_->node->admin().set_vote(wire_.now(), "hub", false);
  ASSERT_FALSE(last);
  EXPECT_EQ(last.error().code, Errc::kUsage);
}

TEST_F(MasterElectionTest, SurvivingHubRecoversManually) {
  const auto second = add_hub("hub-b");
  ASSERT_TRUE(wire_.run(10s, [&] { return all_agree_on("hub", {second}); }));
  const auto fence = second->node->election_manager().master(wire_.now())->fence;
  hub_->host->down = true;
  wire_.run(12s, [] { return false; });
  ASSERT_TRUE(second->node->admin().recover_election(wire_.now()));
  EXPECT_TRUE(wire_.run(2s, [&] { return all_agree_on("hub-b", {second}); }));
  EXPECT_GT(second->node->election_manager().master(wire_.now())->fence, fence);
}

TEST_F(MasterElectionTest, HubWithoutAdminKeyChangesOnlyItsOwnVote) {
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c", false);
  ASSERT_TRUE(wire_.run(20s, [&] { return voters(*third) == 3; }));
  ElectionManager& keyless = third->node->election_manager();
  EXPECT_EQ(third->node->admin().recover_election(wire_.now()).error().code, Errc::kDenied);
  EXPECT_EQ(third->node->admin().set_vote(wire_.now(), "hub-b", false).error().code, Errc::kDenied);
  // This sends the same request without the local check.
  keyless.handle_duplicate_identity(wire_.now(), second->node->self().id);
  EXPECT_FALSE(wire_.run(5s, [&] { return voters(*hub_) != 3; }));
  ASSERT_TRUE(third->node->admin().set_vote(wire_.now(), "hub-c", false));
  EXPECT_TRUE(wire_.run(5s, [&] { return voters(*hub_) == 1; }));
}

// Lost state, wrong clocks and a lying witness.
class ElectionFaultTest : public MasterElectionTest {
 protected:
  void wait(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  bool leads(const TestNode& node) { return node.node->election_manager().is_master(wire_.now()); }
  raft::Fence fence(const TestNode& node) {
    return node.node->election_manager().master(wire_.now()).value().fence;
  }
  Result<void, Error> recover(TestNode& node) {
    return node.node->admin().recover_election(wire_.now());
  }
  bool reports(const TestNode& node, std::string_view cause) {
    const auto outage = node.node->election_manager().diagnose(wire_.now());
    return outage && outage->error.text.contains(cause);
  }
  void isolate_first_hub() {
    wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
      return from.address == kHubEndpoint.address || to.address == kHubEndpoint.address;
    };
  }
  void restart_first_hub(RecordStatus status = RecordStatus::kIntact) {
    hub_->host->down = true;
    auto disk = hub_->disk;
    auto stored = PersistentState::from_records(disk);
    stored.election_status = status;
    hub_ = start_hub(identity_, ++epoch_, stored);
    hub_->disk = std::move(disk);
  }
  // NTP corrects the clock 5 s later.
  void boot_with_clock_ahead(Nanoseconds ahead) {
    wait(2s);
    clock_error_ = ahead;
    restart_first_hub();
    wait(5s);
    clock_error_ = {};
    hub_->node->set_wall(wire_.now(), wall());
    wait(60s);
  }

  std::uint64_t epoch_ = 10;
};

TEST_F(ElectionFaultTest, PartitionedFirstHubWithDamagedStateDoesNotLead) {
  wait(1s);
  const auto backup = hub_->disk;
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  ASSERT_TRUE(wire_.run(20s, [&] { return voters(*third) == 3; }));
  wait(2s);
  for (const std::string_view damage : {"corrupt", "missing", "restored"}) {
    SCOPED_TRACE(damage);
    isolate_first_hub();
    if (damage == "corrupt") hub_->disk["election"][33] ^= std::byte{1};  // the term
    if (damage == "missing") hub_->disk.erase("election");
    if (damage == "restored") hub_->disk = backup;
    restart_first_hub(damage == "restored" ? RecordStatus::kRestored : RecordStatus::kIntact);
    EXPECT_FALSE(wire_.run(10s, [&] { return leads(*hub_); }));
    EXPECT_TRUE(reports(*hub_, "missing, corrupt or restored"));
    EXPECT_EQ(leads(*second) + leads(*third), 1);
    wire_.drop = nullptr;
    ASSERT_TRUE(wire_.run(30s, [&] { return master_of(*hub_) == master_of(*second); }));
    EXPECT_EQ(recover(*hub_).error().code, Errc::kUsage);
    wait(10s);
  }
  const auto survivor = leads(*second) ? third : second;
  (leads(*second) ? second : third)->host->down = true;
  EXPECT_TRUE(wire_.run(5s, [&] { return leads(*hub_) || leads(*survivor); })) << "it votes again";
}

TEST_F(ElectionFaultTest, RecoveryOutranksHubWhoseClockWasAhead) {
  boot_with_clock_ahead(2h);
  const auto second = add_hub("hub-b");
  wait(10s);
  hub_->host->down = true;
  wait(10s);
  ASSERT_TRUE(recover(*second));
  isolate_first_hub();
  restart_first_hub();
  wait(5s);
  const raft::Fence recovered = fence(*second);
  EXPECT_GT(recovered, fence(*hub_));
  wire_.drop = nullptr;
  wait(30s);
  EXPECT_EQ(leads(*hub_) + leads(*second), 1);
  EXPECT_GE(fence(*hub_), recovered);
}

TEST_F(ElectionFaultTest, TokenIncreasesAcrossRestoresOfSameBackup) {
  const auto alice = join_and_start("alice");
  wait(10s);
  const auto backup = hub_->disk;
  boot_with_clock_ahead(2h);
  // From the second restore on, only Alice remembers the last generation.
  for (int i = 0; i < 3; ++i) {
    const raft::Fence before = fence(*hub_);
    hub_->host->down = true;
    wait(300s);
    hub_->disk = backup;
    restart_first_hub(RecordStatus::kRestored);
    EXPECT_FALSE(wire_.run(9s, [&] { return leads(*hub_) || recover(*hub_); }));
    EXPECT_TRUE(reports(*alice, "hub cannot vote because its election state is missing"));
    EXPECT_EQ(master_of(*alice), "");
    ASSERT_TRUE(wire_.run(5s, [&] { return recover(*hub_).has_value(); }));
    ASSERT_TRUE(wire_.run(2s, [&] { return all_agree_on("hub", {hub_, alice}); }));
    EXPECT_GT(fence(*alice), before);
    EXPECT_FALSE(reports(*alice, ""));
  }
}

TEST_F(ElectionFaultTest, NewPeerFindsMasterAfterClockWasYearAhead) {
  boot_with_clock_ahead(365 * 24h);
  restart_first_hub();
  wait(10s);
  const auto alice = join_and_start("alice");
  EXPECT_TRUE(wire_.run(10s, [&] { return master_of(*alice) == "hub"; }));
}

TEST_F(ElectionFaultTest, IgnoresConfigurationInventedByWitness) {
  const auto second = add_hub("hub-b");
  const auto alice = join_and_start("alice");
  wait(5s);
  ASSERT_TRUE(hub_->node->admin().set_vote(wire_.now(), "alice", true));
  ASSERT_TRUE(wire_.run(10s, [&] { return voters(*second) == 3; }));
  alice->host->down = true;
  wait(20s);
  auto forged = raft::parse_quorum_certificate(second->disk["master"]).value();
  forged.config.version = ~std::uint64_t{0};
  for (raft::Member& member : forged.config.members) member.is_voter = member.is_witness();
  forged.sign(alice->identity.identity);
  const auto mallory = start_impostor(alice->identity, *second, next_endpoint());
  mallory->send_hello(alice->identity.chain, 50);
  wait(2s);
  int responses = 0;
  mallory->on_frame = [&](const wire::Frame& frame) {
    responses += frame.type == wire::FrameType::kElection;
  };
  mallory->send(wire::FrameType::kElection,
                records::encode(raft::Message{forged.generation.last_term(), forged.id(), 0,
                                              raft::RequestVote{}, forged}));
  wait(2s);
  ASSERT_GT(responses, 0);
  restart_first_hub();
  wait(20s);
  EXPECT_EQ(leads(*hub_) + leads(*second), 1);
}

}  // namespace
}  // namespace ginnel::node
