#include "io/network_state.h"

#include <algorithm>

namespace ginnel::io {
namespace {

std::string interface_name(InterfaceIndex index, std::span<const Interface> interfaces) {
  const auto it = std::ranges::find(interfaces, index, &Interface::index);
  return it == interfaces.end() ? "interface " + std::to_string(index.value()) : it->name;
}

}  // namespace

bool Route::is_default() const {
  const bool v4 = target.address.is_v4();
  return target.length <= (v4 ? kV4Offset : 0) + kDefaultBitsMax;
}

bool matches_interface(std::span<const std::string> patterns, std::string_view name) {
  return std::ranges::any_of(patterns, [&](std::string_view pattern) {
    if (!pattern.ends_with('*')) return name == pattern;
    return name.starts_with(pattern.substr(0, pattern.size() - 1));
  });
}

std::optional<RangeConflict> find_range_conflict(const Prefix& overlay,
                                                 std::span<const Interface> interfaces,
                                                 std::span<const InterfaceAddress> addresses,
                                                 std::span<const Route> routes,
                                                 InterfaceIndex except) {
  for (const InterfaceAddress& a : addresses) {
    // A local address inside the overlay range is a conflict even if its on-link prefix is wider,
    // because neighbors may have addresses in our range.
    if (a.index != except && overlay.contains(a.address)) {
      return RangeConflict{Prefix::make(a.address, a.length), interface_name(a.index, interfaces)};
    }
  }
  for (const Route& r : routes) {
    if (!r.is_unicast() || r.index == except || r.target.length < overlay.length) continue;
    const auto link = std::ranges::find(interfaces, r.index, &Interface::index);
    if (r.dynamic && (link == interfaces.end() || !link->tunnel)) continue;
    if (overlay.contains(r.target.address))
      return RangeConflict{r.target, interface_name(r.index, interfaces)};
  }
  return std::nullopt;
}

}  // namespace ginnel::io
