// The safety invariants of the election simulation. Each method returns a violation, or null.
#pragma once
#include <map>
#include <set>

#include "base/instant.h"
#include "proto/raft/quorum_certificate.h"

namespace ginnel::sim {

class ElectionChecker {
 public:
  // A term has one leader. This holds under every fault.
  const char* check_leader(const raft::QuorumCertificate& certificate);
  // There is one Master at a time, and its fencing token does not decrease. `others` is the number
  // of other Masters in the same generation.
  const char* check_master(Instant now, const raft::QuorumCertificate& certificate,
                           std::size_t others);
  // A new lock holder is the only one, and has a higher fencing token than the previous holders.
  const char* check_grant(Instant now, raft::Generation generation, raft::Fence fence,
                          std::size_t others);
  // A step of a monotonic clock breaks the assumption behind leases until they have expired.
  void note_clock_step(Instant now);
  // A hub may repeat the number of a generation only if it has lost its state since starting it.
  void note_state_loss(const Id& hub);

  std::size_t terms() const { return leaders_.size(); }
  std::size_t checked_grants() const { return checked_grants_; }

 private:
  std::map<std::pair<raft::Generation, raft::Term>, Id> leaders_;
  std::map<raft::Generation, raft::Term> last_term_;
  std::map<raft::Generation, raft::Fence> last_fence_;
  std::map<std::uint32_t, Id> recovered_by_;  // by generation number
  raft::Generation active_;                   // of the last Master
  std::set<raft::Generation> served_;         // those that have had a Master
  std::set<raft::Generation> forgotten_;      // by the hub that started them
  Instant leases_valid_from_;
  Instant locks_valid_from_;
  std::size_t checked_grants_ = 0;
};

}  // namespace ginnel::sim
