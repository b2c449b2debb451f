#include "io/network_state.h"

#include <algorithm>

namespace ginnel::io {
namespace {

std::string name_of(InterfaceIndex index, std::span<const Interface> interfaces) {
  const auto it = std::ranges::find(interfaces, index, &Interface::index);
  return it == interfaces.end() ? "interface " + std::to_string(index.value()) : it->name;
}

}  // namespace

bool Route::is_default() const {
  const bool v4 = target.address.is_v4();
  return target.length <= (v4 ? kV4Offset : 0) + kDefaultBitsMax;
}

std::optional<RangeClash> find_clash(const Prefix& wanted, std::span<const Interface> interfaces,
                                     std::span<const InterfaceAddress> addresses,
                                     std::span<const Route> routes, InterfaceIndex except) {
  for (const InterfaceAddress& a : addresses) {
    // Counts even if the interface's own range is wider: its neighbours may have addresses in ours.
    if (a.index != except && wanted.contains(a.address)) {
      return RangeClash{Prefix::make(a.address, a.length), name_of(a.index, interfaces)};
    }
  }
  for (const Route& r : routes) {
    if (!r.unicast || r.index == except || r.target.length < wanted.length) continue;
    if (wanted.contains(r.target.address))
      return RangeClash{r.target, name_of(r.index, interfaces)};
  }
  return std::nullopt;
}

}  // namespace ginnel::io
