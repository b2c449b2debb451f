// The server side of a hub. Present but inactive on peers. Implemented in:
//
//   enrollment.cc     JOIN and deregistration
//   registration.cc   REGISTER, HEARTBEAT, peer table distribution
//   membership.cc     tokens, certificate renewal, revocation
//   lifecycle.cc      ephemeral nodes, replacement, removal, readmission, last seen
//   token_hubs.cc     the hubs listed in a token
//   network_key.cc    network key transfer and holder tracking
#pragma once
#include "node/common/persistent_state.h"
#include "node/core/component.h"
#include "node/endpoints/local_endpoints.h"
#include "node/hub_server/hub_replicator.h"
#include "node/hub_server/key_holders.h"
#include "node/hub_server/member_registry.h"
#include "node/hub_server/peer_table.h"
#include "node/hub_server/post_restore_resync.h"
#include "node/hub_server/token_store.h"
#include "node/identity/issuer.h"
#include "node/relay/relay_server.h"
#include "proto/stun/binding_server.h"
#include "proto/wire/join.h"

namespace ginnel::node {

// Maximum lifetime of a token that grants the network key, and with it full control.
inline constexpr std::chrono::seconds kKeyTokenTtlMax = std::chrono::hours(1);

struct InviteOptions {
  Role role = Role::kPeer;
  std::chrono::seconds ttl = std::chrono::hours(1);
  std::uint32_t uses = 1;
  std::vector<wire::Tag> tags;
  std::string name{};             // required node name; empty allows any
  bool with_network_key = false;  // hubs only; see kKeyTokenTtlMax
  bool is_ephemeral = false;      // peers only
  std::string replace{};          // the peer that the new node replaces
};

class HubServer final : Component, public RegisteredPeers {
 public:
  // All references must outlive this object.
  HubServer(const NodeContext& context, const LocalIdentity& own, TrustStore& trust,
            Directory& directory, LocalEndpoints& local_endpoints, RelayServer& relay, Rng& rng,
            std::uint64_t epoch)
      : Component(context),
        names_(context.services.names),
        session_control_(context.services.session_control),
        admission_(context.services.admission),
        revocations_(context.services.revocations),
        observer_(context.services.observer),
        own_(own),
        trust_(trust),
        mutable_directory_(directory),
        local_endpoints_(local_endpoints),
        relay_(relay),
        rng_(rng),
        epoch_(epoch),
        replicator_(context, own, trust, tokens_, members_),
        peer_table_(epoch, context.config.hub_heartbeat) {}
  // Call before start().
  void load_certificates(const PersistentState& stored) {
    replicator_.load_members(stored.members);
  }
  // Requires Config::hub. Reconnects to the previously registered nodes.
  void start(Instant now, const PersistentState& stored);

  // --- Administration (kNotAHub on a peer)

  Result<std::string, Error> invite(Instant now, const InviteOptions& options);
  // `tag` is as shown by `ginnel invite --list`. Fails with kTokenInvalid if it is unknown.
  Result<void, Error> cancel_invite(Instant now, std::string_view tag);
  // Revokes a node or WireGuard client, online or not, and returns its Id. A revoked hub's own
  // revocations are re-signed with the network key, or dropped if `lift` is set. Fails without side
  // effects with kUnknownPeer, kDenied (revoking a hub requires the network key) or kInternal
  // (quota exceeded).
  Result<Id, Error> revoke(Instant now, std::string_view peer, bool lift = false);
  // Fails like revoke(), and also if that would leave less than `reserve` of the quota.
  Result<Id, Error> revoke_wg_client(Instant now, const KnownWgClient& client,
                                     std::size_t reserve = 0);
  // Fails with kSharedSecret or kNotAHub.
  Result<void, Error> check_can_revoke() const;
  // Vouches for a node with the network key, so that it survives revocation of the hub that
  // enrolled it. Given a hub, confirms all of its dependents. Errors: kUnknownPeer, kDenied
  // (no network key).
  Result<std::vector<Id>, Error> confirm(Instant now, std::string_view peer);
  // Revokes a node if necessary and removes it from every hub's list. Its name becomes free unless
  // it is retired already or `retire_name` is set. Fails like revoke(), or with kUsage for an
  // unrevoked hub.
  Result<Id, Error> remove(Instant now, std::string_view peer, bool retire_name);
  // Renews the certificate of an offline node, even if it has expired. The node then needs no
  // token. Errors: kSharedSecret, kNotAHub, kUnknownPeer, kRevoked, kNameTaken, kDenied.
  Result<Id, Error> readmit(Instant now, std::string_view peer);

  // --- Queries

  // The hubs that hold the network key, as far as this hub knows.
  std::vector<Id> key_holders(Instant now) const;
  // Returns an error hint naming the hubs that hold the network key.
  std::string key_holder_hint(Instant now) const;
  // Returns true if `hub` ever held the key, so that copies may remain there.
  bool has_held_network_key(const Id& hub) const { return holders_.contains(hub); }
  bool uses_shared_secret() const { return own_.uses_shared_secret(); }
  const MemberRegistry& members() const { return members_; }
  // The nodes that lose access when `hub` is revoked, because it enrolled or last certified them.
  std::vector<Id> dependents_of(const Id& hub) const;
  // Whether the node depends on a revoked hub, without being revoked itself.
  bool is_cut_off(const Id& id) const;
  // Whether the name is unused and belonged to a node that was revoked or cut off.
  bool is_name_retired(const std::string& name) const;
  // Like NameResolver::resolve, but also searches the member registry.
  Result<Id, Error> resolve_member(std::string_view peer) const;
  // Returns the node's newest certificate chain, or an empty span.
  ConstBytes chain_of_member(const Id& id) const { return replicator_.chain_of_member(id); }
  // The leaf of that chain, which may have expired.
  std::optional<wire::Certificate> last_certificate(const Id& id) const;
  // The sorted names of the permanent members whose certificates expire within `period`.
  std::vector<std::string> expiring_members(Instant now, Nanoseconds period) const;
  // Returns the explanation to send to a revoked node.
  std::string revocation_reason(const Id& id) const;
  const TokenStore& tokens() const { return tokens_; }
  const RegisteredNode* find_registered(const Id& id) const { return peer_table_.find(id); }
  bool is_registered(const Id& id) const override { return find_registered(id) != nullptr; }
  const std::map<Id, RegisteredNode>& registered() const { return peer_table_.entries(); }
  std::size_t registered_count() const { return registered().size(); }
  wire::TablePosition table_position() const { return peer_table_.position(); }

  // --- Message handlers

  void handle_join(Instant now, Session& session, ConstBytes body);
  void handle_register(Instant now, Session& session, const wireguard::Route& from,
                       ConstBytes body);
  void handle_heartbeat(Instant now, Session& session, const wireguard::Route& from,
                        ConstBytes body);
  void handle_renew(Instant now, Session& session, ConstBytes body);
  void handle_resync_response(Instant now, const Session& session, ConstBytes body);
  // Hub-to-hub replication.
  void handle_digests(Instant now, Session& hub, ConstBytes body);
  void handle_records(Instant now, Session& hub, ConstBytes body);
  void handle_key_holders(Instant now, Session& session, ConstBytes body);
  void handle_snapshot_request(const Session& session) { peer_table_.restart(*session.id); }
  void handle_certificate_request(const Session& session, ConstBytes body) {
    peer_table_.handle_certificate_request(*session.id, body);
  }
  const PeerTable& peer_table() const { return peer_table_; }

  // Handles a permanent GOODBYE.
  void handle_deregister(Instant now, Session& session);

  // --- Sessionless datagrams

  void handle_stun(Instant now, PathId path, const Endpoint& from, ConstBytes bytes,
                   const Address& reply_source);

  // --- Node events

  void handle_session_up(Instant now, Session& session);
  // Announces this hub's new public address to registered nodes.
  void handle_address_changed(Instant now);
  // Adds an accepted certificate to the registry.
  void record_certificate(Instant now, const PeerRecord& record);
  // Accepts a certificate issued by a revoked hub if its node has been confirmed.
  std::optional<PeerRecord> confirmed_record(Instant now, ConstBytes chain) const;
  // Returns a valid certificate that supersedes the expired `chain`, if there is one.
  std::optional<PeerRecord> readmitted_record(Instant now, ConstBytes chain) const;
  void record_version(Instant now, const Id& id, std::string_view software_version);
  // Unregisters the node and, if it is ephemeral, erases its records.
  void forget(Instant now, const Id& id);
  // Persists when the registered nodes were last seen. Call at shutdown.
  void store_last_seen(Instant now);
  void handle_revoked(Instant now, const wire::Revocations& batch);
  void record_activity(Instant now, const Id& id) { peer_table_.touch(now, id); }
  // Call when a node has left, has been silent for too long, or was revoked.
  void unregister(Instant now, const Id& id);
  // Restarts table replication after the node's KCP streams were reset.
  void unfollow(const Id& id) { peer_table_.unfollow(id); }
  // Queues table updates while the session has buffer space.
  void pump_table(Instant now, Session& session);
  // Called when the local certificate changes or the network key is imported.
  void set_certificate(Instant now, const PeerRecord& self);
  void set_wall(Instant now, Wall wall);
  // Persists the pins and, on a hub, the registry.
  void store_registry();
  void handle_stored(std::uint64_t ticket);
  void handle_store_failed(std::uint64_t ticket);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  struct PendingJoin {           // waiting for the store to complete
    wireguard::PeerHandle peer;  // receives JOINED
    PeerRecord record;
    bool is_redemption = false;  // the node's first use of this token
    bool is_new = false;         // not previously in the registry
  };

  bool knows_other_hubs() const;
  void load_registry(Instant now, const PersistentState& stored);
  void start_stun();
  void dial_stored_peers(Instant now, ConstBytes stored);
  void reject(Session& session, wire::FrameType frame_type, wire::RejectCode code,
              const std::string& text);
  void fail_join(Instant now, Session& session, const std::string& reason);
  bool handle_repeated_join(Instant now, Session& session, ConstBytes previous_chain,
                            std::string_view name);
  bool is_name_available(const std::string& name, const Id& id, const TokenTerms& terms) const;
  std::string required_name(const wire::Join& join, const Id& id, const TokenTerms& terms) const;
  CertificateRequest make_request(Instant now, const wire::Join& join, const Id& id,
                                  const TokenTerms& terms) const;
  void commit_join(Instant now, const Session& session, const wire::Join& join,
                   const PeerRecord& record);
  void send_joined(Session& session, ConstBytes chain);
  void make_issuer();
  Result<void, Error> validate_key_invite(const InviteOptions& options) const;
  bool grants_network_key(ConstBytes chain) const;
  void start_key_holders(Instant now, ConstBytes stored);
  void announce_key_holder(Instant now);
  void broadcast_key_holders();
  void send_key_holders(Session& session);
  std::vector<wire::HubRecord> hub_list();
  void send_hubs(Session& session);
  void send_hubs_to_all();
  std::vector<wire::TokenHub> token_hubs() const;
  bool has_deregistration_quota(Instant now, const Id& id) const;
  void mark_offline(Instant now, const Id& id);
  void publish_changes(Instant now);
  void store_peers_within(Instant now, Nanoseconds interval);
  void store_due_peers(Instant now);

  Result<TokenTerms, Error> make_terms(Instant now, const InviteOptions& options) const;
  Result<wire::Certificate, Error> find_unrevoked(std::string_view peer) const;
  std::vector<wire::Tag> effective_tags(const Id& id, const wire::Certificate& last) const;
  Result<void, Error> add_predecessor(Instant now, std::string_view peer, TokenTerms& terms) const;
  Result<void, Error> replace_predecessor(Instant now, const TokenTerms& terms,
                                          CertificateRequest& request);
  void record_seen(Instant now, const Id& id, Instant seen);

  Result<Id, Error> issue_revocations(Instant now, std::string_view peer,
                                      std::vector<wire::Revocation> entries, std::size_t reserve);
  void record_missed_revocations(Instant now);
  void log_revocation(const wire::Revocation& entry, const std::string& signer);
  void finish_resync(Instant now);
  void revoke_conflict_losers(Instant now, const std::vector<Id>& losers);
  wire::HubTag own_tag() const;
  wire::Enrollment admission_for_token(const wire::TokenSecret& secret) const;
  wire::Enrollment admission_of(const PeerRecord& record) const;
  Result<ByteVector, IssueError> certify(Instant now, const PeerRecord& record,
                                         const crypto::SessionPublic& key,
                                         const wire::KeyBinding& key_binding) const;
  void certify_confirmed(Instant now, Session& session);

  Service<NameResolver> names_;
  Service<SessionControl> session_control_;
  Service<AdmissionPolicy> admission_;
  Service<RevocationSync> revocations_;
  Service<ChangeObserver> observer_;
  const LocalIdentity& own_;
  TrustStore& trust_;
  Directory& mutable_directory_;  // aliases directory_
  LocalEndpoints& local_endpoints_;
  RelayServer& relay_;
  Rng& rng_;
  std::uint64_t epoch_;

  std::optional<Issuer> issuer_;
  TokenStore tokens_;
  MemberRegistry members_;
  PostRestoreResync resync_;
  HubReplicator replicator_;
  KeyHolders holders_;
  std::optional<Instant> announce_key_at_;
  std::map<std::uint64_t, PendingJoin> pending_joins_;  // by store ticket
  PeerTable peer_table_;
  KeyedTokenBucket<Id> update_limiter_{kUpdateRateLimit};
  std::optional<stun::BindingServer> stun_server_;
  std::optional<Instant> peers_due_;     // next peer list write
  std::optional<Instant> peers_stored_;  // last peer list write
  Instant last_expiry_sweep_;
  Instant last_seen_stored_;
  bool tokens_dirty_ = false;  // written with the registry
  Instant next_join_warning_;
};

}  // namespace ginnel::node
