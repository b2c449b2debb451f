#include "io/network_state.h"

#include <gtest/gtest.h>

namespace ginnel::io {
namespace {

Prefix range(const char* text) { return *Prefix::parse(text); }

const std::vector<Interface> kInterfaces = {{.index = InterfaceIndex(2), .name = "eth0"},
                                            {.index = InterfaceIndex(7), .name = "corp0"}};

TEST(RangeConflict, ReportsOverlappingAddressAndInterface) {
  const std::vector<InterfaceAddress> addresses = {
      {.index = InterfaceIndex(2), .address = Address::v4(10, 66, 4, 9), .length = 120}};
  const auto conflict = find_range_conflict(range("10.66.0.0/16"), kInterfaces, addresses, {});
  ASSERT_TRUE(conflict);
  EXPECT_EQ(conflict->range.text(), "10.66.4.0/24");
  EXPECT_EQ(conflict->interface, "eth0");
  EXPECT_FALSE(find_range_conflict(range("10.67.0.0/16"), kInterfaces, addresses, {}));
  EXPECT_FALSE(find_range_conflict(range("fd00::/8"), kInterfaces, addresses, {}));
}

TEST(RangeConflict, IgnoresLessSpecificRoutes) {
  const auto conflict_with = [](const char* text) {
    const std::vector<Route> routes = {{.target = range(text), .index = InterfaceIndex(7)}};
    return find_range_conflict(range("10.66.0.0/16"), kInterfaces, {}, routes);
  };
  EXPECT_FALSE(conflict_with("10.0.0.0/8"));
  EXPECT_FALSE(conflict_with("10.67.3.0/24"));
  ASSERT_TRUE(conflict_with("10.66.0.0/16"));
  EXPECT_EQ(conflict_with("10.66.3.0/24")->interface, "corp0");
}

// Neighbors with addresses in our range would become unreachable.
TEST(RangeConflict, DetectsAddressWithWiderPrefix) {
  const std::vector<InterfaceAddress> office = {
      {.index = InterfaceIndex(2), .address = Address::v4(10, 66, 4, 9), .length = 104}};
  const std::vector<InterfaceAddress> other = {
      {.index = InterfaceIndex(2), .address = Address::v4(10, 1, 4, 9), .length = 104}};
  EXPECT_TRUE(find_range_conflict(range("10.66.0.0/16"), kInterfaces, office, {}));
  EXPECT_FALSE(find_range_conflict(range("10.66.0.0/16"), kInterfaces, other, {}));
}

TEST(RangeConflict, IgnoresDefaultAndNonUnicastRoutes) {
  std::vector<Route> routes;
  for (const char* text : {"0.0.0.0/0", "0.0.0.0/1", "128.0.0.0/1", "::/0", "2000::/3"}) {
    routes.push_back({.target = range(text), .index = InterfaceIndex(7)});
  }
  routes.push_back({.target = range("10.0.0.0/8"), .type = RouteType::kUnreachable});
  EXPECT_FALSE(find_range_conflict(range("10.66.0.0/16"), kInterfaces, {}, routes));
  EXPECT_FALSE(find_range_conflict(range("2001:db8::/32"), kInterfaces, {}, routes));
}

TEST(RangeConflict, IgnoresOwnDevice) {
  const std::vector<InterfaceAddress> addresses = {
      {.index = InterfaceIndex(7), .address = Address::v4(10, 66, 0, 1), .length = 112}};
  const std::vector<Route> routes = {{.target = range("10.66.0.0/16"), .index = InterfaceIndex(7)}};
  const Prefix overlay = range("10.66.0.0/16");
  EXPECT_TRUE(find_range_conflict(overlay, kInterfaces, addresses, routes));
  EXPECT_FALSE(find_range_conflict(overlay, kInterfaces, addresses, routes, InterfaceIndex(7)));
}

}  // namespace
}  // namespace ginnel::io
