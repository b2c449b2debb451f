// Raft state that must survive a restart. It is stored in field order, after a BLAKE2s checksum.
#pragma once
#include "base/instant.h"
#include "proto/raft/quorum_certificate.h"

namespace ginnel::raft {

inline constexpr Nanoseconds kElectionTimeoutMin = 100ms;
inline constexpr Nanoseconds kElectionTimeoutMax = 5s;

struct HardState {
  // False if this member may have forgotten a vote or a configuration, as is assumed by default.
  bool is_admitted = false;
  Term term = 0;
  Id vote{};
  Nanoseconds election_timeout = 500ms;  // no votes for this long after a heartbeat
  QuorumCertificate certificate{};

  // The state of the only voter of a new generation.
  static HardState bootstrap(const QuorumCertificate& first) {
    return {.is_admitted = true, .term = first.term, .vote = first.master, .certificate = first};
  }
  static auto fields(auto& x) {
    return std::tie(x.is_admitted, x.term, x.vote, x.election_timeout, x.certificate);
  }
  ByteVector write() const;
  // Returns nullopt if `saved` is corrupt.
  static std::optional<HardState> read(ConstBytes saved);
};

}  // namespace ginnel::raft
