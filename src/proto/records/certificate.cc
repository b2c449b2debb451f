#include "proto/records/certificate.h"

#include "crypto/sign.h"
#include "proto/records/codec.h"
#include "proto/wire/identity.h"

namespace ginnel::records {
namespace {

struct EncodedCertificate {
  ByteVector records;
  crypto::SessionPublic session;
  std::uint64_t sequence = 0;
  std::string name;
  crypto::Signature signature;
  static auto fields(auto& x) {
    return std::tie(x.records, x.session, x.sequence, x.name, x.signature);
  }
};

ByteVector certificate_signing_input(ConstBytes bytes) {
  return wire::make_signing_input("ginnel certificate v2",
                                  {bytes.first(bytes.size() - crypto::kSignatureBytes)});
}

}  // namespace

std::optional<Membership> Membership::from(std::span<const RecordPtr> list) {
  if (list.size() < 3 || !list[0] || !list[1] || !list[2]) return std::nullopt;
  const auto* appointed = list[0]->get_if<Appointment>();
  const auto* leased = list[2]->get_if<Lease>();
  if (!appointed || appointed->admin != list[1]->signer || !leased ||
      !conforms_to(leased->enrollment, *list[1]))
    return std::nullopt;
  if (const auto& fixed = list[1]->as<Invitation>().ipv4; fixed && fixed != leased->ipv4)
    return std::nullopt;
  return Membership{list[0], list[1], list[2]};
}

Id Membership::id() const {
  return wire::derive_id(network(), terms().role, grant().enrollment.identity);
}

std::string Membership::enrolled_name() const {
  const std::string& name = grant().enrollment.name;
  return has_suffix() ? with_suffix(name, id()) : name;
}

Address Membership::ipv6() const {
  return wire::overlay_ipv6(network(),
                            terms().predecessors.empty() ? id() : terms().predecessors.front());
}

Wall Membership::not_after() const {
  return std::min(to_wall(grant().expiry), not_before() + lifetime());
}

Provenance Membership::provenance() const {
  const Enrollment& enrollment = grant().enrollment;
  return {.id = id(),
          .admin = invitation->signer,
          .invitation = invitation->hash,
          .enrollment = hash_of(enrollment),
          .is_direct = terms().is_direct() && lease->signer == enrollment.identity,
          .is_name_bound = !terms().name.empty() && !has_suffix(),
          .issuer = wire::derive_id(network(), Role::kHub, lease->signer),
          .sponsor = grant().sponsor,
          .issued = lease->time,
          .tenure = terms().tenure,
          .invitation_version = invitation->version,
          .predecessors = terms().predecessors,
          .is_address_bound = terms().ipv4.has_value()};
}

std::optional<Certificate> parse_certificate(ConstBytes bytes) {
  auto encoded =
      bytes.size() <= wire::kCertificateBytesMax ? decode<EncodedCertificate>(bytes) : std::nullopt;
  if (!encoded || !wire::is_valid_name(encoded->name)) return std::nullopt;
  const std::vector<RecordPtr> list = parse_records(encoded->records);
  const auto membership = list.size() == 3 ? Membership::from(list) : std::nullopt;
  if (!membership) return std::nullopt;
  return Certificate{*membership, encoded->session, encoded->sequence, std::move(encoded->name)};
}

ByteVector sign_certificate(const Certificate& certificate, const SigningKey& identity) {
  EncodedCertificate out{encode_records(certificate.list()),
                         certificate.session,
                         certificate.sequence,
                         certificate.name,
                         {}};
  out.signature = crypto::sign(identity, certificate_signing_input(encode(out)));
  return encode(out);
}

bool is_signed_by_holder(const Certificate& certificate, ConstBytes bytes) {
  return crypto::verify(certificate.grant().enrollment.identity, certificate_signing_input(bytes),
                        crypto::Signature(bytes.last<crypto::kSignatureBytes>()));
}

}  // namespace ginnel::records
