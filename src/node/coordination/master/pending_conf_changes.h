// Operator membership changes that the Master has not applied yet. A hub that is not Master keeps
// resending them.
//
// Sans-I/O. Beyond kConfChangesMax, the oldest is evicted.
#pragma once
#include <algorithm>
#include <vector>

#include "base/instant.h"
#include "proto/raft/conf_change.h"

namespace ginnel::node {

inline constexpr std::size_t kConfChangesMax = 16;
// After this long the operator's command has stopped waiting.
inline constexpr Nanoseconds kConfChangeTimeout = 10s;
inline constexpr Nanoseconds kConfChangeRetryInterval = 500ms;

class PendingConfChanges {
 public:
  void add(Instant now, const raft::ConfChangeRequest& request) {
    std::erase_if(pending_, [&](const Entry& entry) { return entry.request.id == request.id; });
    if (pending_.size() >= kConfChangesMax) pending_.erase(pending_.begin());
    pending_.push_back({request, now + kConfChangeTimeout});
    retry_at_ = now;
  }
  void prune(Instant now, const raft::Members& members) {
    std::erase_if(pending_, [&](const Entry& entry) {
      return entry.expires_at <= now || raft::is_applied(entry.request, members);
    });
  }
  std::vector<raft::ConfChangeRequest> pending() const {
    std::vector<raft::ConfChangeRequest> out;
    for (const Entry& entry : pending_) out.push_back(entry.request);
    return out;
  }
  std::optional<Instant> next_retry() const {
    return pending_.empty() ? std::nullopt : std::optional(retry_at_);
  }
  void mark_sent(Instant now) { retry_at_ = now + kConfChangeRetryInterval; }

 private:
  struct Entry {
    raft::ConfChangeRequest request;
    Instant expires_at;
  };
  std::vector<Entry> pending_;  // oldest first
  Instant retry_at_;
};

}  // namespace ginnel::node
