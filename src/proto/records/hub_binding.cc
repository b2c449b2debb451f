// Which name and address a hub may have. A hub renews its own lease, so unlike a peer's, that lease
// is no evidence of either. Also which addresses no hub may choose for a peer. See
// docs/design/authority.md.
#include "crypto/hash.h"
#include "proto/records/authority.h"
#include "proto/records/codec.h"

namespace ginnel::records {
namespace {

// Nobody knows the private half of a hash, so a binding admits no node, even at a release that
// takes it for an ordinary invitation.
Key binding_key(const Provenance& hub) {
  return Key(
      crypto::blake2s_256({bytes_of("ginnel hub binding v1"), encode(hub.id, hub.invitation)}));
}

}  // namespace

Invitation make_binding(const Provenance& hub, const Claim& claim) {
  return {.key = binding_key(hub),
          .role = Role::kHub,
          .expiry = Invitation::kBindingExpiry,
          .name = claim.enrolled_name,
          .ipv4 = claim.ipv4};
}

RecordPtr Authority::binding_of(const Provenance& hub) const {
  std::vector<RecordPtr> list = set_.bindings_with(binding_key(hub));
  std::erase_if(list, [&](const RecordPtr& record) { return !stands(*record); });
  return newest(list);
}

bool Authority::is_bound(const Provenance& hub) const {
  if (binding_of(hub)) return true;
  const RecordPtr invitation = current<Invitation>(hub.invitation);
  if (!invitation) return false;
  const Invitation& terms = invitation->as<Invitation>();
  return terms.ipv4 && !terms.name.empty();
}

// A policy can keep level() up after the key that raised it was removed. The bindings may have
// become void with that key's level record, and requiring them would then exclude every hub.
bool Authority::requires_bound_hubs() const { return signed_level() > kBaseLevel; }

// Every node stores the invitations of hubs, so their addresses need no Reservation.
RecordPtr Authority::reservation_of(const Address& address) const {
  for (const RecordPtr& record : set_.assignments_of(address)) {
    if (record->get_if<Reservation>() && stands(*record)) return record;
    const auto* terms = record->get_if<Invitation>();
    if (!terms || terms->role != Role::kHub || !has_reservations()) continue;
    for (const auto& [id, hub] : hubs_) {
      if (hub.invitation->hash == record->hash || binding_of(hub.provenance()) == record)
        return record;
    }
  }
  return nullptr;
}

bool Authority::permits(const Provenance& from, const Claim& claim) const {
  if (!from.id.is_hub()) return from.is_address_bound || !reservation_of(claim.ipv4);
  if (const RecordPtr binding = binding_of(from)) {
    const Invitation& terms = binding->as<Invitation>();
    return claim == Claim{terms.name, *terms.ipv4};
  }
  // Membership::from() has compared the claim with the invitation.
  return is_bound(from) || !requires_bound_hubs();
}

// State from 0.3: until a hub is bound, the other hubs' leases are the best evidence.
bool Authority::is_address_disputed(const Membership& presented) const {
  const Provenance from = presented.provenance();
  if (!from.id.is_hub() || is_bound(from)) return false;
  // No honest hub leases to the first one, so such a lease would only let a thief exclude it.
  if (presented.terms().is_direct()) return !from.is_direct;
  if (from.issuer != from.id && is_hub(from.issuer)) return false;

  bool is_disputed = false;
  for (const RecordPtr& record : all<Lease>(from.id)) {
    const Lease& lease = record->as<Lease>();
    const Id issuer = hub_id(record->signer);
    if (issuer == from.id || hash_of(lease.enrollment) != from.enrollment) continue;
    if (lease.ipv4 == presented.grant().ipv4) return false;
    is_disputed |= is_hub(issuer);
  }
  return is_disputed;
}

}  // namespace ginnel::records
