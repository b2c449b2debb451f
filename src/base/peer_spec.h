// Parses PEER arguments: an Id, an overlay address (IPv6 optionally bracketed), or a
// case-insensitive name with or without the network's domain.
//
//   PeerSpec::parse("bob.home.ginnel.internal", "home").name   // "bob"
//   PeerSpec::parse("bob.lab.ginnel.internal", "home").name    // unchanged; matches no peer
#pragma once
#include <ginnel/error.h>
#include <ginnel/id.h>
#include <ginnel/types.h>

#include <optional>
#include <string>
#include <string_view>

#include "base/address.h"

namespace ginnel {

// Alias for the current Master. Peer names cannot start with @.
inline constexpr std::string_view kMasterAlias = "@master";
// Alias for any one node that serves the channel. "@any:KEY=VALUE" also requires an ACL tag.
inline constexpr std::string_view kAnyAlias = "@any";

// Returns true for kAnyAlias, with or without a tag, even an invalid one.
constexpr bool is_any_target(std::string_view peer) {
  return peer.starts_with(kAnyAlias) &&
         (peer.size() == kAnyAlias.size() || peer[kAnyAlias.size()] == ':');
}
// Returns what follows the colon of such a target, or an empty string.
constexpr std::string_view tag_of_any_target(std::string_view target) {
  return target.size() > kAnyAlias.size() ? target.substr(kAnyAlias.size() + 1) : "";
}
// Returns a kUsage error if `peer` is such a target, but its tag is not KEY=VALUE.
std::optional<Error> check_any_target(std::string_view peer);

// ASCII case-insensitive comparison (RFC 4343 section 3).
bool is_same_name(std::string_view a, std::string_view b);

// Returns "<network>.ginnel.internal".
std::string network_domain(std::string_view network);

// Returns a kUnknownPeer error for a name outside this network's domain.
Error foreign_domain_error(std::string_view peer, const std::string& network);

struct PeerSpec {
  std::optional<Id> id;
  std::optional<Address> address;
  std::string name;  // lowercase; empty for an Id or address

  // If `network` is empty, only unqualified names can match.
  static PeerSpec parse(std::string_view text, std::string_view network);
  // Registered names contain no dots, so a name in another domain matches no peer.
  bool has_foreign_domain() const { return name.contains('.'); }
  bool matches(const PeerInfo& peer) const;
};

}  // namespace ginnel
