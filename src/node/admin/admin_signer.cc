#include "node/admin/admin_signer.h"

#include <ginnel/remedy.h>

#include "base/problem_ids.h"
#include "proto/records/codec.h"
#include "proto/records/compaction.h"

namespace ginnel::node {
namespace {

// Following a thief's version any further would leave none for later changes.
constexpr Nanoseconds kVersionLeadMax = 100 * 365 * 24h;
// The rest of an admin key's limits is left for revocations.
constexpr std::size_t invitations_part(std::size_t limit) { return limit / 4 * 3; }

// A key with a fork cannot be rotated.
Error limit_error(bool has_fork) {
  return {Errc::kDenied, "this key has reached its limit of records",
          has_fork ? hints::kRemoveForkedAdminKey : hints::kRotateAdminKey};
}

}  // namespace

bool is_implausible_version(std::uint64_t version, Wall wall) {
  return version > records::next_version(wall, 0) + kVersionLeadMax / 1us;
}

Error invalid_record_error() {
  return {Errc::kUsage, "a name is invalid, or a list is too long",
          "names have 1 to 63 characters from a-z, 0-9 and -"};
}

// The chain of the key from `init` begins with the invitation of its own node.
void AdminSigner::start(const PersistentState& stored) {
  head_ = records::decode<records::Hash>(stored.admin_head);
  const auto certificate = records::parse_certificate(own_.chain);
  const bool is_founder =
      certificate && certificate->appointment->as<records::Appointment>().holder == self_.id;
  if (!head_ && is_founder) head_ = self_.provenance.invitation;
}

records::RecordPtr AdminSigner::appointment() const {
  return own_.admin_key
             ? authority_.current<records::Appointment>(crypto::derive_public_key(*own_.admin_key))
             : nullptr;
}

Error AdminSigner::denial(std::string text) const {
  std::string names;
  for (const auto& [key, admin] : authority_.admins()) {
    if (admin.removal) continue;
    const auto& appointed = admin.appointment->as<records::Appointment>();
    const Peer* holder = directory_.find(appointed.holder);
    if (appointed.holder != self_.id && !authority_.is_revoked(appointed.holder))
      names += (names.empty() ? "" : " or ") + (holder ? holder->record.name : appointed.name);
  }
  if (names.empty()) return {Errc::kDenied, std::move(text), hints::kAddAdminKeyWithRoot};
  return {Errc::kDenied, std::move(text), Remedy::kUseAdminNode, {names}};
}

Result<void, Error> AdminSigner::check_network(const std::string& action) const {
  if (!own_.uses_shared_secret()) return {};
  return Fail(
      Error{Errc::kSharedSecret,
            "cannot " + action + ": a shared-secret network has no tokens and no administrators",
            hints::kUseSharedSecret});
}

Result<void, Error> AdminSigner::check(const std::string& action) const {
  const auto deny = [&](const char* reason) {
    return Fail(denial("cannot " + action + ": " + reason));
  };
  if (auto allowed = check_network(action); !allowed) return allowed;
  if (!own_.admin_key) return deny("this node has no admin key");
  if (clock_.lead)
    return Fail(Error{Errc::kClock, "cannot " + action + ": this host's clock is behind",
                      "synchronize the clock"});
  // A peer's own copy can be old, and nobody else would learn of the change.
  if (!config_.hub && !records_.is_synced_with_a_hub())
    return Fail(Error{Errc::kHubUnreachable, "cannot " + action + ": no hub is reachable",
                      hints::kListHubs});
  if (!appointment()) return deny("the root key has not appointed this node's admin key");
  const auto& appointed = appointment()->as<records::Appointment>();
  if (!authority_.is_admin(appointed.admin)) return deny("this node's admin key was removed");
  if (appointed.holder != self_.id) return deny("the admin key was copied from another node");
  return {};
}

Result<void, Error> AdminSigner::check_level(const records::Body& body) const {
  const records::Level required = records::required_level(body);
  if (required <= authority_.level()) return {};
  return Fail(Error{Errc::kVersion,
                    "this change uses a feature of network level " + std::to_string(required) +
                        ", but the network is at level " + std::to_string(authority_.level()),
                    hints::kRaiseLevel});
}

Result<records::RecordPtr, Error> AdminSigner::sign(Instant now, records::Body body,
                                                    const records::RecordPtr& replaced) {
  if (auto allowed = check_level(body); !allowed) return Fail(allowed.error());
  if (replaced && is_implausible_version(replaced->version, wall(now))) {
    return Fail(Error{Errc::kDenied,
                      "record " + records::short_id(replaced->hash) +
                          " has a version that no honest admin key would sign",
                      hints::kRemoveDishonestAdminKey});
  }
  const bool is_invitation = std::holds_alternative<records::Invitation>(body);
  const std::size_t kept_max =
      is_invitation ? invitations_part(records::kKeptRecordsMax) : records::kKeptRecordsMax;
  // The record may bring back a node that has lapsed, so those get their tombstones only afterward.
  if (kept_estimate_ >= kept_max) compact_chain(now, {});
  const bool is_full = kept_estimate_ >= kept_max ||
                       (is_invitation && authority_.set().usage(public_key()).count >=
                                             invitations_part(records::kAdminQuota.count));
  Result<records::RecordPtr, Error> record = Fail(limit_error(has_fork_));
  if (!is_full) record = append(now, std::move(body), replaced ? replaced->version : 0);
  if (authority_.set().additions() >= next_compaction_) compact(now);
  return record;
}

double AdminSigner::used_fraction() const {
  const auto fraction = [](std::size_t used, std::size_t limit) {
    return static_cast<double>(used) / static_cast<double>(limit);
  };
  const records::RecordSet::Usage usage = authority_.set().usage(public_key());
  return std::max({fraction(kept_estimate_, records::kKeptRecordsMax),
                   fraction(usage.count, records::kAdminQuota.count),
                   fraction(usage.bytes, records::kAdminQuota.bytes)});
}

void AdminSigner::compact(Instant now) {
  std::vector<records::Lapse> former = records_.collector().settled_lapses(wall(now));
  // An absence is only the hubs' word, and a stolen one could withhold a node's leases.
  if (!records_.is_synced_with_two_hubs())
    std::erase_if(former, [](const records::Lapse& lapse) { return lapse.is_absence; });
  compact_chain(now, former);
  // The work is proportional to the set, so the interval is too.
  next_compaction_ = authority_.set().additions() +
                     std::max(records::kCompactionBatch, authority_.set().entries().size() / 16);
}

// If signing fails, the next attempt covers the same records.
void AdminSigner::compact_chain(Instant now, const std::vector<records::Lapse>& former) {
  // Tombstones are permanent, and an unreadable record may have readmitted a node that looks gone.
  if (!std::ranges::all_of(authority_.unreadable_records(), &records::Record::is_optional)) return;
  std::optional<records::Compactor> chain;
  const auto read_chain = [&] {
    chain.emplace(authority_, records_.collector(), public_key(), last_signed(), wall(now));
  };
  const auto sign_all = [&](auto bodies) {
    for (auto& body : bodies) (void)append(now, std::move(body), 0);
    if (!bodies.empty()) read_chain();
  };
  read_chain();
  sign_all(chain->plan_tombstones(former));
  // Another hub may have honored a token that looks unused here. At the limit, this cannot wait.
  if (records_.is_synced_with_two_hubs() ||
      chain->length() >= invitations_part(records::kKeptRecordsMax))
    sign_all(chain->plan_summary());

  // Records that others have signed or replayed must not block a revocation.
  kept_estimate_ = chain->length();
  if (!std::exchange(has_fork_, chain->has_fork()) && has_fork_)
    out_.notice(Notice::Level::kWarning, {},
                "the admin key has records that this node has not signed, so it was copied or this "
                "node was restored from a backup",
                hints::kRemoveForkedAdminKey);
}

// The head is local, so that this chain never comes to include a thief's records.
records::RecordPtr AdminSigner::last_signed() const {
  const records::RecordPtr record = head_ ? authority_.set().get(*head_) : nullptr;
  return record && record->signer == public_key() ? record : nullptr;
}

Result<records::RecordPtr, Error> AdminSigner::append(Instant now, records::Body body,
                                                      std::uint64_t after_version) {
  const records::RecordPtr previous = last_signed();
  const records::Header header{
      records::next_version(wall(now), std::max(previous ? previous->version : 0, after_version)),
      records::to_seconds(wall(now)), previous ? head_ : std::nullopt};
  const records::RecordPtr record =
      records::sign_record(*own_.admin_key, own_.network, header, std::move(body));
  if (!record) return Fail(invalid_record_error());
  if (const auto done = publish(now, {&record, 1}); !done) return Fail(done.error());
  head_ = record->hash;
  ++kept_estimate_;
  out_.store("admin-head", records::encode(*head_));
  return record;
}

Result<void, Error> AdminSigner::publish(Instant now, std::span<const records::RecordPtr> list) {
  const bool is_stored = std::ranges::all_of(list, [&](const records::RecordPtr& record) {
    records_.publish(now, record);
    return authority_.set().find(record->hash) != nullptr;
  });
  observer_->records_changed(now);
  if (!is_stored) return Fail(limit_error(has_fork_));
  return {};
}

}  // namespace ginnel::node
