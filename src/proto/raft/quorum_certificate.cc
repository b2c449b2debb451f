#include "proto/raft/quorum_certificate.h"

#include "crypto/sign.h"
#include "proto/wire/fields.h"
#include "proto/wire/identity.h"
#include "proto/wire/signing.h"

namespace ginnel::raft {
namespace {

ByteVector signing_input(const QuorumCertificate& certificate) {
  return wire::make_signing_input("ginnel configuration v1", {wire::unsigned_bytes(certificate)});
}

void write_election(const QuorumCertificate& certificate, Writer& w) {
  w.u32le(certificate.generation.number).u32le(certificate.generation.nonce);
  w.u64le(certificate.term);
  wire::write_id(w, certificate.master);
  encode(certificate.electorate, w);
}

}  // namespace

QuorumCertificate QuorumCertificate::bootstrap(const crypto::NetworkPublic& network,
                                               const crypto::IdentitySecret& key, Generation first,
                                               Members members) {
  const Id self = wire::derive_id(network, Role::kHub, crypto::derive_public_key(key));
  add_member(members, self, crypto::derive_public_key(key));
  for (Member& member : members) member.is_voter = member.id == self;
  std::ranges::find(members, self, &Member::id)->is_demoted = false;
  QuorumCertificate out;
  out.generation = first;
  out.config = {1, std::move(members)};
  out = out.for_election(first.first_term(), self);
  out.votes[self] = crypto::sign(key, out.ballot(network));
  out.sign(key);
  return out;
}

QuorumCertificate QuorumCertificate::for_election(Term next_term, const Id& candidate) const {
  QuorumCertificate out{generation, next_term, candidate, config, {}, config, {}};
  std::erase_if(out.electorate.members, [](const Member& member) { return !member.is_voter; });
  return out;
}

ByteVector QuorumCertificate::ballot(const crypto::NetworkPublic& network) const {
  ByteVector bytes(kBytesMax);
  Writer w(bytes);
  write_election(*this, w);
  return wire::make_signing_input("ginnel vote v1", {network.bytes(), w.written()});
}

void QuorumCertificate::sign(const crypto::IdentitySecret& master_key) {
  master_signature = crypto::sign(master_key, signing_input(*this));
}

bool QuorumCertificate::verify(const crypto::NetworkPublic& network) const {
  const auto is_signed = [&](const Id& signer, ConstBytes input,
                             const crypto::Signature& signature) {
    const Member* voter = electorate.find(signer);
    return voter && wire::derive_id(network, signer.role(), voter->key) == signer &&
           crypto::verify(voter->key, input, signature);
  };
  const ByteVector voted = ballot(network);
  return master.is_hub() &&
         electorate.has_quorum([&](const Id& voter) { return votes.contains(voter); }) &&
         is_signed(master, signing_input(*this), master_signature) &&
         std::ranges::all_of(
             votes, [&](const auto& vote) { return is_signed(vote.first, voted, vote.second); });
}

QuorumCertificate read_quorum_certificate(Reader& r) {
  QuorumCertificate out;
  out.generation = {r.u32le(), r.u32le()};
  out.term = r.u64le();
  out.master = wire::read_id(r).value_or(Id());
  out.electorate = read_configuration(r);
  for (const Member& voter : out.electorate.members) {
    const std::uint8_t has_voted = r.u8();
    if (has_voted > 1 || !voter.is_voter) r.fail();
    if (has_voted == 1) out.votes[voter.id] = wire::read_key<crypto::Signature>(r);
  }
  out.config = read_configuration(r);
  out.master_signature = wire::read_key<crypto::Signature>(r);
  if (!out.config.find(out.master) || !out.generation.contains(out.term)) r.fail();
  return out;
}

Result<QuorumCertificate, wire::Drop> parse_quorum_certificate(ConstBytes bytes) {
  Reader r(bytes);
  return wire::finish(r, read_quorum_certificate(r));
}

void encode_unsigned(const QuorumCertificate& certificate, Writer& w) {
  write_election(certificate, w);
  for (const Member& voter : certificate.electorate.members) {
    w.u8(certificate.votes.contains(voter.id) ? 1 : 0);
    if (certificate.votes.contains(voter.id)) w.put(certificate.votes.at(voter.id).bytes());
  }
  encode(certificate.config, w);
}

void encode(const QuorumCertificate& certificate, Writer& w) {
  encode_unsigned(certificate, w);
  w.put(certificate.master_signature.bytes());
}

}  // namespace ginnel::raft
