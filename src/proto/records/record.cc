#include "proto/records/record.h"

#include "crypto/hash.h"
#include "crypto/sign.h"
#include "proto/records/codec.h"

namespace ginnel::records {

template <>
struct detail::WireCodec<Policy> {
  static constexpr auto kParse = acl::parse_network_policy;
};
template <>
struct detail::WireCodec<wire::RouteAdvertisement> {
  static constexpr auto kParse = wire::parse<wire::RouteAdvertisement>;
};

namespace {

constexpr std::array<std::string_view, kKnownKinds> kKindNames = {
    "appointment", "kept",      "removal",   "invitation",  "cancellation", "confirmation",
    "revocation",  "tagging",   "naming",    "policy",      "pending",      "vote",
    "recovery",    "store",     "ownership", "offboarding", "client",       "tombstones",
    "summary",     "rebinding", "lease",     "uses",        "hub",          "routes",
    "departure",   "level",     "profile",   "reservation"};

bool is_name_or_empty(std::string_view text) { return text.empty() || wire::is_valid_name(text); }

// The constraints that the encoding does not express.
struct LimitCheck {
  bool operator()(const Appointment& x) const {
    return wire::is_valid_name(x.name) && wire::is_valid_name(x.network.name) &&
           wire::is_ipv4_range(x.network.overlay_v4);
  }
  bool operator()(const KeptRecords& x) const { return x.hashes.size() <= kHashesPerRecordMax; }
  bool operator()(const Removal& x) const { return x.kept.size() <= kHashesPerRecordMax; }
  bool operator()(const Tenure& x) const {
    return (x.owner == Owner() || wire::is_valid_owner(x.owner.name)) && x.end <= kSecondsMax;
  }
  bool operator()(const Ownership& x) const { return !x.id.is_hub() && (*this)(x.applied_to({})); }
  bool operator()(const Offboarding& x) const { return wire::is_valid_owner(x.owner.name); }
  bool operator()(const Invitation& x) const {
    const bool is_permanent_peer = x.role == Role::kPeer && !x.is_ephemeral;
    return x.uses > 0 && is_name_or_empty(x.name) && wire::are_valid_tags(x.tags) &&
           (x.role != Role::kHub || (!x.is_ephemeral && x.tenure == Tenure())) &&
           (*this)(x.tenure) &&
           x.predecessors.size() <= (is_permanent_peer ? kPredecessorsMax : 0) &&
           std::ranges::none_of(x.predecessors, &Id::is_hub) &&
           x.checkpoint.size() <= 2 * kAdminsMax;
  }
  bool operator()(const Confirmation& x) const {
    return x.enrollments.size() <= kHashesPerRecordMax;
  }
  bool operator()(const Revocation& x) const {
    return is_name_or_empty(x.name) && !(x.is_wg_client && x.id.is_hub());
  }
  bool operator()(const Tagging& x) const {
    return wire::are_valid_tags(x.set) && x.removed.size() <= wire::kTagsMax;
  }
  bool operator()(const PendingPolicy& x) const {
    return x.rollback_seconds <= acl::kRollbackSecondsMax;
  }
  bool operator()(const Naming& x) const { return wire::is_valid_name(x.name); }
  bool operator()(const StoreLocation& x) const {
    return x.current.generation > 0 &&
           std::max(x.current.generation, x.successor.value_or(x.current).generation) <=
               StoreAddress::kGenerationMax;
  }
  bool operator()(const Tombstones::Replaced& x) const {
    return x.successors.empty() || x.version < std::ranges::min(x.successors);
  }
  bool operator()(const Tombstones& x) const {
    return std::max({x.ids.size(), x.names.size(), x.replaced.size()}) <= Tombstones::kEntriesMax &&
           std::ranges::none_of(x.ids, &Id::is_hub) && std::ranges::all_of(x.replaced, *this);
  }
  bool operator()(const Summary& x) const { return x.ancestors.size() <= Summary::kAncestorsMax; }
  bool operator()(const Lease& x) const {
    return x.ipv4.is_v4() &&
           std::max({x.enrolled_at, x.expiry, x.contestable_until}) <= kSecondsMax;
  }
  bool operator()(const HubInfo& x) const {
    return std::max(x.endpoints.size(), x.hosts.size()) <= kHubEndpointsMax &&
           std::ranges::all_of(x.hosts, wire::is_host_port);
  }
  bool operator()(const WgClient& x) const {
    return wire::is_valid_name(x.name) && x.ipv4.is_v4() && wire::are_valid_tags(x.tags) &&
           (*this)(x.tenure);
  }
  bool operator()(const WgChoices& x) const {
    return x.fallback_resolvers.size() <= WgChoices::kFallbackResolversMax &&
           (x.endpoint.empty() || wire::is_host_port(x.endpoint));
  }
  bool operator()(const WgGatewaySettings& x) const {
    const auto fits = [](const std::string& entry) {
      return entry.size() <= WgGatewaySettings::kDnsEntryBytesMax;
    };
    return (x.endpoint.empty() || wire::is_host_port(x.endpoint)) &&
           x.dns.size() <= WgGatewaySettings::kDnsEntriesMax && std::ranges::all_of(x.dns, fits);
  }
  bool operator()(const WgProfile& x) const {
    return !x.id.is_hub() && (*this)(x.choices) && x.allowed_ips.size() <= WgProfile::kRangesMax &&
           (!x.settings || (*this)(*x.settings));
  }
  bool operator()(const Reservation& x) const {
    return x.addresses.size() <= Reservation::kAddressesMax &&
           std::ranges::all_of(x.addresses, &Address::is_v4);
  }
  // A later level is unreadable, so a node that is too old for it fails closed.
  bool operator()(const NetworkLevel& x) const { return x.level <= kNewestLevel; }
  bool operator()(const auto&) const { return true; }
};

// Everything that precedes the signature.
ByteVector encode_unsigned(const Key& signer, const Header& header, const Body& body) {
  const auto* opaque = std::get_if<Opaque>(&body);
  if (!opaque) return encode(signer, header.version, header.time, header.previous, body);
  ByteVector out = encode(signer, header.version, header.time, header.previous, opaque->kind);
  out.insert(out.end(), opaque->bytes.begin(), opaque->bytes.end());
  return out;
}

std::optional<Body> decode_body(const Opaque& opaque) {
  if (opaque.kind >= kKnownKinds) return std::nullopt;
  ByteVector bytes = encode(opaque.kind);
  bytes.insert(bytes.end(), opaque.bytes.begin(), opaque.bytes.end());
  return decode<Body>(bytes, [](const Body& body) { return std::visit(LimitCheck(), body); });
}

ByteVector record_signing_input(const crypto::NetworkPublic& network, ConstBytes unsigned_part) {
  return wire::make_signing_input("ginnel record v1", {network.bytes(), unsigned_part});
}

// The invitation's hash covers its signature, and thereby the network.
ByteVector enrollment_signing_input(const Enrollment& x) {
  return wire::make_signing_input("ginnel enrollment v1",
                                  {encode(x.invitation, x.role, x.identity, x.name)});
}

}  // namespace

std::uint64_t next_version(Wall wall, std::uint64_t last) {
  return std::max(static_cast<std::uint64_t>(std::max<std::int64_t>(wall.ns, 0) / 1000), last + 1);
}

SignerType Record::signer_type() const {
  if (kind() < kind_of<Invitation>()) return SignerType::kRoot;
  if (kind() < kind_of<Lease>()) return SignerType::kAdmin;
  if (kind() < kind_of<Routes>()) return SignerType::kHub;
  return kind() < kind_of<NetworkLevel>() ? SignerType::kNode : SignerType::kAdmin;
}

std::string_view Record::kind_name() const {
  return kind() < kKnownKinds ? kKindNames[kind()] : "unknown";
}

ByteVector Record::bytes() const {
  ByteVector out = encode_unsigned(signer, *this, body);
  out.insert(out.end(), signature.bytes().begin(), signature.bytes().end());
  return out;
}

bool Record::has_valid_signature(const crypto::NetworkPublic& network) const {
  const ByteVector unsigned_part = encode_unsigned(signer, *this, body);
  return crypto::verify(signer, record_signing_input(network, unsigned_part), signature);
}

RecordPtr parse_envelope(ConstBytes bytes) {
  if (bytes.size() < crypto::kSignatureBytes || bytes.size() > kRecordBytesMax) return nullptr;
  const ConstBytes unsigned_part = bytes.first(bytes.size() - crypto::kSignatureBytes);
  detail::Decoder in{Reader(unsigned_part)};
  Record out;
  auto& body = out.body.emplace<Opaque>();
  in.get(out.signer);
  in.get(out.version);
  in.get(out.time);
  in.get(out.previous);
  in.get(body.kind);
  if (!in.reader.ok() || out.time > kSecondsMax) return nullptr;
  body.bytes = to_vector(in.reader.take(in.reader.remaining()));
  // A second encoding of the same fields would have a valid signature, but another hash.
  if (!equal(encode_unsigned(out.signer, out, out.body), unsigned_part)) return nullptr;
  out.signature = crypto::Signature(bytes.last<crypto::kSignatureBytes>());
  out.size = bytes.size();
  out.hash = hash_of(bytes);
  return std::make_shared<const Record>(std::move(out));
}

RecordPtr read_body(const RecordPtr& envelope) {
  auto body = decode_body(envelope->as<Opaque>());
  if (!body) return envelope->is_administrative() ? envelope : nullptr;
  const auto out = std::make_shared<Record>(*envelope);
  out->body = *std::move(body);
  return out;
}

RecordPtr parse_record(ConstBytes bytes) {
  const RecordPtr envelope = parse_envelope(bytes);
  return envelope ? read_body(envelope) : nullptr;
}

// Certificates and tokens must be readable without a record set, and the records of hubs and nodes
// carry or name their signers' credentials.
RecordPtr parse_unverified(ConstBytes bytes) {
  const RecordPtr envelope = parse_envelope(bytes);
  if (!envelope) return nullptr;
  const bool is_in_certificates =
      envelope->kind() == kind_of<Appointment>() || envelope->kind() == kind_of<Invitation>();
  return is_in_certificates || !envelope->is_administrative() ? read_body(envelope) : envelope;
}

Level required_level(const Body& body) {
  constexpr Level kOwnerSelectorsLevel = 2;
  constexpr Level kWgProfileLevel = 2;
  constexpr Level kWgGatewaySettingsLevel = 3;
  constexpr Level kDnsWildcardsLevel = 2;
  constexpr Level kServicesLevel = 3;
  constexpr Level kReservationLevel = 3;
  if (const auto* profile = std::get_if<WgProfile>(&body))
    return profile->settings ? kWgGatewaySettingsLevel : kWgProfileLevel;
  if (std::holds_alternative<Reservation>(body)) return kReservationLevel;
  const auto* pending = std::get_if<PendingPolicy>(&body);
  const Policy* policy = pending ? &pending->policy : std::get_if<Policy>(&body);
  if (!policy) return kBaseLevel;
  if (!policy->dns.service_tags().empty()) return kServicesLevel;
  if (policy->dns.has_wildcards()) return kDnsWildcardsLevel;
  const auto is_new = [](const acl::PrincipalSelector& selector) {
    using Kind = acl::PrincipalSelector::Kind;
    return selector.kind == Kind::kAnyOwner || selector.kind == Kind::kSameOwner;
  };
  return std::ranges::any_of(policy->selectors(), is_new) ? kOwnerSelectorsLevel : kBaseLevel;
}

RecordPtr sign_record(const SigningKey& key, const crypto::NetworkPublic& network,
                      const Header& header, Body body) {
  ByteVector bytes = encode_unsigned(crypto::derive_public_key(key), header, body);
  const crypto::Signature signature = crypto::sign(key, record_signing_input(network, bytes));
  bytes.insert(bytes.end(), signature.bytes().begin(), signature.bytes().end());
  // A body that violates a limit would be unreadable, and make every node fail closed.
  const RecordPtr out = parse_record(bytes);
  return out && out->body.index() == body.index() ? out : nullptr;
}

ByteVector encode_records(std::span<const RecordPtr> list) {
  std::vector<ByteVector> blobs;
  for (const RecordPtr& record : list) blobs.push_back(record->bytes());
  return encode(blobs);
}

std::vector<RecordPtr> parse_records(ConstBytes bytes, RecordPtr (*parse)(ConstBytes)) {
  const auto blobs = decode<std::vector<ByteVector>>(bytes);
  if (!blobs) return {};
  std::vector<RecordPtr> out;
  for (const ByteVector& blob : *blobs) {
    if (!out.emplace_back(parse(blob))) return {};
  }
  return out;
}

void append_new(std::vector<RecordPtr>& list, const std::vector<RecordPtr>& more) {
  for (const RecordPtr& record : more) {
    if (record && std::ranges::count(list, record) == 0) list.push_back(record);
  }
}

std::vector<std::vector<Hash>> split_hashes(const std::set<Hash>& hashes) {
  std::vector<std::vector<Hash>> out;
  for (const Hash& hash : hashes) {
    if (out.empty() || out.back().size() == kHashesPerRecordMax) out.emplace_back();
    out.back().push_back(hash);
  }
  return out;
}

Hash hash_of(ConstBytes bytes) {
  return Reader(crypto::blake2s_256({bytes})).array<sizeof(Hash)>();
}

Hash hash_of(const Enrollment& enrollment) { return hash_of(enrollment_signing_input(enrollment)); }

std::string short_id(const Hash& hash) { return to_hex(bytes_of(hash).first(8)); }

Enrollment sign_enrollment(const Record& invitation, const SigningKey& token_key,
                           const SigningKey& identity, std::string name) {
  Enrollment out{invitation.hash, invitation.as<Invitation>().role,
                 crypto::derive_public_key(identity), std::move(name)};
  const ByteVector input = enrollment_signing_input(out);
  out.token_signature = crypto::sign(token_key, input);
  out.node_signature = crypto::sign(identity, input);
  return out;
}

bool conforms_to(const Enrollment& enrollment, const Record& invitation) {
  const auto* terms = invitation.get_if<Invitation>();
  if (!terms) return false;
  // The node keeps the key of a direct invitation, which would otherwise be a permanent token.
  if (terms->is_direct() && enrollment.identity != terms->key) return false;
  return enrollment.invitation == invitation.hash && enrollment.role == terms->role &&
         wire::is_valid_name(enrollment.name) &&
         (terms->name.empty() || terms->name == enrollment.name);
}

bool is_signed_by_token(const Enrollment& enrollment, const Record& invitation) {
  const ByteVector input = enrollment_signing_input(enrollment);
  return crypto::verify(invitation.as<Invitation>().key, input, enrollment.token_signature);
}

bool has_valid_signatures(const Enrollment& enrollment, const Record& invitation) {
  const ByteVector input = enrollment_signing_input(enrollment);
  return is_signed_by_token(enrollment, invitation) &&
         crypto::verify(enrollment.identity, input, enrollment.node_signature);
}

std::string with_suffix(const std::string& name, const Id& id) {
  const std::string suffix = "-" + to_hex(bytes_of(id.uuid()).first(3));
  return name.substr(0, wire::kNameBytesMax - suffix.size()) + suffix;
}

}  // namespace ginnel::records
