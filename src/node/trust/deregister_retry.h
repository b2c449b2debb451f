// Retry and timeout state for deregistration. The departure is resent until a hub acknowledges it
// by rejecting this node as revoked.
#pragma once
#include <utility>

#include "base/retry.h"
#include "base/timers.h"

namespace ginnel::node {

class DeregisterRetry {
 public:
  // Allows several handshake attempts on a lossy path.
  static constexpr Nanoseconds kTimeout = 5s;

  void request() { is_requested_ = true; }
  // No-op unless request() was called.
  void start(Instant now) {
    if (!std::exchange(is_requested_, false)) return;
    expiry_ = now + kTimeout;
    retry_.start(now);
    attempts_ = 0;
  }
  bool take_due(Instant now) {
    if (!retry_.poll_due(now)) return false;
    ++attempts_;
    return true;
  }
  bool is_retry() const { return attempts_ > 1; }
  bool take_expired(Instant now) { return expiry_ && *expiry_ <= now && finish(); }
  // Returns false if no deregistration was in progress.
  bool finish() {
    retry_.stop();
    return std::exchange(expiry_, std::nullopt).has_value();
  }
  std::optional<Instant> next_timeout() const { return earlier(retry_.next(), expiry_); }

 private:
  bool is_requested_ = false;
  int attempts_ = 0;
  std::optional<Instant> expiry_;
  RetrySchedule retry_{{.initial_delay = 250ms, .max_delay = 1s}};
};

}  // namespace ginnel::node
