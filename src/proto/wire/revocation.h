// Revocations are individually signed records that nodes forward unchanged. Validate them with both
// verify_signer() and verify_revocation().
//
//   REVOCATIONS   0  signer blob16: a delegated hub's certificate, or empty for the network key
//                 …  records: id 17, signed u64le (s), retain until u64le (s),
//                    flags u8 (1 WireGuard client, 2 removed), retired name text8, signature 64
#pragma once
#include "proto/wire/chain.h"
#include "proto/wire/control_message.h"
#include "proto/wire/fields.h"

namespace ginnel::wire {

// Larger sets are split across messages.
inline constexpr std::size_t kRevocationsPerMessage = 160;
// A peer's revocation is retained for two certificate lifetimes, since a hub may renew the
// certificate before learning of it. A hub's is retained until everything it signed has expired.
// This is also an upper bound, so a hub cannot consume other nodes' memory permanently.
constexpr std::chrono::seconds revocation_retention(const Id& id) {
  return std::chrono::hours(24) * (id.is_hub() ? 400 : 181);
}

struct Revocation {
  static constexpr std::size_t kBytesMax = 99 + kNameBytesMax;

  Id id;
  std::uint64_t signed_seconds = 0;  // Unix time
  std::uint64_t until_seconds = 0;   // all affected certificates expire by then
  crypto::Signature signature;
  // Access rules may still mention this name, so only a token bound to it may claim it again. Empty
  // if the node left, or lost the name to another node.
  std::string retired_name{};
  bool is_wg_client = false;
  bool is_removed = false;  // hubs no longer list the node

  friend bool operator==(const Revocation&, const Revocation&) = default;
};

// Records of one signer.
struct Revocations {
  static constexpr ControlType kControlType = ControlType::kRevocations;
  static constexpr std::size_t kBytesMax =
      2 + Certificate::kBytesMax + kRevocationsPerMessage * Revocation::kBytesMax;

  std::optional<Certificate> signer;  // absent for the network key
  std::vector<Revocation> entries;    // 1..kRevocationsPerMessage

  friend bool operator==(const Revocations&, const Revocations&) = default;
};
// Errors: kTooMany, kBadField (invalid Id), and those of parse_certificate().
Result<Revocations, Drop> parse_revocations(ConstBytes body);
void encode(const Revocations& message, Writer& w);

// Sets the signature.
void sign_revocation(Revocation& revocation, const crypto::NetworkSecret& network_key);
void sign_revocation(Revocation& revocation, const crypto::NetworkPublic& network,
                     const crypto::IdentitySecret& hub);

// Checks that the network key delegated revocation to `signer`. verify_revocation() checks the
// dates.
Result<void, CertError> verify_signer(const std::optional<Certificate>& signer,
                                      const crypto::NetworkPublic& network);
// Checks the signature and the signer's authority; only the network key may revoke hubs. The
// signer's certificate need only have been valid at signing time, so the record outlives it and all
// nodes reach the same verdict.
Result<void, CertError> verify_revocation(const Revocation& revocation,
                                          const std::optional<Certificate>& signer,
                                          const crypto::NetworkPublic& network, Wall wall);

// Digest of a node's revocation set, carried in heartbeats. Zero if the set is empty.
using RevocationsDigest = std::array<std::uint8_t, 16>;

}  // namespace ginnel::wire
