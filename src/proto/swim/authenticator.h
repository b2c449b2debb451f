// Optional message authentication for networks with verifiable identities, such as certificates.
// Without it, as in memberlist and serf, any member can impersonate any other.
//
// Direct messages are authenticated by the transport. Relayed messages carry their author's
// signature, which other implementations ignore.
#pragma once
#include <string_view>

#include "base/address.h"
#include "base/instant.h"
#include "proto/swim/metadata/key.h"
#include "proto/swim/serf/tags.h"

namespace ginnel::swim {

// The kind of message attributed to a member.
enum class ClaimType : std::uint8_t {
  kQueryResponse,
  kMetadataSync,
  kQuery,
  kTags,
  kLeave,
  kMetadataEntry,
  kEvent,
};

inline constexpr std::size_t kSignatureBytes = 64;

struct Claim {
  ClaimType type = ClaimType::kQueryResponse;
  std::string_view member;  // the purported author
  Endpoint from;            // the immediate sender
  ConstBytes content{};     // the signed bytes
  ConstBytes signature{};   // empty if unsigned
  /// Whether we already hold signed tags for this member. Set by Swim.
  bool requires_signature = false;
};

// An event or query on its way to one member's applications.
struct Access {
  ClaimType type = ClaimType::kQuery;
  std::string_view name;
  std::string_view from;  // empty if unproven
  std::string_view to;
};

class Authenticator {
 public:
  virtual ~Authenticator() = default;

  virtual bool verify(Instant now, const Claim& claim) = 0;
  // Rate-limits full state transfers. Each call counts as a request.
  virtual bool allow_state_pull(Instant now, const Endpoint& from) = 0;
  // Rate-limits the comparison of metadata replicas, by the entries that it visits. A request that
  // is refused is repeated by the next sync.
  virtual bool allow_scan(Instant, const Endpoint& /*from*/) const { return true; }
  virtual void record_scan(Instant, const Endpoint& /*from*/, std::size_t /*entries*/) {}
  virtual bool allow_delivery(Instant now, const Access& access) = 0;
  // Authorizes a write or deletion by the local member.
  virtual bool allow_local_write(Instant now, const metadata::Key& key) = 0;
  // Authorizes one received from `from`. `writer` is empty unless its signature was verified.
  virtual bool allow_remote_write(Instant now, const metadata::Key& key, std::string_view writer,
                                  const Endpoint& from) = 0;
  // Rate-limits the verified writes to a member's own keys, which need no permission and reach
  // every member. Anti-entropy repeats one that is refused.
  virtual bool allow_own_write(Instant now, std::string_view owner, const Endpoint& from,
                               std::size_t bytes) = 0;
  // Returns true if a version of `key` that `from` sent can be assumed to still exist in the other
  // replicas. A signature does not prove that.
  virtual bool is_current(Instant now, const metadata::Key& key, const Endpoint& from) = 0;
  // Returns true if `from` can be relied on to have checked the entries that it sends.
  virtual bool is_trusted(const Endpoint& from) const = 0;
  // Returns a signature of kSignatureBytes.
  virtual ByteVector sign(ClaimType type, ConstBytes content) const = 0;
  // False if the name is unknown or revoked.
  virtual bool is_member(std::string_view name) const = 0;
  // Reports that a message of this member was rejected, which may be for lack of its certificate.
  virtual void look_up(std::string_view) {}
  // Sets the tags that derive from the member's certificate. `is_signed` is whether the member
  // signed the others.
  virtual void apply_certified_tags(std::string_view member, bool is_signed,
                                    serf::Tags& tags) const = 0;
};

// Tags and queries consist of a type byte, one msgpack value and an optional signature.
struct SignedMessage {
  ConstBytes content;
  ConstBytes signature;  // empty if unsigned
};
SignedMessage split_signature(ConstBytes message);
// No-op if `authenticator` is null.
void append_signature(const Authenticator* authenticator, ClaimType type, ByteVector& message);

}  // namespace ginnel::swim
