// What differs between the kinds of records: validation, merge rule, audience and quota.
#include "proto/records/authority.h"
#include "proto/records/codec.h"
#include "proto/records/wg_client.h"
#include "proto/wire/identity.h"

namespace ginnel::records {
namespace {

// Every node stores the enrollments of hubs and replacements, and each hub gets a quota. This many
// beyond an invitation's uses are accepted, since partitioned hubs can each redeem it.
constexpr std::size_t kExcessEnrollmentsMax = 3;

template <class... T>
bool is_any_of(const Record& record) {
  return (record.get_if<T>() || ...);
}

const ByteVector& embedded_certificate(const Record& record) {
  const auto* routes = record.get_if<Routes>();
  return routes ? routes->certificate : record.as<Departure>().certificate;
}

Subject account_of(const Certificate& certificate) {
  return hash_of(encode(certificate.lease->signer, certificate.invitation->hash));
}

auto precedence_of(const RecordPtr& record) { return std::tuple(record->version, record->hash); }

// Whether the record can change what Authority::rebuild_admins() derives. The parts of a removal
// precede it, unless one was lost from the disk.
bool affects_admins(const RecordSet& set, const Record& record) {
  if (!record.get_if<KeptRecords>()) return record.signer_type() == SignerType::kRoot;
  return std::ranges::any_of(set.select(kind_of<Removal>()), [&](const RecordPtr& removal) {
    return std::ranges::count(removal->as<Removal>().kept, record.hash) > 0;
  });
}

// Whether an admin's or a hub's record can change what Authority::rebuild() derives.
bool affects_authority(const RecordSet::Entry& entry) {
  const Record& record = *entry.record;
  if (const auto* revocation = record.get_if<Revocation>()) return revocation->id.is_hub();
  if (const auto* cancellation = record.get_if<Cancellation>()) return cancellation->revokes_nodes;
  return entry.audience == Audience::kEveryone &&
         is_any_of<Invitation, Confirmation, Lease, NetworkLevel>(record);
}

}  // namespace

Insertion Authority::insert(const RecordPtr& received, std::optional<Instant> signed_at) {
  if (set_.find(received->hash)) return Insertion::kKnown;
  const bool is_envelope = received->get_if<Opaque>() != nullptr;
  if (is_envelope) {
    if (const auto rejection = reject_envelope(received)) return *rejection;
  }
  const RecordPtr record = is_envelope ? read_body(received) : received;
  RecordSet::Entry entry = make_entry(record);
  entry.signed_at = signed_at;
  if (record->get_if<Routes>()) {
    // The sender may not have dropped them yet. kUnauthorized would cause another sync.
    if (have_routes_ended(entry, wall_)) return Insertion::kKnown;
    if (is_from_member(entry)) entry.audience = Audience::kViaHubs;
  } else {
    entry.audience = audience_of(*record);
  }
  if (entry.audience == Audience::kNobody) return Insertion::kUnauthorized;
  // Not an error: a hub's or admin's history is of no use to an ordinary peer.
  if (entry.audience > scope_of(self_)) return Insertion::kKnown;
  const RecordPtr replaced = find_predecessor(entry);
  if (replaced && precedence_of(record) < precedence_of(replaced)) return Insertion::kKnown;
  if (!replaced && !has_quota(entry)) return Insertion::kOverQuota;
  if (!is_envelope && !verify_signatures(record)) return Insertion::kForged;
  // Hubs and admins also check the signature that verify_routes() skips. Those of 0.5 do, and sets
  // that differ by such a record would never converge. The peer that sent it may be honest.
  const bool is_strict = self_.is_hub() || own_scope() == Audience::kHistory;
  if (is_strict && record->get_if<Routes>() && !verify_signatures(*signer_certificate(*record)))
    return Insertion::kKnown;

  if (replaced) set_.erase(replaced->hash);
  set_.add(entry);
  const bool has_compacted = tombstones_.add(*record);
  if (affects_admins(set_, *record)) {
    rebuild_admins();
    rebuild();
  } else if (affects_authority(entry) || has_compacted) {
    rebuild();
  } else if (record->is_policy_change()) {
    update_audiences(set_.select(kind_of<Policy>()));
    update_audiences(set_.select(kind_of<PendingPolicy>()));
    update_audiences(set_.select(kind_of<Opaque>()));
    update_level();
  } else if (replaceable_subject(*record)) {
    update_audiences(set_.select(record->body.index(), entry.subject));
  }
  review_routes(entry);
  return replaced ? Insertion::kReplaced : Insertion::kAdded;
}

// A restore merges two databases, which can leave several versions of a record.
void Authority::load(std::span<const RecordPtr> stored) {
  std::vector<Hash> superseded;
  for (const RecordPtr& record : stored) {
    const RecordSet::Entry entry = make_entry(record);
    if (set_.find(record->hash)) continue;
    if (const RecordPtr other = find_predecessor(entry))
      superseded.push_back(std::ranges::min(record, other, {}, precedence_of)->hash);
    set_.add(entry);
  }
  rebuild_admins();
  rebuild();
  set_.take_changes();
  for (const Hash& hash : superseded) set_.erase(hash);
}

void Authority::retract(const Hash& hash) {
  set_.erase(hash);
  rebuild_admins();
  rebuild();
}

// --- Validation

// Returns nullopt if the body is worth reading, which includes that the signature is valid.
std::optional<Insertion> Authority::reject_envelope(const RecordPtr& envelope) const {
  if (!envelope->is_administrative()) return Insertion::kUnauthorized;
  if (uses_shared_secret_) {
    // Any member may sign these two for its own clients, which only the body shows.
    if (envelope->kind() != kind_of<WgClient>() && envelope->kind() != kind_of<Revocation>())
      return Insertion::kUnauthorized;
  } else {
    RecordSet::Entry entry = make_entry(envelope);
    entry.audience = audience_of(*envelope);
    if (entry.audience == Audience::kNobody) return Insertion::kUnauthorized;
    // A policy that is not stored, such as a superseded one on a peer, can be replayed at will.
    if (entry.audience > own_scope()) return Insertion::kKnown;
    if (!has_quota(entry)) return Insertion::kOverQuota;
  }
  if (!envelope->has_valid_signature(network_)) return Insertion::kForged;
  return std::nullopt;
}

bool Authority::stands(const Record& record) const {
  if (uses_shared_secret_) {
    // There are no admins, so a gateway signs for its own clients. See wg_clients().
    if (const auto* client = record.get_if<WgClient>())
      return client->gateway == wire::derive_id(network_, client->gateway.role(), record.signer);
    if (const auto* revocation = record.get_if<Revocation>()) return revocation->is_wg_client;
    if (!is_any_of<Appointment, Invitation, Lease, HubInfo, Routes>(record)) return false;
  }
  switch (record.signer_type()) {
    case SignerType::kRoot: {
      // An incomplete list would void records that the root has kept.
      const auto is_present = [&](const Hash& part) {
        return set_.find(part) && set_.get(part)->get_if<KeptRecords>();
      };
      const auto* removal = record.get_if<Removal>();
      return record.signer == root_key(network_) &&
             (!removal || std::ranges::all_of(removal->kept, is_present));
    }
    case SignerType::kAdmin:
      if (record.kind() >= kind_of<NetworkLevel>() && record.signer == root_key(network_))
        return true;
      return admins_.contains(record.signer) && !is_void(record.signer, record.hash);
    case SignerType::kHub: {
      if (record.get_if<Lease>()) return may_lease(record);
      const auto* uses = record.get_if<UseCount>();
      return is_hub(hub_id(record.signer)) && (!uses || current<Invitation>(uses->invitation));
    }
    case SignerType::kNode: {
      if (record.get_if<Routes>()) {
        const RecordSet::Entry* stored = set_.find(record.hash);
        return is_from_member(stored ? *stored : make_entry(RecordPtr(RecordPtr(), &record)));
      }
      const auto certificate = signer_certificate(record);
      if (!certificate) return false;
      const Provenance from = certificate->provenance();
      // A hub that could leave would take with it the nodes that it vouches for.
      if (from.id.is_hub() || certificate->terms().is_ephemeral) return false;
      return !is_void(from.admin, from.invitation) &&
             (from.is_direct || is_or_was_hub(from.issuer));
    }
  }
  return false;
}

bool Authority::is_or_was_hub(const Id& id) const { return is_hub(id) || current<Revocation>(id); }

// A revoked hub's leases stay in the set, because an admin may confirm their enrollments.
bool Authority::may_lease(const Record& record) const {
  const auto membership = membership_of(RecordPtr(RecordPtr(), &record));
  if (!membership || !stands(*membership->invitation)) return false;
  if (is_or_was_hub(hub_id(record.signer))) return true;
  const Provenance from = membership->provenance();
  return from.is_direct || (from.issuer == from.id && confirmations_.contains(from.enrollment));
}

std::optional<Certificate> Authority::signer_certificate(const Record& record) const {
  auto certificate = parse_certificate(embedded_certificate(record));
  if (certificate && certificate->grant().enrollment.identity != record.signer) certificate.reset();
  return certificate;
}

bool Authority::verify_signatures(const RecordPtr& record) const {
  if (record->get_if<Lease>()) return verify_signatures(*membership_of(record));
  if (record->get_if<Routes>()) return verify_routes(*record);
  return record->has_valid_signature(network_) && (record->signer_type() != SignerType::kNode ||
                                                   verify_signatures(*signer_certificate(*record)));
}

// --- Routes

bool Authority::is_from_member(const RecordSet::Entry& routes) const {
  if (!routes.author) return false;
  const Provenance& from = routes.author->provenance;
  return check(from) == Verdict::kValid && (from.is_direct || is_or_was_hub(from.issuer));
}

bool Authority::have_routes_ended(const RecordSet::Entry& routes, Wall wall) const {
  if (!routes.author) return true;
  const auto& [from, not_after] = *routes.author;
  if (check_chain(from) != Verdict::kValid) return true;
  return std::min(not_after, end_of(tenure_of(from))) <= wall;
}

// A new node verifies the record of every router, so nothing is checked twice. The record's
// signature covers the certificate, and thus proves all that the node's signatures in it would.
bool Authority::verify_routes(const Record& record) const {
  const Certificate certificate = *signer_certificate(record);
  const auto is_genuine = [&](const RecordPtr& link) {
    return set_.find(link->hash) || link->has_valid_signature(network_);
  };
  if (certificate.network() != network_ || !record.has_valid_signature(network_)) return false;
  if (!is_genuine(certificate.appointment)) return false;
  // The other records in the account contain the same invitation.
  const bool is_invitation_verified = set_.usage(account_of(certificate)).count > 0;
  if (!is_invitation_verified && !is_genuine(certificate.invitation)) return false;
  if (set_.find(certificate.lease->hash)) return true;
  return certificate.lease->has_valid_signature(network_) &&
         is_signed_by_token(certificate.grant().enrollment, *certificate.invitation);
}

// A hub passes certificates on without the routes, so it must check their own signatures.
bool Authority::is_in_routes(const Id& id, ConstBytes certificate) const {
  if (self_.is_hub()) return false;
  return std::ranges::any_of(set_.select(kind_of<Routes>(), id), [&](const RecordPtr& record) {
    return equal(record->as<Routes>().certificate, certificate);
  });
}

// Covers the records that can exclude a node without causing a rebuild().
void Authority::review_routes(const RecordSet::Entry& added) {
  if (is_any_of<Revocation, Departure>(*added.record))
    update_audiences(set_.select(kind_of<Routes>(), added.subject));
  if (is_any_of<Ownership, Offboarding, Tombstones>(*added.record))
    update_audiences(set_.select(kind_of<Routes>()));
}

// --- Merge rules

RecordSet::Entry Authority::make_entry(const RecordPtr& record) const {
  const auto subject_of = [&]<class T>(const T& body) -> Subject {
    if constexpr (requires { body.id; }) return body.id;
    if constexpr (requires { body.admin; }) return body.admin;
    if constexpr (requires { body.invitation; }) return body.invitation;
    if constexpr (std::is_same_v<T, Invitation>) return record->hash;
    if constexpr (std::is_same_v<T, Offboarding>) return hash_of(bytes_of(body.owner.name));
    if constexpr (std::is_same_v<T, WgClient>) return id_of(body, network_);
    if constexpr (std::is_same_v<T, Lease>)
      return wire::derive_id(network_, body.enrollment.role, body.enrollment.identity);
    return record->signer_type() == SignerType::kHub ? Subject(hub_id(record->signer)) : Subject();
  };
  RecordSet::Entry out{
      record, std::visit(subject_of, record->body), record->signer, Audience::kNobody, {}};
  if (record->signer_type() != SignerType::kNode) return out;
  if (const auto certificate = signer_certificate(*record)) {
    out.author = std::make_shared<RecordSet::Author>(
        RecordSet::Author{certificate->provenance(), certificate->not_after()});
    out.subject = out.author->provenance.id;
    out.account = account_of(*certificate);
  }
  return out;
}

RecordPtr Authority::newest(const std::vector<RecordPtr>& list) {
  return list.empty() ? nullptr : std::ranges::max(list, {}, precedence_of);
}

// Hubs and nodes replace their own records. Administrative ones accumulate, since removing an admin
// key brings earlier ones back into effect.
RecordPtr Authority::find_predecessor(const RecordSet::Entry& entry) const {
  const Record& record = *entry.record;
  if (record.is_administrative()) return nullptr;
  std::vector<RecordPtr> list = set_.select(record.body.index(), entry.subject);
  std::erase_if(list, [&](const RecordPtr& other) {
    const auto* lease = record.get_if<Lease>();
    return other->signer != record.signer ||
           (lease && hash_of(lease->enrollment) != hash_of(other->as<Lease>().enrollment));
  });
  return newest(list);
}

// --- Audience

// A policy also ends the pending policies before it.
RecordPtr Authority::current_setting(std::size_t kind) const {
  std::vector<RecordPtr> list = all<Policy>();
  if (kind == kind_of<PendingPolicy>()) append_new(list, {current<PendingPolicy>()});
  return newest(list);
}

// A successor's lease is what keeps its predecessors out, until they have tombstones.
bool Authority::concerns_everyone(const Invitation& invitation) const {
  const auto has_tombstone = [&](const Id& id) { return tombstones_.contains(id); };
  return invitation.role == Role::kHub ||
         !std::ranges::all_of(invitation.predecessors, has_tombstone);
}

Audience Authority::audience_of(const Record& record) const {
  const auto everyone_if = [](bool condition) {
    return condition ? Audience::kEveryone : Audience::kHistory;
  };
  if (!stands(record)) return Audience::kNobody;
  if (const auto* invitation = record.get_if<Invitation>())
    return everyone_if(concerns_everyone(*invitation));
  if (const auto* lease = record.get_if<Lease>())
    return audience_of(*set_.get(lease->enrollment.invitation));
  // These are large, so peers keep only the current one of each.
  if (record.is_policy_change()) {
    const RecordPtr latest = current_setting(record.kind());
    return everyone_if(!latest || std::tie(latest->version, latest->hash) <=
                                      std::tie(record.version, record.hash));
  }
  if (record.get_if<Routes>()) return Audience::kViaHubs;
  if (is_any_of<Vote, Summary, UseCount>(record)) return Audience::kHistory;
  if (record.get_if<Departure>()) return everyone_if(!tombstones_.contains(peer_id(record.signer)));
  if (const auto* client = record.get_if<WgClient>())
    return everyone_if(!tombstones_.contains(id_of(*client, network_)));
  return everyone_if(!tombstones_.replaces(record));
}

void Authority::update_audiences() {
  for (std::size_t kind = 0; kind < std::variant_size_v<Body>; ++kind)
    update_audiences(set_.select(kind));
}

// Void records stay, because the root may correct a removal, and a revoked hub may be restored.
void Authority::update_audiences(const std::vector<RecordPtr>& same_kind) {
  if (same_kind.empty()) return;
  const bool has_history = scope_of(self_) == Audience::kHistory;
  const Record& first = *same_kind.front();
  const bool are_settings = is_any_of<Policy, PendingPolicy>(first);
  const RecordPtr latest = are_settings ? current_setting(first.kind()) : nullptr;
  for (const RecordPtr& record : same_kind) {
    const bool is_superseded = are_settings && record != latest && stands(*record);
    set_.set_audience(record->hash, is_superseded ? Audience::kHistory : audience_of(*record));
    if (is_superseded && !has_history) set_.erase(record->hash);
  }
}

// --- Quota

bool Authority::has_quota(const RecordSet::Entry& entry) const {
  const Record& record = *entry.record;
  // The thief of a removed key may have used up its quota before the kept records arrived.
  const auto admin = admins_.find(record.signer);
  if (record.signer_type() == SignerType::kAdmin && admin != admins_.end() && admin->second.removal)
    return true;
  const RecordSet::Usage used = set_.usage(entry.account);
  const RecordSet::Usage limit = record.is_administrative()                 ? kAdminQuota
                                 : record.signer_type() == SignerType::kHub ? kHubQuota
                                                                            : kNodesQuota;
  if (used.count >= limit.count || used.bytes + record.size > limit.bytes) return false;
  // A hub that replays collected records must not be able to block a revocation.
  if (record.is_administrative() && entry.audience == Audience::kHistory)
    return used.count < limit.count / 8 * 7 && used.bytes < limit.bytes / 8 * 7;

  // Every node stores the leases of hubs and replacements, so a thief with one such token and a hub
  // could otherwise make them all store any number. See kExcessEnrollmentsMax.
  const auto* lease = record.get_if<Lease>();
  if (!lease || entry.audience != Audience::kEveryone ||
      confirmation_of(hash_of(lease->enrollment)))
    return true;
  const std::set<Hash> others = enrollments_of(lease->enrollment.invitation);
  const std::uint64_t uses = set_.get(lease->enrollment.invitation)->as<Invitation>().uses;
  return others.contains(hash_of(lease->enrollment)) ||
         others.size() < uses + kExcessEnrollmentsMax;
}

}  // namespace ginnel::records
