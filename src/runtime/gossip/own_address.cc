#include "runtime/gossip/own_address.h"

#include <algorithm>

#include "io/netlink.h"

namespace ginnel::gossip {
namespace {

using Addresses = std::vector<io::InterfaceAddress>;

bool is_private_v4(const io::InterfaceAddress& one) {
  return one.usable && one.address.is_v4() && one.address.is_private();
}

bool is_lasting_v6(const io::InterfaceAddress& one) {
  const Address& address = one.address;
  return one.usable && !one.temporary && !address.is_v4() && !address.is_loopback() &&
         !address.is_link_local();
}

template <class Fits>
Addresses those_that(const Addresses& all, Fits&& fits) {
  Addresses out;
  std::ranges::copy_if(all, std::back_inserter(out), fits);
  return out;
}

Error no_choice(const Address& bind, const Addresses& found) {
  std::string text = "this host has no private address";
  if (!found.empty()) {
    text = "this host has several addresses:";
    for (const io::InterfaceAddress& one : found) text += " " + one.address.text();
  }
  return {Errc::kUsage, "gossip: bind " + bind.text() + ": " + text,
          "name the one that others reach with --advertise ADDR (in a program: `advertise`)"};
}

}  // namespace

Result<Address, Error> choose_address(const Addresses& addresses,
                                      const std::vector<io::Route>& routes, const Address& bind) {
  Addresses found = those_that(addresses, is_private_v4);
  if (found.empty() && !bind.is_v4()) found = those_that(addresses, is_lasting_v6);
  const Addresses used = those_that(found, [&](const io::InterfaceAddress& one) {
    return std::ranges::any_of(routes, [&](const io::Route& route) {
      return route.unicast && route.is_default() && route.index == one.index;
    });
  });
  if (found.size() > 1 && !used.empty()) found = used;
  if (found.size() == 1) return found[0].address;
  return Fail(no_choice(bind, found));
}

Result<Address, Error> own_address(const Address& bind) {
  const auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  const auto addresses = (*netlink)->addresses();
  if (!addresses) return Fail(addresses.error());
  const auto routes = (*netlink)->routes();
  if (!routes) return Fail(routes.error());
  return choose_address(*addresses, *routes, bind);
}

}  // namespace ginnel::gossip
