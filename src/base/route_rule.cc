#include "base/route_rule.h"

namespace ginnel {
namespace {

constexpr std::string_view kNoMasquerade = " no-masquerade";
constexpr std::string_view kVia = " via ";
constexpr std::string_view kAnySubnet = "any";
constexpr int kSubnetBitsMin = 8;

}  // namespace

bool covers(const Prefix& outer, const Prefix& inner) {
  return outer.address.is_v4() == inner.address.is_v4() && outer.length <= inner.length &&
         outer.contains(inner.address);
}

std::optional<Prefix> longest_match(const std::vector<Prefix>& ranges, const Address& address) {
  std::optional<Prefix> out;
  for (const Prefix& range : ranges) {
    if (covers(range, Prefix::host(address)) && (!out || range.length > out->length)) out = range;
  }
  return out;
}

bool is_routable(const Prefix& range) {
  if (is_exit(range)) return true;
  const Address& first = range.address;
  const int bits = range.length - (first.is_v4() ? kAllIpv4.length : 0);
  return bits >= kSubnetBitsMin && first.wire()[0] != std::byte{0} && !first.is_loopback() &&
         !first.is_link_local() && !first.is_multicast_or_broadcast();
}

bool is_selector(std::string_view text) {
  return !text.empty() && text.front() != '=' &&
         std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

bool has_tag(const NodeTags& tags, std::string_view selector) {
  return std::ranges::any_of(
      tags, [&](const auto& tag) { return selector == tag.first + "=" + tag.second; });
}

std::optional<AdvertisedRoute> AdvertisedRoute::parse(std::string_view text) {
  const bool no_masquerade = text.ends_with(kNoMasquerade);
  if (no_masquerade) text.remove_suffix(kNoMasquerade.size());
  const auto parsed = Prefix::parse(text);
  if (!parsed || !is_routable(*parsed)) return std::nullopt;
  return AdvertisedRoute{*parsed, !no_masquerade};
}

std::string AdvertisedRoute::text() const {
  return range.text() + std::string(masquerade ? "" : kNoMasquerade);
}

std::optional<RouteScope> RouteScope::parse(std::string_view text) {
  const RouteScope out{Prefix::parse(text)};
  const bool is_valid = out.range ? is_routable(*out.range) : text == kAnySubnet;
  return is_valid ? std::optional(out) : std::nullopt;
}

std::string RouteScope::text() const { return range ? range->text() : std::string(kAnySubnet); }

bool RouteScope::contains(const Prefix& route) const {
  if (range && is_exit(*range)) return is_exit(route);
  return !is_exit(route) && (!range || covers(*range, route));
}

bool RouteScope::overlaps(const Prefix& route) const {
  return contains(route) || (range && RouteScope{route}.contains(*range));
}

std::optional<AcceptRule> AcceptRule::parse(std::string_view text) {
  const std::size_t pos = text.find(kVia);
  if (pos == std::string_view::npos) return std::nullopt;
  const auto scope = RouteScope::parse(text.substr(0, pos));
  const std::string_view router = text.substr(pos + kVia.size());
  if (!scope || !is_selector(router)) return std::nullopt;
  return AcceptRule{scope->range, std::string(router)};
}

std::string AcceptRule::text() const { return RouteScope{range}.text() + std::string(kVia) + via; }

bool AcceptRule::applies_to(const Prefix& advertised) const {
  const auto refuses = [&](const RouteScope& scope) { return scope.overlaps(advertised); };
  return RouteScope{range}.contains(advertised) && std::ranges::none_of(refused, refuses);
}

std::vector<AcceptRule> without_advertised(std::vector<AcceptRule> rules,
                                           const std::vector<Prefix>& advertised) {
  for (const Prefix& own : advertised) {
    std::erase_if(rules, [&](const AcceptRule& rule) {
      return rule.range && RouteScope{own}.contains(*rule.range);
    });
  }
  return rules;
}

std::vector<AcceptRule> merge_accept_rules(const std::vector<AcceptRule>& local,
                                           const std::vector<AcceptRule>& assigned,
                                           const std::vector<RouteScope>& refused) {
  std::vector<AcceptRule> out = local;
  for (const AcceptRule& rule : assigned) {
    const auto overrides = [&](const AcceptRule& own) {
      return own.range == rule.range ||
             (own.range && rule.range && RouteScope{own.range}.contains(*rule.range));
    };
    const auto refuses = [&](const RouteScope& scope) {
      return rule.range && scope.contains(*rule.range);
    };
    if (std::ranges::none_of(local, overrides) && std::ranges::none_of(refused, refuses))
      out.push_back({rule.range, rule.via, refused});
  }
  return out;
}

}  // namespace ginnel
