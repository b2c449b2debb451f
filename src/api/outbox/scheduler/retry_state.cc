#include "api/outbox/scheduler/retry_state.h"

#include <limits>

namespace ginnel::outbox {
namespace {

Nanoseconds redelivery_delay(std::uint32_t deliveries) {
  constexpr std::uint32_t kDoublingsMax = 16;
  return std::min(kBackoffMin * (1 << std::min(deliveries - 1, kDoublingsMax)),
                  kRedeliveryDelayMax);
}

}  // namespace

// --- Sending

std::size_t RetryState::free_slots() const {
  if (is_ordered_ && !in_flight_.empty()) return 0;
  const std::size_t window =
      in_flight_bytes_ < kWindowBytes ? static_cast<std::size_t>(window_) : window_min();
  return window - std::min<std::size_t>(newest_sent_ - newest_finished_, window);
}

// For new messages.
std::size_t RetryState::unused_capacity() const {
  return kBurstMessagesMax - std::min(in_flight_.size() + retries_.size(), kBurstMessagesMax);
}

std::optional<Instant> RetryState::next_timeout() const {
  if (free_slots() == 0) return std::nullopt;
  if (has_unsent_ && unused_capacity() > 0) return ready_at_;
  if (retries_.empty()) return std::nullopt;
  return std::max(ready_at_, retries_.begin()->first);
}

RetryState::Range RetryState::select_range(Instant now, std::size_t unused_budget) {
  const std::size_t share = std::max((unused_budget + in_flight_.size()) / 2, window_min());
  window_ = std::min(window_, static_cast<double>(share));
  is_retrying_ = !retries_.empty() && retries_.begin()->first <= now;
  if (is_retrying_) return {retries_.begin()->second - 1, retries_.begin()->second, 1};
  return {cursor_, std::numeric_limits<Sequence>::max(), std::min(free_slots(), unused_capacity())};
}

void RetryState::handle_sent(Instant now, const Costs& sent) {
  ready_at_ = now;
  for (const auto& [sequence, cost] : sent) {
    in_flight_.emplace(sequence, InFlight{++newest_sent_, now, cost});
    in_flight_numbers_.insert(newest_sent_);
    in_flight_bytes_ += cost;
  }
  if (is_retrying_) {
    retries_.erase(retries_.begin());
  } else {
    cursor_ = sent.rbegin()->first;
  }
}

void RetryState::handle_range_empty(Instant now) {
  ready_at_ = now;
  if (is_retrying_) {
    retries_.erase(retries_.begin());
  } else {
    has_unsent_ = false;
  }
}

// --- Results

void RetryState::retry(Sequence sequence, Instant at) {
  newest_retried_ = std::max(newest_retried_, sequence);
  if (is_ordered_) {
    cursor_ = std::min(cursor_, sequence - 1);
    has_unsent_ = true;
    ready_at_ = std::max(ready_at_, at);
  } else {
    retries_.emplace(at, sequence);
  }
}

void RetryState::handle_finished(Instant now, Sequence sequence) {
  adapt_window(now, end_attempt(now, sequence, nullptr));
}

void RetryState::handle_failed(Instant now, Sequence sequence, const Error& error,
                               std::uint32_t deliveries) {
  adapt_window(now, end_attempt(now, sequence, &error));
  last_error_ = error;
  if (is_ordered_) start_recovery();  // the rest of the burst comes back undelivered
  retry(sequence, now + redelivery_delay(deliveries));
}

void RetryState::handle_undelivered(Instant now, Sequence sequence, const Error& error, Rng& rng) {
  const InFlight attempt = end_attempt(now, sequence, &error);
  retry(sequence, now);
  if (attempt.number <= recovery_point_) return;
  start_recovery();
  last_error_ = error;
  // An attempt that has waited in the node has already served as the backoff.
  ready_at_ = std::max(now + kBackoffMin, attempt.started + rng.between(backoff_ / 2, backoff_));
  backoff_ = std::min(2 * backoff_, kBackoffMax);
}

RetryState::InFlight RetryState::end_attempt(Instant now, Sequence sequence, const Error* error) {
  const InFlight attempt = in_flight_.extract(sequence).mapped();
  newest_finished_ = std::max(newest_finished_, attempt.number);
  in_flight_bytes_ -= attempt.cost;
  in_flight_numbers_.erase(attempt.number);
  // The factor allows for the abandoned attempts that a slow handler still has to work through.
  const Nanoseconds needed =
      std::clamp(4 * (now - attempt.started), kStallTimeoutMin, kStallTimeoutMax);
  if (error) {
    stall_timeout_ = std::max(stall_timeout_, needed);
  } else if (attempt.number > recovery_point_) {
    stall_timeout_ = needed;
    if (retries_.empty()) last_error_.reset();
  }
  return attempt;
}

void RetryState::adapt_window(Instant now, const InFlight& attempt) {
  backoff_ = kBackoffMin;
  if (now - attempt.started > kAnswerTimeTarget) {
    // Halves it in one round trip, during which every other answer still releases a message.
    window_ = std::max(window_ - 0.5, static_cast<double>(window_min()));
  } else if (has_unsent_ || !retries_.empty()) {
    // Growing while an older attempt is unanswered would give a hung consumer more messages.
    if (in_flight_numbers_.empty() || attempt.number < *in_flight_numbers_.begin()) ++window_;
  }
}

void RetryState::start_recovery() {
  recovery_point_ = newest_sent_;
  window_ = static_cast<double>(window_min());
}

}  // namespace ginnel::outbox
