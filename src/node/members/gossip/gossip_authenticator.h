// Authenticates gossip messages against node certificates. Each claim type needs a rule here, or it
// is rejected. SECURITY.md and docs/protocol.md document the same rules.
#pragma once
#include <functional>
#include <span>

#include "base/token_bucket.h"
#include "base/work_budget.h"
#include "node/core/directory.h"
#include "node/core/identity/local_identity.h"
#include "node/core/identity/pins.h"
#include "proto/swim/authenticator.h"

namespace ginnel::node {

class SharedStateAcl;
class TrustStore;

struct GossipAuthRule {
  swim::ClaimType type;
  bool relayable = false;  // authenticated by signature, not only by session
  std::string_view name;   // domain separator for signatures
};
std::span<const GossipAuthRule> gossip_auth_rules();

class GossipAuthenticator final : public swim::Authenticator {
 public:
  // Checks the certificate of a listed node that has no pin yet. Must not call into gossip.
  using CertificateCheck = std::function<bool(Instant, const Id&)>;
  using AuthorLookup = std::function<void(std::string_view)>;

  // Per-node limit on queries that we process and rebroadcast.
  static constexpr TokenBucket kQueries{256, 50ms};
  // Per-node limit on push/pulls, each of which transfers our full state.
  static constexpr TokenBucket kPulls{16, 1s};
  // Per-sender limit on invalid signatures. Beyond it, the sender's signed messages are rejected
  // unchecked, since verification takes about 60 us.
  static constexpr TokenBucket kBadSignatures{32, 100ms};

  // The arguments must outlive this object. If `rules` is null, all writes are allowed.
  GossipAuthenticator(const Directory& directory, const Pins& pins, const LocalIdentity& identity,
                      SharedStateAcl* rules, const TrustStore* trust = nullptr,
                      CertificateCheck check_certificate = {}, AuthorLookup look_up = {},
                      WorkBudget* work = nullptr)
      : directory_(directory),
        pins_(pins),
        check_certificate_(std::move(check_certificate)),
        look_up_(std::move(look_up)),
        identity_(identity),
        acl_(rules),
        trust_(trust),
        work_(work),
        self_(identity.id()) {}

  bool verify(Instant now, const swim::Claim& claim) override;
  bool allow_state_pull(Instant now, const Endpoint& from) override {
    return pulls_.try_consume(now, from.address);
  }
  bool allow_scan(Instant now, const Endpoint& from) const override;
  void record_scan(Instant now, const Endpoint& from, std::size_t entries) override;
  bool allow_delivery(Instant now, const swim::Access& access) override;
  bool allow_local_write(Instant now, const swim::metadata::Key& key) override {
    return allow_write(now, self_, key);
  }
  bool allow_remote_write(Instant now, const swim::metadata::Key& key, std::string_view writer,
                          const Endpoint& from) override;
  bool allow_own_write(Instant now, std::string_view owner, const Endpoint& from,
                       std::size_t bytes) override;
  bool is_current(Instant now, const swim::metadata::Key& key, const Endpoint& from) override;
  bool is_trusted(const Endpoint& from) const override;
  ByteVector sign(swim::ClaimType type, ConstBytes content) const override;
  bool is_member(std::string_view name) const override {
    return pins_.holder_of_name(name).has_value();
  }
  void look_up(std::string_view name) override {
    if (look_up_) look_up_(name);
  }
  void apply_certified_tags(std::string_view member, bool is_signed,
                            swim::serf::Tags& tags) const override;
  std::int64_t signature_checks() const { return signature_checks_; }

 private:
  bool allow_write(Instant now, const Id& writer, const swim::metadata::Key& key);
  bool is_vouched_by_hub(const swim::Claim& claim) const;
  bool is_certified(Instant now, const Id& member, const Address& from);
  bool has_default_tags(const Id& member, const swim::Claim& claim) const;
  bool is_authentic(Instant now, const Id& member, const swim::Claim& claim);
  std::optional<crypto::IdentityPublic> identity_key(const Id& member, swim::ClaimType type) const;
  ByteVector signing_input(const GossipAuthRule& rule, ConstBytes content) const;

  const Directory& directory_;
  const Pins& pins_;
  CertificateCheck check_certificate_;
  AuthorLookup look_up_;
  const LocalIdentity& identity_;
  SharedStateAcl* acl_;
  const TrustStore* trust_;
  WorkBudget* work_;
  Id self_;
  std::int64_t signature_checks_ = 0;
  KeyedTokenBucket<Id> queries_{kQueries};
  KeyedTokenBucket<Address> pulls_{kPulls};
  KeyedTokenBucket<Address> bad_signatures_{kBadSignatures};
};

}  // namespace ginnel::node
