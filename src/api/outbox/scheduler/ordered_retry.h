// The RetryState of a named peer.
//
// Messages leave in bursts, one burst at a time. With a sliding window, a new message could reach a
// restarted receiver while the failure of an older one was still on its way here.
#pragma once
#include "api/outbox/scheduler/retry_state.h"

namespace ginnel::outbox {

class OrderedRetry final : public RetryState {
 public:
  Range select_range(Instant now, std::size_t unused_budget) override;
  void handle_sent(Instant now, const Costs& sent) override;
  void handle_range_empty(Instant now) override;
  void handle_added() override { has_unsent_ = true; }
  void handle_result(Instant now, Sequence sequence, const std::optional<Error>& error,
                     Rng& rng) override;

  std::optional<Instant> next_timeout() const override;
  bool is_idle() const override { return burst_.unanswered == 0 && !has_unsent_ && !sweep_at_; }
  Nanoseconds attempt_timeout() const override { return attempt_timeout_; }
  const std::optional<Error>& last_error() const override { return last_error_; }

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
