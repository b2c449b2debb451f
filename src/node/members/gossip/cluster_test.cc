#include "node/members/gossip/cluster.h"

#include "node/testing/component_test.h"

namespace ginnel::node {
namespace {

struct ClusterTest : ComponentTest {
  GossipCluster cluster{context(), own, trust};
};

TEST_F(ClusterTest, DisabledGossipHasNoMembersAndLeavesImmediately) {
  EXPECT_TRUE(cluster.members().empty());
  EXPECT_EQ(cluster.change_tags(now, {{"a", "b"}}, {}).error().code, Errc::kUsage);
  cluster.leave(now);
  EXPECT_TRUE(next<GossipEvent>());
}

TEST_F(ClusterTest, InitiallyListsOnlyLocalMember) {
  config.gossip = swim::Config::local();
  cluster.start(now, {}, Rng::from_seed(5));
  const auto members = cluster.members();
  ASSERT_EQ(members.size(), 1u);
  EXPECT_EQ(members[0].name, "hub");
}

}  // namespace
}  // namespace ginnel::node
