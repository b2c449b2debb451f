#include "daemon/routing/saved_scope.h"

#include <gtest/gtest.h>

#include "base/rng.h"

namespace ginnel::daemon {
namespace {

SavedScope example_scope() {
  const auto range = [](const char* text) { return Prefix::parse(text).value(); };
  return {.device = "ginnel0",
          .addresses = {Address::v4(10, 66, 0, 2), Address::parse("fd66::2").value()},
          .overlay_v4 = range("10.66.0.0/16"),
          .client_routes = {range("10.99.0.7/32")},
          .uses_exit = true,
          .subnets = {range("10.1.0.0/24"), range("fd01::/64")},
          .local = {range("10.1.0.53/32")},
          .assigned = {{range("10.1.0.0/24"), "role=router"}, {kAllIpv4, "hub"}},
          .offered = {{range("fd01::/64"), "gw"}},
          .shared_lans = {range("10.66.0.0/24")},
          .members = {range("10.66.0.1/32")}};
}

TEST(SavedScope, TextHasEverything) {
  EXPECT_EQ(SavedScope::parse(example_scope().text()), example_scope());
}

TEST(SavedScope, DamagedTextYieldsNoSyntaxForNft) {
  Rng rng = Rng::from_seed(1);
  for (int round = 0; round < 2000; ++round) {
    std::string text = example_scope().text();
    for (int i = 0; i < 8; ++i) text[rng.below(text.size())] = static_cast<char>(rng.below(256));
    const SavedScope scope = SavedScope::parse(text);
    EXPECT_EQ(scope.device.find_first_of(" \t\r\n;{}\"#$\\"), std::string::npos);
    EXPECT_EQ(SavedScope::parse(scope.text()).subnets, scope.subnets);
  }
}

}  // namespace
}  // namespace ginnel::daemon
