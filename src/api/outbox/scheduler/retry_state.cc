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
  if (is_draining_) return 0;
  // A destination keeps its minimum whatever the others use.
  const std::size_t limit =
      in_flight_bytes_ < share_.bytes ? std::max(share_.messages, window_min()) : window_min();
  const auto unaccepted =
      static_cast<std::size_t>(std::min<std::uint64_t>(newest_sent_ - newest_accepted_, window_));
  return std::min(window_ - unaccepted, limit - std::min(in_flight_.size(), limit));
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

RetryState::Range RetryState::select_range(Instant now, Budget unused) {
  share_ = {(unused.messages + in_flight_.size()) / 2, (unused.bytes + in_flight_bytes_) / 2};
  is_retrying_ = !retries_.empty() && retries_.begin()->first <= now;
  if (is_retrying_) return {retries_.begin()->second - 1, retries_.begin()->second, 1};
  return {cursor_, std::numeric_limits<Sequence>::max(), std::min(free_slots(), unused_capacity()),
          share_.bytes - std::min(in_flight_bytes_, share_.bytes)};
}

void RetryState::handle_sent(Instant now, const Costs& sent) {
  ready_at_ = now;
  for (const auto& [sequence, cost] : sent) {
    in_flight_.emplace(sequence, InFlight{++newest_sent_, now, cost});
    in_flight_bytes_ += cost;
  }
  // The window is full, so ask for the notice that moves it on. While the first message of an
  // ordered destination keeps failing, do not: the receiver would only return those behind it.
  if (awaited_ == 0 && !is_failing_ && newest_sent_ - newest_accepted_ >= window_)
    awaited_ = newest_sent_;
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

// The consumers have had credit for all that was in flight up to this attempt. Keeping twice as
// many in the node lets it use further credit without waiting for the disk.
void RetryState::handle_accepted(Sequence sequence) {
  const auto attempt = in_flight_.find(sequence);
  if (attempt == in_flight_.end() || attempt->second.number != awaited_) return;
  const auto later =
      static_cast<std::size_t>(std::min<std::uint64_t>(newest_sent_ - awaited_, in_flight_.size()));
  window_ = std::clamp(2 * (in_flight_.size() - later), window_, kBurstMessagesMax);
  newest_accepted_ = std::max(newest_accepted_, std::exchange(awaited_, 0));
}

void RetryState::handle_finished(Sequence sequence) {
  backoff_ = kBackoffMin;
  is_failing_ = false;
  if (end_attempt(sequence).number > recovery_point_ && retries_.empty()) last_error_.reset();
}

void RetryState::handle_failed(Instant now, Sequence sequence, const Error& error,
                               std::uint32_t deliveries) {
  is_draining_ = is_failing_ = is_ordered_;
  end_attempt(sequence);
  backoff_ = kBackoffMin;
  last_error_ = error;
  if (is_ordered_) start_recovery();  // the rest comes back undelivered
  retry(sequence, now + redelivery_delay(deliveries));
}

void RetryState::handle_undelivered(Instant now, Sequence sequence, const Error& error, Rng& rng) {
  is_draining_ = is_ordered_;
  const InFlight attempt = end_attempt(sequence);
  retry(sequence, now);
  // One outage fails all attempts in flight. As in TCP's recovery, only the first of them backs
  // off.
  if (attempt.number <= recovery_point_) return;
  start_recovery();
  last_error_ = error;
  // An attempt that has waited in the node has already served as the backoff.
  ready_at_ = std::max(now + kBackoffMin, attempt.started + rng.between(backoff_ / 2, backoff_));
  backoff_ = std::min(2 * backoff_, kBackoffMax);
}

RetryState::InFlight RetryState::end_attempt(Sequence sequence) {
  const InFlight attempt = in_flight_.extract(sequence).mapped();
  newest_accepted_ = std::max(newest_accepted_, attempt.number);
  in_flight_bytes_ -= attempt.cost;
  if (attempt.number == awaited_) awaited_ = 0;
  if (in_flight_.empty()) {
    is_draining_ = false;
    last_label_ = 0;
  }
  return attempt;
}

void RetryState::start_recovery() {
  recovery_point_ = newest_sent_;
  window_ = window_min();
  awaited_ = 0;
}

}  // namespace ginnel::outbox
