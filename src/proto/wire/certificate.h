// A certificate binds an identity to a session key, name and address within a network.
//
//     0  version u8 = 1        1  role u8 'C' | 'S'      2  flags u8
//     3  identity key 32      35  session key 32
//    67  serial u64le         75  not before u64le (s)  83  lifetime u32le (s)
//    87  issuer 8             95  name text8
//     …  IPv4 address 4 (flag bit 0)
//     …  tag count u8, per tag: key text8, value text8
//     …  delegation (flag bit 1): permissions u8, range 4 + 1, lifetime u32le (s)
//     …  enrollment (flag bit 2): hub 8, token 8
//     …  succession (flag bit 4)
//     …  key binding: sequence u64le, signature 64
//     …  signature 64
//
// Flag bit 3 marks an ephemeral node.
// The encoding is canonical, so signatures are verified over the re-encoded bytes.
#pragma once
#include <ginnel/id.h>
#include <ginnel/result.h>

#include <array>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/address.h"
#include "base/instant.h"
#include "base/reader.h"
#include "base/writer.h"
#include "crypto/hash.h"
#include "crypto/keys.h"
#include "proto/wire/drop.h"
#include "proto/wire/key_binding.h"
#include "proto/wire/succession.h"

namespace ginnel::wire {

// Times before 1970 are clamped to 0.
constexpr std::uint64_t unix_seconds(Wall wall) {
  return wall.ns < 0 ? 0 : static_cast<std::uint64_t>(wall.ns / 1'000'000'000);
}

inline constexpr std::uint8_t kCertificateVersion = 1;
inline constexpr std::size_t kTagsMax = 16;
inline constexpr std::size_t kTagKeyBytesMax = 64;
inline constexpr std::size_t kTagsBytesMax = 256;  // total, including length prefixes

// A truncated hash of a signing key. A lookup hint only; it authenticates nothing.
using KeyHash = std::array<std::uint8_t, 8>;
KeyHash key_hash(const crypto::NetworkPublic& key);
KeyHash key_hash(const crypto::IdentityPublic& key);

// Lookup hints: prefixes of a hub's UUID and of a token's secret hash.
using HubTag = std::array<std::uint8_t, 8>;
using InviteTag = std::array<std::uint8_t, 8>;
HubTag hub_tag(const Id& hub);

// An ACL tag.
struct Tag {
  std::string key;
  std::string value;
  friend auto operator<=>(const Tag&, const Tag&) = default;
};
// Returns true if the keys are sorted and unique and all limits are met.
bool are_valid_tags(std::span<const Tag> tags);
// Errors: kTooMany, kTooLong, kBadField.
Result<std::vector<Tag>, Drop> read_tags(Reader& r);
void write_tags(Writer& w, std::span<const Tag> tags);

// Authority that the network key delegates to a hub. It cannot be delegated further.
struct Delegation {
  enum Permission : std::uint8_t { kCertifyPeers = 1, kCertifyHubs = 2, kRevoke = 4 };
  static constexpr std::uint8_t kPermissionsMask = 7;

  std::uint8_t permissions = 0;        // Permission bits
  Prefix range;                        // IPv4 range to assign addresses from
  std::uint32_t lifetime_seconds = 0;  // maximum lifetime of issued certificates

  bool allows(Permission permission) const { return (permissions & permission) != 0; }
  bool may_certify(Role role) const {
    return allows(role == Role::kHub ? kCertifyHubs : kCertifyPeers);
  }
  friend bool operator==(const Delegation&, const Delegation&) = default;
};

// Records how the holder enrolled, and is preserved on renewal. This lets a hub's revocation extend
// to the nodes it enrolled, and lets a hub that lost its state recover token usage.
struct Enrollment {
  HubTag hub{};       // redeeming hub; zero if it held the network key
  InviteTag token{};  // zero if none

  friend bool operator==(const Enrollment&, const Enrollment&) = default;
};

struct Certificate {
  static constexpr std::size_t kBytesMax = 584 + Succession::kBytesMax;

  Role role = Role::kPeer;
  crypto::IdentityPublic identity;
  crypto::SessionPublic session;
  std::uint64_t serial = 0;              // strictly increasing per identity
  std::uint64_t not_before_seconds = 0;  // Unix time
  std::uint32_t lifetime_seconds = 0;
  KeyHash issuer{};
  std::string name;
  std::optional<Address> ipv4;
  std::vector<Tag> tags;
  std::optional<Delegation> delegation;
  std::optional<Enrollment> enrollment;
  bool is_ephemeral = false;             // peers only
  std::optional<Succession> succession;  // permanent peers only
  KeyBinding key_binding;                // signed by the holder
  crypto::Signature signature;

  friend bool operator==(const Certificate&, const Certificate&) = default;
};

// Does not verify the signature; see signed_by().
// Errors: kBadVersion, kTooLong, kTooMany (tags), kBadField.
Result<Certificate, Drop> parse_certificate(ConstBytes bytes);
void encode(const Certificate& certificate, Writer& w);
void encode_unsigned(const Certificate& certificate, Writer& w);

// Signs the session key and name with the holder's identity key. Must precede sign_certificate().
void add_key_binding(Certificate& certificate, const crypto::IdentitySecret& holder,
                     const crypto::NetworkPublic& network, std::uint64_t sequence);

// Sets `issuer` and `signature`.
void sign_certificate(Certificate& certificate, const crypto::NetworkSecret& network_key);
void sign_certificate(Certificate& certificate, const crypto::NetworkPublic& network,
                      const crypto::IdentitySecret& hub);
[[nodiscard]] bool signed_by(const Certificate& certificate,
                             const crypto::NetworkPublic& network_key);
[[nodiscard]] bool signed_by(const Certificate& certificate, const crypto::NetworkPublic& network,
                             const crypto::IdentityPublic& hub);

[[nodiscard]] bool has_valid_key_binding(const Certificate& certificate,
                                         const crypto::NetworkPublic& network);

// The holder's overlay IPv6 address, which a replacement inherits from its first predecessor.
Address certified_ipv6(const Certificate& certificate, const crypto::NetworkPublic& network);

// Sent in place of the certificate in HELLO and table entries when the receiver already has it.
crypto::Digest certificate_hash(ConstBytes certificate_bytes);

}  // namespace ginnel::wire
