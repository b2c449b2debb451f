#include "node/admin/administration.h"

#include "base/peer_spec.h"
#include "base/problem_ids.h"

namespace ginnel::node {

using records::Verdict;

Result<void, Error> Administration::sign(Instant now, records::Body body,
                                         const records::RecordPtr& replaced) {
  const auto record = signer_.sign(now, std::move(body), replaced);
  if (!record) return Fail(record.error());
  return {};
}

// --- Lookup

Result<Id, Error> Administration::resolve(Instant now, std::string_view peer) const {
  if (const auto client = find_client(peer)) return client->id;
  const PeerSpec spec = PeerSpec::parse(peer, config_.network_name);
  if (spec.id && registry_.find(*spec.id)) return *spec.id;
  std::vector<records::Member> matches = registry_.find_name(spec.name);
  std::erase_if(matches, [&](const records::Member& member) { return has_renamed_itself(member); });
  if (matches.empty()) {
    for (const records::RecordPtr& record : authority_.all<records::Revocation>()) {
      const auto& revoked = record->as<records::Revocation>();
      if (!spec.name.empty() && revoked.name == spec.name && !names_->resolve(peer))
        return revoked.id;
    }
    return names_->resolve(peer);
  }
  // Former members keep their names in the registry, so several can match. A node with access comes
  // first, then a permanent one, then one that can be readmitted, and then the latest.
  const auto rank = [&](const records::Member& member) {
    const bool is_permanent = !member.membership.terms().is_ephemeral;
    const bool has_access =
        member.verdict == Verdict::kValid && (is_permanent || wall(now) < member.not_after);
    return std::tuple(has_access, is_permanent, member.verdict == Verdict::kUnconfirmed,
                      has_access ? 0 : member.membership.grant().enrolled_at);
  };
  const auto best = rank(std::ranges::max(matches, {}, rank));
  std::erase_if(matches, [&](const records::Member& member) { return rank(member) != best; });
  if (matches.size() == 1 || !std::get<0>(best)) return matches.front().id;
  return Fail(Error{Errc::kUnknownPeer,
                    std::to_string(matches.size()) + " nodes are named " + spec.name,
                    hints::kUseNodeId});
}

Result<records::Member, Error> Administration::find_member(Instant now,
                                                           std::string_view peer) const {
  const auto id = resolve(now, peer);
  if (!id) return Fail(id.error());
  const auto member = registry_.find(*id);
  if (authority_.is_revoked(*id) || (member && member->verdict > Verdict::kUnconfirmed))
    return Fail(Error{Errc::kRevoked, std::string(peer) + " is revoked", hints::kInviteNewNode});
  if (member) return *member;
  if (find_client(peer)) return Fail(names_->resolve(peer).error());
  return Fail(Error{Errc::kUnknownPeer,
                    "no hub has reported the enrollment of " + std::string(peer),
                    hints::kListNodes});
}

bool Administration::is_name_in_use(const std::string& name, const Id& except) const {
  if (!names_->service_tag(name).empty()) return true;
  if (const auto holder = names_->holder_of(name); holder && holder->id.is_nil()) return true;
  return trust_.pins().holder_of_name(name).value_or(except) != except ||
         std::ranges::any_of(registry_.find_name(name), [&](const records::Member& member) {
           return member.id != except && member.verdict == Verdict::kValid &&
                  !member.membership.terms().is_ephemeral;
         });
}

// --- Revocation

// Whether an admin or one of `hubs` answers for the enrollment.
bool Administration::is_supported(const records::Membership& membership,
                                  const std::set<Id>& hubs) const {
  const records::Provenance from = membership.provenance();
  if (from.id == self_.id || authority_.confirmation_of(from.enrollment)) return true;
  return std::ranges::any_of(
      registry_.leases_of(membership), [&](const records::Membership& lease) {
        const records::Provenance other = lease.provenance();
        return other.is_direct ||
               (other.basis() == records::Basis::kIssuer && hubs.contains(other.issuer));
      });
}

// The hubs whose word counts when those in `stolen` are revoked. The thief may have enrolled a hub
// of its own with a spent token, and that one must not vouch for the thief's nodes. Empty if this
// node cannot tell which are genuine.
std::set<Id> Administration::hubs_independent_of(std::span<const Id> stolen) const {
  std::map<Id, records::Membership> others = authority_.hubs();
  for (const Id& id : stolen) others.erase(id);
  const auto close = [&](std::set<Id> trusted) {
    for (std::size_t round = 0; round < others.size(); ++round) {
      for (const auto& [id, membership] : others) {
        if (is_supported(membership, trusted)) trusted.insert(id);
      }
    }
    return trusted;
  };
  if (std::set<Id> trusted = close({}); !trusted.empty() || others.empty()) return trusted;
  // No other hub is supported without `stolen`, which is normal if that has the first hub: nobody
  // else saw the second one enroll. Admins invite hubs one after the other, so the second has the
  // oldest invitation, and must have seen all later ones. An overused or canceled invitation, or a
  // hub that the second has not seen, may be the thief's work.
  std::erase_if(others, [&](const auto& hub) {
    return authority_.enrollments_of(hub.second.invitation->hash).size() > hub.second.terms().uses;
  });
  const auto second = std::ranges::min_element(
      others, {}, [](const auto& hub) { return hub.second.invitation->version; });
  if (second == others.end() ||
      authority_.current<records::Cancellation>(second->second.invitation->hash))
    return {};
  const std::set<Id> trusted = close({second->first});
  return trusted.size() == others.size() ? trusted : std::set<Id>();
}

// The hubs that keep their standing when `hub` is revoked. Fails if none of them could take over.
Result<std::set<Id>, Error> Administration::find_remaining_hubs(
    const Id& hub, bool is_retirement, std::span<const Id> also_revoked) const {
  std::vector<Id> revoked(also_revoked.begin(), also_revoked.end());
  revoked.push_back(hub);
  const auto stays = [&](const Id& id) { return std::ranges::count(revoked, id) == 0; };
  std::set<Id> others;
  for (const auto& [id, membership] : authority_.hubs()) {
    if (id != hub) others.insert(id);
  }
  if (!is_retirement && std::ranges::any_of(others, stays)) {
    others = hubs_independent_of(revoked);
    if (others.empty())
      return Fail(Error{Errc::kUsage, "cannot tell which of the other hubs are genuine",
                        hints::kReadmitHubs});
  }
  if (std::ranges::none_of(others, [&](const Id& id) {
        return stays(id) && authority_.current<records::HubInfo>(id) != nullptr;
      }))
    return Fail(
        Error{Errc::kUsage, "cannot revoke the last hub", "first add another hub and start it"});
  return others;
}

std::vector<std::string> Administration::dependents_of(Instant now,
                                                       std::span<const Id> revoked) const {
  const std::set<Id> others = hubs_independent_of(revoked);
  std::vector<std::string> out;
  for (const records::Member& member : registry_.members()) {
    if (std::ranges::count(revoked, member.id) > 0 || member.verdict != Verdict::kValid ||
        member.not_after <= wall(now))
      continue;
    if (!others.contains(member.id) && !is_supported(member.membership, others))
      out.push_back(member.name);
  }
  std::ranges::sort(out);
  return out;
}

// Confirming the nodes first keeps the leases in their certificates valid. Hubs go into records of
// their own, which are part of their proofs.
Result<void, Error> Administration::confirm_dependents(Instant now, const Id& hub,
                                                       const RevokeOptions& options) {
  const bool is_retirement = options.is_retirement;
  const auto remaining = find_remaining_hubs(hub, is_retirement, options.also_revoked);
  if (!remaining) return Fail(remaining.error());
  const std::set<Id>& others = *remaining;
  std::set<records::Hash> hubs, peers;
  for (const Id& id : others) hubs.insert(authority_.hubs().at(id).provenance().enrollment);
  for (const records::Member& member : registry_.members()) {
    const records::Membership& membership = member.membership;
    // Retiring a hub that is revoked already: the admin has checked the nodes that only this hub
    // vouched for. A hub in good standing may merely have renewed a thief's node.
    const bool is_stranded =
        is_retirement && !authority_.is_hub(hub) && member.verdict == Verdict::kUnconfirmed &&
        std::ranges::count(registry_.leases_of(membership), hub,
                           [](const auto& lease) { return lease.provenance().issuer; }) > 0;
    const bool is_current =
        (member.verdict == Verdict::kValid || is_stranded) && wall(now) < member.not_after;
    // Even a revoked successor keeps its predecessor out.
    const bool is_former_successor =
        member.verdict > Verdict::kAdminRemoved && !membership.terms().predecessors.empty();
    if (!member.id.is_hub() && (is_current || is_former_successor) &&
        (is_retirement || is_supported(membership, others)))
      peers.insert(membership.provenance().enrollment);
  }
  for (const auto* group : {&hubs, &peers}) {
    for (std::vector<records::Hash>& part : records::split_hashes(*group)) {
      if (auto done = sign(now, records::Confirmation{std::move(part)}); !done) return done;
    }
  }
  return {};
}

// What does not depend on the other nodes that are revoked.
Result<Id, Error> Administration::check_revocation(Instant now, std::string_view peer,
                                                   const RevokeOptions& options) const {
  if (const auto client = find_client(peer); client && !options.is_retirement) {
    if (auto allowed = check_client_signer("revoke " + client->name, client->gateway); !allowed)
      return Fail(allowed.error());
    return client->id;
  }
  if (auto allowed = signer_.check("revoke " + std::string(peer)); !allowed)
    return Fail(allowed.error());
  auto id = resolve(now, peer);
  // A hub may have withheld the enrollment, so a peer's Id is accepted even if it is unknown.
  if (const auto literal = Id::parse(peer);
      !id && literal && !literal->is_nil() && !literal->is_hub())
    id = *literal;
  if (!id) return id;
  if (*id == self_.id)
    return Fail(Error{Errc::kUsage, "a node cannot revoke itself", hints::kRevokeElsewhere});
  if (options.is_retirement && !id->is_hub())
    return Fail(Error{
        Errc::kUsage, std::string(peer) + " is not a hub", hints::kRetire, {std::string(peer)}});
  if (authority_.is_hub(*id) && options.is_unlisted && !options.is_retirement)
    return Fail(Error{Errc::kUsage,
                      "cannot remove " + std::string(peer) + ": it is a hub",
                      hints::kRetire,
                      {std::string(peer)}});
  return id;
}

Result<std::vector<Id>, Error> Administration::plan_revocations(Instant now,
                                                                std::span<const std::string> peers,
                                                                bool is_retirement) const {
  std::vector<Id> out;
  for (const std::string& peer : peers) {
    const auto id = check_revocation(now, peer, {});
    if (!id) return Fail(id.error());
    if (std::ranges::count(out, *id) == 0) out.push_back(*id);
  }
  for (const Id& id : out) {
    if (!authority_.is_hub(id)) continue;
    if (auto remaining = find_remaining_hubs(id, is_retirement, out); !remaining)
      return Fail(remaining.error());
  }
  return out;
}

Result<Id, Error> Administration::revoke(Instant now, std::string_view peer,
                                         const RevokeOptions& options) {
  const auto id = check_revocation(now, peer, options);
  if (!id) return id;
  if (const auto client = find_client(peer)) return revoke_client(now, *client, options);
  if (auto checked = check_retirement(*id); !checked && options.is_retirement)
    return Fail(checked.error());
  if (authority_.is_hub(*id) || options.is_retirement) {
    if (auto confirmed = confirm_dependents(now, *id, options); !confirmed)
      return Fail(confirmed.error());
  }
  const records::RecordPtr earlier = authority_.current<records::Revocation>(*id);
  records::Revocation revocation =
      earlier ? earlier->as<records::Revocation>() : records::Revocation{*id};
  // This name is retired. A stolen hub can add a suffix in its lease, which would leave the real
  // name free for the next node. The pin is therefore preferred, and then a name that an admin or a
  // permanent node has signed.
  if (const auto member = registry_.find(*id))
    revocation.name = trust_.pins().contains(*id)
                          ? trust_.pins().name_of(*id)
                          : authority_.assigned_name(*id).value_or(
                                member->membership.terms().is_ephemeral
                                    ? member->name
                                    : member->membership.grant().enrollment.name);
  revocation.retires_name = options.retires_name;
  revocation.is_unlisted = options.is_unlisted;
  return sign_change(now, revocation);
}

Result<Id, Error> Administration::readmit(Instant now, std::string_view peer) {
  if (auto allowed = signer_.check("readmit " + std::string(peer)); !allowed)
    return Fail(allowed.error());
  const auto member = find_member(now, peer);
  if (!member) return Fail(member.error());
  if (trust_.end_of(member->membership.provenance()) <= wall(now))
    return Fail(Error{Errc::kRevoked,
                      "cannot readmit " + member->name + ": its end date has passed",
                      hints::kExtendAccess,
                      {member->name}});
  if (is_name_in_use(member->name, member->id))
    return Fail(Error{Errc::kNameTaken,
                      "cannot readmit " + std::string(peer) + ": another node has its name",
                      hints::kRenameNode});
  if (auto bound = bind_if_required(now, *member); !bound) return Fail(bound.error());
  if (auto done = sign(now, records::Confirmation{{member->membership.provenance().enrollment}});
      !done)
    return Fail(done.error());
  return member->id;
}

// --- The network level

Result<void, Error> Administration::raise_level(Instant now) {
  if (auto allowed = signer_.check("raise the network level"); !allowed) return allowed;
  if (authority_.signed_level() == records::kNewestLevel) return reserve_addresses(now);
  // Older hubs would drop the record, and this node would refuse them from then on.
  const auto is_upgraded = [](const auto& entry) {
    const Session& hub = *entry.second;
    return hub.is_to_online_hub() &&
           hub.hello.negotiated().version >= requirement_of(records::kNewestLevel).wire_version;
  };
  if (!config_.hub && std::ranges::none_of(sessions_.hubs(), is_upgraded))
    return Fail(Error{Errc::kVersion, "cannot raise the network level: no upgraded hub is online",
                      "upgrade the hubs first"});
  // From level 2 on, a hub without a binding is excluded, and only readmit() may change that.
  if (!authority_.requires_bound_hubs()) {
    if (auto bound = bind_hubs(now); !bound) return Fail(bound.error());
  }
  if (auto raised = sign(now, records::NetworkLevel()); !raised) return raised;
  return reserve_addresses(now);
}

// --- Tags and names

Result<Id, Error> Administration::sign_tagging(Instant now, const Id& id, NodeTags current,
                                               const std::map<std::string, std::string>& set,
                                               const std::vector<std::string>& del) {
  std::map<std::string, std::string> result(current.begin(), current.end());
  for (const std::string& key : del) {
    // Ignoring a typo would silently leave the node's privileges in place.
    if (result.erase(key) == 0)
      return Fail(Error{Errc::kUsage, "the node has no tag " + key, hints::kListNodes});
  }
  for (const auto& [key, value] : set) result[key] = value;
  if (!wire::are_valid_tags(wire::to_tags(result)))
    return Fail(Error{
        Errc::kUsage,
        "tag limit exceeded: at most 16 tags and 256 bytes in total, with keys of 1 to 64 bytes",
        hints::kRemoveNodeTags});
  return sign_change(now, records::Tagging{id, wire::to_tags(set), del});
}

Result<Id, Error> Administration::tag(Instant now, std::string_view peer,
                                      const std::map<std::string, std::string>& set,
                                      const std::vector<std::string>& del) {
  if (auto allowed = signer_.check("tag " + std::string(peer)); !allowed)
    return Fail(allowed.error());
  if (const auto client = find_client(peer))
    return sign_tagging(now, client->id, client->tags, set, del);
  const auto member = find_member(now, peer);
  if (!member) return Fail(member.error());
  // A node that has enrolled twice can present either enrollment.
  NodeTags current;
  for (const records::RecordPtr& lease : authority_.all<records::Lease>(member->id))
    std::ranges::copy(authority_.tags_of(*authority_.membership_of(lease)),
                      std::back_inserter(current));
  return sign_tagging(now, member->id, std::move(current), set, del);
}

Result<Id, Error> Administration::rename(Instant now, std::string_view peer,
                                         const std::string& name) {
  if (auto allowed = signer_.check("rename " + std::string(peer)); !allowed)
    return Fail(allowed.error());
  const auto member = find_member(now, peer);
  if (!member) return Fail(member.error());
  if (!wire::is_valid_name(name))
    return Fail(Error{Errc::kUsage, "\"" + name + "\" is not a valid name",
                      "use 1 to 63 characters from a-z, 0-9 and -"});
  if (is_name_in_use(name, member->id))
    return Fail(Error{Errc::kNameTaken, "another node is already named " + name,
                      "choose another name, or rename or revoke that node first"});
  return sign_change(now, records::Naming{member->id, name});
}

}  // namespace ginnel::node
