// NAT behavior in RFC 4787 terms, and named presets that match the kernel NATs in
// tests/support/nat.py.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/instant.h"

namespace ginnel::sim {

// When an internal endpoint reuses its external port (RFC 4787 section 4.1).
enum class Mapping : std::uint8_t {
  kNone,                    // no translation: a firewall or a router
  kEndpointIndependent,     // always
  kAddressDependent,        // toward the same remote address
  kAddressAndPortDependent  // toward the same remote address and port
};

// Which remotes may send through a mapping (RFC 4787 section 5).
enum class Filtering : std::uint8_t {
  kEndpointIndependent,     // any
  kAddressDependent,        // previously contacted addresses
  kAddressAndPortDependent  // previously contacted endpoints
};

// RFC 4787 section 4.2.1: which outside port a new mapping gets.
enum class PortAllocation : std::uint8_t { kPreserve, kRandom, kSequential };

// How a port-preserving NAT handles a port that is already in use.
enum class PortConflict : std::uint8_t {
  kAnotherPort,  // pick a random free port
  kPerRemote,    // Linux: share the port unless the remote also matches
  kOverload,     // port overloading: replace the existing mapping
  kReject,       // the packet is dropped
};

// Handling of inbound packets that match no mapping.
enum class Unsolicited : std::uint8_t {
  kDrop,
  // Linux with an accepting INPUT chain: the packet creates or refreshes a conntrack entry for
  // (external port, remote). Until it expires, an internal host that sends from that port to that
  // remote is mapped to a different port.
  kAccept,
};

struct NatConfig {
  Mapping mapping = Mapping::kEndpointIndependent;
  Filtering filtering = Filtering::kAddressAndPortDependent;
  PortAllocation allocation = PortAllocation::kPreserve;
  PortConflict conflict = PortConflict::kAnotherPort;
  Unsolicited unsolicited = Unsolicited::kDrop;
  Nanoseconds timeout = 120s;      // idle timeout
  Nanoseconds stream_timeout{0};   // idle timeout after a reply; 0 uses `timeout`
  Nanoseconds lifetime{0};         // maximum mapping age; 0 for unlimited
  bool inbound_refreshes = false;  // outbound packets always refresh (RFC 4787 REQ-6)
  bool hairpin = false;            // RFC 4787 section 6
  bool blocks_udp = false;
  // IPv6 is never translated, only filtered.
  Filtering v6_filtering = Filtering::kAddressAndPortDependent;
};

enum class NatKind : std::uint8_t {
  kOpen,            // no NAT or firewall
  kFirewall,        // public address behind a stateful firewall
  kFullcone,        // EIM, EIF
  kRestricted,      // EIM, ADF
  kPortrestricted,  // Linux masquerade: EIM as long as no port clashes, APDF
  kLinuxclash,      // the same with an INPUT chain that accepts
  kSymmetric,       // APDM with random ports, APDF
  kSymseq,          // APDM with ports in sequence, APDF
  kCgnat,           // portrestricted behind portrestricted
  kCgnatsym,        // portrestricted behind symmetric
  kUdpblocked,      // no UDP at all
  kSamelan,         // portrestricted, for two machines behind it
  kSamelanhp,       // the same with EIM, EIF and hairpin
  kCgnatpair,       // two homes (portrestricted) behind one carrier NAT without hairpin
  kCount,
};

std::string_view nat_name(NatKind kind);
std::optional<NatKind> nat_kind(std::string_view name);

// The preset's home router and its upstream carrier-grade NAT, if any.
NatConfig home_nat_config(NatKind kind);
std::optional<NatConfig> carrier_nat_config(NatKind kind);

}  // namespace ginnel::sim
