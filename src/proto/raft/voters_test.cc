#include "proto/raft/voters.h"

#include <gtest/gtest.h>

#include "proto/raft/testing/test_network.h"

namespace ginnel::raft {
namespace {

bool always(const Id&) { return true; }

std::size_t final_voter_count(Members members) {
  while (auto next = next_conf_change(members, always)) {
    EXPECT_TRUE(is_safe_conf_change(members, *next));
    members = *std::move(next);
  }
  return count_voters(members);
}

TEST(Voters, ConvergesToOddCount) {
  const std::size_t expected[] = {1, 1, 3, 3, 5, 5, 7, 7, 7};
  for (std::size_t hubs = 1; hubs <= 9; ++hubs) {
    EXPECT_EQ(final_voter_count(TestNetwork(hubs).config(1)), expected[hubs - 1])
        << hubs << " hubs";
  }
}

TEST(Voters, WitnessVotesOnlyWithEvenHubCount) {
  EXPECT_EQ(final_voter_count(TestNetwork(1, 1).config(1)), 1u);
  EXPECT_EQ(final_voter_count(TestNetwork(2, 1).config(1)), 3u);
  EXPECT_EQ(final_voter_count(TestNetwork(3, 1).config(1)), 3u);
  EXPECT_EQ(final_voter_count(TestNetwork(4, 2).config(1)), 5u);
}

TEST(Voters, DemotedHubDoesNotVote) {
  Members members = TestNetwork(3, 1).config(3);
  members[1].is_demoted = true;
  EXPECT_EQ(final_voter_count(members), 3u) << "two hubs and the witness";
  members[2].is_demoted = true;
  EXPECT_EQ(final_voter_count(members), 1u);
}

TEST(Voters, ProvisionalLeaderRequiresExactlyTwoHubs) {
  const TestNetwork network(3, 1);
  const Members all = network.config(1);
  EXPECT_EQ(provisional_leader({all[0], all[1]}), all[1].id);
  EXPECT_EQ(provisional_leader({all[0]}), std::nullopt);
  EXPECT_EQ(provisional_leader({all[0], all[1], all[2]}), std::nullopt);
  EXPECT_EQ(provisional_leader({all[0], all[1], all[3]}), std::nullopt)
      << "the witness breaks the tie";
}

TEST(Voters, RemovesOfflineVoterFirst) {
  Members members = TestNetwork(3).config(3);
  members[2].is_demoted = true;
  const auto next = next_conf_change(members, [&](const Id& id) { return id != members[2].id; });
  ASSERT_TRUE(next);
  EXPECT_TRUE((*next)[1].is_voter) << "otherwise the quorum would need the offline hub";
  EXPECT_FALSE((*next)[2].is_voter);
}

TEST(Voters, WaitsUntilAllNewVotersAreOnline) {
  const TestNetwork network(3);
  const auto is_online = [&](const Id& id) { return id != network.members[2].id; };
  EXPECT_EQ(next_conf_change(network.config(1), is_online), std::nullopt);
}

TEST(Voters, ConfChangeRequiresOverlappingQuorums) {
  const TestNetwork network(5);
  EXPECT_TRUE(is_safe_conf_change(network.config(1), network.config(2)));
  EXPECT_FALSE(is_safe_conf_change(network.config(1), network.config(3)));
  EXPECT_TRUE(is_safe_conf_change(network.config(3), network.config(4)));
  EXPECT_FALSE(is_safe_conf_change(network.config(3), network.config(5)));
  EXPECT_FALSE(is_safe_conf_change(network.config(3), network.config(1)));
  EXPECT_FALSE(is_safe_conf_change(network.config(1), {})) << "no eligible leader";
}

}  // namespace
}  // namespace ginnel::raft
