#include "proto/raft/quorum_certificate.h"

#include <gtest/gtest.h>

#include "proto/raft/testing/test_network.h"
#include "proto/records/codec.h"

namespace ginnel::raft {
namespace {

TEST(QuorumCertificate, RequiresMajority) {
  const TestNetwork network(3);
  const Members config = network.config(3);
  EXPECT_TRUE(network.certificate(9, config, {0, 2}).verify(network.key));
  EXPECT_FALSE(network.certificate(9, config, {0}).verify(network.key));
}

TEST(QuorumCertificate, VoteBindsTermLeaderAndConfig) {
  const TestNetwork network(3);
  const QuorumCertificate good = network.certificate(9, network.config(3), {0, 1});
  QuorumCertificate other = good;
  other.term = 10;
  other.sign(network.members[0].key);
  EXPECT_FALSE(other.verify(network.key));
  other = good;
  other.master = network.members[1].id;
  other.sign(network.members[1].key);
  EXPECT_FALSE(other.verify(network.key));
  other = good;
  other.electorate.members.pop_back();
  other.sign(network.members[0].key);
  EXPECT_FALSE(other.verify(network.key));
}

TEST(QuorumCertificate, OnlyLeaderCanChangeConfiguration) {
  const TestNetwork network(3);
  QuorumCertificate certificate = network.certificate(9, network.config(3), {0, 1});
  ++certificate.config.version;
  certificate.sign(network.members[1].key);
  EXPECT_FALSE(certificate.verify(network.key));
  certificate.sign(network.members[0].key);
  EXPECT_TRUE(certificate.verify(network.key));
}

TEST(QuorumCertificate, VoteBindsGeneration) {
  const TestNetwork network(1);
  const TestMember& hub = network.members[0];
  QuorumCertificate certificate = network.certificate(9, network.config(1), {0});
  ++certificate.generation.nonce;
  certificate.sign(hub.key);
  EXPECT_FALSE(certificate.verify(network.key));
}

TEST(QuorumCertificate, RejectsKeyNotMatchingId) {
  TestNetwork network(1);
  network.members[0].key = crypto::IdentitySecret::generate(network.rng);
  EXPECT_FALSE(network.certificate(9, network.config(1), {0}).verify(network.key));
}

TEST(QuorumCertificate, RejectsWitnessAsLeader) {
  const TestNetwork network(2, 1);
  EXPECT_FALSE(network.certificate(9, network.config(3), {2, 0}).verify(network.key));
}

TEST(QuorumCertificate, RoundTrips) {
  const TestNetwork network(3);
  const QuorumCertificate certificate = network.certificate(9, network.config(3), {0, 1, 2});
  const auto read = parse_quorum_certificate(records::encode(certificate));
  ASSERT_TRUE(read);
  EXPECT_EQ(*read, certificate);
}

TEST(QuorumCertificate, RejectsInconsistentFields) {
  const TestNetwork network(4);
  const QuorumCertificate good = network.certificate(9, network.config(3), {0, 1});
  const auto parses_after = [&](const auto& change) {
    QuorumCertificate other = good;
    change(other);
    return parse_quorum_certificate(records::encode(other)).has_value();
  };
  EXPECT_TRUE(parses_after([](auto&) {}));
  EXPECT_FALSE(parses_after([&](auto& x) { x.votes[network.members[3].id] = {}; }));
  EXPECT_FALSE(parses_after([](auto& x) { x.electorate.members.back().is_voter = false; }));
  EXPECT_FALSE(parses_after([](auto& x) { x.electorate.members[2] = x.electorate.members[1]; }));
  EXPECT_FALSE(parses_after([](auto& x) { x.config.members[2] = x.config.members[1]; }));
  EXPECT_FALSE(parses_after([](auto& x) { x.config.members.erase(x.config.members.begin()); }));
  EXPECT_FALSE(parses_after([](auto& x) { x.term = kTermsPerGeneration; }));
}

TEST(QuorumCertificate, FencesIncreaseWithTermAndGrant) {
  EXPECT_LT(make_fence(5, kGrantsPerTerm - 1), make_fence(6));
  EXPECT_LT(make_fence(5), make_fence(5, 1));
  EXPECT_LT(make_fence(kTermMax, kGrantsPerTerm - 1), std::uint64_t{1} << 53)
      << "must fit in a double";
}

}  // namespace
}  // namespace ginnel::raft
