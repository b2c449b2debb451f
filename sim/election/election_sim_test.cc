#include "sim/election/election_sim.h"

#include <gtest/gtest.h>

namespace ginnel::sim {
namespace {

TEST(ElectionSim, ElectsSingleMasterUnderRandomFaults) {
  std::size_t terms = 0, grants = 0, recoveries = 0;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    ElectionSim simulation({.seed = seed, .hubs = 1 + seed % 7});
    ASSERT_EQ(simulation.run(), "");
    terms += simulation.checker().terms();
    grants += simulation.checker().checked_grants();
    recoveries += simulation.recoveries();
  }
  EXPECT_GT(terms, 300u);
  EXPECT_GT(grants, 100u);
  EXPECT_GT(recoveries, 10u);
}

TEST(ElectionChecker, DetectsRepeatedGeneration) {
  ElectionChecker checker;
  const auto lead = [&](std::uint32_t nonce) {
    raft::QuorumCertificate certificate;
    certificate.generation = {32, nonce};
    certificate.term = certificate.generation.first_term();
    EXPECT_STREQ(checker.check_leader(certificate), nullptr);
    return checker.check_master(Instant{}, certificate, 0);
  };
  EXPECT_STREQ(lead(1), nullptr);
  checker.note_state_loss(Id());
  EXPECT_STREQ(lead(2), nullptr);
  EXPECT_STREQ(lead(3), "a hub repeated a generation");
}

}  // namespace
}  // namespace ginnel::sim
