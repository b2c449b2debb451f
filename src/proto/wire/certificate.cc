#include "proto/wire/certificate.h"

#include <algorithm>

#include "crypto/sign.h"
#include "proto/wire/fields.h"
#include "proto/wire/identity.h"
#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

constexpr std::string_view kCertificateLabel = "ginnel cert v1";
constexpr std::uint8_t kHasIpv4 = 1;
constexpr std::uint8_t kHasDelegation = 2;
constexpr std::uint8_t kHasEnrollment = 4;
constexpr std::uint8_t kIsEphemeral = 8;
constexpr std::uint8_t kHasSuccession = 16;
constexpr std::uint8_t kCertificateFlags =
    kHasIpv4 | kHasDelegation | kHasEnrollment | kIsEphemeral | kHasSuccession;

KeyHash hash_key_bytes(ConstBytes key) {
  const auto hash = crypto::blake2s_256({bytes_of("ginnel key v1"), key});
  return Reader(hash).array<8>();
}

std::uint8_t encode_flags(const Certificate& c) {
  return static_cast<std::uint8_t>((c.ipv4 ? kHasIpv4 : 0) | (c.delegation ? kHasDelegation : 0) |
                                   (c.enrollment ? kHasEnrollment : 0) |
                                   (c.is_ephemeral ? kIsEphemeral : 0) |
                                   (c.succession ? kHasSuccession : 0));
}

std::optional<Delegation> read_delegation(Reader& r) {
  Delegation out;
  out.permissions = r.u8();
  const auto range = read_ipv4_range(r);
  out.lifetime_seconds = r.u32le();
  if (!range || (out.permissions & ~Delegation::kPermissionsMask) != 0) return std::nullopt;
  out.range = *range;
  return out;
}

void write_delegation(Writer& w, const Delegation& delegation) {
  w.u8(delegation.permissions);
  write_ipv4_range(w, delegation.range);
  w.u32le(delegation.lifetime_seconds);
}

void read_fixed_part(Reader& r, Certificate& c) {
  c.identity = read_key<crypto::IdentityPublic>(r);
  c.session = read_key<crypto::SessionPublic>(r);
  c.serial = r.u64le();
  c.not_before_seconds = r.u64le();
  c.lifetime_seconds = r.u32le();
  c.issuer = r.array<8>();
  c.name = as_string_view(read_text8(r));
}

ByteVector signing_input(const Certificate& c, const crypto::NetworkPublic& network) {
  return make_signing_input(kCertificateLabel, {network.bytes(), unsigned_bytes(c)});
}

}  // namespace

HubTag hub_tag(const Id& hub) {
  HubTag out{};
  std::copy_n(hub.uuid().begin(), out.size(), out.begin());
  return out;
}

bool are_valid_tags(std::span<const Tag> tags) {
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < tags.size(); ++i) {
    if (tags[i].key.empty() || tags[i].key.size() > kTagKeyBytesMax) return false;
    if (i > 0 && tags[i].key <= tags[i - 1].key) return false;
    bytes += 2 + tags[i].key.size() + tags[i].value.size();
  }
  return tags.size() <= kTagsMax && bytes <= kTagsBytesMax;
}

Result<std::vector<Tag>, Drop> read_tags(Reader& r) {
  const std::size_t count = r.u8();
  if (count > kTagsMax) return parse_error(r, Drop::kTooMany);
  std::vector<Tag> tags;
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < count; ++i) {
    Tag tag;
    tag.key = as_string_view(read_text8(r));
    tag.value = as_string_view(read_text8(r));
    if (!r.ok()) return Fail(Drop::kTooShort);
    if (tag.key.empty() || tag.key.size() > kTagKeyBytesMax) return Fail(Drop::kBadField);
    if (!tags.empty() && tag.key <= tags.back().key) return Fail(Drop::kBadField);
    bytes += 2 + tag.key.size() + tag.value.size();
    if (bytes > kTagsBytesMax) return Fail(Drop::kTooLong);
    tags.push_back(std::move(tag));
  }
  return tags;
}

void write_tags(Writer& w, std::span<const Tag> tags) {
  w.u8(static_cast<std::uint8_t>(tags.size()));
  for (const Tag& tag : tags) {
    write_text8(w, tag.key);
    write_text8(w, tag.value);
  }
}

KeyHash key_hash(const crypto::NetworkPublic& key) { return hash_key_bytes(key.bytes()); }
KeyHash key_hash(const crypto::IdentityPublic& key) { return hash_key_bytes(key.bytes()); }

Result<Certificate, Drop> parse_certificate(ConstBytes bytes) {
  if (bytes.size() > Certificate::kBytesMax) return Fail(Drop::kTooLong);
  Reader r(bytes);
  if (r.u8() != kCertificateVersion) return parse_error(r, Drop::kBadVersion);
  Certificate c;
  const auto role = read_role(r);
  const std::uint8_t flags = r.u8();
  if (!role || (flags & ~kCertificateFlags) != 0) return parse_error(r);
  c.role = *role;
  read_fixed_part(r, c);
  if (!is_valid_name(c.name)) return parse_error(r);
  if (flags & kHasIpv4) c.ipv4 = Address::from_wire(r.take(4));
  auto tags = read_tags(r);
  if (!tags) return Fail(tags.error());
  c.tags = *std::move(tags);
  if (flags & kHasDelegation) {
    c.delegation = read_delegation(r);
    if (!c.delegation) return parse_error(r);
  }
  if (flags & kHasEnrollment) {
    const auto hub = r.array<8>();
    c.enrollment = Enrollment{hub, r.array<8>()};
  }
  c.is_ephemeral = (flags & kIsEphemeral) != 0;
  if (flags & kHasSuccession) {
    c.succession = read_succession(r);
    if (!c.succession || c.is_ephemeral) return parse_error(r);
  }
  if (c.role == Role::kHub && (c.is_ephemeral || c.succession)) return parse_error(r);
  c.key_binding = read_key_binding(r);
  c.signature = read_key<crypto::Signature>(r);
  return finish(r, std::move(c));
}

void encode_unsigned(const Certificate& c, Writer& w) {
  if (c.tags.size() > kTagsMax || (c.ipv4 && !c.ipv4->is_v4())) return fail(w);
  w.u8(kCertificateVersion).u8(static_cast<std::uint8_t>(c.role)).u8(encode_flags(c));
  w.put(c.identity.bytes()).put(c.session.bytes());
  w.u64le(c.serial).u64le(c.not_before_seconds).u32le(c.lifetime_seconds).array(c.issuer);
  write_text8(w, c.name);
  if (c.ipv4) w.put(c.ipv4->wire());
  write_tags(w, c.tags);
  if (c.delegation) write_delegation(w, *c.delegation);
  if (c.enrollment) w.array(c.enrollment->hub).array(c.enrollment->token);
  if (c.succession) write_succession(w, *c.succession);
  write_key_binding(w, c.key_binding);
}

void encode(const Certificate& c, Writer& w) {
  encode_unsigned(c, w);
  w.put(c.signature.bytes());
}

void add_key_binding(Certificate& c, const crypto::IdentitySecret& holder,
                     const crypto::NetworkPublic& network, std::uint64_t sequence) {
  c.key_binding = sign_key_binding(holder, network, {c.session, c.name}, sequence);
}

bool has_valid_key_binding(const Certificate& c, const crypto::NetworkPublic& network) {
  return verify_key_binding(c.key_binding, c.identity, network, {c.session, c.name});
}

void sign_certificate(Certificate& c, const crypto::NetworkSecret& network_key) {
  const auto network = derive_public_key(network_key);
  c.issuer = key_hash(network);
  c.signature = crypto::sign(network_key, signing_input(c, network));
}

void sign_certificate(Certificate& c, const crypto::NetworkPublic& network,
                      const crypto::IdentitySecret& hub) {
  c.issuer = key_hash(derive_public_key(hub));
  c.signature = crypto::sign(hub, signing_input(c, network));
}

bool signed_by(const Certificate& c, const crypto::NetworkPublic& network_key) {
  return crypto::verify(network_key, signing_input(c, network_key), c.signature);
}

bool signed_by(const Certificate& c, const crypto::NetworkPublic& network,
               const crypto::IdentityPublic& hub) {
  return crypto::verify(hub, signing_input(c, network), c.signature);
}

Address certified_ipv6(const Certificate& c, const crypto::NetworkPublic& network) {
  return overlay_ipv6(network, c.succession ? c.succession->predecessors.front()
                                            : derive_id(network, c.role, c.identity));
}

crypto::Digest certificate_hash(ConstBytes certificate_bytes) {
  return crypto::blake2s_256({bytes_of("ginnel cert hash v1"), certificate_bytes});
}

}  // namespace ginnel::wire
