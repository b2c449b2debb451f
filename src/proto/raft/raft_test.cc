// Tests individual rules. The election simulation tests them in combination.
#include "proto/raft/raft.h"

#include <gtest/gtest.h>

#include "proto/raft/testing/test_network.h"
#include "proto/wire/signing.h"

namespace ginnel::raft {
namespace {

// A cluster with zero network and disk latency.
class RaftTest : public ::testing::Test {
 protected:
  explicit RaftTest(std::size_t hubs = 3, std::size_t witnesses = 0) : network(hubs, witnesses) {}

  const Id& id_of(std::size_t member) const { return network.members[member].id; }
  Raft& at(std::size_t member) { return nodes.at(id_of(member)); }
  // Starts or restarts a member.
  Raft& add(std::size_t member) {
    const auto& [key, id] = network.members[member];
    nodes.erase(id);
    nodes.try_emplace(id, id, network.key, key, network.rng.fork("raft"));
    at(member).start(now, HardState::read(disks[id]).value_or(HardState{}));
    return at(member);
  }
  Raft& wipe(std::size_t member) {
    disks.erase(id_of(member));
    return add(member);
  }
  Raft& bootstrap() {
    disks[id_of(0)] = HardState::bootstrap(
                          QuorumCertificate::bootstrap(network.key, network.members[0].key, {}, {}))
                          .write();
    add(0);
    run(10ms);
    return at(0);
  }
  // Returns nullopt on success.
  std::optional<Raft::RecoveryError> recover(std::size_t member,
                                             std::optional<std::uint8_t> slot = std::nullopt) {
    const auto number = at(member).plan_recovery(now, slot);
    if (number) at(member).recover(now, {*number, 0});
    stabilize();
    return number ? std::nullopt : std::optional(number.error());
  }
  bool grants_vote(std::size_t voter, std::size_t candidate, Term term,
                   const QuorumCertificate& config, Campaign kind = Campaign::kTransfer) {
    at(voter).handle_message(now, id_of(candidate),
                             {term, config.id(), 0, RequestVote{kind}, config});
    while (const auto save = at(voter).poll_persist())
      at(voter).handle_persisted(now, save->number);
    const Message response = parse_message(at(voter).poll_message().value().body).value();
    return std::get<VoteResponse>(response.payload).granted_term != 0;
  }
  void stabilize() {
    for (bool progressed = true; std::exchange(progressed, false);) {
      for (auto& [id, raft] : nodes) {
        if (const auto save = raft.poll_persist(); save && !failed_disks.contains(id)) {
          disks[id] = save->bytes;
          raft.handle_persisted(now, save->number);
          progressed = true;
        } else if (save) {
          raft.handle_persist_failed(now);
        }
        while (const auto out = raft.poll_message()) {
          const auto to = nodes.find(out->to);
          if (to != nodes.end() && !isolated.contains(id) && !isolated.contains(out->to)) {
            to->second.handle_message(now, id, parse_message(out->body).value());
          }
          progressed = true;
        }
      }
    }
  }
  void run(Nanoseconds time) {
    for (const Instant end = now + time; now < end; now = now + 10ms) {
      for (auto& [id, raft] : nodes) {
        if (raft.next_timeout() && *raft.next_timeout() <= now) raft.handle_timeout(now);
      }
      stabilize();
    }
  }
  // Bootstraps the first hub, then adds the others and promotes them once they are active.
  Raft& start_three_voters() {
    Raft& first = bootstrap();
    add(1);
    add(2);
    EXPECT_FALSE(first.propose_conf_change(now, network.config(2)))
        << "the second is not yet active";
    for (std::size_t voters = 1; voters <= 3; ++voters) {
      EXPECT_TRUE(first.propose_conf_change(now, network.config(voters)));
      run(1s);
    }
    return first;
  }
  std::vector<Id> masters() {
    std::vector<Id> out;
    for (const auto& [id, raft] : nodes) {
      if (raft.is_master(now)) out.push_back(id);
    }
    return out;
  }

  TestNetwork network;
  std::map<Id, Raft> nodes;
  std::map<Id, ByteVector> disks;
  std::set<Id> isolated;
  std::set<Id> failed_disks;
  Instant now{1'000'000'000};
};

TEST_F(RaftTest, BootstrapBecomesMasterImmediately) {
  Raft& hub = bootstrap();
  ASSERT_TRUE(hub.is_master(now));
  EXPECT_TRUE(hub.certificate().verify(network.key));
  EXPECT_EQ(hub.next_timeout(), std::nullopt) << "a single hub needs no timers";
}

TEST_F(RaftTest, ElectsNewMasterAfterFailure) {
  const Term before = start_three_voters().term();
  isolated = {network.members[0].id};
  run(2s);
  ASSERT_EQ(masters().size(), 1u);
  EXPECT_NE(masters().front(), network.members[0].id);
  EXPECT_GT(nodes.at(masters().front()).term(), before);
}

TEST_F(RaftTest, MinorityHasNoMaster) {
  start_three_voters();
  isolated = {network.members[1].id, network.members[2].id};
  run(2s);
  EXPECT_EQ(masters(), std::vector<Id>{});
}

TEST_F(RaftTest, DiskFailureCausesFailover) {
  start_three_voters();
  isolated = {network.members[1].id};
  run(2s);
  isolated.clear();
  run(200ms);  // all members become active again
  const Id first = masters().at(0);
  failed_disks = {first};
  EXPECT_TRUE(nodes.at(first).propose_conf_change(now, network.config(2)));
  run(3s);
  ASSERT_EQ(masters().size(), 1u);
  EXPECT_NE(masters().front(), first);
}

TEST_F(RaftTest, LongerTimeoutExtendsLease) {
  Raft& first = start_three_voters();
  first.set_election_timeout(2500ms);
  run(1s);
  ASSERT_TRUE(first.is_master(now)) << "must not trigger an election";
  isolated = {network.members[0].id};
  run(1500ms);
  EXPECT_EQ(masters(), std::vector<Id>{network.members[0].id}) << "the lease is still valid";
  run(5s);
  ASSERT_EQ(masters().size(), 1u);
  EXPECT_NE(masters().front(), network.members[0].id);
}

TEST_F(RaftTest, TransfersLeadership) {
  Raft& first = start_three_voters();
  EXPECT_TRUE(first.transfer_leadership(now, network.members[2].id));
  EXPECT_FALSE(first.is_master(now));
  stabilize();
  EXPECT_EQ(masters(), std::vector<Id>{network.members[2].id});
}

TEST_F(RaftTest, PreVoteKeepsReturningHubFromDeposingLeader) {
  const Term term = start_three_voters().term();
  isolated = {id_of(2)};
  run(5s);
  isolated.clear();
  run(2s);
  EXPECT_EQ(at(2).term(), term);
}

TEST_F(RaftTest, GrantsOneVotePerTermAndHonorsLease) {
  const QuorumCertificate config = start_three_voters().certificate();
  EXPECT_FALSE(grants_vote(1, 2, 9, config, Campaign::kElection));
  add(1);
  EXPECT_FALSE(grants_vote(1, 2, 9, config, Campaign::kElection)) << "even after a restart";
  EXPECT_TRUE(grants_vote(1, 0, 9, config));
  EXPECT_FALSE(grants_vote(1, 2, 9, config));
  wipe(1);
  EXPECT_FALSE(grants_vote(1, 2, 9, config)) << "even after losing its state";
}

TEST_F(RaftTest, DeniesVoteToOlderConfiguration) {
  const QuorumCertificate old = start_three_voters().certificate();
  ASSERT_TRUE(at(0).propose_conf_change(now, network.config(3)));
  EXPECT_FALSE(at(0).propose_conf_change(now, network.config(2))) << "the first change must commit";
  stabilize();
  EXPECT_FALSE(grants_vote(1, 2, 9, old));
}

TEST_F(RaftTest, AdmissionRequiresQuorumOfOtherVoters) {
  start_three_voters();
  isolated = {id_of(2)};
  wipe(1);
  run(5s);
  EXPECT_EQ(at(1).outage(now), Outage::kLostState) << "the leader's remaining lease is not enough";
  EXPECT_EQ(at(0).outage(now), Outage::kVotersLostState);
  EXPECT_EQ(at(2).outage(now), Outage::kNoQuorum);
  isolated.clear();
  run(3s);
  EXPECT_TRUE(add(1).can_vote());
}

TEST_F(RaftTest, DetectsEveryFlippedBit) {
  bootstrap();
  ASSERT_TRUE(HardState::read(disks[id_of(0)]));
  for (std::size_t bit = 0; bit < disks[id_of(0)].size() * 8; ++bit) {
    ByteVector damaged = disks[id_of(0)];
    damaged[bit / 8] ^= std::byte{1} << bit % 8;
    ASSERT_FALSE(HardState::read(damaged)) << bit;
  }
}

TEST_F(RaftTest, SilentlyRolledBackHubStopsLeadingOnContact) {
  bootstrap();
  const ByteVector snapshot = disks[id_of(0)];
  const QuorumCertificate own = network.certificate(9, network.config(3), {0, 1});
  for (const auto& newer : {own, network.certificate(9, network.config(3), {1, 2})}) {
    disks[id_of(0)] = snapshot;
    add(0);
    run(1s);
    at(0).handle_certificate(now, id_of(1), newer);
    EXPECT_FALSE(at(0).is_master(now));
    EXPECT_FALSE(at(0).can_vote());
  }
}

TEST_F(RaftTest, HubCannotReplaceHealthyMajority) {
  start_three_voters();
  const auto self_elected = network.certificate(9, {network.members[2].member(true)}, {2});
  at(1).handle_message(now, id_of(2),
                       {9, self_elected.id(), 0, Heartbeat{{}, 500, 1, 0}, self_elected});
  EXPECT_EQ(at(1).leader(now), id_of(0));
}

TEST_F(RaftTest, RecoveryWaitsUntilMajorityIsKnownToBeGone) {
  start_three_voters();
  EXPECT_EQ(recover(0), Raft::RecoveryError::kHasQuorum);
  EXPECT_EQ(recover(1), Raft::RecoveryError::kHasQuorum);
  isolated = {id_of(0)};
  for (int i = 0; i < 500; ++i) {
    run(10ms);
    ASSERT_NE(recover(1), std::nullopt) << "during a failover";
  }
  EXPECT_EQ(recover(0), std::nullopt);
  EXPECT_TRUE(at(0).is_master(now));
}

TEST_F(RaftTest, ConcurrentRecoveriesUseDifferentTermsAndConverge) {
  start_three_voters();
  isolated = {id_of(0), id_of(1)};
  run(5s);
  ASSERT_EQ(recover(0), std::nullopt);
  ASSERT_EQ(recover(1), std::nullopt);
  EXPECT_NE(at(0).term() / kTermsPerGeneration, at(1).term() / kTermsPerGeneration);
  const Id winner = id_of(at(0).term() > at(1).term() ? 0 : 1);
  isolated.clear();
  run(2s);
  EXPECT_EQ(masters(), std::vector<Id>{winner});
}

TEST_F(RaftTest, NonMemberNeedsFreeSlotToRecover) {
  add(1).handle_certificate(now, id_of(0), bootstrap().certificate());
  isolated = {id_of(0)};
  run(5s);
  const std::uint8_t taken = at(0).config().members[0].slot;
  EXPECT_EQ(recover(1), Raft::RecoveryError::kNeedsSlot);
  EXPECT_EQ(recover(1, taken), Raft::RecoveryError::kNeedsSlot);
  EXPECT_EQ(recover(1, std::uint8_t{kMembersMax}), Raft::RecoveryError::kNeedsSlot);
  EXPECT_EQ(recover(1, static_cast<std::uint8_t>(taken ^ 1)), std::nullopt);
  EXPECT_TRUE(at(1).is_master(now));
}

TEST_F(RaftTest, HubWithoutStateDoesNotGuessItsSlot) {
  start_three_voters();
  isolated = {id_of(0)};
  wipe(0);
  run(5s);
  EXPECT_EQ(recover(0), Raft::RecoveryError::kNeedsSlot);
  EXPECT_EQ(recover(0, std::uint8_t{7}), std::nullopt);
  EXPECT_EQ(at(0).certificate().generation.number, kMembersMax + 7);
}

TEST_F(RaftTest, RecoveryRepairsExhaustedTerms) {
  Raft& first = start_three_voters();
  first.handle_message(now, id_of(2),
                       {Generation().last_term(), first.certificate().id(), 0, VoteResponse{}});
  isolated = {id_of(2)};
  run(5s);
  EXPECT_EQ(first.outage(now), Outage::kTermsExhausted);
  EXPECT_EQ(recover(0), std::nullopt);
  EXPECT_EQ(at(1).leader(now), id_of(0));
}

class RaftWitnessTest : public RaftTest {
 protected:
  RaftWitnessTest() : RaftTest(2, 1) {}
};

TEST_F(RaftWitnessTest, WitnessCannotDeposeLeader) {
  Raft& first = start_three_voters();
  first.handle_message(now, id_of(2),
                       {Generation().last_term(), first.certificate().id(), 0, VoteResponse{}});
  EXPECT_TRUE(first.is_master(now));
}

TEST_F(RaftWitnessTest, WitnessIgnoresTermsOfProbeResponses) {
  const Raft& first = start_three_voters();
  at(2).handle_message(now, id_of(1), {100, first.certificate().id(), 0, VoteResponse{}});
  EXPECT_EQ(at(2).term(), first.term());
}

TEST_F(RaftWitnessTest, HubCatchesUpWithWitnessTerm) {
  ASSERT_TRUE(grants_vote(2, 0, 12, start_three_voters().certificate()));
  isolated = {id_of(0)};
  run(6s);
  EXPECT_EQ(masters(), std::vector<Id>{id_of(1)});
}

}  // namespace
}  // namespace ginnel::raft
