// Reaches IPv4 endpoints from an IPv6-only network: discovers the NAT64 prefixes (RFC 7050) and
// embeds IPv4 addresses in them (RFC 6052). A default-constructed object translates nothing.
#pragma once
#include <vector>

#include "base/address.h"

namespace ginnel::path {

class Nat64 {
 public:
  // This name has only A records, so any AAAA record comes from DNS64. The port is arbitrary.
  static constexpr std::string_view kDiscoveryHostPort = "ipv4only.arpa:1";
  // Further prefixes are ignored.
  static constexpr std::size_t kPrefixesMax = 3;

  // `resolved` holds the endpoints of kDiscoveryHostPort.
  static Nat64 discover(const std::vector<Endpoint>& resolved);

  // Returns the translations of the public IPv4 `endpoints`, followed by `endpoints`.
  std::vector<Endpoint> expand(const std::vector<Endpoint>& endpoints) const;
  // Reverses a translation. Returns other endpoints unchanged.
  Endpoint original(const Endpoint& endpoint) const;

  friend bool operator==(const Nat64&, const Nat64&) = default;

 private:
  std::vector<Prefix> prefixes_;
};

}  // namespace ginnel::path
