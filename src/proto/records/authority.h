// A node's record set, and who may do what according to it. It guarantees that:
//
//   - A record enters the set only with valid signatures, and only if its signer has the authority
//     for it. load() is the exception, since it trusts the node's own disk.
//   - Every query is a function of the set alone. Nodes that hold the same records therefore agree,
//     in whatever order they received them.
//   - A record whose signer loses its authority becomes void but stays in the set, so a later
//     record can restore it.
//   - Each signer has a quota, so none can crowd out the records of another.
//
// A record *stands* while it is in effect. See docs/design/authority.md.
//
//   authority.cc      admin keys, hubs, memberships and checkpoints
//   hub_binding.cc    the names and addresses of hubs, and reserved addresses
//   record_types.cc   each kind's validation, merge rule, audience and quota
#pragma once
#include <set>
#include "proto/records/certificate.h"
#include "proto/records/record_set.h"
#include "proto/records/tombstone_index.h"

namespace ginnel::records {

// A Removal can list this many records.
inline constexpr std::size_t kKeptRecordsMax = kHashesPerRecordMax * kHashesPerRecordMax;
// Also covers the obsolete records that are yet to be collected.
inline constexpr RecordSet::Usage kAdminQuota{4 * kKeptRecordsMax, std::size_t{64} << 20};
inline constexpr RecordSet::Usage kHubQuota{131'072, std::size_t{64} << 20};
// Shared by the nodes that one hub has leased under one invitation. Each has at most two records.
inline constexpr RecordSet::Usage kNodesQuota{16'384, std::size_t{16} << 20};

enum class Insertion : std::uint8_t {
  kAdded,
  kReplaced,      // added in place of its signer's earlier version
  kKnown,         // present, superseded, or not meant for this node
  kUnauthorized,  // may succeed once other records have arrived
  kOverQuota,
  kForged,
};
inline bool is_new(Insertion result) { return result <= Insertion::kReplaced; }

// Whether a node is a member, and if not, why. Callers compare these values: everything after
// kUnconfirmed is a revocation, which `readmit` cannot undo.
enum class Verdict : std::uint8_t {
  kValid,
  kUnconfirmed,  // no hub in good standing vouches for it, or see Authority::permits()
  kAdminRemoved,
  kInvitationRevoked,
  kOffboarded,
  kReplaced,
  kLeft,
  kRevoked,
};

// The body of the record with which an admin fixes the claim of an existing hub.
Invitation make_binding(const Provenance& hub, const Claim& claim);

class Authority {
 public:
  struct Admin {
    RecordPtr appointment;  // null if only the removal has arrived
    RecordPtr removal;
    // The records that stand in spite of the removal.
    std::set<Hash> kept;
  };

  // With a shared secret every member has the root key, so nothing can be administered.
  Authority(const crypto::NetworkPublic& network, const Id& self, bool uses_shared_secret = false)
      : network_(network), self_(self), uses_shared_secret_(uses_shared_secret) {}

  // --- Changes
  // Reads an opaque body only after it has verified the signer.
  Insertion insert(const RecordPtr& received, std::optional<Instant> signed_at = std::nullopt);
  // Adds records from this node's own disk, without verifying or reporting them.
  void load(std::span<const RecordPtr> stored);
  // Withdraws a record that could not be stored, and so was never sent.
  void retract(const Hash& hash);
  // Erases a record on which nothing depends; see Collector.
  void discard(const Hash& hash) { set_.erase(hash); }
  // Makes insert() ignore the routes that have ended by then. Nodes collect them at different
  // times, and would otherwise keep restoring them for each other.
  void set_wall(Wall wall) { wall_ = wall; }
  std::vector<RecordSet::Change> take_changes() { return set_.take_changes(); }

  // --- Records
  const crypto::NetworkPublic& network() const { return network_; }
  bool uses_shared_secret() const { return uses_shared_secret_; }
  const RecordSet& set() const { return set_; }
  // Which records `node` holds.
  Audience scope_of(const Id& node) const;
  Audience own_scope() const { return scope_of(self_); }
  // Returns false if the signer had no authority, or has lost it.
  bool stands(const Record& record) const;
  // The standing records of a kind, optionally only those about one subject.
  template <class T>
  std::vector<RecordPtr> all(const auto&... subject) const {
    std::vector<RecordPtr> out = set_.select(kind_of<T>(), subject...);
    std::erase_if(out, [&](const RecordPtr& record) { return !stands(*record); });
    return out;
  }
  // The one among them that takes precedence, or null.
  template <class T>
  RecordPtr current(const Subject& subject = {}) const {
    return newest(all<T>(subject));
  }
  static RecordPtr newest(const std::vector<RecordPtr>& list);

  // --- Compatibility
  // At most kNewestLevel, because a record of a higher level is unreadable.
  Level level() const { return level_; }
  // According to the level records alone. It is lower if one was voided that the policy needs.
  Level signed_level() const;
  // The records in effect that this release cannot read. Unless one is optional, it may take away
  // any access, so the node must deny all traffic.
  std::vector<RecordPtr> unreadable_records() const;

  // --- Keys and members
  const std::map<Key, Admin>& admins() const { return admins_; }
  bool is_admin(const Key& key) const;
  // The appointment of an admin key that `node` holds and that has not been removed, or null.
  const Appointment* admin_key_of(const Id& node) const;
  // The hubs in good standing, each with a membership that proves it.
  const std::map<Id, Membership>& hubs() const { return hubs_; }
  bool is_hub(const Id& id) const { return hubs_.contains(id); }
  Id hub_id(const Key& identity) const;
  Id peer_id(const Key& identity) const;
  // Returns nullopt if the invitation or appointment is missing.
  std::optional<Membership> membership_of(const RecordPtr& lease) const;
  // The enrollments under an invitation that any hub has leased.
  std::set<Hash> enrollments_of(const Hash& invitation) const;
  // Skips the records that are in the set. Also checks that the root key is this network's.
  [[nodiscard]] bool verify_signatures(const Membership& membership) const;
  // Ignores expiry, the end date and permits().
  Verdict check(const Provenance& provenance) const;
  // Whether this Id has been revoked or replaced, or has left.
  bool is_revoked(const Id& id) const { return check_id(id) != Verdict::kValid; }
  // Of all standing records.
  const TombstoneIndex& tombstones() const { return tombstones_; }
  // The newest Confirmation of an enrollment, or null.
  RecordPtr confirmation_of(const Hash& enrollment) const;
  // The name that an admin has given to a node.
  std::optional<std::string> assigned_name(const Id& id) const;
  std::string name_of(const Membership& membership) const;
  // Whether an admin has signed the node's name. No other node holds a name that the policy uses.
  bool is_name_approved(const Provenance& from) const {
    return from.is_name_bound || assigned_name(from.id);
  }
  // Applies the admins' changes for `id` to `tags`.
  NodeTags retag(const Id& id, const NodeTags& tags) const;
  NodeTags tags_of(const Membership& membership) const;

  // --- The names and addresses that admins have fixed
  // Returns false for a hub whose claim differs from what an admin has signed, or for which a
  // required signature is missing. Its leases to other nodes count regardless. Returns false for a
  // peer whose address is reserved, unless its invitation assigns that address.
  bool permits(const Provenance& from, const Claim& claim) const;
  bool permits(const Membership& membership) const {
    return permits(membership.provenance(), membership.claim());
  }
  // Whether the network level lets admins reserve addresses.
  bool has_reservations() const { return level_ >= required_level(Reservation()); }
  // The record because of which only an invitation may assign `address`, or null. It is a
  // Reservation, or the invitation or binding of a hub.
  RecordPtr reservation_of(const Address& address) const;
  // Whether its invitation or a binding keeps the hub from choosing another name or address.
  bool is_bound(const Provenance& hub) const;
  // Null if there is none.
  RecordPtr binding_of(const Provenance& hub) const;
  bool requires_bound_hubs() const;
  // Whether an unbound hub presents another address than the other hubs have leased to it.
  bool is_address_disputed(const Membership& presented) const;

  // --- Routes
  // Whether the signer has expired, or has lost access for any reason but a missing confirmation.
  bool have_routes_ended(const RecordSet::Entry& routes, Wall wall) const;
  // Whether the routes of `id` contain this certificate, which was then verified with them.
  bool is_in_routes(const Id& id, ConstBytes certificate) const;

  // --- Owners
  // Applies the admins' changes for `id` to what it was invited with.
  Tenure tenure_of(const Id& id, Tenure invited = {}) const;
  Tenure tenure_of(const Provenance& from) const {
    return tenure_of(from.id, inherited_tenure(from));
  }
  // What the node was invited with, and what admins have set for its predecessors since.
  Tenure inherited_tenure(const Provenance& from) const;
  bool is_offboarded(const Owner& owner) const;
  // The generation that follows the last offboarding of `name`.
  Owner current_owner(const std::string& name) const;

  // Until the key-value store is first moved, the founding hub's invitation names its location.
  std::optional<StoreLocation> store_location() const;

  // --- Checkpoints
  // For an invitation. Removed admin keys are covered by the checkpoints of their removals.
  Checkpoint checkpoint() const;
  // For a removal of `admin` that keeps `kept`.
  Checkpoint checkpoint_after_removal(const Key& admin, const std::set<Hash>& kept) const;
  // Whether this set has everything in `checkpoint`, and in those of all removals.
  bool has_reached(const Checkpoint& checkpoint) const;

 private:
  // authority.cc
  bool is_void(const Key& admin, const Hash& record) const;
  Verdict check_id(const Id& id) const;
  Verdict check_chain(const Provenance& provenance) const;
  bool is_vouched_for(const Provenance& provenance) const;
  void rebuild();
  void rebuild_admins();
  void rebuild_hubs(const std::vector<Membership>& candidates);
  void update_level();
  std::vector<RecordPtr> select_counted() const;
  std::vector<RecordPtr> select_policies() const;
  RecordPtr newest_policy() const;
  std::vector<RecordPtr> counted_records() const;
  bool has_reached(const Watermark& mark, const std::vector<RecordPtr>& counted) const;

  // record_types.cc
  std::optional<Insertion> reject_envelope(const RecordPtr& envelope) const;
  bool is_or_was_hub(const Id& id) const;
  bool may_lease(const Record& record) const;
  std::optional<Certificate> signer_certificate(const Record& record) const;
  bool verify_signatures(const RecordPtr& record) const;
  bool is_from_member(const RecordSet::Entry& routes) const;
  bool verify_routes(const Record& record) const;
  void review_routes(const RecordSet::Entry& added);
  RecordSet::Entry make_entry(const RecordPtr& record) const;
  RecordPtr find_predecessor(const RecordSet::Entry& entry) const;
  RecordPtr current_setting(std::size_t kind) const;
  bool concerns_everyone(const Invitation& invitation) const;
  Audience audience_of(const Record& record) const;
  void update_audiences();
  void update_audiences(const std::vector<RecordPtr>& same_kind);
  bool has_quota(const RecordSet::Entry& entry) const;

  crypto::NetworkPublic network_;
  Id self_;
  bool uses_shared_secret_;
  Wall wall_;
  RecordSet set_;
  // Derived from set_ by rebuild().
  std::map<Key, Admin> admins_;
  std::map<Hash, RecordPtr> confirmations_;  // by enrollment
  std::map<Id, Membership> hubs_;
  std::set<Hash> hub_enrollments_;
  std::set<Id> replaced_;
  Level level_ = kBaseLevel;
  // Large, so only a record of the root key causes it to be rebuilt.
  TombstoneIndex tombstones_;
};

}  // namespace ginnel::records
