// Decides whether a verified quorum certificate succeeds the last known one.
//
// A certificate is held back while a majority of the known voters is reachable but has neither
// signed nor forwarded it. A hub therefore cannot replace a healthy majority by inventing an
// electorate, and a node that has missed many reconfigurations still catches up.
#pragma once
#include <functional>

#include "proto/raft/quorum_certificate.h"

namespace ginnel::raft {

class LeaderTracker {
 public:
  using IsReachable = std::function<bool(const Id&)>;

  bool is_newer(const QuorumCertificate& other) const { return !last_ || other.id() > last_->id(); }
  // Returns true if last() changed. Otherwise, a newer certificate is retained.
  bool observe(const QuorumCertificate& verified, const Id& from, const IsReachable& is_reachable);
  // Call periodically, since voters may have become unreachable. Returns true if last() changed.
  bool recheck_pending(const IsReachable& is_reachable);
  // Accepts a certificate that is known to be legitimate.
  void accept(QuorumCertificate certificate);
  const std::optional<QuorumCertificate>& last() const { return last_; }

 private:
  bool try_accept(const QuorumCertificate& certificate, const IsReachable& is_reachable);

  std::optional<QuorumCertificate> last_;
  // The latest unaccepted certificate per sender; at most kMembersMax.
  std::map<Id, QuorumCertificate> pending_;
};

}  // namespace ginnel::raft
