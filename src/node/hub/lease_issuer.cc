#include "node/hub/lease_issuer.h"

#include "base/reserved_name.h"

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

auto refusal(RejectCode code, std::string text) { return Fail(Rejection{code, std::move(text)}); }
auto hub_is_full() {
  return refusal(RejectCode::kInternal, "the hub has reached its limit of nodes");
}
auto tenure_differs() {
  return refusal(RejectCode::kNotAllowed,
                 "this token has another owner or end date, and requires a new identity");
}

// Whether a node that has enrolled before can redeem a token with these terms.
bool suits_known_identity(const records::Invitation& terms, const records::Member& known) {
  return terms.predecessors.empty() && terms.is_ephemeral == known.membership.terms().is_ephemeral;
}

// The lower rank wins a conflict: a hub, then an address and then a name that the invitation fixes,
// and then the earlier enrollment. The Id breaks ties, so that all hubs pick the same winner.
auto conflict_rank(const Membership& x) {
  return std::tuple(!x.id().is_hub(), !x.terms().ipv4, x.terms().name.empty(),
                    x.grant().enrolled_at, x.id());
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
  // WireGuard clients have no pins, so Pins would not see this conflict.
  if (names_->clients().holds(membership.grant().ipv4)) return false;
  PeerRecord claim = trust_.describe(membership);
  if (const Pins::Entry* pinned = trust_.pins().find(claim.id))
    std::tie(claim.serial, claim.session_key) = std::tie(pinned->serial, pinned->session_key);
  observer_->registry_changed(now);
  return trust_.pins().claim(claim).has_value();
}

// A leaked token with many uses must not exhaust this hub's quota of records. Once half of that is
// used, an invitation may have at most half of what the others have left.
bool LeaseIssuer::has_quota_for(const records::Hash& invitation) const {
  const std::size_t used = authority_.set().usage(self_.identity_key).count;
  if (used < records::kHubQuota.count / 2) return true;
  const auto own_leases = std::ranges::count(authority_.set().leases_under(invitation),
                                             self_.identity_key, &records::Record::signer);
  return std::cmp_less(own_leases, records::kHubQuota.count - used);
}

// --- Enrollment

Result<Membership, Rejection> LeaseIssuer::enroll(Instant now,
                                                  const records::Enrollment& enrollment) {
  const records::RecordPtr invitation = authority_.set().get(enrollment.invitation);
  const Id id = wire::derive_id(own_.network, enrollment.role, enrollment.identity);
  const JoinRequest request{enrollment, *invitation, invitation->as<records::Invitation>(), id,
                            registry_.find(id)};
  if (const auto rejection = check_token(now, request)) return Fail(*rejection);

  switch (classify(request)) {
    case Join::kRevoked: break;
    // The reply was lost, so the token must not be charged again.
    case Join::kRetry: return repeat_lease(now, *request.known);
    case Join::kAnotherToken: return change_token(now, request);
    case Join::kStranded: return enroll_again(now, request);
    case Join::kReplacement: return replace(now, request);
    case Join::kNewNode: return admit(now, request, std::nullopt);
  }
  return refusal(RejectCode::kRevoked, "this node was revoked and must join with a new identity");
}

LeaseIssuer::Join LeaseIssuer::classify(const JoinRequest& request) const {
  if (authority_.is_revoked(request.id)) return Join::kRevoked;
  if (!request.known)
    return request.terms.predecessors.empty() ? Join::kNewNode : Join::kReplacement;
  switch (request.known->verdict) {
    case Verdict::kValid: return request.has_redeemed_token() ? Join::kRetry : Join::kAnotherToken;
    case Verdict::kUnconfirmed:
    case Verdict::kAdminRemoved: return Join::kStranded;
    default: return Join::kRevoked;
  }
}

std::optional<Rejection> LeaseIssuer::check_token(Instant now, const JoinRequest& request) const {
  using enum records::InvitationState;
  switch (registry_.state_of(request.invitation, wall(now))) {
    case kOpen: return std::nullopt;
    case kExpired: return Rejection{RejectCode::kTokenExpired, "the token has expired"};
    case kCanceled: return Rejection{RejectCode::kTokenCancelled, "the token was canceled"};
    case kUsed: break;
  }
  // A node may repeat its own use, unless a revoked hub is the only witness of it.
  if (request.has_redeemed_token() && request.known->verdict != Verdict::kUnconfirmed)
    return std::nullopt;
  return Rejection{RejectCode::kTokenUsed, "the token has no uses left"};
}

LeaseIssuer::Admission LeaseIssuer::repeat_lease(Instant now, const records::Member& member) {
  if (const auto ended = trust_.check_standing(member.membership.provenance(), wall(now)))
    return Fail(*ended);
  if (auto extended = extend(now, member.membership)) return *extended;
  return hub_is_full();
}

// A second enrollment would not end the first, so the member could present whichever gives it more
// access. It therefore gets one only after its lease has expired.
LeaseIssuer::Admission LeaseIssuer::change_token(Instant now, const JoinRequest& request) {
  const records::Member& member = *request.known;
  if (const auto ended = trust_.check_standing(member.membership.provenance(), wall(now)))
    return Fail(*ended);
  if (!suits_known_identity(request.terms, member))
    return refusal(RejectCode::kNotAllowed, "this token requires a new identity");
  if (!changes_terms(request)) return repeat_lease(now, member);
  if (member.not_after <= wall(now)) return enroll_again(now, request);
  return refusal(RejectCode::kNotAllowed,
                 "a token cannot change a member's address, tags, name, owner or end date; an "
                 "admin can change them directly");
}

// Only an admin's record changes the tenure of an identity. Otherwise a node could escape its end
// date, or its owner's offboarding, with any other token.
LeaseIssuer::Admission LeaseIssuer::enroll_again(Instant now, const JoinRequest& request) {
  const records::Member& member = *request.known;
  if (!suits_known_identity(request.terms, member))
    return refusal(RejectCode::kNotAllowed, "this token requires a new identity");
  if (!request.has_redeemed_token() &&
      request.terms.tenure != authority_.tenure_of(member.membership.provenance()))
    return tenure_differs();
  return admit(now, request, member);
}

// The token copies the predecessor's name and tenure, and must not undo a later change of them.
LeaseIssuer::Admission LeaseIssuer::replace(Instant now, const JoinRequest& request) {
  const std::string name = authority_.assigned_name(request.id).value_or(request.enrollment.name);
  const auto outdated = [&] {
    return refusal(RejectCode::kNotAllowed, name + " has changed since the token was created");
  };
  const auto former = registry_.find(request.terms.predecessors.back());
  if (!former || former->name != name) return outdated();
  if (former->verdict == Verdict::kReplaced) return outdated();
  const auto ownership = authority_.current<records::Ownership>(former->id);
  if (ownership && ownership->version > request.invitation.version) return outdated();
  return admit(now, request, former);
}

// Signs the first lease of an enrollment. The node inherits the address of `former`, which is its
// predecessor or its own earlier membership.
LeaseIssuer::Admission LeaseIssuer::admit(Instant now, const JoinRequest& request,
                                          const std::optional<records::Member>& former) {
  if (!has_quota_for(request.invitation.hash)) return hub_is_full();
  // State from 0.3: its tokens for hubs may lack a name or an address.
  const bool fixes_claim = request.terms.ipv4 && !request.terms.name.empty();
  if (request.id.is_hub() && !fixes_claim && authority_.requires_bound_hubs())
    return refusal(RejectCode::kNotAllowed,
                   "this hub token is from before the network level was raised");
  // An admin's changes outlast the leases of an ephemeral node, and would override the token.
  const records::Tenure& invited = request.terms.tenure;
  const records::Tenure actual = authority_.tenure_of(request.id, invited);
  if (!request.known && ((!invited.owner.name.empty() && actual.owner != invited.owner) ||
                         (invited.end != 0 && actual.end != invited.end)))
    return tenure_differs();
  if (may_take_over(now, request)) reclaimer_->reclaim_if_stopped(now, request.enrollment.name);
  const auto has_suffix = choose_suffix(now, request);
  if (!has_suffix) return Fail(has_suffix.error());
  const auto address = choose_address(now, request, former);
  if (!address) return Fail(address.error());

  records::Lease lease{.enrollment = request.enrollment,
                       .ipv4 = *address,
                       .has_suffix = *has_suffix,
                       .enrolled_at = records::to_seconds(wall(now)),
                       .expiry = records::to_seconds(wall(now) + request.terms.lease_lifetime())};
  // A hub that is cut off may be giving out the same name or address, and its lease arrives only
  // when the partition ends. What a node inherits is not new, and cannot be contested.
  if (!former) {
    const Nanoseconds window = reaches_all_hubs() ? kRaceWindow : kPartitionWindow;
    lease.contestable_until = records::to_seconds(wall(now) + window);
  }
  const auto membership = sign(now, lease);
  if (!membership) return hub_is_full();
  for (const Id& predecessor : request.terms.predecessors) trust_.pins().release(predecessor);
  if (pin(now, *membership)) return *membership;
  records_.retract(membership->lease->hash);
  return hub_is_full();
}

// Whether the token specifies something that the member does not have already.
bool LeaseIssuer::changes_terms(const JoinRequest& request) const {
  const records::Invitation& terms = request.terms;
  const Membership& present = request.known->membership;
  if (!terms.name.empty() && terms.name != request.known->name) return true;
  // Every token for a hub has an address, even if the admin has asked for none.
  if (!request.id.is_hub() && terms.ipv4 && terms.ipv4 != present.grant().ipv4) return true;
  if (!terms.tags.empty() && terms.tags != wire::to_tags(authority_.tags_of(present))) return true;
  return terms.tenure != records::Tenure() &&
         terms.tenure != authority_.tenure_of(present.provenance());
}

bool LeaseIssuer::reaches_all_hubs() const {
  for (const auto& [id, membership] : authority_.hubs()) {
    if (id == self_.id) continue;
    const Session* session = find(id);
    if (!session || !session->is_to_online_hub()) return false;
  }
  return true;
}

std::uint32_t LeaseIssuer::own_use_count(const records::Hash& invitation) const {
  for (const records::RecordPtr& record : authority_.all<records::UseCount>(invitation)) {
    if (record->signer == self_.identity_key) return record->as<records::UseCount>().count;
  }
  return 0;
}

void LeaseIssuer::count_use(Instant now, const Membership& membership) {
  if (!membership.terms().is_ephemeral) return;
  const records::Hash& invitation = membership.invitation->hash;
  const records::UseCount next{invitation, own_use_count(invitation) + 1};
  records_.sign(now, next.invitation, next);
}

void LeaseIssuer::refund_use(Instant now, const Membership& membership) {
  const records::Hash& invitation = membership.invitation->hash;
  const std::uint32_t count = own_use_count(invitation);
  if (count > 0) records_.sign(now, invitation, records::UseCount{invitation, count - 1});
}

// --- Names and addresses

bool LeaseIssuer::is_name_free(const std::string& name, const Id& id,
                               const records::Invitation& terms) const {
  if (const auto holder = trust_.pins().holder_of_name(name))
    return *holder == id || (!terms.predecessors.empty() && *holder == terms.predecessors.back());
  if (names_->clients().holder_of_name(name) || !names_->service_tag(name).empty()) return false;
  return !terms.name.empty() || !registry_.is_retired(name, id);
}

// This only keeps the name free for the intended node, and access does not depend on it. If another
// hub gives the name away, every node's rules ignore it until an admin has approved it.
bool LeaseIssuer::needs_bound_token(Instant now, const std::string& name, const Id& id,
                                    const records::Invitation& terms) const {
  if (terms.name == name) return false;
  if (authority_.assigned_name(id) == name) return false;
  if (trust_.pins().holder_of_name(name) == id) return false;
  // WireGuard clients would find a name such as wpad through their search domain.
  if (is_reserved_name(name)) return true;
  for (const records::RecordPtr& token : authority_.set().invitations_bound_to(name)) {
    if (registry_.is_open(*token, wall(now))) return true;
  }
  return registry_.is_reserved(name, wall(now));
}

std::optional<Rejection> LeaseIssuer::check_name(Instant now, const std::string& name, const Id& id,
                                                 const records::Invitation& terms) const {
  if (!is_name_free(name, id, terms)) {
    if (!names_->service_tag(name).empty())
      return Rejection{RejectCode::kNameTaken, "the name belongs to a service"};
    const bool is_in_use =
        trust_.pins().holder_of_name(name) || names_->clients().holder_of_name(name);
    return Rejection{
        RejectCode::kNameTaken,
        is_in_use ? "the name is already in use"
                  : "the name belonged to a revoked node and needs a token that is bound to it"};
  }
  if (!needs_bound_token(now, name, id, terms)) return std::nullopt;
  return Rejection{RejectCode::kNameTaken,
                   "the name is reserved, and needs a token that was created for that name"};
}

// Returns whether the name needs a suffix, which only an ephemeral node accepts.
Result<bool, Rejection> LeaseIssuer::choose_suffix(Instant now, const JoinRequest& request) const {
  const std::string name = authority_.assigned_name(request.id).value_or(request.enrollment.name);
  const auto rejection = check_name(now, name, request.id, request.terms);
  if (!rejection) return false;
  if (!request.terms.is_ephemeral) return Fail(*rejection);
  if (check_name(now, records::with_suffix(name, request.id), request.id, request.terms))
    return Fail(*rejection);
  return true;
}

// Whether the enrollment may have its name as soon as the holder has stopped.
bool LeaseIssuer::may_take_over(Instant now, const JoinRequest& request) const {
  const std::string& name = request.enrollment.name;
  const auto holder = trust_.pins().holder_of_name(name);
  if (!holder || !request.terms.predecessors.empty()) return false;
  if (request.terms.name == name) return true;
  // Otherwise only from another node of the same token, and only a name that grants nothing.
  if (trust_.pins().find(*holder)->provenance.invitation != request.invitation.hash) return false;
  return !authority_.assigned_name(*holder) && !registry_.is_reserved(name, wall(now));
}

Result<Address, Rejection> LeaseIssuer::choose_address(
    Instant now, const JoinRequest& request, const std::optional<records::Member>& former) const {
  const auto is_available = [&](const Address& address) {
    return addresses_.use_of(now, address, former ? former->id : request.id).state !=
           AddressUse::kTaken;
  };
  if (const auto& fixed = request.terms.ipv4) {
    if (is_available(*fixed)) return *fixed;
    return refusal(RejectCode::kAddressTaken,
                   "the token's address " + fixed->text() + " is already in use");
  }
  if (former) {
    const Address& inherited = former->membership.grant().ipv4;
    const bool is_reserved = authority_.reservation_of(inherited) != nullptr;
    if (!is_reserved && is_available(inherited)) return inherited;
    // This token cannot assign the address, and the node must not lose it unnoticed.
    if (is_reserved && former->membership.terms().ipv4 && is_available(inherited)) {
      const std::string reason = "an admin has fixed this node's address " + inherited.text();
      // A node cannot be readmitted once its invitation is void, and until then no other token
      // can be created for its address.
      if (former->verdict == Verdict::kAdminRemoved)
        return refusal(RejectCode::kNotAllowed, reason + ", so it needs a token with that address");
      return refusal(RejectCode::kUnconfirmed, reason + ", so it must be readmitted");
    }
  }
  if (const auto address = allocate_address(now, request.id)) return *address;
  return refusal(RejectCode::kInternal, "no free address in " + config_.overlay_v4.text() +
                                            "; revoke an unused node to release one");
}

// The order of the candidates is secret, so that nobody can generate identities until one gets an
// address that a firewall trusts.
std::optional<Address> LeaseIssuer::allocate_address(Instant now, const Id& id) const {
  const std::uint32_t first =
      Reader(crypto::blake2s_256(
                 {bytes_of("ginnel addr choice v2"), own_.identity.bytes(), bytes_of(id.text())}))
          .u32le();
  return addresses_.allocate(now, id, first);
}

// --- Renewal

void LeaseIssuer::renew(Instant now, Session& session, const Membership& presented) {
  if (!is_enabled() || presented.id().is_hub()) return;  // hubs renew their own leases
  records_.merge(presented.list());
  const auto base = choose_base(now, presented);
  if (!base) return;
  if (!authority_.permits(*base)) {
    // The node is rejected, so replication does not bring it the reason, which it has to report.
    records_.send_frame(session, wire::FrameType::kProof,
                        std::array{authority_.reservation_of(base->grant().ipv4)});
    return;
  }
  if (const auto conflict = trust_.pins().find_conflict(trust_.describe(*base)))
    return resolve_conflict(now, session, *base, conflict->holder);
  if (const auto renewed = extend(now, *base))
    records_.send_frame(session, wire::FrameType::kLease, renewed->list());
}

// The lease whose name and address a renewal copies, or nullopt if the node may not renew.
std::optional<Membership> LeaseIssuer::choose_base(Instant now, const Membership& presented) const {
  const std::vector<Membership> leases = usable_leases(presented);
  if (std::ranges::none_of(leases,
                           [&](const Membership& lease) { return is_renewable(now, lease); }))
    return std::nullopt;
  // Hubs can disagree after a conflict, and the node accepts no change without evidence.
  for (const Membership& lease : leases) {
    if (assigns_the_same(lease, presented)) return lease;
  }
  return leases.front();
}

// The leases for the same enrollment that a new one may be based on, the presented one first. That
// one may be void, as after its hub was revoked, while another hub's lease is still valid.
std::vector<Membership> LeaseIssuer::usable_leases(const Membership& presented) const {
  std::vector<Membership> out = registry_.leases_of(presented);
  // Anyone can sign a lease, so the one that was presented counts only if it is valid.
  if (authority_.check(presented.provenance()) == Verdict::kValid)
    out.insert(out.begin(), presented);
  // A confirmation does not validate what a revoked hub has signed after it. If the node has no
  // other lease, it must still get a new one, since an admin has accepted it.
  const bool is_confirmed =
      authority_.confirmation_of(presented.provenance().enrollment) != nullptr;
  const Verdict worst = is_confirmed ? Verdict::kUnconfirmed : Verdict::kValid;
  std::erase_if(
      out, [&](const Membership& lease) { return authority_.check(lease.provenance()) > worst; });
  return out;
}

// A node whose lease has expired, such as a laptop that was lost for months, needs an admin.
bool LeaseIssuer::is_renewable(Instant now, const Membership& lease) const {
  if (wall(now) < lease.not_after()) return true;
  // The node holds an admin key, and there may be no other admin to readmit it.
  if (authority_.admin_key_of(lease.id())) return true;
  const records::RecordPtr readmission = authority_.confirmation_of(lease.provenance().enrollment);
  return readmission && wall(now) < records::to_wall(readmission->time) + lease.lifetime();
}

// Returns the best lease that the node can have, which is `base` if this hub has no better one, or
// nullopt if signing fails. Renewing never makes this hub vouch for a node, or a stolen hub could
// pass its nodes on to honest ones.
std::optional<Membership> LeaseIssuer::extend(Instant now, const Membership& base) {
  const auto own = own_lease(base);
  records::Lease lease = base.grant();
  lease.expiry = records::to_seconds(wall(now) + base.lifetime());
  if (own) {
    // These two decide conflicts, and another hub could have changed them in `base`.
    lease.enrolled_at = own->grant().enrolled_at;
    lease.contestable_until = own->grant().contestable_until;
  }

  switch (classify_renewal(now, base, own)) {
    case Renewal::kDeclined: return base;
    case Renewal::kTooSoon: return own;
    case Renewal::kContinued: lease.sponsor = own->grant().sponsor; break;
    case Renewal::kSponsored: lease.sponsor = sponsor_for(base); break;
    case Renewal::kConfirmed: records::rest_on_confirmation(lease, base.id()); break;
    case Renewal::kUnbacked:
      // This lease grants nothing, so the node keeps `base`. It only shows the admins that the node
      // is running, or a stolen hub could get it a tombstone by naming a false sponsor.
      records::rest_on_confirmation(lease, base.id());
      if (!own || own->not_after() <= wall(now)) sign(now, lease);
      return base;
  }
  return sign(now, lease);
}

LeaseIssuer::Renewal LeaseIssuer::classify_renewal(Instant now, const Membership& base,
                                                   const std::optional<Membership>& own) const {
  // Any lease from this hub would keep another hub in good standing, whatever its sponsor.
  if (!own && base.id().is_hub()) return Renewal::kDeclined;
  if (!own && !has_quota_for(base.invitation->hash)) return Renewal::kDeclined;
  if (own && authority_.check(own->provenance()) == Verdict::kValid) {
    const bool is_repetition = assigns_the_same(*own, base) && is_fresh(now, *own);
    return is_repetition ? Renewal::kTooSoon : Renewal::kContinued;
  }
  if (sponsor_for(base)) return Renewal::kSponsored;
  if (authority_.confirmation_of(base.provenance().enrollment)) return Renewal::kConfirmed;
  return Renewal::kUnbacked;
}

// The hub that a renewal of `base` can rely on, which must have signed a lease without a sponsor.
// The sponsor that `base` names will not do, because a stolen hub can name any. Nor will a hub that
// has only renewed, or the thief's node would be free of the stolen hub after two renewals.
std::optional<Id> LeaseIssuer::sponsor_for(const Membership& base) const {
  const records::Provenance from = base.provenance();
  if (from.basis() == records::Basis::kIssuer) return from.issuer;
  const std::set<Id> hubs = registry_.vouchers_of(base);
  return hubs.empty() ? std::nullopt : std::optional<Id>(*hubs.begin());
}

// Whether a lease is so recent that signing another would gain nothing.
bool LeaseIssuer::is_fresh(Instant now, const Membership& lease) const {
  if (check_dates(lease, wall(now))) return false;
  return wall(now) + lease.lifetime() < records::to_wall(lease.grant().expiry) + kLeaseReuse;
}

void LeaseIssuer::handle_admitted(Instant now, const Membership& presented) {
  if (!is_enabled()) return;
  records_.merge(presented.list());
  const auto own = own_lease(presented);
  // The node has accepted another name or address, as after a conflict that another hub resolved.
  const bool has_moved = own && !assigns_the_same(*own, presented);
  if (has_moved || needs_sign_of_life(now, presented, own)) extend(now, presented);
}

// Admins sign a tombstone for a node that has had no lease for a year. A node can renew at one hub
// all that time, and a thief on that hub could replace its leases with expired ones. Each hub that
// sees the node therefore keeps a lease of its own.
bool LeaseIssuer::needs_sign_of_life(Instant now, const Membership& presented,
                                     const std::optional<Membership>& own) const {
  if (!is_established_) return false;  // the hub may not have all leases yet
  if (presented.id().is_hub() || presented.terms().is_ephemeral) return false;
  if (own) return own->not_after() <= wall(now);
  // A hub vouches only if it has no lease yet, so it waits until the first one must have expired.
  return records::to_wall(presented.terms().expiry) + presented.lifetime() <= wall(now);
}

bool LeaseIssuer::offer_name(Instant now, Session& session, const Membership& presented) {
  auto offer = own_lease(presented);
  if (!offer || !presented.grant().has_suffix) return false;
  if (check_name(now, presented.grant().enrollment.name, presented.id(), presented.terms()))
    return false;
  // LEASE is unreliable, so the caller repeats the offer. Only the first call has to sign.
  if (offer->grant().has_suffix) {
    records::Lease lease = offer->grant();
    lease.has_suffix = false;
    offer = sign(now, lease);
  }
  if (offer) records_.send_frame(session, wire::FrameType::kLease, offer->list());
  return offer.has_value();
}

// --- Other hubs' leases

// Whether this hub would have enrolled the node itself, had it been asked now.
bool LeaseIssuer::saw_in_time(Instant now, const records::Member& member) const {
  const Membership& membership = member.membership;
  if (member.not_after <= wall(now)) return false;
  const records::Hash& invitation = membership.invitation->hash;
  const auto state = registry_.state_of(*membership.invitation, wall(now));
  // kUsed is normal here, because the lease under review has already been counted.
  if (state != records::InvitationState::kOpen && state != records::InvitationState::kUsed)
    return false;
  // Only the counts that establish() copies show that an ephemeral token is spent. They include the
  // nodes that are older than this hub, which must not be counted again.
  if (membership.terms().is_ephemeral) {
    const auto established = own_lease(authority_.hubs().at(self_.id));
    if (!established || membership.grant().enrolled_at < established->grant().enrolled_at)
      return false;
  }
  // The uses include this one. If there are too many, this hub cannot tell which are genuine.
  const std::uint32_t limit = membership.terms().uses;
  if (registry_.uses_of(invitation) > limit || own_use_count(invitation) >= limit) return false;
  if (!has_quota_for(invitation)) return false;
  return !membership.terms().name.empty() || !registry_.is_retired(member.name, member.id);
}

// Pins a member that another hub has leased to, and vouches for it if this hub can. Returns true if
// another node had to yield.
bool LeaseIssuer::review(Instant now, const records::Member& member) {
  if (member.id == self_.id || member.verdict > Verdict::kUnconfirmed) return false;
  const Membership& membership = member.membership;
  // A stolen hub may have leased another node's name or address to itself, or to a member.
  if (!authority_.permits(membership)) return false;
  const bool should_vouch = !own_lease(membership) && saw_in_time(now, member);
  // The pins of ephemeral nodes come and go with their presence.
  const bool should_pin = member.verdict == Verdict::kValid && !membership.terms().is_ephemeral;
  if (!should_vouch && !should_pin) return false;

  const Contest outcome =
      trust_.pins().contains(member.id) ? Contest{.is_pinned = true} : contest(now, member);
  // This hub must not sign for a name or address that it knows to be another node's.
  if (should_vouch && outcome.is_pinned) vouch(now, membership);
  return outcome.has_displaced;
}

// Signs a lease without a sponsor. Its periods are those of the other hub's lease, but no longer
// than this hub would have granted, since the other hub may be stolen.
void LeaseIssuer::vouch(Instant now, const Membership& membership) {
  records::Lease lease = membership.grant();
  lease.sponsor.reset();
  lease.expiry =
      records::to_seconds(std::min(membership.not_after(), wall(now) + membership.lifetime()));
  lease.contestable_until =
      std::min(lease.contestable_until, records::to_seconds(wall(now) + kPartitionWindow));
  if (sign(now, lease)) count_use(now, membership);
}

// The members that other hubs have just leased to.
std::vector<records::Member> LeaseIssuer::newly_leased(const RecordChanges& changes) const {
  std::vector<records::Member> out;
  for (const records::RecordPtr& record : changes.records) {
    if (!record->get_if<records::Lease>() || record->signer == self_.identity_key) continue;
    const auto membership = authority_.membership_of(record);
    if (!membership) continue;
    if (const auto member = registry_.find(membership->id())) out.push_back(*member);
  }
  return out;
}

// A pin that rests only on a revoked hub's lease may have a name or address that the thief chose.
// Releasing it lets review() pin the node again from its best remaining lease.
void LeaseIssuer::release_unsupported_pins(const std::vector<records::Member>& members) {
  for (const records::Member& member : members) {
    const Pins::Entry* pinned = trust_.pins().find(member.id);
    if (!pinned || pinned->is_from_certificate()) continue;
    if (!authority_.is_hub(pinned->provenance.issuer)) trust_.pins().release(member.id);
  }
}

bool LeaseIssuer::handle_records(Instant now, const RecordChanges& changes) {
  if (!is_enabled() || !authority_.is_hub(self_.id)) return false;
  std::vector<records::Member> members =
      changes.affects_trust ? registry_.members() : newly_leased(changes);
  if (changes.affects_trust) release_unsupported_pins(members);
  // Where there are no pins yet, the claim with more support wins.
  std::ranges::stable_sort(members, std::greater(), [&](const records::Member& member) {
    return authority_.set().select(records::kind_of<records::Lease>(), member.id).size();
  });
  bool has_displaced = false;
  for (const records::Member& member : members) has_displaced |= review(now, member);
  return has_displaced;
}

// The leases of ephemeral nodes are erased, so only the hubs' counts show that their token is
// spent. A hub's counts end with its revocation. Without a copy on each new hub, replacing all hubs
// would reopen such a token. This hub's lease to itself marks that it has made the copy.
void LeaseIssuer::establish(Instant now) {
  if (is_established_ || !is_enabled()) return;
  if (!authority_.is_hub(self_.id) || !records_.is_synced_with_a_hub()) return;
  is_established_ = true;
  const Membership own = authority_.hubs().at(self_.id);
  if (own_lease(own)) return;
  for (const records::RecordPtr& record : authority_.all<records::UseCount>()) {
    const auto& uses = record->as<records::UseCount>();
    if (uses.count > own_use_count(uses.invitation)) records_.sign(now, uses.invitation, uses);
  }
  // The lease that proves this hub's standing may be a stolen hub's, with any address.
  records::Lease lease = own.grant();
  lease.ipv4 = own.terms().ipv4.value_or(*self_.ipv4());
  sign(now, lease);
}

// --- Conflicts
//
// Hubs do not consult each other before they enroll a node, so two of them can give out the same
// name or address. Each then learns of the other's lease, and:
//
//   1. contest            decides whether the node that this hub has pinned must yield
//   2. reassign           if so, signs another name or address for it, and moves its pin
//   3. resolve_conflict   sends it that lease once its certificate is rejected, or it renews

// Tries to pin the rival's name and addresses, which can have different holders.
LeaseIssuer::Contest LeaseIssuer::contest(Instant now, const records::Member& rival) {
  const PeerRecord claim = trust_.describe(rival.membership);
  reclaimer_->reclaim_for(now, claim);  // from ephemeral nodes that are gone
  Contest out;
  while (const auto conflict = trust_.pins().find_conflict(claim)) {
    const auto holder = registry_.find(conflict->holder);
    if (!holder || !must_yield(now, holder->membership, rival)) return out;
    if (!reassign(now, holder->membership, claim)) return out;
    out.has_displaced = true;
  }
  out.is_pinned = pin(now, rival.membership);
  return out;
}

// A stolen hub can backdate an enrollment so that it outranks any other. The rank therefore counts
// only where the conflict could be an accident.
bool LeaseIssuer::must_yield(Instant now, const Membership& holder,
                             const records::Member& rival) const {
  // A revoked hub can invent any number of unconfirmed nodes.
  if (rival.verdict != Verdict::kValid) return false;
  if (holder.id().is_hub()) return false;
  // Only this hub's own lease says reliably when the holder enrolled.
  if (holder.lease->signer != self_.identity_key) return false;
  // By now, an honest hub's concurrent lease would have arrived.
  if (records::to_wall(holder.grant().contestable_until) < wall(now)) return false;
  // A hub that has ever leased to the holder knew of it, whatever date its rival claim carries.
  for (const Membership& lease : registry_.leases_of(holder)) {
    if (lease.lease->signer == rival.membership.lease->signer) return false;
  }
  return conflict_rank(rival.membership) < conflict_rank(holder);
}

// Returns the loser's new lease, or nullopt if the conflict has to remain.
std::optional<Membership> LeaseIssuer::reassign(Instant now, const Membership& loser,
                                                const PeerRecord& winner) {
  const auto lease = avoid_conflict(now, loser, winner);
  if (!lease) return std::nullopt;
  const auto next = sign(now, *lease);
  if (!next || !pin(now, *next)) return std::nullopt;
  out_.warn_rate_limited(now, next_conflict_warning_, Errc::kNameClash,
                         winner.name + " has the name or address of " + loser.id().text() +
                             ", which is now " + next->enrolled_name() + " at " +
                             lease->ipv4.text());
  return next;
}

// The loser's lease without what the winner claims. Returns nullopt if a hub cannot change that.
std::optional<records::Lease> LeaseIssuer::avoid_conflict(Instant now, const Membership& loser,
                                                          const PeerRecord& winner) const {
  // Two replacements of one node both inherit its IPv6 address, which no lease assigns.
  if (loser.ipv6() == winner.addresses.back()) return std::nullopt;
  records::Lease lease = loser.grant();
  if (authority_.name_of(loser) == winner.name) {
    // The suffix is a hub's only way to change a name, and does not apply to one from an admin.
    if (lease.has_suffix || authority_.assigned_name(loser.id())) return std::nullopt;
    lease.has_suffix = true;
  }
  if (lease.ipv4 == winner.ipv4()) {
    if (loser.terms().ipv4) return std::nullopt;  // the invitation fixes it
    const auto address = allocate_address(now, loser.id());
    if (!address || address == winner.ipv4()) return std::nullopt;
    lease.ipv4 = *address;
  }
  return lease;
}

// The loser still uses a name or address that is pinned to `holder`. Sends it a new lease, together
// with the winner's as evidence. See CertificateManager::proves_conflict().
void LeaseIssuer::resolve_conflict(Instant now, Session& session, const Membership& loser,
                                   const Id& holder) {
  const auto winner = registry_.find(holder);
  if (!winner) return;
  const auto offer = lease_for_loser(now, loser, winner->membership);
  if (!offer) return;
  std::vector<records::RecordPtr> list = offer->list();
  std::ranges::copy(evidence_for(winner->membership).list(), std::back_inserter(list));
  records_.send_frame(session, wire::FrameType::kLease, list);
}

std::optional<Membership> LeaseIssuer::lease_for_loser(Instant now, const Membership& loser,
                                                       const Membership& winner) {
  const auto own = own_lease(loser);
  if (!own) return std::nullopt;
  // contest() has moved the node, which has not heard of that yet.
  if (!assigns_the_same(*own, loser)) return own;
  // An ephemeral node was forgotten while it was offline, and its name has gone to a later one.
  if (loser.terms().is_ephemeral) return reassign(now, *own, trust_.describe(winner));
  // A permanent node that was not moved in time needs an admin.
  return std::nullopt;
}

// A permanent node does not yield on the word of a single hub, so another hub's lease is preferred.
Membership LeaseIssuer::evidence_for(const Membership& winner) const {
  Membership out = winner;
  for (const Membership& lease : registry_.leases_of(winner)) {
    if (lease.lease->signer != self_.identity_key && assigns_the_same(lease, winner)) out = lease;
  }
  return out;
}

}  // namespace ginnel::node
