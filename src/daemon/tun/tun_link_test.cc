// Uses real devices in a private network namespace.
#include "daemon/tun/tun_link.h"

#include <gtest/gtest.h>

#include "io/linux/netlink.h"
#include "io/linux/test_namespace.h"

namespace ginnel::daemon {
namespace {

const Prefix kOverlay = *Prefix::parse("10.66.0.0/16");
const Prefix kOffice = *Prefix::parse("10.66.7.0/24");
const Prefix kWgClient = *Prefix::parse("10.77.0.0/24");
const Address kV6 = *Address::parse("fd66::2");

// The reconciler restores whatever setup() returns, so it must never include a conflicting range.
TEST(TunLink, SkipsAConflictingClientButNeverTheOverlay) {
  IN_NAMESPACE({
    const auto netlink = io::Netlink::open().value();
    const auto office = io::Tun::open({}).value();
    const io::InterfaceAddress own{.address = Address::v4(10, 66, 7, 1), .length = kOffice.length};
    const io::InterfaceAddress other{.address = Address::v4(10, 77, 0, 1),
                                     .length = kOffice.length};
    ASSERT_TRUE(office->configure(*netlink, {.addresses = {own, other}}));
    const auto link = TunLink::open({.addresses = {Address::v4(10, 66, 0, 2), kV6},
                                     .overlay_v4 = kOverlay,
                                     .routes = {kWgClient}});
    ASSERT_TRUE(link) << link.error().text;
    ASSERT_TRUE((*link)->activate());
    for (const std::uint8_t host : {std::uint8_t{2}, std::uint8_t{3}}) {
      ASSERT_TRUE((*link)->change_addresses({Address::v4(10, 66, 0, host), kV6}));
      const io::TunSetup setup = (*link)->setup();
      ASSERT_EQ(setup.addresses.size(), 2u);
      EXPECT_EQ(setup.addresses[0].address, Address::v4(10, 66, 0, host));
      EXPECT_TRUE(setup.routes.empty());
    }
  });
}

}  // namespace
}  // namespace ginnel::daemon
