// Decides which messages one destination gets next, and when. Its size does not depend on the
// backlog, because it consists of two cursors into the stored messages:
//
//   | rejected by the handler | not yet answered
//        ^ sweep_             ^ head_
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

  virtual ~RetryState() = default;

  // Call it once next_timeout() has passed, followed by handle_sent() or handle_range_empty().
  // Takes half of the messages in `unused_budget`, which leaves some for the others if it stalls.
  virtual Range select_range(Instant now, std::size_t unused_budget) = 0;
  virtual void handle_sent(Instant now, const Costs& sent) = 0;
  virtual void handle_range_empty(Instant now) = 0;
  virtual void handle_added() = 0;
  virtual void handle_result(Instant now, Sequence sequence, const std::optional<Error>& error,
                             Rng& rng) = 0;

  virtual std::optional<Instant> next_timeout() const = 0;
  virtual bool is_idle() const = 0;
  virtual Nanoseconds attempt_timeout() const = 0;
  virtual const std::optional<Error>& last_error() const = 0;
};

}  // namespace ginnel::outbox
