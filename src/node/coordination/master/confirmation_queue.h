// Holds back lock grants and renewals until etcd confirms that this hub is still the Master, as
// Raft does for read-only queries (Ongaro, section 6.4). Every lease that a client learns of thus
// started before the next Master's grace period, even if etcd ends the Master's lease early.
#pragma once
#include <deque>

#include "node/coordination/master/lock_table.h"

namespace ginnel::node {

class ConfirmationQueue {
 public:
  // Further responses are dropped, and their clients retry.
  static constexpr std::size_t kResponsesMax = 2 * kLockRequestsMax;

  bool push(Instant now, LockTable::Outgoing response) {
    if (queue_.size() >= kResponsesMax) return false;
    queue_.emplace_back(now, std::move(response));
    return true;
  }
  // Returns the next response that is covered by a confirmation requested at `sent_at`.
  std::optional<LockTable::Outgoing> pop(Instant sent_at) {
    if (queue_.empty() || queue_.front().first >= sent_at) return std::nullopt;
    LockTable::Outgoing response = std::move(queue_.front().second);
    queue_.pop_front();
    return response;
  }
  bool empty() const { return queue_.empty(); }
  void clear() { queue_.clear(); }

 private:
  std::deque<std::pair<Instant, LockTable::Outgoing>> queue_;
};

}  // namespace ginnel::node
