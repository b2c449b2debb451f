// The one format of all replicated network state:
//
//   signer 32, version, time, previous (optional hash), kind, body, signature 64
//
// Everything but the body is the *envelope*. It is frozen, so that every release can verify, store,
// forward and chain the records of any other.
//
// See codec.h for the encoding, and docs/design/authority.md for the design.
#pragma once
#include <memory>
#include <set>
#include "base/instant.h"
#include "proto/records/bodies.h"

namespace ginnel::records {

inline constexpr std::size_t kRecordBytesMax = std::size_t{84} << 10;

// Clamps to [0, kSecondsMax].
constexpr std::uint64_t to_seconds(Wall wall) {
  return wall.ns < 0 ? 0
                     : std::min(static_cast<std::uint64_t>(wall.ns / 1'000'000'000), kSecondsMax);
}
inline Wall to_wall(std::uint64_t seconds) {
  return Wall{} + std::chrono::seconds(std::min(seconds, kSecondsMax));
}

inline Wall end_of(const Tenure& tenure) {
  return to_wall(tenure.end == 0 ? kSecondsMax : tenure.end);
}

// A hybrid logical clock: the Unix time in microseconds, or `last` + 1 if that is greater.
std::uint64_t next_version(Wall wall, std::uint64_t last);

enum class SignerType : std::uint8_t { kRoot, kAdmin, kHub, kNode };

struct Header {
  std::uint64_t version = 0;       // the highest wins among records with the same subject
  std::uint64_t time = 0;          // by the signer's clock
  std::optional<Hash> previous{};  // admin keys: the record that this machine signed before
};

struct Record : Header {
  Key signer;
  Body body;
  crypto::Signature signature;
  std::size_t size = 0;  // of bytes()
  Hash hash{};           // likewise

  // The encoding of the fields. It is not kept, because a hub has two records for each node.
  ByteVector bytes() const;

  template <class T>
  const T* get_if() const {
    return std::get_if<T>(&body);
  }
  template <class T>
  const T& as() const {
    return std::get<T>(body);
  }
  // The kind on the wire, even if the body is opaque.
  std::size_t kind() const { return get_if<Opaque>() ? as<Opaque>().kind : body.index(); }
  bool is_policy_change() const {
    return kind() == kind_of<Policy>() || kind() == kind_of<PendingPolicy>();
  }
  bool is_optional() const { return (kind() & Opaque::kOptionalBit) != 0; }
  // kAdmin for the kinds that the root key may sign as well.
  SignerType signer_type() const;
  bool is_administrative() const { return signer_type() <= SignerType::kAdmin; }
  // A lowercase word, such as "revocation" or "unknown".
  std::string_view kind_name() const;
  [[nodiscard]] bool has_valid_signature(const crypto::NetworkPublic& network) const;
};
using RecordPtr = std::shared_ptr<const Record>;

// None of the parsers verifies a signature.
//
// Leaves the body opaque. Returns null if the envelope is malformed.
RecordPtr parse_envelope(ConstBytes bytes);
// Parses the body of an envelope. An unreadable one stays opaque if the record is administrative,
// and otherwise the result is null. A policy can be costly to expand, so the signer must be
// trusted.
RecordPtr read_body(const RecordPtr& envelope);
// Both steps, for bytes from this node's own disk or operator.
RecordPtr parse_record(ConstBytes bytes);
// For bytes from anyone else. Reads only the bodies that are needed to find out who a signer is, in
// linear time. Authority::insert() reads the others once it has verified their signers.
RecordPtr parse_unverified(ConstBytes bytes);
// The lowest network level at which `body` may be signed.
Level required_level(const Body& body);
// Returns null if `body` violates a limit.
RecordPtr sign_record(const SigningKey& key, const crypto::NetworkPublic& network,
                      const Header& header, Body body);

// A list of records, as in tokens and frames. parse_records() returns none if any is malformed.
ByteVector encode_records(std::span<const RecordPtr> list);
std::vector<RecordPtr> parse_records(ConstBytes bytes,
                                     RecordPtr (*parse)(ConstBytes) = parse_unverified);
// Skips null pointers, and those that are already in `list`.
void append_new(std::vector<RecordPtr>& list, const std::vector<RecordPtr>& more);
// Returns lists of at most kHashesPerRecordMax.
std::vector<std::vector<Hash>> split_hashes(const std::set<Hash>& hashes);

Hash hash_of(ConstBytes bytes);
// Excludes the signatures, so it is the same in every hub's lease.
Hash hash_of(const Enrollment& enrollment);
// The 16 hex digits by which users refer to a record.
std::string short_id(const Hash& hash);

// The root key's public half is the network id.
inline Key root_key(const crypto::NetworkPublic& network) { return Key(network.bytes()); }
inline SigningKey root_key(const crypto::NetworkSecret& key) { return SigningKey(key.bytes()); }

Enrollment sign_enrollment(const Record& invitation, const SigningKey& token_key,
                           const SigningKey& identity, std::string name);
// Checks the invitation's constraints, other than its uses and expiry.
bool conforms_to(const Enrollment& enrollment, const Record& invitation);
[[nodiscard]] bool is_signed_by_token(const Enrollment& enrollment, const Record& invitation);
[[nodiscard]] bool has_valid_signatures(const Enrollment& enrollment, const Record& invitation);

// Appends six hex digits of the Id, so that a hub can resolve a conflict but not choose a name.
std::string with_suffix(const std::string& name, const Id& id);

}  // namespace ginnel::records
