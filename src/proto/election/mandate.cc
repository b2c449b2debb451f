#include "proto/election/mandate.h"

#include <algorithm>
#include <set>

#include "crypto/sign.h"
#include "proto/control/fields.h"
#include "proto/control/identity.h"
#include "proto/control/signing.h"

namespace ginnel::election {
namespace {

ByteVector message_of(const crypto::NetworkPublic& network, Term term, const Id& master,
                      const Members& members) {
  std::array<std::byte, 8 + control::kIdBytes> fixed{};
  Writer w(fixed);
  w.u64le(term);
  control::write_id(w, master);
  return control::signed_message("ginnel vote v1",
                                 {network.bytes(), fixed, bytes_of_members(members)});
}

}  // namespace

crypto::Signature sign_vote(const crypto::IdentitySecret& voter,
                            const crypto::NetworkPublic& network, Term term, const Id& master,
                            const Members& members) {
  return crypto::sign(voter, message_of(network, term, master, members));
}

bool verify_vote(const crypto::IdentityPublic& voter, const crypto::NetworkPublic& network,
                 Term term, const Id& master, const Members& members,
                 const crypto::Signature& signature) {
  return crypto::verify(voter, message_of(network, term, master, members), signature);
}

bool Mandate::holds(const crypto::NetworkPublic& network) const {
  const Member* leads = roster.find(master);
  if (!leads || !leads->may_lead() || votes.size() < majority_of(count_voters(roster.members)))
    return false;
  return std::ranges::all_of(votes, [&](const Vote& vote) {
    const Member* voter = roster.find(vote.voter);
    return voter && voter->votes &&
           control::derive_id(network, voter->id.role(), voter->key) == voter->id &&
           verify_vote(voter->key, network, term, master, roster.members, vote.signature);
  });
}

Result<Mandate, control::Drop> parse_mandate(ConstBytes bytes) {
  Reader r(bytes);
  Mandate out;
  out.term = r.u64le();
  const auto master = control::read_id(r);
  auto roster = read_roster(r);
  const std::size_t count = r.u8();
  if (!master || !roster || out.term > kTermMax || count == 0 || count > kVotesMax) {
    return control::refused(r);
  }
  out.master = *master;
  out.roster = *std::move(roster);
  std::size_t next = 0;  // members in ascending order, so that nobody votes twice
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t place = r.u8();
    const auto signature = control::read_key<crypto::Signature>(r);
    const ConstBytes chain = control::read_blob16(r);
    if (!r.ok() || chain.size() > control::Chain::kBytesMax || place < next ||
        place >= out.roster.members.size())
      return control::refused(r);
    out.votes.push_back({out.roster.members[place].id, signature, to_vector(chain)});
    next = place + 1;
  }
  return control::finish(r, std::move(out));
}

void encode(const Mandate& mandate, Writer& w) {
  w.u64le(mandate.term);
  control::write_id(w, mandate.master);
  encode(mandate.roster, w);
  w.u8(static_cast<std::uint8_t>(mandate.votes.size()));
  const Members& members = mandate.roster.members;
  for (std::size_t place = 0; place < members.size(); ++place) {
    const auto vote = std::ranges::find(mandate.votes, members[place].id, &Vote::voter);
    if (vote == mandate.votes.end()) continue;
    w.u8(static_cast<std::uint8_t>(place)).put(vote->signature.bytes());
    control::write_blob16(w, vote->chain);
  }
}

}  // namespace ginnel::election
