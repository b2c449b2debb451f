#include "proto/path/nat64.h"

#include <algorithm>

namespace ginnel::path {
namespace {

// RFC 7050 section 2.2.
constexpr std::array kWellKnownIpv4{Address::v4(192, 0, 0, 170), Address::v4(192, 0, 0, 171)};
// RFC 6052 section 2.2.
constexpr std::array<std::uint8_t, 6> kNat64PrefixLengths{96, 64, 56, 48, 40, 32};
constexpr std::size_t kReservedOctet = 8;

// Returns the position of the IPv4 address's octet `i`.
std::size_t embedded_offset(const Prefix& prefix, std::size_t i) {
  const std::size_t first = prefix.length / 8u;
  return first + i + (first <= kReservedOctet && first + i >= kReservedOctet ? 1 : 0);
}

Address embed_ipv4(const Prefix& prefix, const Address& v4) {
  Address out = prefix.address;
  for (std::size_t i = 0; i < 4; ++i) out.bytes[embedded_offset(prefix, i)] = v4.bytes[12 + i];
  return out;
}

// Requires an all-zero suffix, so that a prefix containing a well-known address is not ambiguous.
std::optional<Prefix> find_nat64_prefix(const Address& synthesized) {
  if (synthesized.is_v4()) return std::nullopt;
  for (const std::uint8_t length : kNat64PrefixLengths) {
    const Prefix prefix = Prefix::make(synthesized, length);
    for (const Address& v4 : kWellKnownIpv4) {
      if (embed_ipv4(prefix, v4) == synthesized) return prefix;
    }
  }
  return std::nullopt;
}

}  // namespace

Nat64 Nat64::discover(const std::vector<Endpoint>& resolved) {
  Nat64 out;
  for (const Endpoint& endpoint : resolved) {
    const auto prefix = find_nat64_prefix(endpoint.address);
    if (!prefix || std::ranges::count(out.prefixes_, *prefix) > 0) continue;
    if (out.prefixes_.size() < kPrefixesMax) out.prefixes_.push_back(*prefix);
  }
  return out;
}

std::vector<Endpoint> Nat64::expand(const std::vector<Endpoint>& endpoints) const {
  std::vector<Endpoint> out;
  for (const Prefix& prefix : prefixes_) {
    for (const auto& [address, port] : endpoints) {
      if (!address.is_v4() || address.is_private() || address.is_loopback()) continue;
      const Endpoint translated{embed_ipv4(prefix, address), port};
      if (std::ranges::count(endpoints, translated) == 0) out.push_back(translated);
    }
  }
  out.insert(out.end(), endpoints.begin(), endpoints.end());
  return out;
}

Endpoint Nat64::original(const Endpoint& endpoint) const {
  for (const Prefix& prefix : prefixes_) {
    if (!prefix.contains(endpoint.address)) continue;
    const auto octet = [&](std::size_t i) {
      return endpoint.address.bytes[embedded_offset(prefix, i)];
    };
    return {Address::v4(octet(0), octet(1), octet(2), octet(3)), endpoint.port};
  }
  return endpoint;
}

}  // namespace ginnel::path
