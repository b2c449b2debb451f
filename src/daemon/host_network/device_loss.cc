#include "daemon/host_network/device_loss.h"

#include <algorithm>

namespace ginnel::runtime {
namespace {

bool has_address(const NetworkView& now, io::InterfaceIndex index, const Address& address) {
  return std::ranges::any_of(now.addresses, [&](const io::InterfaceAddress& entry) {
    return entry.index == index && entry.address == address;
  });
}

bool has_route(const NetworkView& now, io::InterfaceIndex index, const Prefix& target) {
  return std::ranges::any_of(now.routes, [&](const io::Route& route) {
    return route.index == index && route.unicast && route.target == target;
  });
}

void add(std::string& text, const std::string& more) { text += (text.empty() ? "" : ", ") + more; }

}  // namespace

DeviceLoss find_loss(const DeviceSetup& wanted, const NetworkView& now) {
  const auto link = std::ranges::find(now.interfaces, wanted.index, &io::Interface::index);
  if (link == now.interfaces.end()) return {};
  DeviceLoss out;
  for (const Prefix& route : wanted.routes) {
    if (!has_route(now, wanted.index, route)) out.routes.push_back(route);
  }
  if (!link->up) {
    out.text = "the link was set down";
    return out;
  }
  if (link->mtu_bytes != wanted.mtu_bytes)
    add(out.text, "the MTU was changed to " + std::to_string(link->mtu_bytes));
  for (const io::InterfaceAddress& entry : wanted.addresses) {
    if (!has_address(now, wanted.index, entry.address))
      add(out.text, "the address " + entry.address.text() + " is gone");
  }
  for (const Prefix& route : out.routes) add(out.text, "the route " + route.text() + " is gone");
  return out;
}

}  // namespace ginnel::runtime
