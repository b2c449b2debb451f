// Decides which enrollments this hub countersigns, and with which name and address. Any other hub
// may be stolen, and hubs do not consult each other before they answer. It guarantees that:
//
//   - This hub *vouches* for a node, with a lease that has no sponsor, only if it has itself seen
//     the enrollment within the token's uses and lifetime. Its other leases depend on a sponsor or
//     on an admin, so revoking a stolen hub also excludes the nodes that the thief has added.
//   - Repeating an enrollment does not use the token again.
//   - It gives a new node no name or address that is pinned to a node other than its
//     predecessor.
//   - It takes a name or address from a permanent node only while that is contestable, and only
//     for a rival from a hub that never leased to the node.
//
// docs/design/authority.md has an example of each hard case.
#pragma once
#include "node/core/address_pool.h"
#include "node/trust/record_service.h"

namespace ginnel::node {

class LeaseIssuer : Component {
 public:
  LeaseIssuer(const NodeContext& context, const LocalIdentity& own, TrustStore& trust,
              RecordService& records, const records::Registry& registry)
      : Component(context),
        names_(context.services.names),
        reclaimer_(context.services.reclaimer),
        observer_(context.services.observer),
        own_(own),
        trust_(trust),
        authority_(trust.authority()),
        records_(records),
        registry_(registry),
        addresses_(context, trust) {}

  bool is_enabled() const { return !own_.uses_shared_secret(); }
  const records::Registry& registry() const { return registry_; }

  // Redeems an invitation that is in the record set. The enrollment's signatures must be valid.
  // Repeating it returns the same lease.
  Result<records::Membership, Rejection> enroll(Instant now, const records::Enrollment& enrollment);
  // Sends an ephemeral node a LEASE without its suffix. Returns false if it has none, or may not
  // have the name.
  bool offer_name(Instant now, Session& session, const records::Membership& presented);
  // Counts a new enrollment, and takes that back if it cannot be stored.
  void count_use(Instant now, const records::Membership& membership);
  void refund_use(Instant now, const records::Membership& membership);
  // Sends a LEASE to the holder of a genuine certificate, if it is entitled to one.
  void renew(Instant now, Session& session, const records::Membership& presented);
  // Stores the lease of an admitted certificate and follows its name and address. Keeps a lease of
  // this hub for a permanent peer, so that no other hub can make it look absent.
  void handle_admitted(Instant now, const records::Membership& presented);
  // Pins and countersigns what other hubs have leased. Returns true if a node lost a conflict.
  bool handle_records(Instant now, const RecordChanges& changes);
  // Once, after a new hub's first sync, copies the other hubs' counts of ephemeral uses.
  void establish(Instant now);

 private:
  struct JoinRequest {
    const records::Enrollment& enrollment;
    const records::Record& invitation;
    const records::Invitation& terms;
    Id id;
    std::optional<records::Member> known;  // if the identity has enrolled before

    bool has_redeemed_token() const {
      return known && known->membership.invitation->hash == invitation.hash;
    }
  };
  enum class Join : std::uint8_t {
    kRevoked,
    kRetry,         // a member, with the token that it enrolled with
    kAnotherToken,  // a member, with a different token
    kStranded,      // it has lost access with its hub or with an admin key
    kReplacement,
    kNewNode,
  };
  // What this hub can do for a node whose lease is to be extended. See records::Basis.
  enum class Renewal : std::uint8_t {
    kDeclined,   // this hub has never leased to the node, and must not or cannot begin
    kTooSoon,    // its own lease is valid, and was signed within the last hour
    kContinued,  // its own lease is valid, and the next one has the same basis
    kSponsored,  // it has no valid lease, but another hub has vouched for the node
    kConfirmed,  // no hub vouches, but an admin has confirmed the enrollment
    kUnbacked,   // nobody answers for the node
  };
  // The outcome of trying to pin a node. A holder may have yielded even if that has failed.
  struct Contest {
    bool is_pinned = false;
    bool has_displaced = false;
  };
  using Admission = Result<records::Membership, Rejection>;

  std::optional<records::Membership> own_lease(const records::Membership& membership) const;
  std::optional<records::Membership> sign(Instant now, records::Lease lease);
  bool pin(Instant now, const records::Membership& membership);
  bool has_quota_for(const records::Hash& invitation) const;
  std::uint32_t own_use_count(const records::Hash& invitation) const;

  // --- Enrollment
  Join classify(const JoinRequest& request) const;
  std::optional<Rejection> check_token(Instant now, const JoinRequest& request) const;
  Admission repeat_lease(Instant now, const records::Member& member);
  Admission change_token(Instant now, const JoinRequest& request);
  Admission enroll_again(Instant now, const JoinRequest& request);
  Admission replace(Instant now, const JoinRequest& request);
  Admission admit(Instant now, const JoinRequest& request,
                  const std::optional<records::Member>& former);
  bool changes_terms(const JoinRequest& request) const;
  bool reaches_all_hubs() const;

  // --- Names and addresses
  bool is_name_free(const std::string& name, const Id& id, const records::Invitation& terms) const;
  bool needs_bound_token(Instant now, const std::string& name, const Id& id,
                         const records::Invitation& terms) const;
  std::optional<Rejection> check_name(Instant now, const std::string& name, const Id& id,
                                      const records::Invitation& terms) const;
  Result<bool, Rejection> choose_suffix(Instant now, const JoinRequest& request) const;
  bool may_take_over(Instant now, const JoinRequest& request) const;
  Result<Address, Rejection> choose_address(Instant now, const JoinRequest& request,
                                            const std::optional<records::Member>& former) const;
  std::optional<Address> allocate_address(Instant now, const Id& id) const;

  // --- Renewal
  std::optional<records::Membership> choose_base(Instant now,
                                                 const records::Membership& presented) const;
  std::vector<records::Membership> usable_leases(const records::Membership& presented) const;
  bool is_renewable(Instant now, const records::Membership& lease) const;
  std::optional<records::Membership> extend(Instant now, const records::Membership& base);
  Renewal classify_renewal(Instant now, const records::Membership& base,
                           const std::optional<records::Membership>& own) const;
  std::optional<Id> sponsor_for(const records::Membership& base) const;
  bool is_fresh(Instant now, const records::Membership& lease) const;
  bool needs_sign_of_life(Instant now, const records::Membership& presented,
                          const std::optional<records::Membership>& own) const;

  // --- Other hubs' leases
  bool saw_in_time(Instant now, const records::Member& member) const;
  void vouch(Instant now, const records::Membership& membership);
  bool review(Instant now, const records::Member& member);
  std::vector<records::Member> newly_leased(const RecordChanges& changes) const;
  void release_unsupported_pins(const std::vector<records::Member>& members);

  // --- Conflicts
  Contest contest(Instant now, const records::Member& rival);
  bool must_yield(Instant now, const records::Membership& holder,
                  const records::Member& rival) const;
  std::optional<records::Membership> reassign(Instant now, const records::Membership& loser,
                                              const PeerRecord& winner);
  std::optional<records::Lease> avoid_conflict(Instant now, const records::Membership& loser,
                                               const PeerRecord& winner) const;
  void resolve_conflict(Instant now, Session& session, const records::Membership& loser,
                        const Id& holder);
  std::optional<records::Membership> lease_for_loser(Instant now, const records::Membership& loser,
                                                     const records::Membership& winner);
  records::Membership evidence_for(const records::Membership& winner) const;

  Service<NameResolver> names_;
  Service<PinReclaimer> reclaimer_;
  Service<ChangeObserver> observer_;
  const LocalIdentity& own_;
  TrustStore& trust_;
  const records::Authority& authority_;
  RecordService& records_;
  const records::Registry& registry_;
  AddressPool addresses_;
  bool is_established_ = false;
  Instant next_conflict_warning_;
};

}  // namespace ginnel::node
