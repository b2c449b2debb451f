#include "proto/raft/configuration.h"

#include <gtest/gtest.h>

#include "proto/raft/testing/test_network.h"
#include "proto/records/codec.h"

namespace ginnel::raft {
namespace {

TEST(Configuration, RoundTrips) {
  const Configuration config{7, TestNetwork(2, 1).config(3)};
  EXPECT_EQ(records::decode<Configuration>(records::encode(config), is_well_formed), config);
}

TEST(Configuration, RejectsDuplicateMember) {
  Configuration config{2, TestNetwork(1).config(1)};
  config.members.push_back(config.members.front());
  EXPECT_FALSE(is_well_formed(config));
}

TEST(Configuration, RejectsValuesBeyondTheLimits) {
  const TestNetwork network(kMembersMax + 1);
  const Configuration full{2, network.config(kVotesMax)};
  EXPECT_TRUE(is_well_formed(full));
  EXPECT_FALSE(is_well_formed(Configuration{2, network.config(kVotesMax + 1)}));
  Configuration other = full;
  other.members.push_back(network.members.back().member(false));
  EXPECT_FALSE(is_well_formed(other));
  other = full;
  other.members.back().slot = kMembersMax;
  EXPECT_FALSE(is_well_formed(other));
  other = full;
  other.members.back().id = Id();
  EXPECT_FALSE(is_well_formed(other));
}

TEST(Configuration, MembersHaveUniqueSlots) {
  const Members members = TestNetwork(kMembersMax).config(1);
  for (const Member& member : members)
    EXPECT_EQ(std::ranges::count(members, member.slot, &Member::slot), 1);
}

}  // namespace
}  // namespace ginnel::raft
