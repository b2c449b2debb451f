#include "sim/election/election_checker.h"

#include "node/coordination/master/lock_table.h"

namespace ginnel::sim {

const char* ElectionChecker::check_leader(const raft::QuorumCertificate& certificate) {
  const Id& leader = certificate.master;
  if (leaders_.try_emplace({certificate.generation, certificate.term}, leader).first->second !=
      leader)
    return "two leaders in one term";
  const bool is_first = last_term_.try_emplace(certificate.generation).second;
  if (is_first &&
      recovered_by_.try_emplace(certificate.generation.number, leader).first->second != leader)
    return "two hubs recovered into the same terms";
  return nullptr;
}

const char* ElectionChecker::check_master(Instant now, const raft::QuorumCertificate& certificate,
                                          std::size_t others) {
  if (served_.insert(certificate.generation).second) {
    const auto is_remembered = [&](const raft::Generation& other) {
      return other.number == certificate.generation.number && !forgotten_.contains(other);
    };
    if (std::ranges::count_if(served_, is_remembered) > 1) return "a hub repeated a generation";
  }
  raft::Term& last = last_term_[certificate.generation];
  // Locks are not exclusive if a generation outlives the recovery that was meant to replace it.
  if (std::exchange(active_, certificate.generation) != certificate.generation && last != 0)
    locks_valid_from_ = now + 2 * node::kLockLease;
  last = std::max(last, certificate.term);
  if (now < leases_valid_from_) return nullptr;
  if (others > 0) return "two Masters";
  return certificate.term < last ? "the Master's fencing token decreased" : nullptr;
}

const char* ElectionChecker::check_grant(Instant now, raft::Generation generation,
                                         raft::Fence fence, std::size_t others) {
  const raft::Fence last = last_fence_[generation];
  last_fence_[generation] = std::max(last, fence);
  if (now < locks_valid_from_) return nullptr;
  ++checked_grants_;
  if (others > 0) return "two lock holders";
  return fence <= last ? "a lock's fencing token did not increase" : nullptr;
}

void ElectionChecker::note_state_loss(const Id& hub) {
  for (const auto& [generation, term] : last_term_) {
    const auto starter = recovered_by_.find(generation.number);
    if (starter != recovered_by_.end() && starter->second == hub) forgotten_.insert(generation);
  }
}

void ElectionChecker::note_clock_step(Instant now) {
  leases_valid_from_ = now + 1s;
  locks_valid_from_ = now + 2 * node::kLockLease;
}

}  // namespace ginnel::sim
