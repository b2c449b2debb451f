// Decides which messages one destination gets next, and when. Its size does not depend on the
// backlog, because it consists of two cursors into the stored messages:
//
//   | rejected by the handler | not yet answered
//        ^ sweep_             ^ head_
//
// Messages leave in bursts, one burst at a time. With a sliding window, a new message could reach a
// restarted receiver while the failure of an older one was still on its way here.
#pragma once
#include "api/outbox/scheduler/storage.h"
#include "base/rng.h"

namespace ginnel::outbox {

inline constexpr std::size_t kBurstMessagesMax = 1024;
// A burst that takes longer than this shrinks the next one.
inline constexpr Nanoseconds kBurstDurationTarget = 5s;
inline constexpr Nanoseconds kBackoffMin = 100ms;
// While the destination is unreachable.
inline constexpr Nanoseconds kBackoffMax = 5s;
// Between attempts at rejected messages.
inline constexpr Nanoseconds kSweepBackoffMax = 30s;
// The node detects a dead peer itself, so these only limit the wait for a handler.
inline constexpr Nanoseconds kAttemptTimeoutMin = 1min;
inline constexpr Nanoseconds kAttemptTimeoutMax = 1h;

class RetryState {
 public:
  // Up to `messages` messages with a sequence number in (after, last].
  struct Range {
    Sequence after = 0;
    Sequence last = 0;
    std::size_t messages = 0;
  };

  // Call it once next_timeout() has passed, followed by handle_sent() or handle_range_empty().
  Range select_range(Instant now);
  void handle_sent(Instant now, std::size_t messages, Sequence last);
  void handle_range_empty(Instant now);
  void handle_added() { has_unsent_ = true; }
  void handle_result(Instant now, Sequence sequence, const std::optional<Error>& error, Rng& rng);

  std::optional<Instant> next_timeout() const;
  bool is_idle() const { return burst_.unanswered == 0 && !has_unsent_ && !sweep_at_; }
  Nanoseconds attempt_timeout() const { return attempt_timeout_; }
  const std::optional<Error>& last_error() const { return last_error_; }

 private:
  struct Burst {
    Instant started;
    std::size_t messages = 0;
    std::size_t unanswered = 0;
    std::size_t rejected = 0;
    bool has_failed = false;  // for a reason other than the handler
  };

  Sequence& cursor() { return is_sweeping_ ? sweep_ : head_; }
  void finish_burst(Instant now, Rng& rng);
  void postpone_sweep(Instant now);

  Sequence head_ = 0;
  Sequence sweep_ = 0;
  bool has_unsent_ = true;  // there may be messages after head_
  bool is_sweeping_ = false;
  Burst burst_;
  std::size_t window_ = 1;  // messages
  Instant ready_at_;
  std::optional<Instant> sweep_at_;  // set while there may be messages up to head_
  Nanoseconds backoff_ = kBackoffMin;
  Nanoseconds sweep_backoff_ = kBackoffMin;
  Nanoseconds attempt_timeout_ = kAttemptTimeoutMin;
  std::optional<Error> last_error_;
};

}  // namespace ginnel::outbox
