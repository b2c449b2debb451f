// NAT behavior types from RFC 4787.
#pragma once
#include <cstdint>
#include <string_view>

#include "base/address.h"

namespace ginnel::stun {

// Mapping behavior (RFC 4787 section 4.1). The values are part of the wire format.
enum class Mapping : std::uint8_t {
  kUnknown,
  kNone,  // no translation
  kEim,   // endpoint-independent
  kAdm,   // address-dependent
  kApdm,  // address- and port-dependent
};

// Filtering behavior (RFC 4787 section 5).
enum class Filtering : std::uint8_t {
  kUnknown,
  kNone,  // no filter; never inferred from STUN
  kEif,   // endpoint-independent
  kAdf,   // address-dependent
  kApdf,  // address- and port-dependent
};

struct NatClass {
  Mapping mapping = Mapping::kUnknown;
  Filtering filtering = Filtering::kUnknown;
  friend bool operator==(const NatClass&, const NatClass&) = default;
};

// Returns true if the address can be on the internet side of a NAT.
inline bool is_public_v4(const Address& address) {
  return address.is_v4() && !address.is_private() && !address.is_loopback();
}

constexpr bool is_symmetric(Mapping mapping) {
  return mapping == Mapping::kAdm || mapping == Mapping::kApdm;
}

constexpr std::string_view mapping_name(Mapping mapping) {
  switch (mapping) {
    case Mapping::kNone: return "none";
    case Mapping::kEim: return "eim";
    case Mapping::kAdm: return "adm";
    case Mapping::kApdm: return "apdm";
    case Mapping::kUnknown: break;
  }
  return "unknown";
}
constexpr std::string_view filtering_name(Filtering filtering) {
  switch (filtering) {
    case Filtering::kNone: return "none";
    case Filtering::kEif: return "eif";
    case Filtering::kAdf: return "adf";
    case Filtering::kApdf: return "apdf";
    case Filtering::kUnknown: break;
  }
  return "unknown";
}

}  // namespace ginnel::stun
