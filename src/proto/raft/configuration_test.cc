#include "proto/raft/configuration.h"

#include <gtest/gtest.h>

#include "proto/raft/testing/test_network.h"

namespace ginnel::raft {
namespace {

TEST(Configuration, RoundTrips) {
  const Configuration config{7, TestNetwork(2, 1).config(3)};
  ByteVector bytes(Configuration::kBytesMax);
  Writer w(bytes);
  encode(config, w);
  Reader r(w.written());
  EXPECT_EQ(read_configuration(r), config);
  EXPECT_TRUE(r.finished());
}

TEST(Configuration, RejectsDuplicateMember) {
  Configuration config{2, TestNetwork(1).config(1)};
  config.members.push_back(config.members.front());
  ByteVector bytes(Configuration::kBytesMax);
  Writer w(bytes);
  encode(config, w);
  Reader r(w.written());
  read_configuration(r);
  EXPECT_FALSE(r.ok());
}

TEST(Configuration, MembersHaveUniqueSlots) {
  const Members members = TestNetwork(kMembersMax).config(1);
  for (const Member& member : members)
    EXPECT_EQ(std::ranges::count(members, member.slot, &Member::slot), 1);
}

}  // namespace
}  // namespace ginnel::raft
