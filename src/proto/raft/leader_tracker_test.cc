#include "proto/raft/leader_tracker.h"

#include <gtest/gtest.h>

#include "proto/raft/testing/test_network.h"

namespace ginnel::raft {
namespace {

bool all(const Id&) { return true; }
bool none(const Id&) { return false; }

class LeaderTrackerTest : public ::testing::Test {
 protected:
  LeaderTrackerTest() {
    tracker.observe(network.certificate(5, network.config(3), {0, 1}), Id(), all);
  }

  // A certificate from a hub that made itself the only voter.
  QuorumCertificate self_elected() const {
    return network.certificate(9, {network.members[3].member(true)}, {3});
  }

  TestNetwork network{5};
  LeaderTracker tracker;
};

TEST_F(LeaderTrackerTest, HigherTermWins) {
  EXPECT_TRUE(tracker.observe(network.certificate(6, network.config(3), {1, 2}), Id(), all));
  EXPECT_FALSE(tracker.observe(network.certificate(4, network.config(3), {0, 1}), Id(), all));
  EXPECT_EQ(tracker.last()->master, network.members[1].id);
}

TEST_F(LeaderTrackerTest, RejectsSelfElectedHub) {
  EXPECT_FALSE(tracker.observe(self_elected(), network.members[3].id, all));
  EXPECT_FALSE(tracker.observe(self_elected(), network.members[0].id, all))
      << "one voter is not a quorum";
}

TEST_F(LeaderTrackerTest, ForgedTermDoesNotBlockValidOne) {
  EXPECT_FALSE(tracker.observe(self_elected(), network.members[0].id, all));
  EXPECT_TRUE(tracker.observe(network.certificate(6, network.config(3), {1, 2}), Id(), all));
}

TEST_F(LeaderTrackerTest, AcceptsNewVotersEndorsedByOldQuorum) {
  Members later = network.config(5);
  later[0].is_voter = later[1].is_voter = false;
  const QuorumCertificate certificate = network.certificate(7, later, {3, 4});
  EXPECT_FALSE(tracker.observe(certificate, network.members[3].id, all));
  EXPECT_FALSE(tracker.observe(certificate, network.members[0].id, all));
  EXPECT_TRUE(tracker.observe(certificate, network.members[1].id, all));
}

TEST_F(LeaderTrackerTest, AcceptsPendingCertificateOnRecheck) {
  EXPECT_FALSE(tracker.observe(self_elected(), network.members[3].id, all));
  EXPECT_FALSE(tracker.recheck_pending(all));
  EXPECT_TRUE(tracker.recheck_pending(none));
  EXPECT_FALSE(tracker.recheck_pending(none));
}

TEST_F(LeaderTrackerTest, AcceptsNewVotersIfOldQuorumIsUnreachable) {
  EXPECT_TRUE(tracker.observe(self_elected(), network.members[3].id, none));
}

}  // namespace
}  // namespace ginnel::raft
