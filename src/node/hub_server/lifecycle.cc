// What happens to a member when its machine is reinstalled, stays offline or disappears.
#include <algorithm>

#include "base/peer_spec.h"
#include "node/hub_server/hub_server.h"
#include "node/hub_server/name_reservations.h"
#include "proto/wire/identity.h"

namespace ginnel::node {

std::optional<wire::Certificate> HubServer::last_certificate(const Id& id) const {
  auto chain = wire::parse_chain(chain_of_member(id));
  return chain ? std::optional(std::move(chain->leaf)) : std::nullopt;
}

std::vector<wire::Tag> HubServer::effective_tags(const Id& id,
                                                 const wire::Certificate& last) const {
  const auto* overridden = trust_.overrides().find(OverrideTable::Kind::kTags, id);
  return overridden ? overridden->tags : last.tags;
}

Result<wire::Certificate, Error> HubServer::find_unrevoked(std::string_view peer) const {
  const auto id = resolve_member(peer);
  if (!id) return Fail(id.error());
  const std::string name(peer);
  if (members_.is_revoked(*id))
    return Fail(Error{Errc::kRevoked, name + " is revoked",
                      "enroll a new node: ginnel invite --name NAME"});
  if (is_cut_off(*id))
    return Fail(
        Error{Errc::kRevoked, name + " depends on a revoked hub", "ginnel nodes --keep " + name});
  if (auto last = last_certificate(*id); last && members_.find(*id)) return *std::move(last);
  return Fail(
      Error{Errc::kUnknownPeer, "this hub has no certificate of " + name, "use another hub"});
}

// --- Replacement

Result<void, Error> HubServer::add_predecessor(Instant now, std::string_view peer,
                                               TokenTerms& terms) const {
  const auto fail = [&](Errc code, const std::string& reason, std::string hint) {
    return Fail(
        Error{code, "cannot replace " + std::string(peer) + ": " + reason, std::move(hint)});
  };
  if (terms.role == Role::kHub || terms.uses != 1 || terms.is_ephemeral || !terms.name.empty() ||
      !terms.tags.empty()) {
    return fail(Errc::kUsage,
                "the token is for one permanent peer, which inherits the name and tags",
                "ginnel invite --help");
  }
  if (!own_.network_key)
    return fail(Errc::kDenied, "this hub does not have the network key", key_holder_hint(now));
  const auto last = find_unrevoked(peer);
  if (!last) return Fail(last.error());
  if (last->role == Role::kHub)
    return fail(Errc::kUsage, "it is a hub",
                "restore it from a backup, or revoke it and invite a new hub");
  if (last->is_ephemeral) return fail(Errc::kUsage, "it is ephemeral", "ginnel invite --ephemeral");
  const Id id = wire::derive_id(own_.network, last->role, last->identity);
  const auto* renamed = trust_.overrides().find(OverrideTable::Kind::kName, id);
  terms.name = renamed ? renamed->name : last->name;
  terms.tags = effective_tags(id, *last);
  if (last->succession) terms.predecessors = last->succession->predecessors;
  terms.predecessors.push_back(id);
  return {};
}

// Revokes the predecessor and completes `request` with what its successor inherits.
Result<void, Error> HubServer::replace_predecessor(Instant now, const TokenTerms& terms,
                                                   CertificateRequest& request) {
  const Id& id = terms.predecessors.back();
  const MemberEntry* entry = members_.find(id);
  const auto* renamed = trust_.overrides().find(OverrideTable::Kind::kName, id);
  // A revocation discards a pending rename, and may be left from an earlier attempt.
  const bool has_name = entry && (entry->revoked_seconds != 0 ||
                                  (renamed ? renamed->name : entry->name) == terms.name);
  if (!has_name || !own_.network_key || trust_.pins().holder_of_name(terms.name).value_or(id) != id)
    return Fail(Error{Errc::kDenied, terms.name + " has changed since the token was created", ""});
  request.preferred = entry->ipv4;
  request.succession =
      wire::sign_succession(terms.predecessors, request.identity, *own_.network_key);
  if (const auto last = last_certificate(id); last && entry->revoked_seconds == 0)
    request.tags = effective_tags(id, *last);
  const auto removed = remove(now, id.text(), true);
  if (!removed) return Fail(removed.error());
  return {};
}

// --- Removal

Result<Id, Error> HubServer::remove(Instant now, std::string_view peer, bool retire_name) {
  if (auto allowed = check_can_revoke(); !allowed) return Fail(allowed.error());
  const KnownWgClient* client =
      names_->clients().find(PeerSpec::parse(peer, config_.network_name).name);
  auto id = client ? revoke_wg_client(now, *client) : resolve_member(peer);
  if (!id) return id;
  const std::string context = "cannot remove " + std::string(peer) + ": it is a hub";
  if (id->is_hub() && !members_.is_revoked(*id))
    return Fail(
        Error{Errc::kUsage, context, "revoke it first: ginnel revoke " + std::string(peer)});
  if (id->is_hub() && !issuer_->has_network_key())
    return Fail(Error{Errc::kDenied, context, key_holder_hint(now)});
  wire::Revocation revocation;
  revocation.id = *id;
  revocation.is_removed = true;
  if (const MemberEntry* entry = members_.find(*id)) {
    revocation.is_wg_client = entry->is_wg_client;
    if (retire_name || entry->is_name_retired || is_cut_off(*id))
      revocation.retired_name = entry->name;
  }
  return issue_revocations(now, peer, {revocation}, 0);
}

void HubServer::forget(Instant now, const Id& id) {
  unregister(now, id);
  const MemberEntry* entry = members_.find(id);
  if (!entry || !entry->is_ephemeral) return;
  if (const auto last = last_certificate(id)) tokens_.undo_redemption(entry->token, last->identity);
  tokens_dirty_ = true;
  replicator_.forget_member(id);
  const std::string text = "forgot the ephemeral node " + entry->name + " " + id.text();
  if (members_.remove(id)) out_.notice(Notice::Level::kInfo, "", text);
}

// --- Expiry

std::vector<std::string> HubServer::expiring_members(Instant now, Nanoseconds period) const {
  std::vector<std::string> out;
  for (const auto& [id, entry] : members_.entries()) {
    const bool is_due = entry.until_seconds > wire::unix_seconds(wall(now)) &&
                        entry.until_seconds <= wire::unix_seconds(wall(now) + period);
    if (is_due && id != self_.id && !entry.is_ephemeral && entry.revoked_seconds == 0 &&
        !is_cut_off(id))
      out.push_back(entry.name);
  }
  std::ranges::sort(out);
  return out;
}

// Key bindings do not expire, so the new certificate needs nothing from the node.
Result<Id, Error> HubServer::readmit(Instant now, std::string_view peer) {
  const std::string context = "cannot readmit " + std::string(peer) + ": ";
  if (own_.uses_shared_secret())
    return Fail(Error{Errc::kSharedSecret, context + "it signs its own certificate", ""});
  if (!config_.hub || !issuer_)
    return Fail(Error{Errc::kNotAHub, context + "this node is not a hub",
                      "run `ginnel nodes readmit` on a hub"});
  const auto last = find_unrevoked(peer);
  if (!last) return Fail(last.error());
  const Id id = wire::derive_id(own_.network, last->role, last->identity);
  const auto old =
      trust_.verify(chain_of_member(id), Wall{} + std::chrono::seconds(last->not_before_seconds));
  if (!old) return Fail(Error{Errc::kDenied, context + old.error().text, ""});
  const auto chain = certify(now, *old, old->session_key, old->key_binding);
  if (!chain && chain.error() == IssueError::kNameTaken)
    return Fail(Error{Errc::kNameTaken, context + "another node has its name", "ginnel nodes"});
  if (!chain) return Fail(Error{Errc::kDenied, context + "it is a hub", key_holder_hint(now)});
  const auto record = admission_->admit(now, *chain);
  if (!record) return Fail(Error{Errc::kDenied, context + record.error().text, ""});
  store_registry();
  replicator_.store_members();
  replicator_.handle_enrolled(*record);
  out_.notice(Notice::Level::kInfo, "", "readmitted " + record->name + " " + id.text());
  return id;
}

// The caller checks that the sender holds the session key. Once registered, the node renews as
// usual.
std::optional<PeerRecord> HubServer::readmitted_record(Instant now, ConstBytes chain) const {
  const auto expired = wire::parse_chain(chain);
  if (!expired) return std::nullopt;
  const wire::Certificate& leaf = expired->leaf;
  const Id id = wire::derive_id(own_.network, leaf.role, leaf.identity);
  const MemberEntry* entry = members_.find(id);
  if (!entry || entry->serial <= leaf.serial || entry->session != leaf.session) return std::nullopt;
  auto record = trust_.inspect(chain_of_member(id), wall(now));
  return record ? std::optional(*std::move(record)) : std::nullopt;
}

// --- Last seen and version

void HubServer::record_seen(Instant now, const Id& id, Instant seen) {
  if (members_.set_last_seen(id, wall(seen))) observer_->registry_changed(now);
}

void HubServer::store_last_seen(Instant now) {
  last_seen_stored_ = now;
  if (own_.uses_shared_secret()) return;
  for (const auto& [id, entry] : registered()) members_.set_last_seen(id, wall(entry.last_seen));
  name_reservations::release_expired(members_, wall(now));
  store_registry();
}

void HubServer::record_version(Instant now, const Id& id, std::string_view software_version) {
  if (!software_version.empty() && members_.set_software_version(id, software_version))
    observer_->registry_changed(now);
}

}  // namespace ginnel::node
