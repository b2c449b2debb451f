#include "node/admin/admin_signer.h"

#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

// Following a thief's version any further would leave none for later changes.
constexpr Nanoseconds kVersionLeadMax = 100 * 365 * 24h;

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

std::string AdminSigner::holders_hint() const {
  std::string names;
  for (const auto& [key, admin] : authority_.admins()) {
    if (admin.removal) continue;
    const auto& appointed = admin.appointment->as<records::Appointment>();
    const Peer* holder = directory_.find(appointed.holder);
    if (appointed.holder != self_.id)
      names += (names.empty() ? "" : " or ") + (holder ? holder->record.name : appointed.name);
  }
  return (names.empty() ? "" : "run this on " + names + ", or ") +
         "create an admin key here with `ginnel admin add --root-key FILE`";
}

Result<void, Error> AdminSigner::check_network(const std::string& action) const {
  if (!own_.uses_shared_secret()) return {};
  return Fail(
      Error{Errc::kSharedSecret,
            "cannot " + action + ": a shared-secret network has no tokens and no administrators",
            "a node joins with the secret file and `ginnel init`, and has its own [[allow]] rules; "
            "to remove one, distribute a new secret from `ginnel key new`"});
}

Result<void, Error> AdminSigner::check(const std::string& action) const {
  const auto deny = [&](const char* reason) {
    return Fail(Error{Errc::kDenied, "cannot " + action + ": " + reason, holders_hint()});
  };
  if (auto allowed = check_network(action); !allowed) return allowed;
  if (!own_.admin_key) return deny("this node has no admin key");
  // A peer's own copy can be old, and nobody else would learn of the change.
  if (!config_.hub && !records_.is_synced_with_a_hub())
    return Fail(
        Error{Errc::kHubUnreachable, "cannot " + action + ": no hub is reachable", "ginnel hubs"});
  if (!appointment()) return deny("the root key has not appointed this node's admin key");
  const auto& appointed = appointment()->as<records::Appointment>();
  if (!authority_.is_admin(appointed.admin)) return deny("this node's admin key was removed");
  if (appointed.holder != self_.id) return deny("the admin key was copied from another node");
  return {};
}

Result<records::RecordPtr, Error> AdminSigner::sign(Instant now, records::Body body,
                                                    const records::RecordPtr& replaced) {
  if (replaced && is_implausible_version(replaced->version, wall(now))) {
    return Fail(Error{Errc::kDenied,
                      "record " + records::short_id(replaced->hash) +
                          " has a version that no honest admin key would sign",
                      "find its key with `ginnel audit`, and remove that key"});
  }
  // The head is local, so that this chain never comes to include a thief's records.
  records::RecordPtr previous = head_ ? authority_.set().get(*head_) : nullptr;
  if (previous && previous->signer != crypto::derive_public_key(*own_.admin_key))
    previous = nullptr;
  const records::Header header{
      records::next_version(
          wall(now), std::max(previous ? previous->version : 0, replaced ? replaced->version : 0)),
      records::to_seconds(wall(now)), previous ? head_ : std::nullopt};
  auto record =
      publish(now, records::sign_record(*own_.admin_key, own_.network, header, std::move(body)));
  if (!record) return record;
  head_ = (*record)->hash;
  out_.store("admin-head", records::encode(*head_));
  return record;
}

Result<records::RecordPtr, Error> AdminSigner::publish(Instant now,
                                                       const records::RecordPtr& record) {
  if (!record) return Fail(invalid_record_error());
  records_.publish(now, record);
  if (!authority_.set().find(record->hash))
    return Fail(Error{Errc::kDenied, "this key has reached its limit of records",
                      "ginnel admin add --replace --root-key FILE"});
  observer_->records_changed(now);
  return record;
}

}  // namespace ginnel::node
