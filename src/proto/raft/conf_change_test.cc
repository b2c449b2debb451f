#include "proto/raft/conf_change.h"

#include <gtest/gtest.h>

#include "proto/raft/testing/test_network.h"
#include "proto/raft/voters.h"
#include "proto/records/codec.h"

namespace ginnel::raft {
namespace {

class ConfChangeTest : public ::testing::Test {
 protected:
  Members applied(const Members& members, std::size_t index, bool participates) const {
    const TestMember& member = network_.members[index];
    const ConfChangeRequest request{member.id, participates};
    Members out = apply_conf_change(request, members, crypto::derive_public_key(member.key));
    EXPECT_TRUE(is_applied(request, out));
    return out;
  }

  const TestNetwork network_{3, 1};
};

TEST_F(ConfChangeTest, AddsAndRemovesWitness) {
  const Members hubs = applied(network_.config(3), 3, false);
  ASSERT_EQ(hubs.size(), 3u);
  const Members with_witness = applied(hubs, 3, true);
  ASSERT_EQ(with_witness.size(), 4u);
  EXPECT_FALSE(with_witness.back().is_voter) << "a new witness starts as a non-voter";
}

TEST_F(ConfChangeTest, DemotedHubRemainsMember) {
  const Members demoted = applied(network_.config(3), 1, false);
  EXPECT_EQ(demoted.size(), 4u);
  EXPECT_TRUE(demoted[1].is_demoted);
  EXPECT_EQ(applied(demoted, 1, true), network_.config(3));
}

TEST_F(ConfChangeTest, RoundTrips) {
  const ConfChangeRequest request{network_.members[0].id, true};
  const ByteVector bytes = records::encode(request);
  EXPECT_EQ(records::decode<ConfChangeRequest>(bytes).value(), request);
  EXPECT_FALSE(records::decode<ConfChangeRequest>(ConstBytes(bytes).first(17)));
  ByteVector other = bytes;
  other[0] = std::byte{2};
  EXPECT_FALSE(records::decode<ConfChangeRequest>(other));
}

}  // namespace
}  // namespace ginnel::raft
