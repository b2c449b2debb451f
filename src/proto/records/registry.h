// The members and invitations of a network, as a view of a record set that includes the history.
// Only hubs and admins have that, so on other nodes most members are missing.
//
// It has no state of its own. Each hub signs its own lease for a node, and they can disagree, so
// the registry picks one per node: never one with a worse verdict than another.
#pragma once
#include "proto/records/authority.h"

namespace ginnel::records {

struct Member {
  Id id;
  Membership membership;  // with the lease that best supports it
  Verdict verdict = Verdict::kValid;
  std::string name;
  Wall not_after;  // the latest expiry among equally good leases
};

enum class InvitationState : std::uint8_t { kOpen, kUsed, kExpired, kCanceled };

class Registry {
 public:
  // Where hubs disagree on a name or address, the leases of `preferred_hub` win.
  Registry(const Authority& authority, const Key& preferred_hub)
      : authority_(authority), preferred_hub_(preferred_hub) {}

  std::optional<Member> find(const Id& id) const;
  // Several members can have had a name, and several ephemeral ones can still have it.
  std::vector<Member> find_name(std::string_view name) const;
  // Ordered by Id. Includes expired members, and revoked ones until they have tombstones.
  std::vector<Member> members() const;
  // Every hub's lease for the same enrollment.
  std::vector<Membership> leases_of(const Membership& membership) const;
  // The hubs in good standing that saw the enrollment within its invitation's uses and lifetime.
  std::set<Id> vouchers_of(const Membership& membership) const;
  // Whether access rules may still mention the name on behalf of a node that has lost access,
  // or of a WireGuard client.
  bool is_retired(std::string_view name, const Id& except = {}) const;
  // Whether a policy that may be in effect relies on the name, so that only an admin can assign it.
  bool is_reserved(std::string_view name, Wall wall) const;

  // The number of nodes that any hub has leased to.
  std::size_t uses_of(const Hash& invitation) const;
  InvitationState state_of(const Record& invitation, Wall wall) const;
  bool is_open(const Record& invitation, Wall wall) const {
    return state_of(invitation, wall) == InvitationState::kOpen;
  }
  std::vector<RecordPtr> open_invitations(Wall wall) const;
  // The invitations that are not canceled, and whose current members exceed their uses.
  std::set<Hash> overused_invitations(Wall wall) const;

 private:
  const Authority& authority_;
  Key preferred_hub_;
};

}  // namespace ginnel::records
