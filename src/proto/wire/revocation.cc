#include "proto/wire/revocation.h"

#include <algorithm>

#include "base/assert.h"
#include "crypto/sign.h"
#include "proto/wire/fields.h"
#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

constexpr std::uint64_t kGrace = static_cast<std::uint64_t>(kClockGrace.count());
constexpr std::uint8_t kRevokesWgClient = 1;
constexpr std::uint8_t kRemovesNode = 2;

void encode_signed_part(const Revocation& entry, Writer& w) {
  write_id(w, entry.id);
  w.u64le(entry.signed_seconds).u64le(entry.until_seconds);
  w.u8(static_cast<std::uint8_t>((entry.is_wg_client ? kRevokesWgClient : 0) |
                                 (entry.is_removed ? kRemovesNode : 0)));
  write_text8(w, entry.retired_name);
}

ByteVector signing_input(const Revocation& entry, const crypto::NetworkPublic& network) {
  std::array<std::byte, Revocation::kBytesMax> bytes{};
  Writer w(bytes);
  encode_signed_part(entry, w);
  return make_signing_input("ginnel revocation v1", {network.bytes(), w.written()});
}

bool was_valid_at(const Certificate& signer, std::uint64_t seconds) {
  if (seconds + kGrace < signer.not_before_seconds) return false;
  return seconds < signer.not_before_seconds ||
         seconds - signer.not_before_seconds < signer.lifetime_seconds;
}

bool has_plausible_dates(const Revocation& entry, Wall wall) {
  const std::uint64_t now = unix_seconds(wall);
  return entry.signed_seconds <= now + kGrace && entry.until_seconds >= entry.signed_seconds &&
         entry.until_seconds - entry.signed_seconds <=
             static_cast<std::uint64_t>(revocation_retention(entry.id).count());
}

}  // namespace

Result<Revocations, Drop> parse_revocations(ConstBytes body) {
  Reader r(body);
  Revocations out;
  if (const ConstBytes signer = read_blob16(r); !signer.empty()) {
    auto certificate = parse_certificate(signer);
    if (!certificate) return Fail(certificate.error());
    out.signer = *std::move(certificate);
  }
  do {
    if (out.entries.size() >= kRevocationsPerMessage) return parse_error(r, Drop::kTooMany);
    Revocation entry;
    const auto id = read_id(r);
    entry.signed_seconds = r.u64le();
    entry.until_seconds = r.u64le();
    const std::uint8_t flags = r.u8();
    entry.is_wg_client = (flags & kRevokesWgClient) != 0;
    entry.is_removed = (flags & kRemovesNode) != 0;
    entry.retired_name = as_string_view(read_text8(r));
    if (flags > (kRevokesWgClient | kRemovesNode) ||
        !(entry.retired_name.empty() || is_valid_name(entry.retired_name)))
      return parse_error(r);
    entry.signature = read_key<crypto::Signature>(r);
    if (!id || !r.ok()) return parse_error(r);
    entry.id = *id;
    out.entries.push_back(std::move(entry));
  } while (r.remaining() > 0);
  return finish(r, std::move(out));
}

void encode(const Revocations& message, Writer& w) {
  GINNEL_ASSERT(message.entries.size() <= kRevocationsPerMessage);
  write_blob16(w, message.signer ? to_bytes(*message.signer) : ByteVector{});
  for (const Revocation& entry : message.entries) {
    encode_signed_part(entry, w);
    w.put(entry.signature.bytes());
  }
}

void sign_revocation(Revocation& entry, const crypto::NetworkSecret& network_key) {
  entry.signature = crypto::sign(network_key, signing_input(entry, derive_public_key(network_key)));
}

void sign_revocation(Revocation& entry, const crypto::NetworkPublic& network,
                     const crypto::IdentitySecret& hub) {
  entry.signature = crypto::sign(hub, signing_input(entry, network));
}

Result<void, CertError> verify_signer(const std::optional<Certificate>& signer,
                                      const crypto::NetworkPublic& network) {
  if (!signer) return {};
  if (signer->issuer != key_hash(network)) return Fail(CertError::kWrongIssuer);
  const bool authorized = signer->role == Role::kHub && signer->delegation &&
                          signer->delegation->allows(Delegation::kRevoke);
  if (!authorized) return Fail(CertError::kNotDelegated);
  if (!signed_by(*signer, network)) return Fail(CertError::kBadSignature);
  return {};
}

Result<void, CertError> verify_revocation(const Revocation& entry,
                                          const std::optional<Certificate>& signer,
                                          const crypto::NetworkPublic& network, Wall wall) {
  if (!has_plausible_dates(entry, wall)) return Fail(CertError::kNotYetValid);
  const ByteVector message = signing_input(entry, network);
  if (!signer) {
    if (crypto::verify(network, message, entry.signature)) return {};
    return Fail(CertError::kBadSignature);
  }
  if (entry.id.is_hub()) return Fail(CertError::kNotDelegated);
  if (!was_valid_at(*signer, entry.signed_seconds)) return Fail(CertError::kExpired);
  if (crypto::verify(signer->identity, message, entry.signature)) return {};
  return Fail(CertError::kBadSignature);
}

}  // namespace ginnel::wire
