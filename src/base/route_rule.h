// Parses and formats entries of `routes.advertise`, `routes.accept` and `routes.refuse`.
//
//   AdvertisedRoute::parse("192.168.7.0/24");      // or "192.168.7.0/24 no-masquerade"
//   AcceptRule::parse("192.168.7.0/24 via gw-a");  // or "any via role=router"
#pragma once
#include <algorithm>
#include <vector>

#include "base/address.h"

namespace ginnel {

// Limit per node.
inline constexpr std::size_t kAdvertisedRoutesMax = 64;

inline constexpr Prefix kAllIpv4{Address::v4(0), 96};
inline constexpr Prefix kAllIpv6{Address{}, 0};

// True for 0.0.0.0/0 and ::/0, the routes of an exit node.
inline bool is_exit(const Prefix& range) { return range == kAllIpv4 || range == kAllIpv6; }
// Returns true if both have the same family and `outer` contains all of `inner`.
bool covers(const Prefix& outer, const Prefix& inner);
inline bool any_covers(const std::vector<Prefix>& outers, const Prefix& inner) {
  return std::ranges::any_of(outers, [&](const Prefix& outer) { return covers(outer, inner); });
}
// Returns the longest of `ranges` that contains `address`, if any does.
std::optional<Prefix> longest_match(const std::vector<Prefix>& ranges, const Address& address);
// Returns true for default routes and for unicast prefixes of length 8 or more. Shorter prefixes
// are rejected, because a few of them could add up to a default route.
bool is_routable(const Prefix& range);

using NodeTags = std::vector<std::pair<std::string, std::string>>;
// A selector is the name of a node, or a tag: "role=router".
bool is_selector(std::string_view text);
bool has_tag(const NodeTags& tags, std::string_view selector);

struct AdvertisedRoute {
  Prefix range;
  bool masquerade = true;  // hosts in the range see the router's address as the source

  static std::optional<AdvertisedRoute> parse(std::string_view text);
  std::string text() const;
  friend bool operator==(const AdvertisedRoute&, const AdvertisedRoute&) = default;
};

// A subnet, "any" for all subnets, or a default route for the exit routes of both families.
struct RouteScope {
  std::optional<Prefix> range;

  static std::optional<RouteScope> parse(std::string_view text);
  std::string text() const;
  bool contains(const Prefix& route) const;
  bool overlaps(const Prefix& route) const;
  friend bool operator==(const RouteScope&, const RouteScope&) = default;
};

struct AcceptRule {
  std::optional<Prefix> range;        // nullopt matches any subnet
  std::string via;                    // a selector
  std::vector<RouteScope> refused{};  // routes that overlap these are exempt

  static std::optional<AcceptRule> parse(std::string_view text);
  std::string text() const;
  bool is_for_exit() const { return range && is_exit(*range); }
  // An exit rule matches only default routes, of either family. Other rules match subnets within
  // `range`.
  bool applies_to(const Prefix& advertised) const;
  friend bool operator==(const AcceptRule&, const AcceptRule&) = default;
};

// Removes the rules for the ranges that a router serves itself. An exit node cannot use another
// one, for either family.
std::vector<AcceptRule> without_advertised(std::vector<AcceptRule> rules,
                                           const std::vector<Prefix>& advertised);

// Adds the rules that the policy has `assigned` to the `local` ones. A local rule overrides those
// within its range. Wider ones stay, since the most specific rule decides on each route. `refused`
// restricts only the assigned rules.
std::vector<AcceptRule> merge_accept_rules(const std::vector<AcceptRule>& local,
                                           const std::vector<AcceptRule>& assigned,
                                           const std::vector<RouteScope>& refused);

}  // namespace ginnel
