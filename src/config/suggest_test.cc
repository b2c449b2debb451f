#include "config/suggest.h"

#include <gtest/gtest.h>

#include <array>

namespace ginnel::config {
namespace {

constexpr std::array<std::string_view, 6> kCommands = {"status", "peers", "ping",
                                                       "up",     "down",  "init"};

TEST(EditDistance, CountsTranspositionAsOneEdit) {
  EXPECT_EQ(edit_distance("status", "status"), 0u);
  EXPECT_EQ(edit_distance("stauts", "status"), 1u);
  EXPECT_EQ(edit_distance("", "abc"), 3u);
  EXPECT_EQ(edit_distance("pings", "ping"), 1u);
  EXPECT_EQ(edit_distance("ca", "abc"), 3u);
}
TEST(ClosestMatch, CorrectsTypos) {
  EXPECT_EQ(closest_match("stauts", kCommands), "status");
  EXPECT_EQ(closest_match("inti", kCommands), "init");
  EXPECT_EQ(closest_match("peer", kCommands), "peers");
  EXPECT_EQ(closest_match("u", kCommands), "up");
}
TEST(ClosestMatch, MatchesUniquePrefix) {
  constexpr std::array<std::string_view, 3> kFlags = {"--token-file", "--no-tun", "--number"};
  EXPECT_EQ(closest_match("--token", kFlags), "--token-file");
  EXPECT_EQ(closest_match("--n", kFlags), "");
}
TEST(ClosestMatch, ReturnsEmptyIfNothingIsClose) {
  EXPECT_EQ(closest_match("frobnicate", kCommands), "");
  EXPECT_EQ(closest_match("", kCommands), "");
}

}  // namespace
}  // namespace ginnel::config
