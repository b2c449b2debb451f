#include "gossip/advertise_address.h"

#include <ginnel/remedy.h>

#include <algorithm>

#include "io/network_reader.h"

namespace ginnel::gossip {
namespace {

using Addresses = std::vector<io::InterfaceAddress>;

bool is_private_v4(const io::InterfaceAddress& entry) {
  return entry.usable && entry.address.is_v4() && entry.address.is_private();
}

bool is_stable_v6(const io::InterfaceAddress& entry) {
  const Address& address = entry.address;
  return entry.usable && !entry.temporary && !address.is_v4() && !address.is_loopback() &&
         !address.is_link_local();
}

template <class Predicate>
Addresses filter_addresses(const Addresses& all, Predicate&& predicate) {
  Addresses out;
  std::ranges::copy_if(all, std::back_inserter(out), predicate);
  return out;
}

Error no_unique_address_error(const Address& bind, const Addresses& found) {
  std::string text = "no private address found";
  if (!found.empty()) {
    text = "multiple addresses found:";
    for (const io::InterfaceAddress& entry : found) text += " " + entry.address.text();
  }
  return {Errc::kUsage, "gossip: bind " + bind.text() + ": " + text, Remedy::kSetAdvertiseAddress};
}

}  // namespace

Result<Address, Error> choose_address(const Addresses& addresses,
                                      const std::vector<io::Route>& routes, const Address& bind) {
  Addresses found = filter_addresses(addresses, is_private_v4);
  if (found.empty() && !bind.is_v4()) found = filter_addresses(addresses, is_stable_v6);
  const Addresses on_default_route =
      filter_addresses(found, [&](const io::InterfaceAddress& entry) {
        return std::ranges::any_of(routes, [&](const io::Route& route) {
          return route.is_unicast() && route.is_default() && route.index == entry.index;
        });
      });
  if (found.size() > 1 && !on_default_route.empty()) found = on_default_route;
  if (found.size() == 1) return found[0].address;
  return Fail(no_unique_address_error(bind, found));
}

Result<Address, Error> detect_advertise_address(const Address& bind) {
  const auto reader = io::NetworkReader::open();
  if (!reader) return Fail(reader.error());
  const auto addresses = (*reader)->addresses();
  if (!addresses) return Fail(addresses.error());
  const auto routes = (*reader)->routes();
  if (!routes) return Fail(routes.error());
  return choose_address(*addresses, *routes, bind);
}

}  // namespace ginnel::gossip
