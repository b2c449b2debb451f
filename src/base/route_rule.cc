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

bool selects(std::string_view selector, std::string_view name, const NodeTags& tags) {
  return selector == name || std::ranges::any_of(tags, [&](const auto& tag) {
           return selector == tag.first + "=" + tag.second;
         });
}

std::optional<OwnRoute> OwnRoute::parse(std::string_view text) {
  const bool keeps_source = text.ends_with(kNoMasquerade);
  if (keeps_source) text.remove_suffix(kNoMasquerade.size());
  const auto parsed = Prefix::parse(text);
  if (!parsed || !is_routable(*parsed)) return std::nullopt;
  return OwnRoute{*parsed, !keeps_source};
}

std::string OwnRoute::text() const {
  return range.text() + std::string(masquerade ? "" : kNoMasquerade);
}

std::optional<AcceptRule> AcceptRule::parse(std::string_view text) {
  const std::size_t at = text.find(kVia);
  if (at == std::string_view::npos) return std::nullopt;
  const std::string_view what = text.substr(0, at);
  const AcceptRule out{Prefix::parse(what), std::string(text.substr(at + kVia.size()))};
  const bool has_range = out.range ? is_routable(*out.range) : what == kAnySubnet;
  return has_range && is_selector(out.via) ? std::optional(out) : std::nullopt;
}

std::string AcceptRule::text() const {
  return (range ? range->text() : std::string(kAnySubnet)) + std::string(kVia) + via;
}

bool AcceptRule::applies_to(const Prefix& offered) const {
  if (is_exit(offered) || is_for_exit()) return is_exit(offered) && is_for_exit();
  return !range || covers(*range, offered);
}

}  // namespace ginnel
