// A configuration with proof of the leader that issued it: a quorum signs the election, and the
// leader signs the whole. Any node can verify it, regardless of who forwarded it. LeaderTracker
// decides whether its voters are legitimate, and the caller whether an admin has authorized its
// generation. The wire format is in docs/protocol.md, section 12.1.
#pragma once
#include <map>

#include "proto/raft/configuration.h"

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
  static auto fields(auto& x) { return std::tie(x.number, x.nonce); }
  friend auto operator<=>(const Generation&, const Generation&) = default;
};

// Within a generation, configurations are ordered as in MongoRaftReconfig: by term, then version.
struct ConfigId {
  Generation generation;
  Term term = 0;
  std::uint64_t version = 0;
  static auto fields(auto& x) { return std::tie(x.generation, x.term, x.version); }
  friend auto operator<=>(const ConfigId&, const ConfigId&) = default;
};

struct QuorumCertificate {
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

  static auto fields(auto& x) {
    return std::tie(x.generation, x.term, x.master, x.electorate, x.votes, x.config,
                    x.master_signature);
  }
  friend bool operator==(const QuorumCertificate&, const QuorumCertificate&) = default;
};

// Neither verifies signatures.
bool is_well_formed(const QuorumCertificate& certificate);
std::optional<QuorumCertificate> parse_quorum_certificate(ConstBytes bytes);

}  // namespace ginnel::raft
