#include "gossip/advertise_address.h"

#include <gtest/gtest.h>

namespace ginnel::gossip {
namespace {

const Address kAll4 = *Address::parse("0.0.0.0");
const Address kAll6 = *Address::parse("::");

io::InterfaceAddress on(std::uint32_t link, const char* address) {
  return {.index = io::InterfaceIndex(link), .address = *Address::parse(address)};
}

std::string chosen(const std::vector<io::InterfaceAddress>& addresses, const Address& bind) {
  const std::vector<io::Route> routes{
      {.target = *Prefix::parse("0.0.0.0/0"), .index = io::InterfaceIndex(2)},
      {.target = *Prefix::parse("::/0"), .index = io::InterfaceIndex(2)}};
  const auto address = choose_address(addresses, routes, bind);
  return address ? address->text() : address.error().text;
}

// consul#11453 and many others: a host with Docker has two private addresses.
TEST(AdvertiseAddress, PrefersDefaultRouteInterface) {
  EXPECT_EQ(chosen({on(1, "127.0.0.1"), on(2, "10.0.0.5"), on(3, "172.17.0.1")}, kAll4),
            "10.0.0.5");
  EXPECT_EQ(chosen({on(2, "10.0.0.5"), on(2, "10.0.0.6")}, kAll4),
            "gossip: bind 0.0.0.0: multiple addresses found: 10.0.0.5 10.0.0.6");
}

// consul#529, #9241: a host that has only IPv6.
TEST(AdvertiseAddress, FallsBackToIpv6WhenBoundToIpv6) {
  const std::vector<io::InterfaceAddress> host{on(1, "::1"), on(2, "fe80::1"), on(2, "fd09::5")};
  EXPECT_EQ(chosen(host, kAll6), "fd09::5");
  EXPECT_EQ(chosen(host, kAll4), "gossip: bind 0.0.0.0: no private address found");
}

}  // namespace
}  // namespace ginnel::gossip
