// A hub's join tokens and their redemptions. Only a hash of each secret is stored. Redemption is
// idempotent per (token, identity key), and must be persisted before the JOIN is answered.
#pragma once
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/instant.h"
#include "crypto/hash.h"
#include "proto/wire/certificate.h"
#include "proto/wire/hello.h"
#include "proto/wire/hub_records.h"
#include "proto/wire/token.h"

namespace ginnel::node {

// Maximum number of tokens across all hubs. `ginnel invite` fails at the limit.
inline constexpr std::size_t kTokensMax = 40'000;
// Hubs whose use counts are kept per ephemeral token. Further ones share a count.
inline constexpr std::size_t kCountingHubsMax = 64;

struct TokenTerms {
  Role role = Role::kPeer;
  std::uint64_t expiry_seconds = 0;  // Unix time
  std::uint32_t uses = 1;            // distinct identity keys
  std::vector<wire::Tag> tags;       // copied into the certificates of joining nodes
  std::string name;                  // required node name; empty allows any
  bool grants_network_key = false;
  bool is_ephemeral = false;
  std::vector<Id> predecessors{};  // the last one is the node to replace
};

// One line of `ginnel invite --list`.
struct TokenSummary {
  wire::InviteTag tag{};
  const TokenTerms* terms = nullptr;
  std::size_t redeemed = 0;
  bool canceled = false;
  crypto::Digest secret_hash{};
};

class TokenStore {
 public:
  // Returns false if the store is full.
  bool add(const crypto::Digest& secret_hash, TokenTerms terms, Wall wall);
  // Prevents further redemptions. Returns the secret's hash, or nullopt if the token is unknown.
  std::optional<crypto::Digest> cancel(const wire::InviteTag& tag);
  // Includes expired tokens.
  std::vector<TokenSummary> list() const;

  // Returns the token's terms if `identity` may redeem it. Fails if the token is unknown, canceled,
  // expired, for another role or used up.
  Result<const TokenTerms*, wire::RejectCode> check(const wire::TokenSecret& secret,
                                                    const crypto::IdentityPublic& identity,
                                                    Role role, Wall wall) const;
  // Returns the chain from an earlier redemption by this key, or null.
  const ByteVector* redeemed(const wire::TokenSecret& secret,
                             const crypto::IdentityPublic& identity) const;
  // Returns null if the token is unknown.
  const TokenTerms* terms(const wire::InviteTag& tag) const;
  // Requires a successful check().
  void redeem(const wire::TokenSecret& secret, const crypto::IdentityPublic& identity,
              ByteVector chain);

  // Removes a redemption that could not be stored, or that of a forgotten ephemeral node.
  void undo_redemption(const wire::InviteTag& tag, const crypto::IdentityPublic& identity);

  // Records a redemption evidenced by a certificate, which prevents reuse after a restore from
  // backup. Returns true if it was new.
  bool merge_redemption(const wire::InviteTag& tag, const crypto::IdentityPublic& identity,
                        ConstBytes chain);

  // --- Ephemeral tokens
  // Their redeemers are forgotten, so uses are tracked with a grow-only counter (Shapiro et al.,
  // "Conflict-free Replicated Data Types", 2011).

  // Requires a known token.
  void count_use(const wire::InviteTag& tag, const wire::HubTag& hub);
  // Reverts a count_use() that could not be stored.
  void uncount_use(const wire::InviteTag& tag, const wire::HubTag& hub);
  // Returns true if the count increased.
  bool merge_use_count(const wire::TokenUseCount& uses);
  // Covers the tokens that are neither expired nor canceled.
  std::vector<wire::TokenUseCount> use_counts(Wall wall) const;

  // Returns the certificate chains of all redeemers.
  std::vector<ByteVector> chains() const;
  // A token that was redeemed beyond its use count at different hubs.
  struct Overused {
    std::uint32_t uses = 0;
    std::vector<Id> redeemers;
  };
  std::vector<Overused> overused(const crypto::NetworkPublic& network) const;

  ByteVector write() const;
  // Returns nullopt if corrupt.
  static std::optional<TokenStore> parse(ConstBytes bytes);

 private:
  struct Entry {
    TokenTerms terms;
    bool canceled = false;
    std::map<crypto::IdentityPublic, ByteVector> redeemed;
    std::map<wire::HubTag, std::uint32_t> use_counts{};  // ephemeral tokens only

    std::size_t used() const;
  };
  using Entries = std::map<crypto::Digest, Entry>;
  const Entry* find(const wire::TokenSecret& secret) const;
  Entries::iterator find(const wire::InviteTag& tag);
  void remove_expired(Wall wall);

  Entries entries_;
};

}  // namespace ginnel::node
