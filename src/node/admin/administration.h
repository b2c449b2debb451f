// What an admin key does. It works on any node that holds one.
//
// The records that a command reads can include a thief's, from a stolen hub or another admin key.
// What an honest admin signs outlasts the thief's removal, so a command signs only the change that
// was asked for. For example, `tag` lists the tags that change, and not all of them.
//
// Every command can fail like AdminSigner::check() and sign(). On a peer, a change has reached the
// network only once RecordService::is_delivered().
#pragma once
#include "node/admin/admin_signer.h"
#include "node/coordination/master/election_manager.h"
#include "node/core/address_pool.h"
#include "node/routing/acl/network_rules.h"
#include "proto/wire/token.h"

namespace ginnel::node {

// Fields that are not set stay as they are.
struct TenureOptions {
  std::optional<std::string> owner{};  // empty for nobody
  std::optional<std::uint64_t> end{};  // Unix seconds; 0 for never

  bool empty() const { return !owner && !end; }
};

struct InviteOptions {
  Role role = Role::kPeer;
  std::chrono::seconds ttl = std::chrono::hours(1);
  std::uint32_t uses = 1;
  std::vector<wire::Tag> tags{};
  std::string name{};             // required node name; empty allows any
  std::optional<Address> ipv4{};  // required overlay address
  bool is_ephemeral = false;      // peers only
  std::string replace{};          // the peer that the new node replaces
  TenureOptions tenure{};         // peers only; the token expires no later than the end
};

struct RevokeOptions {
  bool retires_name = true;  // only a token that is bound to the name may claim it again
  bool is_unlisted = false;
  // For a hub, even a revoked one: also confirms the nodes that no other hub vouches for.
  bool is_retirement = false;
  // The other hubs that the same command revokes. Unless it retires them, they vouch for nothing.
  std::vector<Id> also_revoked{};
};

struct WgClientOptions {
  std::string name;
  crypto::SessionPublic key;
  Id gateway;
  std::vector<wire::Tag> tags{};
  TenureOptions tenure{};
};

// What an admin signs for a hub whose invitation has left its name or address open.
struct HubBinding {
  records::Provenance hub;
  records::Claim claim;
  std::string name{};  // for display; differs from the enrolled one after a rename
};

class Administration : Component {
 public:
  Administration(const NodeContext& context, const TrustStore& trust, RecordService& records,
                 AdminSigner& signer, const NetworkRules& rules, ElectionManager& election, Rng rng)
      : Component(context),
        names_(context.services.names),
        observer_(context.services.observer),
        trust_(trust),
        authority_(trust.authority()),
        registry_(trust.authority(), context.self.identity_key),
        addresses_(context, trust),
        records_(records),
        signer_(signer),
        rules_(rules),
        election_(election),
        rng_(std::move(rng)) {}

  // Like NameResolver::resolve(), but also finds WireGuard clients and, given the history, offline
  // and former members. Fails with kUnknownPeer, also if several ephemeral nodes have the name.
  Result<Id, Error> resolve(Instant now, std::string_view peer) const;

  // --- Invitations (invitations.cc)
  // Returns a token. Errors: kUsage, kConfigValue (no hub has a public address), and for `replace`
  // kUnknownPeer and kRevoked. A token for a hub needs a name, and has one use and a fixed address;
  // if none is free, the error is kAddressInUse.
  Result<std::string, Error> invite(Instant now, const InviteOptions& options);
  // `id` is the invitation's short id. Fails with kTokenInvalid if it is unknown, and with kUsage
  // if `revoke_nodes` would revoke a hub or this node.
  Result<void, Error> cancel_invite(Instant now, std::string_view id, bool revoke_nodes = false);
  // Reserves the addresses that invitations fix and that no reservation lists yet, as after a
  // raise, a concurrent invitation or the removal of a key. Does nothing below level 3.
  Result<void, Error> reserve_addresses(Instant now);
  // The fixed addresses that no reservation lists. If one comes with a name, a hub has leased it to
  // that peer, and reserve_addresses() leaves it out.
  std::map<Address, std::string> unreserved_addresses(Instant now) const;

  // --- Members (administration.cc). Each returns the Id of the node or WireGuard client.
  // Errors: kUnknownPeer, kUsage (this node itself, or the last hub).
  Result<Id, Error> revoke(Instant now, std::string_view peer, const RevokeOptions& options = {});
  // Signs nothing, and fails if revoke() would refuse one of `peers`, given that all are revoked.
  // Returns their Ids in the same order, without duplicates. Does not call check_retirement().
  Result<std::vector<Id>, Error> plan_revocations(Instant now, std::span<const std::string> peers,
                                                  bool is_retirement = false) const;
  // The names of the nodes that would become unconfirmed if all of `revoked` were revoked, and not
  // retired.
  std::vector<std::string> dependents_of(Instant now, std::span<const Id> revoked) const;
  // Confirms a node whose lease has expired, or for which no hub vouches. It then reconnects
  // without a token. Errors: kUnknownPeer, kRevoked, kNameTaken, and those of bind_hubs().
  Result<Id, Error> readmit(Instant now, std::string_view peer);
  // Errors: kUnknownPeer, kRevoked, kUsage.
  Result<Id, Error> tag(Instant now, std::string_view peer,
                        const std::map<std::string, std::string>& set,
                        const std::vector<std::string>& del);
  // Errors: kUnknownPeer, kRevoked, kUsage, kNameTaken.
  Result<Id, Error> rename(Instant now, std::string_view peer, const std::string& name);

  // --- The names and addresses of hubs (hub_bindings.cc)
  // What bind_hubs() would sign, ordered by name. Fails with kConflict if a claim is in doubt.
  Result<std::vector<HubBinding>, Error> plan_hub_bindings() const;
  // Must precede the record that raises the level, which excludes the hubs that are not bound.
  // Includes offline hubs, and may be repeated.
  Result<std::vector<HubBinding>, Error> bind_hubs(Instant now);

  // --- WireGuard clients (wg_clients.cc). In a shared-secret network, a gateway adds and revokes
  // its own. Errors: kUsage, kNameTaken, kExists and kRevoked (the key), kAddressInUse.
  Result<records::WgClientState, Error> add_wg_client(Instant now, const WgClientOptions& options);
  // Gives the client with that name another key or gateway. Also fails with kUnknownPeer and
  // kSharedSecret.
  Result<records::WgClientState, Error> rebind_wg_client(Instant now,
                                                         const WgClientOptions& options);
  // Finds a client that is not revoked, by name or Id.
  std::optional<records::WgClientState> find_client(std::string_view peer) const;
  // Whether the network can store profiles, which needs admins and level 2.
  bool stores_wg_profiles() const;
  // Records the configuration that a client was given. Requires stores_wg_profiles().
  Result<void, Error> set_wg_profile(Instant now, const records::WgProfile& profile);

  // --- Owners and end dates (owners.cc)
  // Validates `options`, and returns the change for `id` without signing it. Fails with kUsage.
  Result<records::Ownership, Error> plan_ownership(Instant now, const Id& id,
                                                   const TenureOptions& options) const;
  // The same for an existing peer or WireGuard client, which may have ended. Errors: kUnknownPeer,
  // kRevoked, kUsage (also for a hub, and for an end date of a node with an admin key).
  Result<records::Ownership, Error> plan_ownership(Instant now, std::string_view peer,
                                                   const TenureOptions& options) const;
  Result<void, Error> set_ownership(Instant now, const records::Ownership& change);
  // Revokes the owner's tokens, nodes and WireGuard clients, including those that this node has not
  // heard of, and cancels the tokens of its former admin keys. Errors: kUnknownPeer (no record has
  // that owner), kUsage (it owns this node), kConflict (it still has an admin key).
  Result<void, Error> offboard(Instant now, const std::string& owner);

  // --- The policy (policy.cc). An `id` is a record's short id.
  // The current holders of those names in `policy` that no earlier policy has used, unless they are
  // approved already. apply_policy() approves them.
  std::vector<records::Naming> plan_approvals(const records::Policy& policy) const;
  // Each node rolls back after `confirm_timeout`, unless that is zero or confirm_policy() reaches
  // it first. Does not run the policy's tests. Errors: kConfigValue, kUsage (the timeout).
  Result<void, Error> apply_policy(Instant now, records::Policy policy,
                                   std::chrono::seconds confirm_timeout);
  // Another key's change needs its `id`. Errors: kUsage (nothing is pending), kConflict.
  Result<void, Error> confirm_policy(Instant now, std::string_view id = {});
  // Applies the confirmed policy `id` again. By default, cancels the last change if that was not
  // confirmed, and otherwise applies the one before it. Fails with kUsage if there is none.
  Result<void, Error> rollback_policy(Instant now, std::string_view id = {},
                                      std::chrono::seconds confirm_timeout = 0s);

  // --- The network level (administration.cc)
  // Raises it to the newest, which excludes the nodes that are too old. Fails with kVersion unless
  // a hub that can read the new level is connected, and like bind_hubs(). Even at the newest level,
  // it calls reserve_addresses().
  Result<void, Error> raise_level(Instant now);

  // --- The election (votes.cc)
  // Adds or removes a witness, or promotes or demotes a hub. A hub needs no key for its own vote.
  // Fails like ElectionManager::plan_conf_change().
  Result<raft::ConfChangeRequest, Error> set_vote(Instant now, const std::string& peer,
                                                  bool participates);
  // Makes `hub`, by default this node or the only hub online, the only voter after a permanent loss
  // of the quorum. Fails like ElectionManager::plan_recovery().
  Result<void, Error> recover_election(Instant now, std::string_view hub = {},
                                       std::optional<std::uint8_t> slot = std::nullopt);

  // --- The key-value store (store_moves.cc). Between stop_store() and start_store(), the caller
  // stops the old generation and loads the new one.
  // `to` is a hub, "etcd", or empty for the current location. Errors: kUnknownPeer, kUsage.
  Result<records::StoreLocation, Error> plan_store_move(Instant now, std::string_view to);
  // Both fail with kConflict if another move has intervened.
  Result<void, Error> stop_store(Instant now, const records::StoreLocation& plan);
  Result<void, Error> start_store(Instant now, const records::StoreLocation& plan);
  // Fails with kConflict if the hub holds the store.
  Result<void, Error> check_retirement(const Id& hub) const;

 private:
  Result<void, Error> sign(Instant now, records::Body body,
                           const records::RecordPtr& replaced = nullptr);
  // Signs a change to one node or client, in place of the last of its kind. Returns that Id.
  template <class Change>
  Result<Id, Error> sign_change(Instant now, const Change& change) {
    const auto done = sign(now, change, authority_.current<Change>(change.id));
    return done ? Result<Id, Error>(change.id) : Fail(done.error());
  }
  Result<void, Error> sign_policy(Instant now, records::Policy policy,
                                  records::Policy::Origin origin,
                                  std::chrono::seconds confirm_timeout);
  Result<void, Error> check_client_signer(const std::string& action, const Id& gateway) const;
  Result<void, Error> sign_for_client(Instant now, const Id& id, records::Body body);
  Result<void, Error> check_binding(const WgClientOptions& client, const Id& except) const;
  Result<Id, Error> revoke_client(Instant now, const records::WgClientState& client,
                                  const RevokeOptions& options);
  std::optional<records::Owner> last_generation_of(const std::string& owner) const;
  Result<records::Member, Error> find_member(Instant now, std::string_view peer) const;
  Result<HubBinding, Error> find_hub_claim(const records::Member& hub) const;
  Result<HubBinding, Error> plan_binding(const records::Member& hub) const;
  Result<void, Error> bind_if_required(Instant now, const records::Member& member);
  bool has_renamed_itself(const records::Member& member) const;
  bool is_name_in_use(const std::string& name, const Id& except) const;
  bool is_supported(const records::Membership& membership, const std::set<Id>& hubs) const;
  std::set<Id> hubs_independent_of(std::span<const Id> stolen) const;
  Result<std::set<Id>, Error> find_remaining_hubs(const Id& hub, bool is_retirement,
                                                  std::span<const Id> also_revoked) const;
  Result<Id, Error> check_revocation(Instant now, std::string_view peer,
                                     const RevokeOptions& options) const;
  Result<void, Error> confirm_dependents(Instant now, const Id& hub, const RevokeOptions& options);
  Result<Id, Error> sign_tagging(Instant now, const Id& id, NodeTags current,
                                 const std::map<std::string, std::string>& set,
                                 const std::vector<std::string>& del);
  Result<void, Error> add_predecessor(Instant now, std::string_view peer,
                                      records::Invitation& terms) const;
  Result<void, Error> check_address(Instant now, const InviteOptions& options) const;
  std::optional<records::Member> find_leaseholder(Instant now, const Address& address) const;
  std::vector<wire::TokenHub> token_hubs() const;

  Service<NameResolver> names_;
  Service<ChangeObserver> observer_;
  const TrustStore& trust_;
  const records::Authority& authority_;
  records::Registry registry_;
  AddressPool addresses_;
  RecordService& records_;
  AdminSigner& signer_;
  const NetworkRules& rules_;
  ElectionManager& election_;
  Rng rng_;
  // The id of the last policy that this node has put on trial. Admins can share a node and its key,
  // so if that replaced another of its trials, nothing tells whose change a confirmation means.
  std::string own_trial_;
  bool is_trial_contested_ = false;
};

}  // namespace ginnel::node
