// A configuration with proof of the leader that issued it: a quorum signs the election, and the
// leader signs the whole. Any node can verify it, regardless of who forwarded it. LeaderTracker
// decides whether its voters are legitimate, and the caller whether an admin has authorized its
// generation. The wire format is in docs/protocol.md, section 12.1.
#pragma once
#include <ginnel/result.h>

#include <map>

#include "proto/raft/configuration.h"
#include "proto/wire/drop.h"

namespace ginnel::raft {

using Term = std::uint64_t;
inline constexpr Term kTermMax = (Term{1} << 33) - 1;
inline constexpr Term kTermsPerGeneration = Term{1} << 20;

// A fencing token. Increases with each election and lock grant, so a store that rejects lower
// tokens is safe from former Masters. Exactly representable as a double.
using Fence = std::uint64_t;
inline constexpr std::uint64_t kGrantsPerTerm = std::uint64_t{1} << 20;
constexpr Fence make_fence(Term term, std::uint64_t grant = 0) {
  return term * kGrantsPerTerm + grant;
}

// One Raft cluster, created by `init` or `hub recover`, with its own range of terms.
struct Generation {
  std::uint32_t number = 0;  // recoveries * kMembersMax + the slot of the recovering hub
  std::uint32_t nonce = 0;   // breaks the tie if a hub forgets a recovery and repeats the number

  Term first_term() const { return number * kTermsPerGeneration + 1; }
  Term last_term() const { return (number + Term{1}) * kTermsPerGeneration - 1; }
  bool contains(Term term) const {
    return term <= kTermMax && term / kTermsPerGeneration == number;
  }
  friend auto operator<=>(const Generation&, const Generation&) = default;
};

// Within a generation, configurations are ordered as in MongoRaftReconfig: by term, then version.
struct ConfigId {
  Generation generation;
  Term term = 0;
  std::uint64_t version = 0;
  friend auto operator<=>(const ConfigId&, const ConfigId&) = default;
};

struct QuorumCertificate {
  static constexpr std::size_t kBytesMax =
      106 + kVotesMax * (Member::kBytes + 1 + crypto::kSignatureBytes) + Configuration::kBytesMax;

  Generation generation;
  Term term = 0;
  Id master;
  Configuration electorate;  // the voters at the time of the election
  std::map<Id, crypto::Signature> votes;
  Configuration config;
  crypto::Signature master_signature;

  // Starts a generation in which the hub with `key` is the only voter among `members`.
  static QuorumCertificate bootstrap(const crypto::NetworkPublic& network,
                                     const crypto::IdentitySecret& key, Generation first,
                                     Members members);
  // Returns the unsigned certificate for an election under this configuration.
  QuorumCertificate for_election(Term next_term, const Id& candidate) const;
  // What a voter signs.
  ByteVector ballot(const crypto::NetworkPublic& network) const;
  void sign(const crypto::IdentitySecret& master_key);
  // Returns true if a majority voted and every signature is valid.
  bool verify(const crypto::NetworkPublic& network) const;
  ConfigId id() const { return {generation, term, config.version}; }

  friend bool operator==(const QuorumCertificate&, const QuorumCertificate&) = default;
};

// Fails `r` if the certificate is malformed.
QuorumCertificate read_quorum_certificate(Reader& r);
Result<QuorumCertificate, wire::Drop> parse_quorum_certificate(ConstBytes bytes);
void encode_unsigned(const QuorumCertificate& certificate, Writer& w);
void encode(const QuorumCertificate& certificate, Writer& w);

}  // namespace ginnel::raft
