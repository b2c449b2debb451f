// Decides which messages one destination gets next, and when. New messages follow a cursor into the
// storage, as far as the window allows, and a failed message is retried after a delay.
//
// The window limits the attempts that no consumer is known to have accepted. The attempt that fills
// it asks the node for a notice of acceptance, which moves the window on. Consumers' credit thus
// sets the number in flight, and the rest of a backlog stays on disk.
//
// In an *ordered* destination, each attempt refers to the one before it. A failure moves the cursor
// back, and sending resumes once all attempts have ended.
#pragma once
#include "api/outbox/scheduler/storage.h"
#include "base/rng.h"

namespace ginnel::outbox {

// Also bounds the messages of a destination that are in flight or wait for a retry.
inline constexpr std::size_t kBurstMessagesMax = 1024;
// Lets the first attempts reach several consumers at once.
inline constexpr std::size_t kUnorderedWindowMin = 4;
// Tracking costs a packet per message, so further ones in flight are tracked only on a retry.
inline constexpr std::size_t kTrackedMax = 16;
inline constexpr Nanoseconds kBackoffMin = 100ms;
// While the destination is unreachable.
inline constexpr Nanoseconds kBackoffMax = 5s;
// Between the deliveries of a message whose handler fails.
inline constexpr Nanoseconds kRedeliveryDelayMax = 30s;

class RetryState {
 public:
  // Up to `messages` messages with a sequence number in (after, last].
  struct Range {
    Sequence after = 0;
    Sequence last = 0;
    std::size_t messages = 0;
    std::size_t bytes = 0;  // the message that reaches this size is the last
  };

  struct Budget {
    std::size_t messages = 0;
    std::size_t bytes = 0;
  };

  explicit RetryState(bool is_ordered) : is_ordered_(is_ordered) {}

  // Call it once next_timeout() has passed, followed by handle_sent() or handle_range_empty().
  // Takes half of what is `unused` of the budgets, which leaves some for the others if it stalls.
  Range select_range(Instant now, Budget unused);
  void handle_sent(Instant now, const Costs& sent);
  void handle_range_empty(Instant now);
  void handle_added() { has_unsent_ = true; }
  void retry(Sequence sequence, Instant at);
  void handle_accepted(Sequence sequence);

  // Each attempt ends with one of these. The message was acknowledged or is a dead letter:
  void handle_finished(Sequence sequence);
  // A handler has failed, in the last of `deliveries`:
  void handle_failed(Instant now, Sequence sequence, const Error& error, std::uint32_t deliveries);
  // No handler is known to have had the message:
  void handle_undelivered(Instant now, Sequence sequence, const Error& error, Rng& rng);

  std::optional<Instant> next_timeout() const;
  bool is_ordered() const { return is_ordered_; }
  bool is_idle() const { return in_flight_.empty() && !has_unsent_ && retries_.empty(); }
  // For the message at this index of the range; see wire::Durable.
  bool should_track(Sequence sequence, std::size_t index) const {
    return in_flight_.size() + index < kTrackedMax || sequence <= newest_retried_;
  }
  // Call it for each first attempt of a message from an earlier run. Returns false once the message
  // is too far back in the queue for that run to have sent it.
  bool count_recovered() { return ++recovered_ <= 2 * kBurstMessagesMax; }
  // The latest attempt should report its acceptance.
  bool awaits_acceptance_of_newest() const { return awaited_ == newest_sent_; }
  // Returns the label of the attempt that the next one must follow, or 0.
  std::uint64_t exchange_label(std::uint64_t label) { return std::exchange(last_label_, label); }
  const std::optional<Error>& last_error() const { return last_error_; }

 private:
  struct InFlight {
    std::uint64_t number = 0;  // in the order of sending, from 1
    Instant started;
    std::size_t cost = 0;
  };

  std::size_t window_min() const { return is_ordered_ ? 1 : kUnorderedWindowMin; }
  std::size_t free_slots() const;
  std::size_t unused_capacity() const;
  InFlight end_attempt(Sequence sequence);
  void start_recovery();

  const bool is_ordered_;
  Sequence cursor_ = 0;
  bool has_unsent_ = true;                          // there may be messages after cursor_
  std::set<std::pair<Instant, Sequence>> retries_;  // empty if ordered
  bool is_retrying_ = false;                        // the selected range is the first of them
  Sequence newest_retried_ = 0;
  std::size_t recovered_ = 0;
  Instant ready_at_;
  Nanoseconds backoff_ = kBackoffMin;
  std::optional<Error> last_error_;

  std::map<Sequence, InFlight> in_flight_;
  std::size_t in_flight_bytes_ = 0;
  Budget share_{kBurstMessagesMax, SIZE_MAX};  // limits all that is in flight
  std::size_t window_ = window_min();
  std::uint64_t newest_sent_ = 0;
  std::uint64_t newest_accepted_ = 0;  // or ended
  std::uint64_t awaited_ = 0;          // the attempt that will report its acceptance, or 0
  std::uint64_t last_label_ = 0;
  bool is_draining_ = false;          // ordered, and those in flight follow a failure
  bool is_failing_ = false;           // ordered, and nothing has finished since a handler failed
  std::uint64_t recovery_point_ = 0;  // the attempts up to this one share an earlier failure
};

}  // namespace ginnel::outbox
