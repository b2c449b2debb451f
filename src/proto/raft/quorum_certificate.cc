#include "proto/raft/quorum_certificate.h"

#include "crypto/sign.h"
#include "proto/records/codec.h"
#include "proto/wire/identity.h"
#include "proto/wire/signing.h"

namespace ginnel::raft {
namespace {

ByteVector signing_input(const QuorumCertificate& x) {
  return wire::make_signing_input(
      "ginnel configuration v1",
      {records::encode(x.generation, x.term, x.master, x.electorate, x.votes, x.config)});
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
  return wire::make_signing_input(
      "ginnel vote v1", {network.bytes(), records::encode(generation, term, master, electorate)});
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

bool is_well_formed(const QuorumCertificate& x) {
  const auto is_by_voter = [&](const auto& vote) {
    return x.electorate.find(vote.first) != nullptr;
  };
  return is_well_formed(x.electorate) && is_well_formed(x.config) &&
         std::ranges::all_of(x.electorate.members, &Member::is_voter) &&
         std::ranges::all_of(x.votes, is_by_voter) && x.config.find(x.master) &&
         x.generation.contains(x.term);
}

std::optional<QuorumCertificate> parse_quorum_certificate(ConstBytes bytes) {
  return records::decode<QuorumCertificate>(bytes, is_well_formed);
}

}  // namespace ginnel::raft
