#include "proto/acl/rule.h"

#include <algorithm>
#include <charconv>

#include "proto/wire/fields.h"
#include "proto/wire/files_channel.h"
#include "proto/wire/kcp_stream.h"
#include "proto/wire/lock.h"
#include "proto/wire/port_stream.h"

namespace ginnel::acl {
namespace {

struct NamedKind {
  Service::Kind kind;
  const char* prefix;
  std::size_t bytes_max;
};
constexpr NamedKind kNamedKinds[] = {{Service::Kind::kChannel, "channel/", wire::kChannelBytesMax},
                                     {Service::Kind::kEvent, "event/", kSelectorBytesMax},
                                     {Service::Kind::kQuery, "query/", kSelectorBytesMax},
                                     {Service::Kind::kMetadata, "metadata/", kSelectorBytesMax},
                                     {Service::Kind::kLock, "lock/", wire::kLockNameBytesMax},
                                     {Service::Kind::kKv, "kv/", kSelectorBytesMax},
                                     {Service::Kind::kKvRead, "kv-read/", kSelectorBytesMax}};

constexpr std::uint16_t kLastPort = 65'535;

template <class Number>
std::optional<Number> parse_number(std::string_view text) {
  Number out{};
  const char* const end = text.data() + text.size();
  const auto result = std::from_chars(text.data(), end, out);
  return result.ec == std::errc() && result.ptr == end ? std::optional(out) : std::nullopt;
}

std::optional<Service> parse_ports(std::uint8_t protocol, std::string_view text) {
  if (text == "*") return Service{Service::Kind::kIp, protocol, 0, kLastPort};
  const std::size_t dash = text.find('-');
  const auto first = parse_number<std::uint16_t>(text.substr(0, dash));
  const auto last = dash == text.npos ? first : parse_number<std::uint16_t>(text.substr(dash + 1));
  if (!first || !last || *first > *last) return std::nullopt;
  return Service{Service::Kind::kIp, protocol, *first, *last};
}

std::optional<Service> parse_protocol(std::string_view text) {
  const auto number = parse_number<std::uint8_t>(text);
  if (!number) return std::nullopt;
  if (*number == kTcp || *number == kUdp) return parse_ports(*number, "*");
  return Service::ip(*number == kIcmp6 ? kIcmp : *number, 0);
}

std::optional<Service> parse_named(Service::Kind kind, std::string_view name,
                                   std::size_t bytes_max) {
  if (name.empty() || name.size() > bytes_max) return std::nullopt;
  const bool is_prefix = name.ends_with('*');
  if (is_prefix) name.remove_suffix(1);
  return Service{.kind = kind, .resource = std::string(name), .is_prefix = is_prefix};
}

std::string format_ip_service(const Service& service) {
  if (service.protocol == kIcmp) return "icmp";
  if (service.protocol != kTcp && service.protocol != kUdp)
    return "ip/" + std::to_string(service.protocol);
  const std::string name = service.protocol == kTcp ? "tcp/" : "udp/";
  if (service.first_port == 0 && service.last_port == kLastPort) return name + "*";
  const std::string first = name + std::to_string(service.first_port);
  return service.is_concrete() ? first : first + "-" + std::to_string(service.last_port);
}

bool has_tag(const Principal& principal, std::string_view tag) {
  const std::size_t equals = tag.find('=');
  return std::ranges::any_of(principal.tags, [&](const auto& entry) {
    return entry.first == tag.substr(0, equals) && entry.second == tag.substr(equals + 1);
  });
}

// A default route matches only unnamed hosts, so that allowing an exit node does not expose every
// node.
bool is_in_range(const Principal& principal, const Prefix& range) {
  const bool is_default_route = range.length == (range.address.is_v4() ? 96 : 0);
  if (is_default_route && !principal.name.empty()) return false;
  const auto is_inside = [&](const Address& address) {
    return address.is_v4() == range.address.is_v4() && range.contains(address);
  };
  return std::ranges::any_of(principal.addresses, is_inside);
}

}  // namespace

std::string Principal::text() const {
  if (!name.empty()) return name;
  return addresses.empty() ? id.text() : addresses.front().text();
}

std::optional<PrincipalSelector> PrincipalSelector::parse(std::string_view spec) {
  if (spec.size() > kSelectorBytesMax || spec.starts_with('=')) return std::nullopt;
  const std::string original(spec);
  if (spec == "*") return PrincipalSelector{Kind::kAny, original};
  if (spec == "internet") return PrincipalSelector{Kind::kInternet, original};
  if (spec.find('=') != spec.npos) return PrincipalSelector{Kind::kTag, original};
  if (spec.starts_with(kGroupPrefix)) return PrincipalSelector{Kind::kGroup, original};
  // Neither is a valid owner's name, so no earlier policy changes its meaning.
  if (spec == "owner:*") return PrincipalSelector{Kind::kAnyOwner, original};
  if (spec == "owner:@same") return PrincipalSelector{Kind::kSameOwner, original};
  if (spec.starts_with(kOwnerPrefix) && wire::is_valid_owner(spec.substr(kOwnerPrefix.size())))
    return PrincipalSelector{Kind::kOwner, original};
  if (const auto node = Id::parse(spec)) return PrincipalSelector{Kind::kId, original, *node};
  if (const auto prefix = Prefix::parse(spec))
    return PrincipalSelector{Kind::kRange, original, {}, *prefix};
  if (wire::is_valid_name(spec)) return PrincipalSelector{Kind::kName, original};
  return std::nullopt;
}

bool PrincipalSelector::matches(const Principal& principal) const {
  if (kind == Kind::kInternet) return principal.is_internet;
  if (kind == Kind::kTag) return has_tag(principal, text);
  if (kind == Kind::kAnyOwner) return !principal.owner.empty();
  if (kind == Kind::kOwner)
    return principal.owner == std::string_view(text).substr(kOwnerPrefix.size());
  if (kind == Kind::kName) return principal.name == text && principal.holds_name;
  if (kind == Kind::kId) {
    return (!principal.id.is_nil() && principal.id == id) ||
           std::ranges::count(principal.former_ids, id) > 0;
  }
  return kind == Kind::kAny || (kind == Kind::kRange && is_in_range(principal, range));
}

std::optional<Service> Service::parse(std::string_view spec) {
  if (spec.size() > kSelectorBytesMax) return std::nullopt;
  if (spec == "*") return Service{};
  if (spec == "metadata/") return Service{Kind::kMetadata};  // the published value
  if (spec == "icmp") return ip(kIcmp, 0);
  if (spec == "files") return Service{Kind::kFiles};
  const std::string_view rest = spec.substr(spec.find('/') + 1);
  if (spec.starts_with("tcp/")) return parse_ports(kTcp, rest);
  if (spec.starts_with("udp/")) return parse_ports(kUdp, rest);
  if (spec.starts_with("ip/")) return parse_protocol(rest);
  for (const NamedKind& named : kNamedKinds) {
    if (spec.starts_with(named.prefix)) return parse_named(named.kind, rest, named.bytes_max);
  }
  return std::nullopt;
}

Service Service::messages(std::string_view name) {
  return {.kind = Kind::kChannel, .resource = std::string(name)};
}

Service Service::stream(std::string_view name) {
  if (name == wire::kFilesChannel) return {Kind::kFiles};
  const auto channel = wire::PortChannel::parse(name);
  return channel ? ip(kTcp, channel->port) : messages(name);
}

bool Service::is_concrete() const {
  return kind != Kind::kAny && !is_prefix && first_port == last_port;
}

bool Service::covers(const Service& service) const {
  if (kind == Kind::kAny) return true;
  if (kind != service.kind && !(kind == Kind::kKv && service.kind == Kind::kKvRead)) return false;
  if (is_prefix) return service.resource.starts_with(resource);
  return !service.is_prefix && protocol == service.protocol && first_port <= service.first_port &&
         service.last_port <= last_port && resource == service.resource;
}

std::string Service::text() const {
  if (kind == Kind::kAny) return "*";
  if (kind == Kind::kFiles) return "files";
  if (kind == Kind::kIp) return format_ip_service(*this);
  return std::ranges::find(kNamedKinds, kind, &NamedKind::kind)->prefix + resource +
         (is_prefix ? "*" : "");
}

bool any_matches(const std::vector<PrincipalSelector>& selectors, const Principal& principal) {
  return std::ranges::any_of(
      selectors, [&](const PrincipalSelector& selector) { return selector.matches(principal); });
}

bool has_kind(const std::vector<PrincipalSelector>& selectors, PrincipalSelector::Kind kind) {
  return std::ranges::count(selectors, kind, &PrincipalSelector::kind) > 0;
}

bool Rule::connects(const Principal& source, const Principal& destination) const {
  if (!any_matches(from, source)) return false;
  return any_matches(to, destination) ||
         (is_to_same_owner() && source.has_same_owner_as(destination));
}

bool Rule::covers(const Service& service) const {
  return std::ranges::any_of(what, [&](const Service& spec) { return spec.covers(service); });
}

}  // namespace ginnel::acl
