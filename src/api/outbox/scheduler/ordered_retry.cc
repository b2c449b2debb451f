#include "api/outbox/scheduler/ordered_retry.h"

#include <limits>

namespace ginnel::outbox {

// Rejected and unsent messages take turns.
OrderedRetry::Range OrderedRetry::select_range(Instant now, std::size_t unused_budget) {
  is_sweeping_ = sweep_at_ && *sweep_at_ <= now && !(is_sweeping_ && has_unsent_);
  return {cursor(), is_sweeping_ ? head_ : std::numeric_limits<Sequence>::max(),
          std::min(window_, unused_budget / 2)};
}

void OrderedRetry::handle_sent(Instant now, const Costs& sent) {
  burst_ = {.started = now, .messages = sent.size(), .unanswered = sent.size()};
  cursor() = sent.rbegin()->first;
}

void OrderedRetry::handle_range_empty(Instant now) {
  ready_at_ = now;
  if (!is_sweeping_) {
    has_unsent_ = false;
  } else if (std::exchange(sweep_, 0) == 0) {
    sweep_at_.reset();
    sweep_backoff_ = kBackoffMin;
  }
}

void OrderedRetry::handle_result(Instant now, Sequence sequence, const std::optional<Error>& error,
                                 Rng& rng) {
  if (error) {
    last_error_ = error;
    if (error->code == Errc::kReplyFailed) {
      ++burst_.rejected;
    } else {
      burst_.has_failed = true;
      cursor() = std::min(cursor(), sequence - 1);
    }
  }
  if (--burst_.unanswered == 0) finish_burst(now, rng);
}

void OrderedRetry::finish_burst(Instant now, Rng& rng) {
  const Nanoseconds duration = now - burst_.started;
  if (is_sweeping_ ? 2 * burst_.rejected > burst_.messages : burst_.rejected > 0 && !sweep_at_)
    postpone_sweep(now);
  if (burst_.has_failed) {
    window_ = 1;
    // An attempt that has waited in the node has already served as the backoff.
    ready_at_ = std::max(now + kBackoffMin, burst_.started + rng.between(backoff_ / 2, backoff_));
    backoff_ = std::min(2 * backoff_, kBackoffMax);
    if (duration >= attempt_timeout_)
      attempt_timeout_ = std::min(2 * attempt_timeout_, kAttemptTimeoutMax);
    return;
  }
  ready_at_ = now;
  backoff_ = kBackoffMin;
  attempt_timeout_ = std::clamp(4 * duration, kAttemptTimeoutMin, kAttemptTimeoutMax);
  window_ = duration > kBurstDurationTarget
                ? (burst_.messages + 1) / 2
                : std::clamp(2 * burst_.messages, window_, kBurstMessagesMax);
  if (!sweep_at_) last_error_.reset();
}

void OrderedRetry::postpone_sweep(Instant now) {
  sweep_at_ = now + sweep_backoff_;
  sweep_backoff_ = std::min(2 * sweep_backoff_, kSweepBackoffMax);
}

std::optional<Instant> OrderedRetry::next_timeout() const {
  if (burst_.unanswered > 0 || is_idle()) return std::nullopt;
  return has_unsent_ ? ready_at_ : std::max(ready_at_, *sweep_at_);
}

}  // namespace ginnel::outbox
