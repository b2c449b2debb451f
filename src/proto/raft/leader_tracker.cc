#include "proto/raft/leader_tracker.h"

namespace ginnel::raft {

bool LeaderTracker::observe(const QuorumCertificate& verified, const Id& from,
                            const IsReachable& is_reachable) {
  if (!is_newer(verified)) return false;
  if (pending_.contains(from) || pending_.size() < kMembersMax) pending_[from] = verified;
  return try_accept(verified, is_reachable);
}

bool LeaderTracker::recheck_pending(const IsReachable& is_reachable) {
  for (const auto& [from, certificate] : pending_) {
    if (try_accept(certificate, is_reachable)) return true;
  }
  return false;
}

void LeaderTracker::accept(QuorumCertificate certificate) {
  last_ = std::move(certificate);
  std::erase_if(pending_, [&](const auto& claim) { return !is_newer(claim.second); });
}

bool LeaderTracker::try_accept(const QuorumCertificate& certificate,
                               const IsReachable& is_reachable) {
  const auto has_same_leader = [&](const QuorumCertificate& other) {
    return other.term == certificate.term && other.master == certificate.master;
  };
  const auto dissents = [&](const Id& voter) {
    const bool has_forwarded = pending_.contains(voter) && has_same_leader(pending_.at(voter));
    return !has_forwarded && !certificate.votes.contains(voter) && is_reachable(voter);
  };
  const bool needs_consent =
      last_ && last_->generation == certificate.generation && !has_same_leader(*last_);
  if (needs_consent && last_->config.has_quorum(dissents)) return false;
  accept(certificate);
  return true;
}

}  // namespace ginnel::raft
