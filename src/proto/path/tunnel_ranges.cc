#include "proto/path/tunnel_ranges.h"

#include <algorithm>
#include <tuple>

namespace ginnel::path {

TunnelRanges::TunnelRanges(std::vector<RoutedRange> ranges, UnderlayRoutes routes)
    : ranges_(std::move(ranges)), routes_(std::move(routes)) {
  if (ranges_.size() > kRangesMax) ranges_.resize(kRangesMax);
  std::ranges::sort(ranges_, [](const RoutedRange& a, const RoutedRange& b) {
    return std::tuple(b.range.length, b.tunnel, a.range) <
           std::tuple(a.range.length, a.tunnel, b.range);
  });
}

bool TunnelRanges::contains(const Address& address) const {
  const auto found = std::ranges::find_if(
      ranges_, [&](const RoutedRange& routed) { return routed.range.contains(address); });
  return found != ranges_.end() && found->tunnel;
}

bool TunnelRanges::may_probe(const Address& address) const {
  if (!address.is_private() || has_specific_route(address)) return true;
  return address.is_v4() ? routes_.has_private_source_v4 : routes_.has_private_source_v6;
}

}  // namespace ginnel::path
