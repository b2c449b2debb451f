#include "setup/host_name.h"

#include <ginnel/remedy.h>

#include <gtest/gtest.h>

namespace ginnel::setup {
namespace {

TEST(HostName, RejectsPlaceholderNames) {
  EXPECT_EQ(derive_node_name("Web-1.example.net").value(), "web-1");
  for (const char* host : {"localhost", "localhost.localdomain", "LOCALHOST", "wpad"}) {
    const auto name = derive_node_name(host);
    ASSERT_FALSE(name) << host;
    EXPECT_EQ(name.error().code, Errc::kUsage);
    EXPECT_EQ(name.error().remedy, Remedy::kSetNodeName);
  }
}

// Regression test: hosts named 会计 and 销售 both became "node", so the second could not join.
TEST(HostName, RejectsNamesLikelyToCollide) {
  for (const char* host : {"会计", "销售3", "___", "10.0.0.1", "fd00::1", "(none)", ""}) {
    const auto name = derive_node_name(host);
    ASSERT_FALSE(name) << host;
    EXPECT_EQ(name.error().remedy, Remedy::kSetNodeName);
  }
  EXPECT_EQ(derive_node_name("4711").value(), "4711");
  EXPECT_EQ(derive_node_name("ip-10-0-0-1.ec2.internal").value(), "ip-10-0-0-1");
  EXPECT_EQ(derive_node_name("büro-pc").value(), "b--ro-pc");
}

}  // namespace
}  // namespace ginnel::setup
