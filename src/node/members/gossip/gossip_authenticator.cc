#include "node/members/gossip/gossip_authenticator.h"

#include <algorithm>
#include <array>

#include "crypto/sign.h"
#include "node/core/identity/trust_store.h"
#include "node/core/services.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using swim::ClaimType;

constexpr std::array kGossipAuthRules = std::to_array<GossipAuthRule>({
    {ClaimType::kQueryResponse, false, "answer"},
    {ClaimType::kMetadataSync, false, "exchange"},
    {ClaimType::kQuery, true, "query"},
    {ClaimType::kEvent, true, "event"},
    {ClaimType::kTags, true, "tags"},
    {ClaimType::kLeave, true, "leave"},
    {ClaimType::kMetadataEntry, true, "shared data"},
});

const GossipAuthRule* find_rule(ClaimType type) {
  const auto rule = std::ranges::find(kGossipAuthRules, type, &GossipAuthRule::type);
  return rule == kGossipAuthRules.end() ? nullptr : &*rule;
}

}  // namespace

std::span<const GossipAuthRule> gossip_auth_rules() { return kGossipAuthRules; }

// A new node cannot verify the entries of offline members or the leave of a revoked one, so it
// trusts the hub for these.
bool GossipAuthenticator::is_vouched_by_hub(const swim::Claim& claim) const {
  const bool may_vouch = claim.type == ClaimType::kMetadataEntry || claim.type == ClaimType::kLeave;
  return may_vouch && is_trusted(claim.from);
}

bool GossipAuthenticator::verify(Instant now, const swim::Claim& claim) {
  const auto member = pins_.holder_of_name(claim.member);
  if (!member) return is_vouched_by_hub(claim);
  if (claim.type == ClaimType::kTags) {
    // Tags grant nothing, and their signature binds them to the Id even without a certificate.
    return has_default_tags(*member, claim) || is_authentic(now, *member, claim);
  }
  if (!is_certified(now, *member, claim.from.address)) return false;
  if (!is_authentic(now, *member, claim)) return false;
  return claim.type != ClaimType::kQuery || queries_.try_consume(now, *member);
}

bool GossipAuthenticator::is_certified(Instant now, const Id& member, const Address& from) {
  if (pins_.find(member)->is_verified) return true;
  if (!check_certificate_ || !bad_signatures_.allows(now, from)) return false;
  if (check_certificate_(now, member)) return true;
  (void)bad_signatures_.try_consume(now, from);
  return false;
}

// A new member's tags need no signature check if they come from a hub and only repeat the
// certificate. By forging them, the hub could only withhold the member's own tags.
bool GossipAuthenticator::has_default_tags(const Id& member, const swim::Claim& claim) const {
  const auto from = pins_.holder_of(claim.from.address);
  const Peer* peer = directory_.find(member);
  if (claim.requires_signature || !from || !from->is_hub() || !peer) return false;
  swim::serf::Tags certified(peer->record.tags.begin(), peer->record.tags.end());
  certified.insert_or_assign("role", member.is_hub() ? "hub" : "peer");
  return equal(claim.content, swim::serf::encode_tags(certified));
}

bool GossipAuthenticator::is_authentic(Instant now, const Id& member, const swim::Claim& claim) {
  const GossipAuthRule* rule = find_rule(claim.type);
  if (!rule) return false;
  const bool is_direct = pins_.holder_of(claim.from.address) == member;
  if (!rule->relayable) return is_direct;
  // A signature must be valid even on a direct message, since we rebroadcast it.
  if (claim.signature.empty()) return is_direct;
  const auto key = identity_key(member, claim.type);
  // The first tags of a new member may come before its certificate.
  if (!key)
    return is_vouched_by_hub(claim) ||
           (claim.type == ClaimType::kTags && !claim.requires_signature);
  const auto signature = crypto::Signature::from(claim.signature);
  // A hub passes on tags without checking them, so it is not to blame.
  const bool is_limited = claim.type != ClaimType::kTags || !is_trusted(claim.from);
  if (is_limited && !bad_signatures_.allows(now, claim.from.address)) return false;
  ++signature_checks_;
  const bool valid =
      signature && crypto::verify(*key, signing_input(*rule, claim.content), *signature);
  if (!valid && is_limited) (void)bad_signatures_.try_consume(now, claim.from.address);
  return valid;
}

bool GossipAuthenticator::allow_delivery(Instant now, const swim::Access& access) {
  using enum acl::Service::Kind;
  if (!acl_ || access.from == access.to) return true;
  return acl_->allows_to(now, pins_.holder_of_name(access.from).value_or(Id()),
                         pins_.holder_of_name(access.to).value_or(Id()),
                         {.kind = access.type == ClaimType::kEvent ? kEvent : kQuery,
                          .resource = std::string(access.name)});
}

// A hub applied the rules when it stored the entry. Checking again would hide the entry from new
// nodes once its writer is offline or has lost the permission.
bool GossipAuthenticator::allow_remote_write(Instant now, const swim::metadata::Key& key,
                                             std::string_view writer, const Endpoint& from) {
  if (is_trusted(from)) return true;
  return allow_write(now, pins_.holder_of_name(writer).value_or(Id()), key);
}

// The first hub that receives the write charges its owner, whichever peer has brought it.
bool GossipAuthenticator::allow_own_write(Instant now, std::string_view owner, const Endpoint& from,
                                          std::size_t bytes) {
  if (!work_ || !self_.is_hub() || is_trusted(from)) return true;
  const Id payer = pins_.holder_of_name(owner).value_or(Id());
  if (work_->is_exhausted(now, payer, WorkClass::kMetadata)) return false;
  // A value may have 1 MiB. Charged for each of hundreds of members, one such write would hold up
  // its owner's next one for over an hour, so the budget limits the rate per member instead.
  constexpr std::size_t kChargedMembersMax = 16;
  work_->charge(now, payer, WorkClass::kMetadata,
                work_cost::fan_out(bytes, std::min(directory_.peers().size(), kChargedMembersMax)));
  return true;
}

// One frame can complete thousands of requests, so admitting the frame is not enough.
bool GossipAuthenticator::allow_scan(Instant now, const Endpoint& from) const {
  const Id payer = pins_.holder_of(from.address).value_or(Id());
  return !work_ || !work_->is_overdrawn(now, payer, WorkClass::kGossip);
}

void GossipAuthenticator::record_scan(Instant now, const Endpoint& from, std::size_t entries) {
  const Id payer = pins_.holder_of(from.address).value_or(Id());
  if (work_)
    work_->charge(now, payer, WorkClass::kGossip,
                  work_cost::kMessage + work_cost::entries(entries));
}

// A sender that may write the key gains nothing from a replay.
bool GossipAuthenticator::is_current(Instant now, const swim::metadata::Key& key,
                                     const Endpoint& from) {
  if (is_trusted(from)) return true;
  if (key.space == swim::metadata::Keyspace::kMember) return false;
  return allow_write(now, pins_.holder_of(from.address).value_or(Id()), key);
}

bool GossipAuthenticator::is_trusted(const Endpoint& from) const {
  const auto sender = pins_.holder_of(from.address);
  return sender && sender->is_hub();
}

// A member's own keyspace needs no rule: it holds the member's tags, and nobody else can write it.
bool GossipAuthenticator::allow_write(Instant now, const Id& writer,
                                      const swim::metadata::Key& key) {
  using Space = swim::metadata::Keyspace;
  if (!acl_ || key.space == Space::kMember) return true;
  return acl_->allows(now, writer, {.kind = acl::Service::Kind::kMetadata, .resource = key.name});
}

std::optional<crypto::IdentityPublic> GossipAuthenticator::identity_key(const Id& member,
                                                                        ClaimType type) const {
  if (member == self_) return crypto::derive_public_key(identity_.identity);
  const Peer* peer = directory_.find(member);
  if (peer) return peer->record.identity_key;
  if (!trust_ || type != ClaimType::kMetadataEntry) return std::nullopt;
  // The writer may have come and gone while this hub was down.
  const auto record = trust_->find_enrolled(member);
  return record ? std::optional(record->identity_key) : std::nullopt;
}

ByteVector GossipAuthenticator::signing_input(const GossipAuthRule& rule,
                                              ConstBytes content) const {
  return wire::make_signing_input("ginnel gossip v1",
                                  {identity_.network.bytes(), bytes_of(rule.name), content});
}

ByteVector GossipAuthenticator::sign(ClaimType type, ConstBytes content) const {
  return to_vector(
      crypto::sign(identity_.identity, signing_input(*find_rule(type), content)).bytes());
}

void GossipAuthenticator::apply_certified_tags(std::string_view member, bool is_signed,
                                               swim::serf::Tags& tags) const {
  const auto id = pins_.holder_of_name(member);
  const Peer* peer = id && !is_signed ? directory_.find(*id) : nullptr;
  if (peer) {
    for (const auto& [key, value] : peer->record.tags) tags.insert_or_assign(key, value);
  }
  if (id) tags.insert_or_assign("role", id->is_hub() ? "hub" : "peer");
}

}  // namespace ginnel::node
