#include "local_api/status/recent_warnings.h"

#include <gtest/gtest.h>

namespace ginnel {
namespace {

using Level = node::Notice::Level;

TEST(RecentWarnings, DeduplicatesAndExpires) {
  RecentWarnings recent;
  recent.add(Instant{0}, {Level::kWarning, Errc::kNameClash, "two bobs"});
  recent.add(Instant{0} + 300s, {Level::kWarning, Errc::kNameClash, "two bobs"});
  ASSERT_EQ(recent.active(Instant{0} + 899s).size(), 1u);
  EXPECT_EQ(recent.active(Instant{0} + 899s)[0].text, "two bobs");
  EXPECT_TRUE(recent.active(Instant{0} + 900s).empty());
}

TEST(RecentWarnings, IgnoresInfoAndUncodedNotices) {
  RecentWarnings recent;
  recent.add({}, {Level::kInfo, Errc::kNameClash, "fine again"});
  recent.add({}, {Level::kWarning, {}, "just so"});
  EXPECT_TRUE(recent.active({}).empty());
}

TEST(RecentWarnings, EvictsOldestAtLimit) {
  RecentWarnings recent;
  for (std::size_t i = 0; i <= RecentWarnings::kWarningsMax; ++i)
    recent.add({}, {Level::kError, Errc::kFile, std::to_string(i)});
  ASSERT_EQ(recent.active({}).size(), RecentWarnings::kWarningsMax);
  EXPECT_EQ(recent.active({})[0].text, "1");
}

}  // namespace
}  // namespace ginnel
