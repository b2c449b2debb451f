#include "node/members/gossip/local_tags.h"

#include <gtest/gtest.h>

namespace ginnel::node {
namespace {

using Tags = LocalTags::Tags;

LocalTags certified() {
  LocalTags out;
  out.set_certified(Role::kPeer, {{"os", "linux"}, {"site", "york"}});
  return out;
}

TEST(LocalTags, IncludeCertificateTagsAndRole) {
  EXPECT_EQ(certified().all(), (Tags{{"os", "linux"}, {"role", "peer"}, {"site", "york"}}));
  LocalTags hub;
  hub.set_certified(Role::kHub, {});
  EXPECT_EQ(hub.all(), (Tags{{"role", "hub"}}));
}

TEST(LocalTags, OverridesSurviveRestartAndNewCertificate) {
  LocalTags tags = certified();
  EXPECT_TRUE(tags.change({{"rack", "7"}, {"os", "bsd"}}, {"site"}));
  LocalTags after;
  after.set_certified(Role::kPeer, {{"os", "linux"}, {"site", "leeds"}, {"new", "yes"}});
  after.load(tags.serialize());
  EXPECT_EQ(after.all(), (Tags{{"new", "yes"}, {"os", "bsd"}, {"rack", "7"}, {"role", "peer"}}));
}

TEST(LocalTags, LargeOverridesSurviveRestart) {
  LocalTags tags = certified();
  EXPECT_TRUE(tags.change({{"rack", "7"}, {"notes", std::string(70'000, 'x')}}, {"site"}));
  LocalTags after = certified();
  after.load(tags.serialize());
  EXPECT_EQ(after.all(), tags.all());
}

TEST(LocalTags, DeletedTagCanBeSetAgain) {
  LocalTags tags = certified();
  EXPECT_TRUE(tags.change({}, {"site"}));
  EXPECT_TRUE(tags.change({{"site", "hull"}}, {}));
  EXPECT_EQ(tags.all().at("site"), "hull");
}

TEST(LocalTags, RoleIsImmutable) {
  LocalTags tags = certified();
  EXPECT_FALSE(tags.change({{"role", "hub"}}, {}));
  EXPECT_FALSE(tags.change({{"a", "b"}}, {"role"}));
  EXPECT_EQ(tags.all(), certified().all());
}

TEST(LocalTags, TolerateTruncatedState) {
  LocalTags tags = certified();
  EXPECT_TRUE(tags.change({{"rack", "7"}}, {"os"}));
  const ByteVector whole = tags.serialize();
  for (std::size_t size = 0; size < whole.size(); ++size) {
    LocalTags read = certified();
    read.load(ConstBytes(whole).first(size));
    EXPECT_EQ(read.all().at("role"), "peer");
  }
}

}  // namespace
}  // namespace ginnel::node
