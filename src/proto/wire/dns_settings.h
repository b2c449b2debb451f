// The network's custom DNS records, aliases and split domains.
//
//   settings      records, aliases, split
//   records       count u16le; each: name text8, count u8, addresses of 16 bytes
//   aliases       count u16le; each: name text8, target text8
//   split         count u16le; each: domain text8, count u8, endpoints
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/address.h"
#include "crypto/keys.h"
#include "proto/wire/control_message.h"

namespace ginnel::wire {

// Names are lowercase, without a trailing dot. In DNS records and aliases, a name without dots is
// relative to the network's domain, and "*.DOMAIN" is a wildcard.
struct DnsSettings {
  static constexpr std::size_t kBytesMax = std::size_t{32} << 10;
  static constexpr std::size_t kAddressesMax = 32;  // per DNS record
  static constexpr std::size_t kResolversMax = 3;   // per split domain
  // Split domains and absolute names together. Each takes a routing domain in the host's resolver.
  static constexpr std::size_t kDomainsMax = 120;

  template <class T>
  using ByName = std::map<std::string, T, std::less<>>;

  ByName<std::vector<Address>> records{};
  ByName<std::string> aliases{};          // the target is a member, a DNS record or an ACL tag
  ByName<std::vector<Endpoint>> split{};  // resolvers, in order of preference

  // Describes the first violated constraint. Empty if the settings are valid.
  std::string problem() const;
  bool has_wildcards() const;
  // A *service* is an alias whose target is an ACL tag. Returns the tag if `name` is a key of
  // `aliases` and a service, and otherwise an empty string.
  std::string_view service_tag(std::string_view name) const;
  std::set<std::string> service_tags() const;
  // The wildcard DNS record or alias that answers for the full name `name`, as in RFC 4592.
  // Empty if there is none, which includes all names that have an entry of their own.
  std::string wildcard_for(std::string_view name) const;
  friend bool operator==(const DnsSettings&, const DnsSettings&) = default;
};

inline bool is_absolute_name(std::string_view name) { return name.find('.') != name.npos; }
inline bool is_wildcard(std::string_view name) { return name.starts_with("*."); }
// Returns true if the target of an alias is KEY=VALUE, which keeps its case.
inline bool is_tag_target(std::string_view target) { return target.find('=') != target.npos; }
// Removes the first label. Empty if there is no other.
std::string_view parent_domain(std::string_view name);
// Returns true if `name` is `domain` or lies below it.
bool is_in_domain(std::string_view name, std::string_view domain);
// Converts to lowercase and removes a trailing dot.
std::string canonical_dns_name(std::string_view name);

// Errors: kBadField (names that are not in ascending order, or any DnsSettings::problem()).
Result<DnsSettings, Drop> parse_dns_settings(ConstBytes body);
void encode(const DnsSettings& message, Writer& w);

}  // namespace ginnel::wire
