
#include "base/problem_ids.h"
#include "node/admin/administration.h"

namespace ginnel::node {
namespace {

// Each hub adds about 70 characters to the token.
constexpr std::size_t kHubsPerToken = 5;

const char* invitation_problem(const records::Invitation& terms) {
  if (terms.uses == 0) return "a token needs at least one use";
  if (!wire::are_valid_tags(terms.tags))
    return "at most 16 tags and 256 bytes in total, with unique keys of 1 to 64 bytes";
  if (!terms.name.empty() &&
      (!wire::is_valid_name(terms.name) || (terms.uses != 1 && !terms.is_ephemeral)))
    return "a name takes 1 to 63 characters from a-z, 0-9 and -, and requires a single-use token";
  if (terms.role != Role::kHub) return nullptr;
  if (terms.is_ephemeral) return "a hub cannot be ephemeral";
  return terms.uses == 1 ? nullptr : "each hub needs a token of its own, which fixes its address";
}

}  // namespace

// This hub first, then those that are online.
std::vector<wire::TokenHub> Administration::token_hubs() const {
  std::vector<records::RecordPtr> hubs = authority_.all<records::HubInfo>();
  std::ranges::stable_sort(hubs, std::greater(), [&](const records::RecordPtr& record) {
    const Session* session = find(authority_.hub_id(record->signer));
    return std::pair(record->signer == self_.identity_key, session && session->is_to_online_hub());
  });
  std::vector<wire::TokenHub> out;
  for (const records::RecordPtr& record : hubs) {
    const auto& info = record->as<records::HubInfo>();
    if (!info.hosts.empty() && out.size() < kHubsPerToken)
      out.push_back({info.session, info.hosts});
  }
  return out;
}

Result<void, Error> Administration::add_predecessor(Instant now, std::string_view peer,
                                                    records::Invitation& terms) const {
  const auto fail = [&](const std::string& reason, auto advice) {
    return Fail(Error{Errc::kUsage, "cannot replace " + std::string(peer) + ": " + reason, advice});
  };
  if (terms.role == Role::kHub || terms.uses != 1 || terms.is_ephemeral || !terms.name.empty() ||
      !terms.tags.empty())
    return fail("the token is for one permanent peer, which inherits the name and tags",
                hints::kCheckInviteOptions);
  const auto member = find_member(now, peer);
  if (!member) return Fail(member.error());
  const records::Invitation& former = member->membership.terms();
  if (member->id.is_hub())
    return fail("it is a hub", "restore it from a backup, or retire it and invite a new hub");
  if (former.is_ephemeral) return fail("it is ephemeral", hints::kInviteEphemeral);
  terms.name = member->name;
  terms.ipv4 = former.ipv4;
  terms.tags = former.tags;
  terms.tenure = authority_.tenure_of(member->membership.provenance());
  terms.predecessors = former.predecessors;
  // The first predecessor determines the IPv6 address.
  if (terms.predecessors.size() == records::kPredecessorsMax)
    terms.predecessors.erase(terms.predecessors.begin() + 1);
  terms.predecessors.push_back(member->id);
  if (terms.predecessors.size() == records::kPredecessorsMax)
    terms.tags = wire::to_tags(authority_.tags_of(member->membership));
  return {};
}

// A peer that has `address` by a hub's choice, and so would lose access if it were reserved.
std::optional<records::Member> Administration::find_leaseholder(Instant now,
                                                                const Address& address) const {
  for (const records::RecordPtr& record : authority_.set().assignments_of(address)) {
    const auto lease =
        record->get_if<records::Lease>() ? authority_.membership_of(record) : std::nullopt;
    if (!lease || lease->id().is_hub() || !authority_.permits(*lease)) continue;
    const records::Member member = *registry_.find(lease->id());
    const records::Invitation& terms = member.membership.terms();
    if (member.verdict <= records::Verdict::kUnconfirmed && !terms.ipv4 &&
        member.membership.grant().ipv4 == address &&
        (!terms.is_ephemeral || wall(now) < member.not_after))
      return member;
  }
  return std::nullopt;
}

// Hubs give the address of a permanent member to nobody else, so another lease for it is a thief's
// or has lost a race. Any other address may have passed to an honest node, which must keep it.
std::map<Address, std::string> Administration::unreserved_addresses(Instant now) const {
  std::map<Address, std::string> out;
  for (const records::RecordPtr& invitation : authority_.all<records::Invitation>()) {
    const auto& terms = invitation->as<records::Invitation>();
    if (!terms.ipv4 || terms.role == Role::kHub || authority_.reservation_of(*terms.ipv4)) continue;
    bool is_in_use = registry_.is_open(*invitation, wall(now));
    for (const records::RecordPtr& lease : authority_.set().leases_under(invitation->hash)) {
      const auto member =
          registry_.find(authority_.peer_id(lease->as<records::Lease>().enrollment.identity));
      // The node may have enrolled again, with a token that leaves its address open.
      if (!member || member->membership.invitation->hash != invitation->hash) continue;
      if (member->verdict == records::Verdict::kValid && !terms.is_ephemeral) out[*terms.ipv4] = "";
      is_in_use |= member->verdict <= records::Verdict::kUnconfirmed;
    }
    if (!is_in_use || out.contains(*terms.ipv4)) continue;
    const auto holder = find_leaseholder(now, *terms.ipv4);
    out[*terms.ipv4] = holder ? holder->name : "";
  }
  return out;
}

Result<void, Error> Administration::reserve_addresses(Instant now) {
  if (auto allowed = signer_.check("reserve addresses"); !allowed) return allowed;
  if (!authority_.has_reservations()) return {};
  std::set<Address> missing;
  for (const auto& [address, holder] : unreserved_addresses(now)) {
    if (holder.empty()) missing.insert(address);
  }
  while (!missing.empty()) {
    records::Reservation part;
    while (!missing.empty() && part.addresses.size() < records::Reservation::kAddressesMax)
      part.addresses.push_back(missing.extract(missing.begin()).value());
    if (auto done = sign(now, std::move(part)); !done) return done;
  }
  return {};
}

Result<void, Error> Administration::check_address(Instant now, const InviteOptions& options) const {
  const auto fail = [&](const std::string& reason, auto advice) {
    return Fail(Error{Errc::kUsage, "cannot invite: " + reason, advice});
  };
  if (!options.ipv4) return {};
  const Address& address = *options.ipv4;
  if (options.uses != 1 || !options.replace.empty())
    return fail("a fixed address requires a single-use token for a new node",
                hints::kCheckInviteOptions);
  if (!wire::is_assignable(address, config_.overlay_v4))
    return fail(address.text() + " is not a host address in " + config_.overlay_v4.text(),
                "choose one in that range that does not end in 0 or 255");
  // An ephemeral node may be gone by the time the token is used, so the hub decides.
  const Id pinned = trust_.pins().holder_of(address).value_or(Id());
  const AddressUse use =
      addresses_.use_of(now, address, trust_.pins().ephemeral().contains(pinned) ? pinned : Id());
  if (use.state <= AddressUse::kReleased) {
    // The reservation would exclude even an ephemeral node that is running.
    const auto holder =
        authority_.has_reservations() ? find_leaseholder(now, address) : std::nullopt;
    if (!holder) return {};
    return fail(address.text() + " belongs to " + holder->name, hints::kChangeAddressOrReplace);
  }
  if (use.state == AddressUse::kPromised)
    return fail(address.text() + " is reserved for " + use.holder,
                hints::kChangeAddressOrCancelToken);
  const bool has_lapsed =
      std::ranges::any_of(registry_.find_name(use.holder), [&](const records::Member& member) {
        return member.membership.grant().ipv4 == address &&
               (member.verdict == records::Verdict::kUnconfirmed ||
                (member.verdict == records::Verdict::kValid && member.not_after <= wall(now)));
      });
  const std::string note = has_lapsed ? ", which needs no token if it is readmitted" : "";
  return fail(address.text() + " belongs to " + use.holder + note, hints::kChangeAddressOrReplace);
}

Result<std::string, Error> Administration::invite(Instant now, const InviteOptions& options) {
  if (auto allowed = signer_.check("invite"); !allowed) return Fail(allowed.error());
  if (auto checked = check_address(now, options); !checked) return Fail(checked.error());
  const records::RecordPtr appointment = signer_.appointment();
  const auto ttl = static_cast<std::uint64_t>(std::max(options.ttl, 0s).count());
  wire::Token token{
      options.role,
      trust_.network(),
      wire::TokenSecret::generate(rng_),
      std::clamp<std::uint64_t>(records::to_seconds(wall(now)) + ttl, 1, records::kSecondsMax),
      token_hubs(),
      options.is_ephemeral};
  records::Invitation terms{.key = crypto::derive_public_key(token.secret),
                            .role = options.role,
                            .is_ephemeral = options.is_ephemeral,
                            .uses = options.uses,
                            .expiry = token.expiry_seconds,
                            .name = options.name,
                            .ipv4 = options.ipv4,
                            .tags = options.tags};
  std::ranges::sort(terms.tags);
  if (const char* problem = invitation_problem(terms))
    return Fail(
        Error{Errc::kUsage, std::string("cannot invite: ") + problem, hints::kCheckInviteOptions});
  if (!options.replace.empty()) {
    if (auto added = add_predecessor(now, options.replace, terms); !added)
      return Fail(added.error());
  }
  const auto ownership = plan_ownership(now, Id(options.role, {}), options.tenure);
  if (!ownership) return Fail(ownership.error());
  terms.tenure = ownership->applied_to(terms.tenure);
  if (records::end_of(terms.tenure) <= wall(now))
    return Fail(Error{Errc::kUsage,
                      "cannot replace " + options.replace + ": its end date has passed",
                      hints::kSetEndDate});
  if (terms.tenure.end != 0)
    token.expiry_seconds = terms.expiry = std::min(terms.expiry, terms.tenure.end);
  // A thief who has a hub and its token can sign both the enrollment and the lease, so only the
  // invitation can fix the name.
  if (terms.role == Role::kHub && terms.name.empty())
    return Fail(Error{Errc::kUsage, "cannot invite: a token for a hub must fix the hub's name",
                      hints::kInviteHub});
  // A hub that has just joined learns even its own standing from the others.
  if (token.hubs.empty() && authority_.hubs().empty())
    return Fail(Error{Errc::kHubUnreachable,
                      "cannot invite: no other hub has sent the network's records yet",
                      hints::kListHubs});
  if (token.hubs.empty())
    return Fail(Error{Errc::kConfigValue, "cannot invite: no hub has a public address",
                      "set `public` in [hub] of ginnel.toml to HOST:PORT"});
  // A hub renews its own lease, so only the invitation can keep it from taking another address.
  if (terms.role == Role::kHub && !terms.ipv4) {
    terms.ipv4 = addresses_.allocate(now, authority_.hub_id(terms.key));
    if (!terms.ipv4)
      return Fail(Error{Errc::kAddressInUse,
                        "cannot invite: no free address in " + config_.overlay_v4.text(),
                        hints::kReleaseAddress});
  }
  // The reservations come first, so that the checkpoint makes the new node wait for them.
  if (auto reserved = reserve_addresses(now); !reserved) return Fail(reserved.error());
  if (options.ipv4 && terms.role == Role::kPeer && authority_.has_reservations() &&
      !authority_.reservation_of(*options.ipv4)) {
    if (auto done = sign(now, records::Reservation{{*options.ipv4}}); !done)
      return Fail(done.error());
  }
  terms.checkpoint = authority_.checkpoint();
  // Hubs reject a replacement token that is older than the last change of owner or end date.
  const records::RecordPtr inherited =
      terms.predecessors.empty()
          ? nullptr
          : authority_.current<records::Ownership>(terms.predecessors.back());
  const auto invitation = signer_.sign(now, std::move(terms), inherited);
  if (!invitation) return Fail(invitation.error());
  token.records = records::encode_records(std::array{appointment, *invitation});
  // A hub's list of hosts can be long.
  while (wire::encode_token(token).empty() && token.hubs.size() > 1) token.hubs.pop_back();
  return wire::encode_token(token);
}

Result<void, Error> Administration::cancel_invite(Instant now, std::string_view id,
                                                  bool revoke_nodes) {
  if (auto allowed = signer_.check("cancel a token"); !allowed) return allowed;
  const std::vector<records::RecordPtr> invitations = authority_.all<records::Invitation>();
  const auto found = std::ranges::find(invitations, id, [](const records::RecordPtr& record) {
    return records::short_id(record->hash);
  });
  if (found == invitations.end())
    return Fail(
        Error{Errc::kTokenInvalid, "no such token: " + std::string(id), hints::kListTokens});
  const auto is_enrolled = [&](const auto& hub) { return hub.second.invitation == *found; };
  if (revoke_nodes && std::ranges::any_of(authority_.hubs(), is_enrolled))
    return Fail(Error{Errc::kUsage, "the token has enrolled a hub, on which other nodes may depend",
                      "revoke that hub first"});
  if (revoke_nodes && self_.provenance.invitation == (*found)->hash)
    return Fail(Error{Errc::kUsage, "this node enrolled with that token, and cannot revoke itself",
                      "run this on another node with an admin key"});
  return sign(now, records::Cancellation{(*found)->hash, revoke_nodes});
}

}  // namespace ginnel::node
