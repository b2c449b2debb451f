// State from 0.3: its invitations left a hub's name and address open, so an admin signs
// them afterward.

#include "base/problem_ids.h"
#include "node/admin/administration.h"

namespace ginnel::node {
namespace {

auto cannot_bind(const records::Member& hub, const std::string& reason, auto advice) {
  return Fail(Error{Errc::kConflict,
                    "cannot sign the name and address of the hub " + hub.name + " (" +
                        hub.id.text() + "): " + reason,
                    advice});
}

// Whether a peer may yet appear under this invitation. One that seems to have expired unused counts
// too, because a hub may have withheld the lease.
bool awaits_peer(const records::Registry& registry, const records::Record& record, Wall wall) {
  const auto* terms = record.get_if<records::Invitation>();
  if (!terms || terms->role != Role::kPeer) return false;
  const records::InvitationState state = registry.state_of(record, wall);
  if (state == records::InvitationState::kExpired) return registry.uses_of(record.hash) == 0;
  return state == records::InvitationState::kOpen;
}

}  // namespace

// A stolen hub can sign any lease for itself or for another hub, and the admin must not endorse
// that. The sources are therefore tried in order of reliability.
Result<HubBinding, Error> Administration::find_hub_claim(const records::Member& hub) const {
  const records::Provenance from = hub.membership.provenance();
  if (const records::RecordPtr earlier = authority_.binding_of(from)) {
    const auto& terms = earlier->as<records::Invitation>();
    return HubBinding{from, {terms.name, *terms.ipv4}};
  }
  // If the hub has enrolled again, the pin may be that of its former certificate.
  const Pins::Entry* pin = trust_.pins().find(hub.id);
  if (pin && pin->is_from_certificate() && pin->provenance.invitation == from.invitation)
    return HubBinding{pin->provenance, pin->claim()};

  for (const records::RecordPtr& lease : authority_.all<records::Lease>(hub.id)) {
    const records::Membership other = *authority_.membership_of(lease);
    if (other.invitation->hash != from.invitation) continue;
    if (authority_.is_hub(other.provenance().issuer) && other.claim() != hub.membership.claim())
      return cannot_bind(hub, "its leases contradict each other",
                         "revoke the hub that was stolen, if any, or enroll this one again");
  }
  return HubBinding{from, hub.membership.claim()};
}

Result<HubBinding, Error> Administration::plan_binding(const records::Member& hub) const {
  auto binding = find_hub_claim(hub);
  if (!binding) return binding;
  binding->name = authority_.assigned_name(hub.id).value_or(binding->claim.enrolled_name);

  // The hub may have taken a peer's name or address before this node first saw it.
  for (const records::Member& other : registry_.members()) {
    if (other.id == hub.id || other.verdict != records::Verdict::kValid) continue;
    // Pins never conflict, and the leases of an ephemeral node outlast its claim.
    if (trust_.pins().contains(other.id) && trust_.pins().contains(hub.id)) continue;
    if (other.membership.terms().is_ephemeral) continue;
    if (other.name == binding->name || other.membership.grant().ipv4 == binding->claim.ipv4)
      return cannot_bind(hub, other.name + " (" + other.id.text() + ") has one of them too",
                         hints::kRevokeImpostor);
  }
  if (names_->clients().holds(binding->claim.ipv4))
    return cannot_bind(hub, "a WireGuard client has that address", "revoke one of the two");
  std::vector<records::RecordPtr> tokens = authority_.set().assignments_of(binding->claim.ipv4);
  records::append_new(tokens, authority_.set().invitations_bound_to(binding->name));
  for (const records::RecordPtr& token : tokens) {
    if (awaits_peer(registry_, *token, clock_.wall))
      return cannot_bind(
          hub, "the token " + records::short_id(token->hash) + " gives one of them to a peer",
          hints::kRevokeHubOrCancelToken);
  }
  return binding;
}

// Another key's binding is signed again, or removing that key would exclude the hub.
Result<std::vector<HubBinding>, Error> Administration::plan_hub_bindings() const {
  std::vector<HubBinding> out;
  for (const auto& [id, proof] : authority_.hubs()) {
    const records::Member hub = *registry_.find(id);
    const records::Invitation& terms = hub.membership.terms();
    if (terms.ipv4 && !terms.name.empty()) continue;
    auto binding = plan_binding(hub);
    if (!binding) return Fail(binding.error());
    out.push_back(*std::move(binding));
  }
  std::ranges::sort(out, {}, &HubBinding::name);
  return out;
}

Result<std::vector<HubBinding>, Error> Administration::bind_hubs(Instant now) {
  if (auto allowed = signer_.check("sign the hubs' names and addresses"); !allowed)
    return Fail(allowed.error());
  auto plan = plan_hub_bindings();
  if (!plan) return plan;
  for (const HubBinding& binding : *plan) {
    if (auto done = sign(now, records::make_binding(binding.hub, binding.claim)); !done)
      return Fail(done.error());
  }
  return plan;
}

// Until it is bound, the first hub can publish an enrollment under any name, while it goes on
// presenting its genuine certificate.
bool Administration::has_renamed_itself(const records::Member& member) const {
  const Pins::Entry* pin = trust_.pins().find(member.id);
  return member.membership.terms().is_direct() && pin && pin->name != member.name;
}

// For a hub that was unconfirmed, or unknown to the admin, when the level was raised.
Result<void, Error> Administration::bind_if_required(Instant now, const records::Member& member) {
  if (!member.id.is_hub() || !authority_.requires_bound_hubs()) return {};
  if (authority_.is_bound(member.membership.provenance())) return {};
  const auto binding = plan_binding(member);
  if (!binding) return Fail(binding.error());
  return sign(now, records::make_binding(binding->hub, binding->claim));
}

}  // namespace ginnel::node
