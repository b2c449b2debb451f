#include "base/hub_errors.h"

#include <gtest/gtest.h>

#include <set>

namespace ginnel {
namespace {

TEST(HubErrors, EntriesHaveUniqueCodeMessageAndHint) {
  std::set<Errc> seen;
  for (const HubErrorInfo& info : hub_errors()) {
    EXPECT_TRUE(seen.insert(info.code).second) << code_name(info.code);
    EXPECT_NE(info.message.find("the hub"), std::string_view::npos) << info.message;
    EXPECT_NE(info.hint.empty(), info.remedy == Remedy{}) << code_name(info.code);
  }
}

TEST(HubErrors, SubstitutesHubName) {
  const Error error = make_hub_error(Errc::kRevoked, "hub-a");
  EXPECT_EQ(error.code, Errc::kRevoked);
  EXPECT_EQ(error.text, "hub hub-a rejected this node because it has been revoked");
}

TEST(HubErrors, ClockErrorIncludesSkew) {
  EXPECT_EQ(make_clock_error({Wall{}, 3600s, "hub-a"}).text,
            "the local clock is 60 min behind hub hub-a: certificates appear expired or not yet "
            "valid; it is 1970-01-01T00:00:00.000Z here, and 1970-01-01T01:00:00.000Z at the hub");
  EXPECT_TRUE(make_clock_error({Wall{}, -40 * 86400s, "hub-a"})
                  .text.starts_with("the local clock is 40 days ahead of hub hub-a: "));
}

TEST(HubErrors, ClockErrorIdentifiesWrongHubClock) {
  const Error error = make_clock_error({Wall{}, 3600s, "hub-a", true});
  EXPECT_TRUE(
      error.text.starts_with("the clock of hub hub-a is 60 min ahead of the local clock: "));
  EXPECT_EQ(error.hint, "synchronize the hub's clock (timedatectl set-ntp true)");
}

}  // namespace
}  // namespace ginnel
