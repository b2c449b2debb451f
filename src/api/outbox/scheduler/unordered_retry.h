// The RetryState of `@any`, which promises no order and so uses a sliding window.
//
// An attempt leaves the window once it or a later one has finished. Those that a hung subscriber
// holds therefore cannot fill it, even after it has shrunk.
#pragma once
#include "api/outbox/scheduler/retry_state.h"

namespace ginnel::outbox {

// Lets the first attempts reach a healthy subscriber beside three hung ones.
inline constexpr std::size_t kWindowMessagesMin = 4;
// With this much in flight, the window has its minimum size.
inline constexpr std::size_t kWindowBytes = std::size_t{1} << 20;

class UnorderedRetry final : public RetryState {
 public:
  Range select_range(Instant now, std::size_t unused_budget) override;
  void handle_sent(Instant now, const Costs& sent) override;
  void handle_range_empty(Instant now) override;
  void handle_added() override { has_unsent_ = true; }
  void handle_result(Instant now, Sequence sequence, const std::optional<Error>& error,
                     Rng& rng) override;

  std::optional<Instant> next_timeout() const override;
  bool is_idle() const override { return in_flight_.empty() && !has_unsent_ && !sweep_at_; }
  Nanoseconds attempt_timeout() const override { return attempt_timeout_; }
  const std::optional<Error>& last_error() const override { return last_error_; }

 private:
  struct InFlight {
    std::uint64_t number = 0;  // in the order of sending, from 1
    Instant started;
    std::size_t cost = 0;
    bool is_sweep = false;
  };

  std::size_t free_slots() const;
  void handle_answer(Instant now, const InFlight& attempt);
  void handle_failure(Instant now, const InFlight& attempt, Rng& rng);
  void postpone_sweep(Instant now);

  Sequence head_ = 0;
  bool has_unsent_ = true;  // there may be messages after head_
  Instant ready_at_;
  Nanoseconds backoff_ = kBackoffMin;
  Nanoseconds attempt_timeout_ = kAttemptTimeoutMin;
  std::optional<Error> last_error_;

  std::map<Sequence, InFlight> in_flight_;  // at most kBurstMessagesMax
  std::set<std::uint64_t> in_flight_numbers_;
  std::size_t in_flight_bytes_ = 0;
  double window_ = kWindowMessagesMin;
  std::uint64_t newest_sent_ = 0;
  std::uint64_t newest_finished_ = 0;
  std::uint64_t recovery_point_ = 0;  // newest_sent_ at the latest backoff

  Sequence sweep_ = 0;
  bool is_sweeping_ = false;
  bool needs_another_sweep_ = false;  // there may be rejected messages up to sweep_
  std::size_t swept_ = 0;             // messages since the sweep was postponed
  std::optional<Instant> sweep_at_;   // set while there may be rejected messages
  Nanoseconds sweep_backoff_ = kBackoffMin;
};

}  // namespace ginnel::outbox
