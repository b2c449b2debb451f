#include "daemon/host_network/device_drift.h"

#include <algorithm>

namespace ginnel::daemon {
namespace {

bool has_address(const NetworkView& actual, io::InterfaceIndex index, const Address& address) {
  return std::ranges::any_of(actual.addresses, [&](const io::InterfaceAddress& entry) {
    return entry.index == index && entry.address == address;
  });
}

bool has_route(const NetworkView& actual, io::InterfaceIndex index, const Prefix& target) {
  return std::ranges::any_of(actual.routes, [&](const io::Route& route) {
    return route.index == index && route.is_unicast() && route.target == target;
  });
}

void append_clause(std::string& text, const std::string& clause) {
  text += (text.empty() ? "" : ", ") + clause;
}

}  // namespace

DeviceDrift find_drift(const DeviceSetup& desired, const NetworkView& actual) {
  const auto link = std::ranges::find(actual.interfaces, desired.index, &io::Interface::index);
  if (link == actual.interfaces.end()) return {};
  DeviceDrift out;
  for (const Prefix& route : desired.routes) {
    if (!has_route(actual, desired.index, route)) out.routes.push_back(route);
  }
  if (!link->up) {
    out.text = "the link was set down";
    return out;
  }
  if (link->mtu_bytes != desired.mtu_bytes)
    append_clause(out.text, "the MTU was changed to " + std::to_string(link->mtu_bytes));
  for (const io::InterfaceAddress& entry : desired.addresses) {
    if (!has_address(actual, desired.index, entry.address))
      append_clause(out.text, "address " + entry.address.text() + " was removed");
  }
  for (const Prefix& route : out.routes)
    append_clause(out.text, "route " + route.text() + " was removed");
  return out;
}

}  // namespace ginnel::daemon
