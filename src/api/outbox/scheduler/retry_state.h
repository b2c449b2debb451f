// Decides which messages one destination gets next, and when. New messages follow a cursor into the
// storage, as far as the window allows, and a failed message is retried after a delay.
//
// An *ordered* destination gets one burst at a time, and a failure moves the cursor back. In an
// unordered one, an attempt leaves the window once it or a later one has finished, so those that a
// hung consumer holds cannot fill it.
#pragma once
#include "api/outbox/scheduler/storage.h"
#include "base/rng.h"

namespace ginnel::outbox {

// Also bounds the messages of a destination that are in flight or wait for a retry.
inline constexpr std::size_t kBurstMessagesMax = 1024;
// Lets the first unordered attempts reach a healthy consumer beside three hung ones.
inline constexpr std::size_t kUnorderedWindowMin = 4;
// With this much in flight, the window has its minimum size.
inline constexpr std::size_t kWindowBytes = std::size_t{1} << 20;
// Tracking costs a packet per message, so further ones in flight are tracked only on a retry.
inline constexpr std::size_t kTrackedMax = 16;
// An answer that takes longer than this shrinks the window.
inline constexpr Nanoseconds kAnswerTimeTarget = 5s;
inline constexpr Nanoseconds kBackoffMin = 100ms;
// While the destination is unreachable.
inline constexpr Nanoseconds kBackoffMax = 5s;
// Between the deliveries of a message whose handler fails.
inline constexpr Nanoseconds kRedeliveryDelayMax = 30s;
// The node detects a dead peer itself, so these only limit the wait for a hung handler.
inline constexpr Nanoseconds kStallTimeoutMin = 1min;
inline constexpr Nanoseconds kStallTimeoutMax = 1h;

class RetryState {
 public:
  // Up to `messages` messages with a sequence number in (after, last].
  struct Range {
    Sequence after = 0;
    Sequence last = 0;
    std::size_t messages = 0;
  };

  explicit RetryState(bool is_ordered) : is_ordered_(is_ordered) {}

  // Call it once next_timeout() has passed, followed by handle_sent() or handle_range_empty().
  // Takes half of the messages in `unused_budget`, which leaves some for the others if it stalls.
  Range select_range(Instant now, std::size_t unused_budget);
  void handle_sent(Instant now, const Costs& sent);
  void handle_range_empty(Instant now);
  void handle_added() { has_unsent_ = true; }
  void retry(Sequence sequence, Instant at);

  // Each attempt ends with one of these. The message was acknowledged or is a dead letter:
  void handle_finished(Instant now, Sequence sequence);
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
  // A named peer has no alternative to a slow handler, so sending again would not help.
  Nanoseconds stall_timeout() const { return is_ordered_ ? kStallTimeoutMax : stall_timeout_; }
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
  InFlight end_attempt(Instant now, Sequence sequence, const Error* error);
  void adapt_window(Instant now, const InFlight& attempt);
  void start_recovery();

  const bool is_ordered_;
  Sequence cursor_ = 0;
  bool has_unsent_ = true;                          // there may be messages after cursor_
  std::set<std::pair<Instant, Sequence>> retries_;  // empty if ordered
  bool is_retrying_ = false;                        // the selected range is the first of them
  Sequence newest_retried_ = 0;
  Instant ready_at_;
  Nanoseconds backoff_ = kBackoffMin;
  Nanoseconds stall_timeout_ = kStallTimeoutMin;
  std::optional<Error> last_error_;

  std::map<Sequence, InFlight> in_flight_;
  std::set<std::uint64_t> in_flight_numbers_;
  std::size_t in_flight_bytes_ = 0;
  double window_ = static_cast<double>(window_min());
  std::uint64_t newest_sent_ = 0;
  std::uint64_t newest_finished_ = 0;
  std::uint64_t recovery_point_ = 0;  // the attempts up to this one share an earlier failure
};

}  // namespace ginnel::outbox
