#include "node/hub_server/lease_issuer.h"

#include "node/identity/bootstrap.h"

namespace ginnel::node {
namespace {

using records::Membership;
using records::Verdict;
using wire::RejectCode;

// How long a new node's name and address can be contested, depending on whether this hub can reach
// all the others.
constexpr Nanoseconds kRaceWindow = 30s;
constexpr Nanoseconds kPartitionWindow = 7 * 24h;
// A node cannot make the hubs sign and replicate leases more often than this.
constexpr Nanoseconds kLeaseReuse = 1h;

std::optional<Rejection> token_rejection(records::InvitationState state) {
  using enum records::InvitationState;
  if (state == kUsed) return Rejection{RejectCode::kTokenUsed, "the token has no uses left"};
  if (state == kExpired) return Rejection{RejectCode::kTokenExpired, "the token has expired"};
  if (state == kCanceled) return Rejection{RejectCode::kTokenCancelled, "the token was canceled"};
  return std::nullopt;
}

}  // namespace

std::optional<Membership> LeaseIssuer::own_lease(const Membership& membership) const {
  for (const Membership& other : registry_.leases_of(membership)) {
    if (other.lease->signer == self_.identity_key) return other;
  }
  return std::nullopt;
}

std::optional<Membership> LeaseIssuer::sign(Instant now, records::Lease lease) {
  const Id id = wire::derive_id(own_.network, lease.enrollment.role, lease.enrollment.identity);
  const records::RecordPtr record = records_.sign(now, id, std::move(lease));
  return record ? authority_.membership_of(record) : std::nullopt;
}

// A lease has no session key, so the pin keeps the one that it has.
bool LeaseIssuer::pin(Instant now, const Membership& membership) {
  if (names_->clients().holds(membership.grant().ipv4)) return false;
  PeerRecord claim = trust_.describe(membership);
  if (const Pins::Entry* pinned = trust_.pins().find(claim.id))
    std::tie(claim.serial, claim.session_key) = std::tie(pinned->serial, pinned->session_key);
  observer_->registry_changed(now);
  return trust_.pins().claim(claim).has_value();
}

// --- Enrollment

// One invitation may use at most half of what the others have left.
bool LeaseIssuer::has_quota_for(const records::Hash& invitation) const {
  const std::size_t used = authority_.set().usage(self_.identity_key).count;
  if (used < records::kHubQuota.count / 2) return true;
  const auto is_counted = [&](const records::RecordPtr& lease) {
    return lease->signer == self_.identity_key &&
           lease->as<records::Lease>().enrollment.invitation == invitation;
  };
  return std::cmp_less(std::ranges::count_if(
                           authority_.set().select(records::kind_of<records::Lease>()), is_counted),
                       records::kHubQuota.count - used);
}

bool LeaseIssuer::is_name_free(const std::string& name, const Id& id,
                               const records::Invitation& terms) const {
  if (const auto holder = trust_.pins().holder_of_name(name))
    return *holder == id || (!terms.predecessors.empty() && *holder == terms.predecessors.back());
  return !names_->clients().holder_of_name(name) &&
         (!terms.name.empty() || !registry_.is_retired(name, id));
}

// Only keeps the name free for the intended node. The policy ignores a name that is not approved.
bool LeaseIssuer::needs_bound_token(Instant now, const std::string& name, const Id& id,
                                    const records::Invitation& terms) const {
  return terms.name != name && authority_.assigned_name(id) != name &&
         trust_.pins().holder_of_name(name) != id && registry_.is_reserved(name, wall(now));
}

// Whether the enrollment may have its name as soon as the holder has stopped.
bool LeaseIssuer::may_take_over(Instant now, const records::Enrollment& enrollment,
                                const records::Invitation& terms) const {
  const auto holder = trust_.pins().holder_of_name(enrollment.name);
  if (!holder || !terms.predecessors.empty()) return false;
  return terms.name == enrollment.name ||
         (trust_.pins().find(*holder)->provenance.invitation == enrollment.invitation &&
          !authority_.assigned_name(*holder) && !registry_.is_reserved(enrollment.name, wall(now)));
}

// Whether a new enrollment would have the token's owner and end, or else the present ones.
// Ownership records apply to an Id, so they would override the token.
bool LeaseIssuer::keeps_tenure(const Id& id, const std::optional<records::Member>& known,
                               const records::Tenure& invited) const {
  records::Tenure expected =
      known ? authority_.tenure_of(known->membership.provenance()) : authority_.tenure_of(id);
  if (!invited.owner.name.empty()) expected.owner = invited.owner;
  if (invited.end != 0) expected.end = invited.end;
  return authority_.tenure_of(id, invited) == expected;
}

// The order of the candidates is secret, so that nobody can generate identities until one gets an
// address that a firewall trusts. For the same reason, former members' addresses are a last resort.
std::optional<Address> LeaseIssuer::allocate_address(Instant now, const Id& id) const {
  const std::uint32_t first =
      Reader(crypto::blake2s_256(
                 {bytes_of("ginnel addr choice v2"), own_.identity.bytes(), bytes_of(id.text())}))
          .u32le();
  const std::vector<Prefix> local_clients = sessions_.wg_client_prefixes();
  const auto is_free = [&](const Address& address) {
    return !trust_.pins().holder_of(address) && !names_->clients().holds(address) &&
           !any_covers(local_clients, Prefix::host(address));
  };
  const auto leases = authority_.set().select(records::kind_of<records::Lease>());
  const auto is_unused = [&](const Address& address) {
    return is_free(address) && std::ranges::none_of(leases, [&](const records::RecordPtr& record) {
             const auto& lease = record->as<records::Lease>();
             return lease.ipv4 == address && records::to_wall(lease.expiry) > wall(now);
           });
  };
  const auto unused = find_free_address(id, config_.overlay_v4, is_unused, first);
  return unused ? unused : find_free_address(id, config_.overlay_v4, is_free, first);
}

Result<records::Lease, Rejection> LeaseIssuer::first_lease(Instant now,
                                                           const records::Enrollment& enrollment,
                                                           const Id& id,
                                                           const records::Invitation& terms) const {
  const std::string name = authority_.assigned_name(id).value_or(enrollment.name);
  const bool has_suffix = terms.is_ephemeral && (!is_name_free(name, id, terms) ||
                                                 needs_bound_token(now, name, id, terms));
  if (!is_name_free(has_suffix ? records::with_suffix(name, id) : name, id, terms)) {
    const bool is_in_use =
        trust_.pins().holder_of_name(name) || names_->clients().holder_of_name(name);
    return Fail(Rejection{
        RejectCode::kNameTaken,
        is_in_use ? "the name is already in use"
                  : "the name belonged to a revoked node and needs a token that is bound to it"});
  }
  if (needs_bound_token(now, has_suffix ? records::with_suffix(name, id) : name, id, terms))
    return Fail(Rejection{RejectCode::kNameTaken,
                          "the policy relies on the name, which needs a token from `ginnel invite "
                          "--name`"});
  const auto former = registry_.find(terms.predecessors.empty() ? id : terms.predecessors.back());
  const auto ownership = former ? authority_.current<records::Ownership>(former->id) : nullptr;
  const bool has_new_tenure =
      ownership && ownership->version > authority_.set().get(enrollment.invitation)->version;
  if (!terms.predecessors.empty() &&
      (!former || former->name != name || has_new_tenure || former->verdict == Verdict::kReplaced))
    return Fail(
        Rejection{RejectCode::kNotAllowed, name + " has changed since the token was created"});
  const bool may_inherit =
      former && !names_->clients().holds(former->membership.grant().ipv4) &&
      trust_.pins().holder_of(former->membership.grant().ipv4).value_or(former->id) == former->id;
  const auto address = may_inherit ? former->membership.grant().ipv4 : allocate_address(now, id);
  if (!address)
    return Fail(Rejection{RejectCode::kInternal,
                          "no free address in " + config_.overlay_v4.text() +
                              "; run `ginnel revoke NAME` to release an unused one"});

  const bool reaches_all_hubs = std::ranges::all_of(authority_.hubs(), [&](const auto& hub) {
    return hub.first == self_.id || (find(hub.first) && find(hub.first)->is_to_online_hub());
  });
  return records::Lease{
      .enrollment = enrollment,
      .ipv4 = *address,
      .has_suffix = has_suffix,
      .enrolled_at = records::to_seconds(wall(now)),
      .expiry = records::to_seconds(wall(now) + terms.lease_lifetime()),
      .contestable_until =
          former ? 0
                 : records::to_seconds(wall(now) +
                                       (reaches_all_hubs ? kRaceWindow : kPartitionWindow))};
}

Result<Membership, Rejection> LeaseIssuer::enroll(Instant now,
                                                  const records::Enrollment& enrollment) {
  const records::RecordPtr invitation = authority_.set().get(enrollment.invitation);
  const auto& terms = invitation->as<records::Invitation>();
  const Id id = wire::derive_id(own_.network, enrollment.role, enrollment.identity);
  const auto known = registry_.find(id);
  const bool is_member = known && known->verdict == Verdict::kValid;
  const bool is_repeat = known && known->membership.invitation == invitation &&
                         known->verdict != Verdict::kUnconfirmed;
  const records::InvitationState state = registry_.state_of(*invitation, wall(now));
  if (const auto rejection = token_rejection(state);
      rejection && !(is_repeat && state == records::InvitationState::kUsed))
    return Fail(*rejection);
  if (authority_.is_revoked(id) || (known && known->verdict >= Verdict::kInvitationRevoked))
    return Fail(
        Rejection{RejectCode::kRevoked, "this node was revoked and must join with a new identity"});
  if (is_member) {
    if (const auto ended = trust_.check_standing(known->membership.provenance(), wall(now)))
      return Fail(*ended);
  }
  if (known && !is_repeat &&
      (!terms.predecessors.empty() || terms.is_ephemeral != known->membership.terms().is_ephemeral))
    return Fail(Rejection{RejectCode::kNotAllowed, "this token requires a new identity"});

  const Rejection full{RejectCode::kInternal, "the hub has reached its limit of nodes"};
  // A member could present either of two enrollments, so it gets another only once its lease has
  // expired.
  const bool has_other_terms =
      is_member && !is_repeat &&
      ((!terms.tags.empty() &&
        terms.tags != wire::to_tags(authority_.tags_of(known->membership))) ||
       (terms.tenure != records::Tenure() &&
        terms.tenure != authority_.tenure_of(known->membership.provenance())) ||
       (!terms.name.empty() && terms.name != known->name));
  if (has_other_terms && wall(now) < known->not_after)
    return Fail(Rejection{
        RejectCode::kNotAllowed,
        "a token cannot change a member's tags, name, owner or end date; use `ginnel nodes set`"});
  if (is_member && !has_other_terms) {
    if (auto extended = extend(now, known->membership)) return *extended;
    return Fail(full);
  }
  if ((!known || known->membership.invitation != invitation) &&
      !keeps_tenure(id, known, terms.tenure))
    return Fail(Rejection{RejectCode::kNotAllowed,
                          "this token has another owner or end date, and requires a new identity"});
  if (!has_quota_for(invitation->hash)) return Fail(full);
  if (may_take_over(now, enrollment, terms)) reclaimer_->reclaim_if_stopped(now, enrollment.name);
  const auto lease = first_lease(now, enrollment, id, terms);
  if (!lease) return Fail(lease.error());
  const auto membership = sign(now, *lease);
  if (!membership) return Fail(full);
  for (const Id& former : terms.predecessors) trust_.pins().release(former);
  if (pin(now, *membership)) return *membership;
  records_.retract(membership->lease->hash);
  return Fail(full);
}

void LeaseIssuer::count_use(Instant now, const Membership& membership) {
  if (!membership.terms().is_ephemeral) return;
  records::UseCount next{membership.invitation->hash, 1};
  for (const records::RecordPtr& record : authority_.all<records::UseCount>(next.invitation)) {
    if (record->signer == self_.identity_key) next.count += record->as<records::UseCount>().count;
  }
  records_.sign(now, next.invitation, next);
}

// --- Renewal

// A stolen hub could name an honest one, so a sponsor counts only if its own lease shows it.
Id LeaseIssuer::sponsor_for(const Membership& base) const {
  const records::Provenance from = base.provenance();
  return from.sponsor && registry_.vouchers_of(base).contains(*from.sponsor) ? *from.sponsor
                                                                             : from.issuer;
}

// Renewing does not vouch for a node, or a stolen hub could pass its nodes on to honest ones.
std::optional<Membership> LeaseIssuer::extend(Instant now, const Membership& base) {
  const auto own = own_lease(base);
  const bool is_own_valid = own && authority_.check(own->provenance()) == Verdict::kValid;
  const Wall expiry = wall(now) + base.lifetime();
  if (is_own_valid && assigns_the_same(*own, base) && !check_dates(*own, wall(now)) &&
      records::to_wall(own->grant().expiry) + kLeaseReuse > expiry)
    return own;
  if (!own && (base.id().is_hub() || !has_quota_for(base.invitation->hash))) return base;
  records::Lease lease = base.grant();
  lease.expiry = records::to_seconds(expiry);
  lease.sponsor = is_own_valid ? own->grant().sponsor : sponsor_for(base);
  lease.is_inherited = is_own_valid && own->grant().is_inherited;
  if (own)
    std::tie(lease.enrolled_at, lease.contestable_until) =
        std::tie(own->grant().enrolled_at, own->grant().contestable_until);
  return sign(now, lease);
}

bool LeaseIssuer::offer_name(Instant now, Session& session, const Membership& presented) {
  const std::string& name = presented.grant().enrollment.name;
  auto offer = own_lease(presented);
  if (!offer || !presented.grant().has_suffix ||
      !is_name_free(name, presented.id(), presented.terms()) ||
      needs_bound_token(now, name, presented.id(), presented.terms()))
    return false;
  records::Lease lease = offer->grant();
  if (std::exchange(lease.has_suffix, false)) offer = sign(now, lease);
  if (offer) records_.send_frame(session, wire::FrameType::kLease, offer->list());
  return offer.has_value();
}

void LeaseIssuer::renew(Instant now, Session& session, const Membership& presented) {
  if (!is_enabled() || presented.id().is_hub()) return;
  records_.merge(presented.list());
  std::vector<Membership> leases = registry_.leases_of(presented);
  const records::RecordPtr confirmation =
      authority_.confirmation_of(presented.provenance().enrollment);
  // Anyone can sign a lease, so the one that was presented counts only if it is valid.
  if (authority_.check(presented.provenance()) == Verdict::kValid)
    leases.insert(leases.begin(), presented);
  std::erase_if(leases, [&](const Membership& lease) {
    return authority_.check(lease.provenance()) >
           (confirmation ? Verdict::kUnconfirmed : Verdict::kValid);
  });
  const bool is_readmitted =
      confirmation && wall(now) < records::to_wall(confirmation->time) + presented.lifetime();
  // There may be no other admin to readmit it.
  const bool is_admin = authority_.admin_key_of(presented.id()) != nullptr;
  if (std::ranges::none_of(leases, [&](const Membership& lease) {
        return is_readmitted || is_admin || wall(now) < lease.not_after();
      }))
    return;

  const auto same = std::ranges::find_if(
      leases, [&](const Membership& lease) { return assigns_the_same(lease, presented); });
  const Membership& base = same == leases.end() ? leases.front() : *same;
  if (const auto conflict = trust_.pins().find_conflict(trust_.describe(base)))
    return resolve_conflict(now, session, base, conflict->holder);
  if (const auto renewed = extend(now, base))
    records_.send_frame(session, wire::FrameType::kLease, renewed->list());
}

void LeaseIssuer::handle_admitted(Instant now, const Membership& presented) {
  if (!is_enabled()) return;
  records_.merge(presented.list());
  if (const auto own = own_lease(presented); own && !assigns_the_same(*own, presented))
    extend(now, presented);
}

// --- Other hubs' leases

bool LeaseIssuer::saw_in_time(Instant now, const records::Member& member) const {
  const records::Record& invitation = *member.membership.invitation;
  return wall(now) < member.not_after &&
         registry_.state_of(invitation, wall(now), self_.identity_key) ==
             records::InvitationState::kOpen &&
         registry_.uses_of(invitation.hash) <= member.membership.terms().uses &&
         has_quota_for(invitation.hash) &&
         (!member.membership.terms().name.empty() || !registry_.is_retired(member.name, member.id));
}

// Returns true if another node had to yield.
bool LeaseIssuer::review(Instant now, const records::Member& member) {
  if (member.id == self_.id || member.verdict > Verdict::kUnconfirmed) return false;
  const Membership& membership = member.membership;
  const bool should_vouch = !own_lease(membership) && saw_in_time(now, member);
  // The pins of ephemeral nodes come and go with their presence.
  if (!should_vouch && (member.verdict != Verdict::kValid || membership.terms().is_ephemeral))
    return false;

  bool has_displaced = false;
  if (!trust_.pins().contains(member.id)) {
    const PeerRecord claim = trust_.describe(membership);
    reclaimer_->reclaim_for(now, claim);
    while (const auto conflict = trust_.pins().find_conflict(claim)) {
      const auto holder = registry_.find(conflict->holder);
      if (!holder || member.verdict != Verdict::kValid ||
          !yields_to(now, holder->membership, membership) ||
          !reassign(now, holder->membership, claim))
        return has_displaced;
      has_displaced = true;
    }
    if (!pin(now, membership)) return has_displaced;
  }
  if (should_vouch) vouch(now, membership);
  return has_displaced;
}

void LeaseIssuer::vouch(Instant now, const Membership& membership) {
  records::Lease lease = membership.grant();
  lease.sponsor.reset();
  lease.is_inherited = false;
  lease.expiry =
      records::to_seconds(std::min(membership.not_after(), wall(now) + membership.lifetime()));
  lease.contestable_until =
      std::min(lease.contestable_until, records::to_seconds(wall(now) + kPartitionWindow));
  if (sign(now, lease)) count_use(now, membership);
}

bool LeaseIssuer::handle_records(Instant now, const RecordChanges& changes) {
  if (!is_enabled() || !authority_.is_hub(self_.id)) return false;
  std::vector<records::Member> members;
  if (changes.affects_trust) members = registry_.members();
  // A pin that rests on no certificate, but only on a revoked hub's lease, is taken again.
  for (const records::Member& member : members) {
    const Pins::Entry* pinned = trust_.pins().find(member.id);
    if (pinned && pinned->serial == 0 && !authority_.is_hub(pinned->provenance.issuer))
      trust_.pins().release(member.id);
  }
  for (const records::RecordPtr& record : changes.records) {
    const bool is_foreign = !changes.affects_trust && record->get_if<records::Lease>() &&
                            record->signer != self_.identity_key;
    const auto membership = is_foreign ? authority_.membership_of(record) : std::nullopt;
    if (const auto member = membership ? registry_.find(membership->id()) : std::nullopt)
      members.push_back(*member);
  }
  // Where there are no pins yet, the claim with more support wins.
  std::ranges::stable_sort(members, std::greater(), [&](const records::Member& member) {
    return authority_.set().select(records::kind_of<records::Lease>(), member.id).size();
  });
  bool has_displaced = false;
  for (const records::Member& member : members) has_displaced |= review(now, member);
  return has_displaced;
}

// A hub's lease to itself marks that it has done this.
void LeaseIssuer::establish(Instant now) {
  if (is_established_ || !is_enabled() || !authority_.is_hub(self_.id) ||
      !records_.is_synced_with_a_hub())
    return;
  is_established_ = true;
  std::set<Id> earlier;
  for (const auto& [id, hub] : authority_.hubs()) {
    for (const Membership& lease : registry_.leases_of(hub)) {
      if (lease.provenance().issuer == id) earlier.insert(id);
    }
  }
  if (earlier.contains(self_.id)) return;
  for (const records::Member& member : registry_.members()) {
    // A lease to a hub would keep it in good standing, whatever its sponsor.
    if (member.id.is_hub() || member.verdict != Verdict::kValid || own_lease(member.membership))
      continue;
    std::set<Id> supporters;
    for (const Membership& other : registry_.leases_of(member.membership)) {
      if (!other.grant().sponsor || other.grant().is_inherited)
        supporters.insert(other.provenance().issuer);
    }
    if (!std::ranges::includes(supporters, earlier) ||
        registry_.uses_of(member.membership.invitation->hash) > member.membership.terms().uses)
      continue;
    records::Lease lease = member.membership.grant();
    lease.sponsor = sponsor_for(member.membership);
    lease.is_inherited = true;
    sign(now, lease);
  }
  for (const records::RecordPtr& record : authority_.all<records::UseCount>()) {
    const auto& uses = record->as<records::UseCount>();
    if (uses.count > registry_.uses_of(uses.invitation, self_.identity_key))
      records_.sign(now, uses.invitation, uses);
  }
  sign(now, authority_.hubs().at(self_.id).grant());
}

// --- Conflicts

// A hub that has ever leased to the holder knew of it, so its rival claim is no accident, whatever
// date it carries.
bool LeaseIssuer::yields_to(Instant now, const Membership& holder, const Membership& rival) const {
  if (holder.id().is_hub() || holder.lease->signer != self_.identity_key ||
      records::to_wall(holder.grant().contestable_until) < wall(now))
    return false;
  const auto is_by_rival_hub = [&](const Membership& lease) {
    return lease.lease->signer == rival.lease->signer;
  };
  const auto rank = [](const Membership& x) {
    return std::tuple(!x.id().is_hub(), x.terms().name.empty(), x.grant().enrolled_at, x.id());
  };
  return rank(rival) < rank(holder) &&
         std::ranges::none_of(registry_.leases_of(holder), is_by_rival_hub);
}

std::optional<Membership> LeaseIssuer::reassign(Instant now, const Membership& loser,
                                                const PeerRecord& winner) {
  records::Lease lease = loser.grant();
  if (authority_.name_of(loser) == winner.name) {
    if (lease.has_suffix || authority_.assigned_name(loser.id())) return std::nullopt;
    lease.has_suffix = true;
  }
  if (lease.ipv4 == winner.ipv4())
    lease.ipv4 = allocate_address(now, loser.id()).value_or(lease.ipv4);
  if (lease.ipv4 == winner.ipv4() || loser.ipv6() == winner.addresses.back()) return std::nullopt;
  const auto next = sign(now, lease);
  if (!next || !pin(now, *next)) return std::nullopt;
  out_.warn_rate_limited(now, next_conflict_warning_, std::string(code_name(Errc::kNameClash)),
                         winner.name + " has the name or address of " + loser.id().text() +
                             ", which is now " + next->enrolled_name() + " at " +
                             lease.ipv4.text());
  return next;
}

// Sends the loser its new lease, together with the winner's as evidence.
void LeaseIssuer::resolve_conflict(Instant now, Session& session, const Membership& presented,
                                   const Id& holder) {
  const auto winner = registry_.find(holder);
  auto offer = own_lease(presented);
  if (!winner || !offer) return;
  if (assigns_the_same(*offer, presented))
    offer = presented.terms().is_ephemeral
                ? reassign(now, *offer, trust_.describe(winner->membership))
                : std::nullopt;
  if (!offer) return;
  Membership evidence = winner->membership;
  for (const Membership& lease : registry_.leases_of(evidence)) {
    if (lease.lease->signer != self_.identity_key && assigns_the_same(lease, evidence))
      evidence = lease;
  }
  std::vector<records::RecordPtr> list = offer->list();
  std::ranges::copy(evidence.list(), std::back_inserter(list));
  records_.send_frame(session, wire::FrameType::kLease, list);
}

}  // namespace ginnel::node
