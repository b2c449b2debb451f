// Replicates tokens and member certificates between hubs. Changes are pushed immediately. For
// anti-entropy, hubs exchange digests (RECORD_DIGESTS) and send the records that differ (RECORDS).
//
// Partitioned hubs may assign the same name, address or token use twice. The earliest enrollment
// wins, and the handlers return the losers for the caller to revoke.
#pragma once
#include <map>
#include <vector>

#include "base/token_bucket.h"
#include "node/common/persistent_state.h"
#include "node/core/component.h"
#include "node/hub_server/member_registry.h"
#include "node/hub_server/shared_tokens.h"
#include "node/identity/local_identity.h"
#include "node/identity/trust_store.h"

namespace ginnel::node {

class HubReplicator : Component {
 public:
  HubReplicator(const NodeContext& context, const LocalIdentity& own, const TrustStore& trust,
                TokenStore& tokens, MemberRegistry& registry)
      : Component(context),
        admission_(context.services.admission),
        revocations_(context.services.revocations),
        observer_(context.services.observer),
        registered_(context.services.registered),
        own_(own),
        trust_(trust),
        tokens_(tokens),
        registry_(registry),
        shared_(own.network) {}

  void load_members(ConstBytes stored);
  void start(Instant now, const PersistentState& stored);

  // --- Local changes

  // Returns false once this hub has kTokensPerHub active tokens.
  bool has_token_quota() const { return shared_.has_quota(self_.id); }
  void add_token(Instant now, const crypto::Digest& secret_hash, const TokenTerms& terms);
  /// Signs tokens that have no replicated record yet, such as those that the first hub created
  /// before its certificate included a delegation.
  void sign_pending_tokens(Instant now);
  void cancel_token(Instant now, const crypto::Digest& secret_hash);
  // Call once the enrollment is persisted.
  void handle_enrolled(const PeerRecord& record);
  void forget_member(const Id& id);
  // Persists the certificates without the usual delay.
  void store_members();

  // --- Remote changes

  // Records an accepted certificate if it is the node's newest.
  void update_member(const PeerRecord& record);
  // Cancels the hub's active tokens.
  void handle_hub_revoked(const Id& hub);
  // Invalidates the digests and schedules a comparison.
  void mark_dirty();
  void handle_session_up(Instant now, const Session& hub);
  // Both return the nodes that lost a conflict.
  std::vector<Id> handle_digests(Instant now, Session& hub, ConstBytes body);
  std::vector<Id> handle_records(Instant now, Session& hub, ConstBytes body);

  // Returns an empty span if the node is unknown.
  ConstBytes chain_of_member(const Id& id) const {
    const auto found = members_.find(id);
    return found == members_.end() ? ConstBytes() : ConstBytes(found->second.chain);
  }
  // The hub that answers for the node's newest certificate. Zero for the network key or if unknown.
  wire::HubTag origin_of(const Id& id) const {
    const auto found = members_.find(id);
    return found == members_.end() ? wire::HubTag{} : found->second.origin;
  }
  bool lost_token_conflict(const Id& id) const;

  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  // A node's newest certificate.
  struct Member {
    SharedBytes chain;
    std::uint64_t key_binding = 0;
    std::uint64_t serial = 0;
    std::uint64_t until_seconds = 0;
    wire::HubTag origin{};  // responsible hub; zero for the network key
    bool is_ephemeral = false;
  };
  static std::size_t bucket_of(const Id& id) { return id.uuid()[0]; }
  // Same ordering as PeerRecord::is_newer_than().
  static std::pair<std::uint64_t, std::uint64_t> version_of(const Member& member) {
    return {member.key_binding, member.serial};
  }
  struct RemoteHub {
    std::optional<wire::RecordDigests> remote;
    std::optional<wire::RecordDigests> last_sent;
    std::optional<Instant> next;  // next comparison; unset when in sync
    int repeats = 0;              // consecutive identical RECORD_DIGESTS messages
  };

  bool is_enabled() const { return config_.hub && !own_.uses_shared_secret(); }
  const wire::RecordDigests& digests(Instant now);
  bool is_replicated(const Id& id, const Member& member, std::uint64_t now_seconds) const;
  bool is_online(const Id& id) const;
  void compare(Instant now, const Id& hub, RemoteHub& state);
  void send(Session& hub, wire::RecordsWriter& writer);
  void broadcast(wire::RecordsWriter& writer);
  ByteVector item_of(const Id& id, const Member& member) const;

  bool sign_token(Instant now, const crypto::Digest& secret_hash, const TokenTerms& terms);
  void broadcast_token(const crypto::Digest& secret_hash);
  void merge_tokens(Instant now, const wire::Records& records);
  TokensDigest tokens_digest(Instant now) const;
  void merge_use_counts(const wire::Records& records);
  void store_tokens();

  std::optional<Id> merge_member(Instant now, const wire::MemberRecord& member, bool can_resolve);
  std::optional<Id> resolve_conflict(Instant now, const PinConflict& conflict, std::uint64_t since,
                                     bool can_resolve);
  std::vector<Id> excess_redeemers(TokenStore::Overused token) const;
  std::vector<Id> token_conflict_losers(const wire::RecordDigests& remote,
                                        const wire::RecordDigests& local) const;
  void load_member(ConstBytes chain);

  Service<AdmissionPolicy> admission_;
  Service<RevocationSync> revocations_;
  Service<ChangeObserver> observer_;
  Service<RegisteredPeers> registered_;
  const LocalIdentity& own_;
  const TrustStore& trust_;
  TokenStore& tokens_;
  MemberRegistry& registry_;

  SharedTokens shared_;
  std::map<Id, Member> members_;
  std::map<Id, RemoteHub> hubs_;
  std::map<std::pair<Id, Id>, Instant> conflicts_;     // first seen, by (holder, claimant)
  KeyedTokenBucket<Id> digest_limiter_{{8, 1s}};       // limits replies to RECORD_DIGESTS
  KeyedTokenBucket<Id> records_limiter_{{256, 50ms}};  // each costs up to 100 signature checks
  std::optional<wire::RecordDigests> digests_;         // cached at digests_at_
  Instant digests_at_;
  bool dirty_ = false;                  // since the last timeout
  std::optional<Instant> members_due_;  // next write
};

}  // namespace ginnel::node
