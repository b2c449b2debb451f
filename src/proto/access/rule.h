// An access rule: who may use what at whom (docs/guides/access-rules.md).
//
//   Rule rule{{*Who::parse("role=ops")}, {*Who::parse("role=db")}, {*What::parse("tcp/5432")}};
//   rule.allows(alice, db, What::ip(kTcp, 5432));
//
// Values. The parsers take any text.
#pragma once
#include <ginnel/id.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/address.h"

namespace ginnel::access {

// A set with more rules, or a longer word, is refused.
inline constexpr std::size_t kRulesMax = 256;
inline constexpr std::size_t kWordBytesMax = 255;

// Protocol numbers of IP. Rules use kIcmp for ICMPv6, too.
inline constexpr std::uint8_t kIcmp = 1;
inline constexpr std::uint8_t kTcp = 6;
inline constexpr std::uint8_t kUdp = 17;
inline constexpr std::uint8_t kIcmp6 = 58;

using Tags = std::vector<std::pair<std::string, std::string>>;

// One end of the traffic: a node, a stock WireGuard peer, or a host that has only an address.
struct Party {
  Id id{};             // nil: it is no node
  std::string name{};  // empty: a host in a subnet or on the internet
  Tags tags{};
  std::vector<Address> addresses{};
  bool uses_our_dns = false;  // a stock peer that this node lets in
  // Of the peer that lets it in and has chosen its addresses: a range must have that peer, too.
  std::vector<Address> sponsor{};

  static Party host(const Address& address) { return {.addresses = {address}}; }
  // For people: the name, else the address.
  std::string text() const;
  friend bool operator==(const Party&, const Party&) = default;
};

// A word of `from` or `to`: "*", "role=db", "alice", an Id, "192.168.7.0/24".
struct Who {
  enum class Kind : std::uint8_t { kAnybody, kTag, kName, kId, kRange };
  Kind kind = Kind::kAnybody;
  std::string text;  // as it was written
  Id id{};
  Prefix range{};

  static std::optional<Who> parse(std::string_view word);
  bool matches(const Party& party) const;
  friend bool operator==(const Who&, const Who&) = default;
};

// A word of `what`: "*", "tcp/5432", "udp/6000-6100", "tcp/*", "icmp", "ip/47", "channel/jobs",
// "channel/jobs.*", "files". It also describes one use, which has one port or one channel.
struct What {
  enum class Kind : std::uint8_t { kAnything, kIp, kChannel, kChannelPrefix, kFiles };
  Kind kind = Kind::kAnything;
  std::uint8_t protocol = 0;
  std::uint16_t first_port = 0;  // both are 0 for a protocol without ports
  std::uint16_t last_port = 0;
  std::string channel{};

  static std::optional<What> parse(std::string_view word);
  static What ip(std::uint8_t number, std::uint16_t port) {
    return {Kind::kIp, number, port, port};
  }
  // Messages, datagrams and requests.
  static What messages(std::string_view name);
  // The streams of `ginnel send` are "files", and those of `ginnel forward` are "tcp/PORT".
  static What stream(std::string_view name);

  bool is_one_use() const;
  bool covers(const What& use) const;
  std::string text() const;
  friend bool operator==(const What&, const What&) = default;
};

bool any_matches(const std::vector<Who>& words, const Party& party);

struct Rule {
  std::vector<Who> from;
  std::vector<Who> to;
  std::vector<What> what;

  bool connects(const Party& source, const Party& destination) const {
    return any_matches(from, source) && any_matches(to, destination);
  }
  // True: `from` or `to` has this name of a node.
  bool has_name(std::string_view name) const {
    const auto is_it = [&](const Who& who) {
      return who.kind == Who::Kind::kName && who.text == name;
    };
    return std::ranges::any_of(from, is_it) || std::ranges::any_of(to, is_it);
  }
  bool covers(const What& use) const;
  bool allows(const Party& source, const Party& destination, const What& use) const {
    return covers(use) && connects(source, destination);
  }
  friend bool operator==(const Rule&, const Rule&) = default;
};

// Empty: everything is allowed.
using Rules = std::vector<Rule>;

}  // namespace ginnel::access
