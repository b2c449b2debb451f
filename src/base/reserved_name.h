#pragma once
#include <algorithm>
#include <array>
#include <string_view>

namespace ginnel {

/// Returns true for host names with a special meaning: localhost (RFC 6761 section 6.3), proxy and
/// tunnel discovery, service labels (RFC 2782), and the usual entries of /etc/hosts.
inline bool is_reserved_name(std::string_view name) {
  constexpr std::array<std::string_view, 9> kReserved = {
      "localhost",     "localdomain",  "local",    "wpad",         "isatap",
      "ip6-localhost", "ip6-loopback", "loopback", "broadcasthost"};
  const std::string_view first = name.substr(0, name.find('.'));
  return name.starts_with('_') || std::ranges::count(kReserved, first) > 0 ||
         name.ends_with(".localhost");
}

}  // namespace ginnel
