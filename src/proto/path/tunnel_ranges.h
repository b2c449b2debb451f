// Describes how this host routes an address: through a tunnel or VPN, where a path could create a
// routing loop, by another specific route, or by the default route.
#pragma once
#include <vector>

#include "base/prefix_set.h"

namespace ginnel::path {

struct RoutedRange {
  Prefix range;
  bool tunnel = false;  // false excludes the range
  friend bool operator==(const RoutedRange&, const RoutedRange&) = default;
};

struct UnderlayRoutes {
  PrefixSet specific;  // on-link, or covered by a route other than the default
  // Whether the default route leads to private addresses from a private source address.
  bool has_private_source_v4 = true;
  bool has_private_source_v6 = true;
  friend bool operator==(const UnderlayRoutes&, const UnderlayRoutes&) = default;
};

class TunnelRanges {
 public:
  // Further ranges are ignored.
  static constexpr std::size_t kRangesMax = 1024;

  TunnelRanges() = default;
  explicit TunnelRanges(std::vector<RoutedRange> ranges, UnderlayRoutes routes = {});
  bool contains(const Address& address) const;
  bool has_specific_route(const Address& address) const {
    return routes_.specific.contains(address);
  }
  // Returns false for a private address that would be sent to the internet, which hosting providers
  // treat as scanning.
  bool may_probe(const Address& address) const;
  friend bool operator==(const TunnelRanges&, const TunnelRanges&) = default;

 private:
  std::vector<RoutedRange> ranges_;  // longest first; tunnels win ties
  UnderlayRoutes routes_;
};

}  // namespace ginnel::path
