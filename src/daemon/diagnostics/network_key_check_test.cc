#include "daemon/diagnostics/network_key_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace ginnel::host {
namespace {

using testing::HasSubstr;

TEST(NetworkKeyCheck, WarnsWhileOneMachineAloneHoldsTheKey) {
  KeyPlaces found{.concerns_us = true, .is_here = true, .is_copied = false, .others = {}};
  EXPECT_EQ(check_network_key(found).severity, Severity::kWarning);
  EXPECT_THAT(check_network_key(found).fix, HasSubstr("ginnel invite --hub --with-network-key"));
  found.others = {"paris"};
  EXPECT_EQ(check_network_key(found).severity, Severity::kOk);
  found.others.clear();
  found.is_copied = true;
  EXPECT_EQ(check_network_key(found).severity, Severity::kOk);
}

TEST(NetworkKeyCheck, WarnsAHubWhereNobodyIsKnownToHoldTheKey) {
  KeyPlaces found{.concerns_us = true, .is_here = false, .is_copied = false, .others = {}};
  EXPECT_THAT(check_network_key(found).fix, HasSubstr("ginnel key import"));
  found.others = {"paris"};
  EXPECT_THAT(check_network_key(found).text, HasSubstr("paris"));
  EXPECT_EQ(check_network_key(found).severity, Severity::kOk);
}

TEST(NetworkKeyCheck, APeerNeedsNoNetworkKey) {
  EXPECT_EQ(check_network_key({}).severity, Severity::kOk);
}

}  // namespace
}  // namespace ginnel::host
