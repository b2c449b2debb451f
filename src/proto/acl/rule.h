// ACL rules: which principals may access which services on which destinations. The parsers are safe
// on arbitrary input.
#pragma once
#include <ginnel/id.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/address.h"

namespace ginnel::acl {

inline constexpr std::size_t kRulesMax = 256;
inline constexpr std::size_t kSelectorBytesMax = 255;
inline constexpr std::string_view kGroupPrefix = "group:";
inline constexpr std::string_view kOwnerPrefix = "owner:";
inline constexpr const char* kMisplacedSameOwner =
    "owner:@same can be used only in the `to` of a rule, as in from = [\"*\"], to = "
    "[\"owner:@same\"]";

// IP protocol numbers. In rules, kIcmp also covers ICMPv6.
inline constexpr std::uint8_t kIcmp = 1;
inline constexpr std::uint8_t kTcp = 6;
inline constexpr std::uint8_t kUdp = 17;
inline constexpr std::uint8_t kIcmp6 = 58;

using Tags = std::vector<std::pair<std::string, std::string>>;

// A source or destination: a node, a WireGuard client, or a bare address.
struct Principal {
  Id id{};             // nil unless it is a node
  std::string name{};  // empty for subnet and internet hosts
  Tags tags{};
  std::vector<Address> addresses{};
  bool uses_our_dns = false;     // a WireGuard client of this node
  bool is_internet = false;      // see HostRanges::is_internet()
  std::vector<Id> former_ids{};  // of the nodes that it replaced
  bool holds_name = true;        // otherwise no selector matches it; see NameResolver::holder_of()
  std::string owner{};           // empty for nobody

  // A sample (RFC 5737) that both "internet" and 0.0.0.0/0 match.
  static Principal internet_host() {
    return {.addresses = {Address::v4(192, 0, 2, 1)}, .is_internet = true};
  }
  bool has_same_owner_as(const Principal& other) const {
    return !owner.empty() && owner == other.owner;
  }
  // Returns the name, or the address if there is none.
  std::string text() const;
  friend bool operator==(const Principal&, const Principal&) = default;
};

// An entry of `from` or `to`: "*", "role=db", "alice", an Id, "192.168.7.0/24", "internet",
// "owner:ann", "owner:*" or "group:staff". A group matches nothing until NetworkPolicy::expand()
// has replaced it. "owner:@same" depends on both ends, so only Rule::connects() evaluates it.
struct PrincipalSelector {
  enum class Kind : std::uint8_t {
    kAny,
    kTag,
    kName,
    kId,
    kRange,
    kInternet,
    kGroup,
    kOwner,
    kAnyOwner,
    kSameOwner
  };
  Kind kind = Kind::kAny;
  std::string text;  // original spelling
  Id id{};
  Prefix range{};

  static std::optional<PrincipalSelector> parse(std::string_view spec);
  bool matches(const Principal& principal) const;
  bool is_for_members() const {
    return kind == Kind::kTag || kind == Kind::kName || kind == Kind::kId || kind == Kind::kOwner ||
           kind == Kind::kAnyOwner;
  }
  friend bool operator==(const PrincipalSelector& a, const PrincipalSelector& b) {
    return a.text == b.text;
  }
};

// An entry of `what`: "*", "tcp/5432", "udp/6000-6100", "tcp/*", "icmp", "ip/47", "channel/jobs",
// "channel/jobs.*", "files", "event/NAME", "query/NAME", "metadata/KEY", "kv/KEY", "kv-read/KEY" or
// "lock/NAME". The last six also take a prefix followed by "*". Also describes a concrete access to
// one port, channel, key or lock.
struct Service {
  enum class Kind : std::uint8_t {
    kAny,
    kIp,
    kChannel,
    kFiles,
    kEvent,
    kQuery,
    kMetadata,
    kLock,
    kKv,
    kKvRead
  };
  Kind kind = Kind::kAny;
  std::uint8_t protocol = 0;
  std::uint16_t first_port = 0;  // both are 0 for a protocol without ports
  std::uint16_t last_port = 0;
  std::string resource{};  // the name of a channel, key or lock
  bool is_prefix = false;  // covers every name that starts with `resource`

  static std::optional<Service> parse(std::string_view spec);
  static Service ip(std::uint8_t number, std::uint16_t port) {
    return {Kind::kIp, number, port, port};
  }
  // Messages, datagrams and requests.
  static Service messages(std::string_view name);
  // The streams of `ginnel send` are "files", and those of `ginnel forward` are "tcp/PORT".
  static Service stream(std::string_view name);

  // Returns true for state that belongs to the whole network instead of one destination. Only
  // network rules with `to = ["*"]` apply to it, so that all nodes reach the same decision.
  bool is_network_wide() const { return kind >= Kind::kMetadata; }
  bool is_concrete() const;
  bool covers(const Service& service) const;
  std::string text() const;
  friend bool operator==(const Service&, const Service&) = default;
};

bool any_matches(const std::vector<PrincipalSelector>& selectors, const Principal& principal);
bool has_kind(const std::vector<PrincipalSelector>& selectors, PrincipalSelector::Kind kind);

struct Rule {
  std::vector<PrincipalSelector> from;
  std::vector<PrincipalSelector> to;
  std::vector<Service> what;

  bool connects(const Principal& source, const Principal& destination) const;
  bool is_to_same_owner() const { return has_kind(to, PrincipalSelector::Kind::kSameOwner); }
  // Returns true if `from` or `to` refers to this node name.
  bool has_name(std::string_view name) const {
    const auto is_named = [&](const PrincipalSelector& selector) {
      return selector.kind == PrincipalSelector::Kind::kName && selector.text == name;
    };
    return std::ranges::any_of(from, is_named) || std::ranges::any_of(to, is_named);
  }
  bool covers(const Service& service) const;
  bool is_to_everyone() const { return has_kind(to, PrincipalSelector::Kind::kAny); }
  bool allows(const Principal& source, const Principal& destination, const Service& service) const {
    if (service.is_network_wide() && !is_to_everyone()) return false;
    return covers(service) && connects(source, destination);
  }
  friend bool operator==(const Rule&, const Rule&) = default;
};

// An empty set allows everything.
using Rules = std::vector<Rule>;

}  // namespace ginnel::acl
