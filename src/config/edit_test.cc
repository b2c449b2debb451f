#include "config/edit.h"

#include <gtest/gtest.h>

namespace ginnel::config {
namespace {

TEST(SetKey, ReplacesValuePreservingFormatting) {
  EXPECT_EQ(set_key("# mine\n[tun]\nmtu = 1300   # why\n\n[log]\n", "tun.mtu", "1280"),
            "# mine\n[tun]\nmtu = 1280   # why\n\n[log]\n");
}
TEST(SetKey, ReplacesStringsAndLists) {
  EXPECT_EQ(set_key("[node]\nname='a'#c\n", "node.name", "\"b\""), "[node]\nname=\"b\"#c\n");
  EXPECT_EQ(set_key("[network]\nhubs = [ # two\n \"a:1\", # first\n \"b:1\" ]\n[tun]\n",
                    "network.hubs", "[\"c:1\"]"),
            "[network]\nhubs = [\"c:1\"]\n[tun]\n");
  EXPECT_EQ(set_key("[punch]\nenable = true", "punch.enable", "false"), "[punch]\nenable = false");
}
TEST(SetKey, CountsColumnsInCharacters) {
  EXPECT_EQ(set_key("tun = { \"é\" = \"ü\", mtu = 1300 } # ö\n", "tun.mtu", "1280"),
            "tun = { \"é\" = \"ü\", mtu = 1280 } # ö\n");
}
TEST(SetKey, AppendsKeyToSection) {
  EXPECT_EQ(set_key("[tun]\nmtu = 1300\n# about log\n[log]\n", "tun.enable", "\"no\""),
            "[tun]\nmtu = 1300\nenable = \"no\"\n# about log\n[log]\n");
  EXPECT_EQ(set_key("[ tun ] # empty\n[log]\n", "tun.enable", "\"no\""),
            "[ tun ] # empty\nenable = \"no\"\n[log]\n");
  EXPECT_EQ(set_key("[tun]\nmtu = 1300", "tun.enable", "\"no\""),
            "[tun]\nmtu = 1300\nenable = \"no\"\n");
}
TEST(SetKey, AppendsSection) {
  EXPECT_EQ(set_key("", "tun.mtu", "1280"), "[tun]\nmtu = 1280\n");
  EXPECT_EQ(set_key("# only a comment", "tun.mtu", "1280"),
            "# only a comment\n\n[tun]\nmtu = 1280\n");
}
TEST(SetKey, EditsDottedKeys) {
  EXPECT_EQ(set_key("tun.mtu = 1300\n", "tun.mtu", "1280"), "tun.mtu = 1280\n");
}
TEST(SetKey, FailsOnInvalidTomlOrInlineTable) {
  EXPECT_EQ(set_key("not toml", "tun.mtu", "1280"), std::nullopt);
  EXPECT_EQ(set_key("tun = { mtu = 1300 }\n", "tun.enable", "\"no\""), std::nullopt);
}

TEST(UnsetKey, RemovesOnlyItsLines) {
  EXPECT_EQ(unset_key("# mine\n[tun]\nmtu = 1300 # why\nenable = 'no'\n", "tun.mtu"),
            "# mine\n[tun]\nenable = 'no'\n");
  EXPECT_EQ(unset_key("[network]\nhubs = [\n 'a:1',\n]", "network.hubs"), "[network]\n");
  EXPECT_EQ(unset_key("[log]\n", "tun.mtu"), "[log]\n");
}
TEST(UnsetKey, KeepsImpliedSection) {
  EXPECT_EQ(unset_key("hub.probe_port = 1\ntun.mtu = 1300\n", "hub.probe_port"),
            "tun.mtu = 1300\n[hub]\n");
}
TEST(UnsetKey, NeverAffectsOtherKeys) {
  EXPECT_EQ(unset_key("tun = { mtu = 1300, enable = 'no' }\n", "tun.mtu"), std::nullopt);
  EXPECT_EQ(unset_key("[[wireguard.peer]]\nname = 'a'\n", "wireguard.peer"), std::nullopt);
}

}  // namespace
}  // namespace ginnel::config
