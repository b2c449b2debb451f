#include "node/admin/owners.h"

#include "base/problem_ids.h"
#include "base/rfc3339.h"
#include "node/admin/administration.h"

namespace ginnel::node {
namespace {

// Includes removed keys. A key can sign from any machine, so it also matters if its node is no
// longer a member.
std::set<records::Key> admin_keys_owned_by(const std::string& owner,
                                           const records::Authority& authority,
                                           const records::Registry& registry) {
  std::set<records::Key> out;
  for (const auto& [key, admin] : authority.admins()) {
    if (!admin.appointment) continue;
    records::Provenance holder{};
    holder.id = admin.appointment->as<records::Appointment>().holder;
    if (const auto member = registry.find(holder.id)) {
      holder = member->membership.provenance();
    } else if (const auto left = authority.current<records::Departure>(holder.id)) {
      holder = records::parse_certificate(left->as<records::Departure>().certificate)->provenance();
    }
    if (authority.tenure_of(holder).owner.name == owner) out.insert(key);
  }
  return out;
}

}  // namespace

std::vector<records::Owner> named_owners(const records::Authority& authority) {
  std::vector<records::Owner> out;
  for (const records::RecordPtr& record : authority.all<records::Invitation>())
    out.push_back(record->as<records::Invitation>().tenure.owner);
  for (const records::RecordPtr& record : authority.all<records::WgClient>())
    out.push_back(record->as<records::WgClient>().tenure.owner);
  for (const records::RecordPtr& record : authority.all<records::Ownership>())
    out.push_back(record->as<records::Ownership>().applied_to({}).owner);
  return out;
}

Result<records::Ownership, Error> Administration::plan_ownership(
    Instant now, const Id& id, const TenureOptions& options) const {
  const auto fail = [](std::string text, auto advice) {
    return Fail(Error{Errc::kUsage, std::move(text), advice});
  };
  const std::string owner = options.owner.value_or("");
  const std::uint64_t end = options.end.value_or(0);
  if (id.is_hub() && !options.empty())
    return fail("a hub has no owner or end date, because other nodes depend on it",
                hints::kRetireLater);
  if (!owner.empty() && !wire::is_valid_new_owner(owner))
    return fail("\"" + owner + "\" is not a valid owner",
                "use 1 to 63 characters from a-z, 0-9 and .-_+, and at most one @, as in "
                "alice@example.org");
  if (end > records::kSecondsMax)
    return fail("the end date is too far ahead", hints::kRemoveEndDate);
  if (end != 0 && records::to_wall(end) <= wall(now))
    return fail("the end date " + rfc3339(records::to_wall(end)) + " has passed",
                hints::kRevokeNow);
  if (end != 0 && authority_.admin_key_of(id))
    return fail("the node holds an admin key, which would outlast the end date",
                hints::kRemoveNodesAdminKey);
  records::Ownership out{id, std::nullopt, options.end};
  if (options.owner) out.owner = authority_.current_owner(owner);
  return out;
}

Result<records::Ownership, Error> Administration::plan_ownership(
    Instant now, std::string_view peer, const TenureOptions& options) const {
  if (auto allowed = signer_.check("tag " + std::string(peer)); !allowed)
    return Fail(allowed.error());
  if (const auto client = find_client(peer)) return plan_ownership(now, client->id, options);
  const auto member = find_member(now, peer);
  if (!member) return Fail(member.error());
  return plan_ownership(now, member->id, options);
}

Result<void, Error> Administration::set_ownership(Instant now, const records::Ownership& change) {
  if (auto allowed = signer_.check("set an owner or end date"); !allowed) return allowed;
  return sign(now, change, authority_.current<records::Ownership>(change.id));
}

// Records can be ahead of the current generation if an offboarding has become void.
std::optional<records::Owner> Administration::last_generation_of(const std::string& owner) const {
  std::vector<records::Owner> found = named_owners(authority_);
  std::erase_if(found, [&](const records::Owner& other) { return other.name != owner; });
  // Someone without devices could still enroll one, which takes an address.
  const bool can_enroll = wire::is_valid_owner(owner) && owner.contains('@');
  if ((found.empty() && !can_enroll) || owner.empty()) return std::nullopt;
  found.push_back(authority_.current_owner(owner));
  return std::ranges::max(found, {}, &records::Owner::generation);
}

// The first record takes all access away. Revoking each known device too retires its name, and
// prevails over a concurrent change of its owner.
Result<void, Error> Administration::offboard(Instant now, const std::string& owner) {
  if (auto allowed = signer_.check("offboard " + owner); !allowed) return allowed;
  const auto last = last_generation_of(owner);
  if (!last)
    return Fail(Error{Errc::kUnknownPeer,
                      "no token, node or WireGuard client has the owner " + owner,
                      hints::kListOwners});
  if (authority_.tenure_of(self_.provenance).owner.name == owner)
    return Fail(Error{Errc::kUsage, "this node belongs to " + owner + ", and cannot revoke itself",
                      "run this on another node with an admin key, or change this node's owner"});
  const std::set<records::Key> keys = admin_keys_owned_by(owner, authority_, registry_);

  std::vector<records::Body> bodies{records::Offboarding{*last}};
  for (const records::RecordPtr& token : registry_.open_invitations(wall(now))) {
    if (keys.contains(token->signer)) bodies.emplace_back(records::Cancellation{token->hash});
  }
  for (const records::Member& member : registry_.members()) {
    if (authority_.is_revoked(member.id) ||
        authority_.tenure_of(member.membership.provenance()).owner.name != owner)
      continue;
    if (!member.membership.terms().is_ephemeral)
      bodies.emplace_back(records::Revocation{member.id, member.name, true});
  }
  for (const records::WgClientState& client : records::wg_clients(authority_)) {
    if (client.is_revoked || client.tenure.owner.name != owner) continue;
    bodies.emplace_back(records::Revocation{
        .id = client.id, .name = client.name, .retires_name = true, .is_wg_client = true});
  }
  for (records::Body& body : bodies) {
    if (auto done = sign(now, std::move(body)); !done) return done;
  }
  // Only the root key can remove an admin key, or a thief could remove all others. It is offline,
  // so the revocations do not wait for it.
  for (const auto& [key, admin] : authority_.admins()) {
    if (admin.removal || !keys.contains(key)) continue;
    const std::string name = admin.appointment->as<records::Appointment>().name;
    return Fail(Error{Errc::kConflict,
                      owner + " still has the admin key " + name,
                      hints::kRemoveOwnersAdminKey,
                      {name}});
  }
  return {};
}

}  // namespace ginnel::node
