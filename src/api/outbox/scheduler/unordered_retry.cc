#include "api/outbox/scheduler/unordered_retry.h"

#include <limits>

namespace ginnel::outbox {

std::size_t UnorderedRetry::free_slots() const {
  const std::size_t window =
      in_flight_bytes_ < kWindowBytes ? static_cast<std::size_t>(window_) : kWindowMessagesMin;
  const auto used = static_cast<std::size_t>(newest_sent_ - newest_finished_);
  return std::min(window - std::min(used, window), kBurstMessagesMax - in_flight_.size());
}

// Rejected and unsent messages take turns.
RetryState::Range UnorderedRetry::select_range(Instant now, std::size_t unused_budget) {
  const std::size_t share = std::max((unused_budget + in_flight_.size()) / 2, kWindowMessagesMin);
  window_ = std::min(window_, static_cast<double>(share));
  is_sweeping_ = sweep_at_ && *sweep_at_ <= now && !(is_sweeping_ && has_unsent_);
  if (is_sweeping_) return {sweep_, head_, std::min(free_slots(), kBurstMessagesMax - swept_)};
  return {head_, std::numeric_limits<Sequence>::max(), free_slots()};
}

void UnorderedRetry::handle_sent(Instant now, const Costs& sent) {
  ready_at_ = now;
  for (const auto& [sequence, cost] : sent) {
    in_flight_.emplace(sequence, InFlight{++newest_sent_, now, cost, is_sweeping_});
    in_flight_numbers_.insert(newest_sent_);
    in_flight_bytes_ += cost;
  }
  (is_sweeping_ ? sweep_ : head_) = sent.rbegin()->first;
  if (is_sweeping_) swept_ += sent.size();
  if (swept_ >= kBurstMessagesMax) postpone_sweep(now);
}

void UnorderedRetry::handle_range_empty(Instant now) {
  ready_at_ = now;
  if (!is_sweeping_) {
    has_unsent_ = false;
    return;
  }
  sweep_ = 0;
  sweep_at_.reset();
  if (std::exchange(needs_another_sweep_, false)) postpone_sweep(now);
}

void UnorderedRetry::handle_result(Instant now, Sequence sequence,
                                   const std::optional<Error>& error, Rng& rng) {
  const InFlight attempt = in_flight_.at(sequence);
  if (error || !sweep_at_) last_error_ = error;
  if (!error) {
    if (attempt.is_sweep) sweep_backoff_ = kBackoffMin;
    handle_answer(now, attempt);
  } else if (error->code == Errc::kReplyFailed) {
    if (sequence <= sweep_) needs_another_sweep_ = true;
    if (!sweep_at_) postpone_sweep(now);
    handle_answer(now, attempt);
  } else {
    head_ = std::min(head_, sequence - 1);
    has_unsent_ = true;
    handle_failure(now, attempt, rng);
  }
  newest_finished_ = std::max(newest_finished_, attempt.number);
  in_flight_bytes_ -= attempt.cost;
  in_flight_numbers_.erase(attempt.number);
  in_flight_.erase(sequence);
}

void UnorderedRetry::handle_answer(Instant now, const InFlight& attempt) {
  const Nanoseconds duration = now - attempt.started;
  backoff_ = kBackoffMin;
  if (attempt.number > recovery_point_)
    attempt_timeout_ = std::clamp(4 * duration, kAttemptTimeoutMin, kAttemptTimeoutMax);
  if (duration > kBurstDurationTarget) {
    // Halves it in one round trip, during which every other answer still releases a message.
    window_ = std::max<double>(window_ - 0.5, kWindowMessagesMin);
  } else if (has_unsent_ || attempt.is_sweep) {
    // Growing while an older attempt is unanswered would give a hung subscriber more messages.
    if (attempt.number == *in_flight_numbers_.begin()) ++window_;
  }
}

void UnorderedRetry::handle_failure(Instant now, const InFlight& attempt, Rng& rng) {
  // The factor allows for the abandoned attempts that a slow handler still has to work through.
  if (const Nanoseconds duration = now - attempt.started; duration >= kAttemptTimeoutMin)
    attempt_timeout_ = std::clamp(4 * duration, attempt_timeout_, kAttemptTimeoutMax);
  // Attempts that were in flight together back off once.
  if (attempt.number <= recovery_point_) return;
  recovery_point_ = newest_sent_;
  window_ = kWindowMessagesMin;
  ready_at_ = std::max(now + kBackoffMin, attempt.started + rng.between(backoff_ / 2, backoff_));
  backoff_ = std::min(2 * backoff_, kBackoffMax);
}

void UnorderedRetry::postpone_sweep(Instant now) {
  swept_ = 0;
  sweep_at_ = now + sweep_backoff_;
  sweep_backoff_ = std::min(2 * sweep_backoff_, kSweepBackoffMax);
}

std::optional<Instant> UnorderedRetry::next_timeout() const {
  if (free_slots() == 0 || (!has_unsent_ && !sweep_at_)) return std::nullopt;
  return has_unsent_ ? ready_at_ : std::max(ready_at_, *sweep_at_);
}

}  // namespace ginnel::outbox
