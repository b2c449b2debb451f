// A subscription names a channel or a query, or a prefix followed by `*`.
#pragma once
#include <ginnel/error.h>

#include <algorithm>
#include <format>
#include <optional>
#include <string_view>

namespace ginnel {

// The wildcards of MQTT and NATS are valid in a name, and so would silently match nothing.
inline std::optional<Error> check_wildcards(std::string_view pattern) {
  std::size_t wildcard = pattern.substr(0, pattern.size() - 1).find('*');
  const auto is_separator = [&](std::size_t at) {
    return at >= pattern.size() || pattern[at] == '/' || pattern[at] == '.';
  };
  for (std::size_t at = 0; at < std::min(wildcard, pattern.size()); ++at) {
    const bool is_segment = (at == 0 || is_separator(at - 1)) && is_separator(at + 1);
    if (is_segment && std::string_view("+#>").contains(pattern[at])) wildcard = at;
  }
  if (wildcard == pattern.npos) return std::nullopt;
  return Error{Errc::kUsage,
               std::format("{} would match nothing: the only wildcard is a * at the end", pattern),
               std::format("subscribe to '{}*', and filter by the channel's name",
                           pattern.substr(0, wildcard))};
}

}  // namespace ginnel
