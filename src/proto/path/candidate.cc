#include "proto/path/candidate.h"

#include <algorithm>

namespace ginnel::path {
namespace {

// UDP amplifiers (chargen, DNS, NTP, SNMP, SSDP, mDNS) and SMTP.
bool is_forbidden_port(std::uint16_t port) {
  constexpr std::array<std::uint16_t, 8> kForbidden = {0, 19, 25, 53, 123, 161, 1900, 5353};
  return std::ranges::find(kForbidden, port) != kForbidden.end();
}

bool in_any(const std::vector<Prefix>& prefixes, const Address& address) {
  return std::ranges::any_of(prefixes, [&](const Prefix& p) { return p.contains(address); });
}

// ::/96 (IPv4-compatible, deprecated by RFC 4291 section 2.5.5.1) and 64:ff9b::/96 (RFC 6052): both
// would reach an IPv4 address that was not checked as one.
bool embeds_ipv4(const Address& address) {
  constexpr std::array<std::uint8_t, 12> kCompatible{};
  constexpr std::array<std::uint8_t, 12> kTranslated = {0x00, 0x64, 0xff, 0x9b};
  const auto starts_with = [&](const std::array<std::uint8_t, 12>& bytes) {
    return std::ranges::equal(bytes, std::span(address.bytes).first<12>());
  };
  return starts_with(kCompatible) || starts_with(kTranslated);
}

// 0.0.0.0/8 and 240.0.0.0/4 (RFC 6890).
bool is_reserved_v4(const Address& address) {
  const std::uint32_t top = address.v4_value() >> 24;
  return address.is_v4() && (top == 0 || top >= 240);
}

bool is_subnet_broadcast(const std::vector<Prefix>& subnets, const Address& address) {
  return std::ranges::any_of(subnets, [&](const Prefix& p) {
    if (!address.is_v4() || p.length >= 127 || p.length < 96 || !p.contains(address)) return false;
    const std::uint32_t host_bits = (std::uint32_t{1} << (128 - p.length)) - 1;
    return (address.v4_value() & host_bits) == host_bits;
  });
}

}  // namespace

bool CandidateFilter::is_exempt(const Endpoint& endpoint) const {
  return std::ranges::count(exempt_, endpoint) > 0;
}

bool CandidateFilter::is_local(const Address& address) const { return in_any(subnets_, address); }

bool CandidateFilter::is_in_overlay(const Address& address) const {
  return tunnels_.contains(address) || (in_any(overlay_, address) && !is_local(address));
}

bool CandidateFilter::acceptable(const Endpoint& endpoint) const {
  const Address& address = endpoint.address;
  if (is_exempt(endpoint)) return true;
  if (is_forbidden_port(endpoint.port)) return false;
  if (address.is_unspecified() || address.is_multicast_or_broadcast()) return false;
  if (address.is_loopback() && !is_local(address)) return false;
  if (address.is_link_local() || is_reserved_v4(address)) return false;
  if (!address.is_v4() && !address.is_loopback() && embeds_ipv4(address)) return false;
  if (is_in_overlay(address) || is_subnet_broadcast(subnets_, address)) return false;
  // A peer must not be able to hide a third node by reporting its endpoint as ours.
  return std::ranges::none_of(local_candidates_, [&](const Candidate& c) {
    return c.endpoint == endpoint && c.kind != CandidateKind::kPeerReflexive;
  });
}

std::vector<Candidate> CandidateFilter::accept(const std::vector<Candidate>& candidates) const {
  std::vector<Candidate> out;
  for (const Candidate& candidate : candidates) {
    if (!may_probe(candidate.endpoint)) continue;
    const auto existing = std::ranges::find(out, candidate.endpoint, &Candidate::endpoint);
    if (existing != out.end()) {
      existing->kind = std::max(existing->kind, candidate.kind);
    } else if (out.size() < kCandidatesMax) {
      out.push_back(candidate);
    }
  }
  return out;
}

PathKind direct_kind(CandidateKind kind, const Endpoint& endpoint, const CandidateFilter& filter) {
  if (filter.is_local(endpoint.address)) return PathKind::kLan;
  switch (kind) {
    case CandidateKind::kMapped:
    case CandidateKind::kPublic:
    case CandidateKind::kHost: return PathKind::kDirect;  // routed, but not on our subnet
    case CandidateKind::kServerReflexive:
    case CandidateKind::kPeerReflexive: break;
  }
  return PathKind::kPunched;
}

}  // namespace ginnel::path
