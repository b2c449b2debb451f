#include "node/session/admission.h"

#include <algorithm>

#include "proto/control/identity.h"

namespace ginnel::node {
namespace {

using control::RefusedCode;

// New pins are stored together, so that a thousand newcomers do not cause a thousand writes.
constexpr Nanoseconds kPinsDelay = 5s;

}  // namespace

Result<PeerRecord, Refusal> Admission::admit(Instant now, ConstBytes chain, const Session* by) {
  auto record = trust_.inspect(chain, wall(now));
  if (!record) {
    auto confirmed = hub_.confirmed_record(now, chain);
    if (!confirmed) return Fail(explained(record.error(), chain));
    record = *std::move(confirmed);
  }
  if (hub_.issued().is_revoked(record->id)) {
    return Fail(Refusal{RefusedCode::kRevoked, hub_.why_revoked(record->id), {}});
  }
  if (is_foreign_key(*record, by)) {
    return Fail(Refusal{RefusedCode::kCertificateInvalid, "its session key is another node's", {}});
  }
  const Peer* known = directory_.find(record->id);
  const bool is_old = known && known->record.is_newer_than(*record);
  const bool has_old_key = is_old && known->record.session_key != record->session_key;
  if (has_old_key || hub_.issued().has_later_key(*record)) {
    return Fail(Refusal{RefusedCode::kCertificateInvalid,
                        "its session key was replaced by a later certificate",
                        {}});
  }
  // The newer certificate may have ended, or come from a revoked hub.
  if (is_old && still_holds(now, known->record)) return known->record;
  if (const auto clash = stock_clash(*record)) return Fail(*clash);
  const auto pinned = trust_.pin(*record);
  if (!pinned) return Fail(pinned.error());
  if (*pinned) store_soon(now);
  hub_.record(now, *record);
  return record;
}

Refusal Admission::explained(Refusal refusal, ConstBytes bytes) const {
  const auto chain = control::parse_chain(bytes);
  if (refusal.text != kNodeWasRevoked || !chain) return refusal;
  refusal.text = hub_.why_revoked(
      control::derive_id(trust_.network(), chain->leaf.role, chain->leaf.identity));
  return refusal;
}

// A certificate alone does not prove that its holder has the session key, since a hub can write
// anybody's key into it. So several certificates with the same key may exist side by side, until
// one of these nodes has done a handshake with the key.
bool Admission::is_foreign_key(const PeerRecord& record, const Session* by) const {
  if (record.session_key == device_.public_key()) return record.id != self_.id;
  const auto holder = directory_.holder_of(record.session_key);
  if (!holder || *holder == record.id) return false;
  return !by || by->key != record.session_key;
}

// Only this node knows its WireGuard peers, so a hub may have given the address of one to a node.
// That node must not get what is for the WireGuard peer, nor speak in its place.
std::optional<Refusal> Admission::stock_clash(const PeerRecord& record) const {
  const std::vector<Prefix> stock = sessions_.stock_prefixes();
  for (const Address& address : record.addresses) {
    if (std::ranges::count(stock, Prefix::host(address)) == 0) continue;
    return Refusal{RefusedCode::kAddressTaken,
                   address.text() + " belongs to a WireGuard peer of " + self_.id.text(),
                   Clash{address.text(), true, self_.id, record.id}};
  }
  return std::nullopt;
}

bool Admission::still_holds(Instant now, const PeerRecord& record) const {
  if (hub_.issued().is_revoked(record.id)) return false;
  if (trust_.holds(record, wall(now))) return true;
  const bool is_out = trust_.revoked().contains(record.id) || record.not_after <= wall(now);
  return !is_out && hub_.issued().is_confirmed(record.id);
}

// In a network with a shared secret a lost node cannot be revoked. So its name and address become
// free after a restart: if the pins were stored, it would keep its name for ever.
void Admission::store_soon(Instant now) {
  if (!hub_.is_by_secret() && !pins_due_) pins_due_ = now + kPinsDelay;
}

void Admission::handle_timeout(Instant now) {
  if (!pins_due_ || *pins_due_ > now) return;
  pins_due_.reset();
  hub_.store_register();
}

std::optional<Instant> Admission::next_timeout() const {
  return earlier(pins_due_, first_end_ ? std::optional(clock_.when(*first_end_)) : std::nullopt);
}

void Admission::watch_end(Wall not_after) {
  if (!first_end_ || not_after < *first_end_) first_end_ = not_after;
}

// --- 2: the allow list

// A configured hub need not be in the list as well, since there is no network without it.
bool Admission::is_allowed(const Id& id) const {
  if (!config_.allow || id == self_.id) return true;
  if (std::ranges::count(*config_.allow, id) > 0) return true;
  const Session* session = find(id);
  return session && attachment_.is_configured(session->key);
}

std::optional<Refusal> Admission::not_allowed(const Session& session, const Id& id) const {
  if (attachment_.is_configured(session.key) || is_allowed(id)) return std::nullopt;
  return Refusal{RefusedCode::kNotAllowed, id.text() + " is not on the list of allowed Ids", {}};
}

void Admission::report_refusal(Instant now, Session& session, const Refusal& why) {
  if (why.code == RefusedCode::kNotAllowed) {
    return warn_of(now, session, std::string(code_name(Errc::kDenied)), "refused: " + why.text);
  }
  if (!why.clash) return;
  warn_of(now, session, "E_NAME_CLASH",
          why.clash->what + " belongs to " + why.clash->holder.text() + " and is claimed by " +
              why.clash->claimant.text());
}

}  // namespace ginnel::node
