#include "api/client/caller.h"

#include <algorithm>

namespace ginnel::api {

Nanoseconds RemoteCaller::remaining() const { return std::max(deadline_ - executor_->now(), 0ns); }

bool RemoteCaller::has_given_up() const {
  const State state = state_;
  return state == State::kCanceled || (state == State::kWaiting && remaining() == 0ns);
}

bool RemoteCaller::is_canceled() const {
  // While a handler occupies the thread of an external loop, nothing else reads from the network.
  if (!executor_->is_forked() && executor_->in_handler()) executor_->run_posted();
  return has_given_up();
}

bool RemoteCaller::wait_canceled(Nanoseconds timeout) const {
  if (executor_->is_forked() || timeout <= 0ns) return is_canceled();
  is_awaited_ = true;
  executor_->wait_until([this] { return state_ != State::kWaiting; },
                        std::min(timeout, remaining()), Executor::Handlers::kHold);
  return has_given_up();
}

Subscription RemoteCaller::on_cancel(std::function<void()> handler) {
  if (executor_->is_muted()) return Subscription(node_closed_error());
  const auto listener = Listener<>::make(executor_, std::move(handler));
  std::unique_lock lock(mutex_);
  const bool is_late = is_withdrawn();
  std::erase_if(listeners_, [](const auto& weak) { return weak.expired(); });
  if (!is_late) listeners_.push_back(listener);
  if (!is_late && !timer_) {
    timer_.emplace(executor_, deadline_, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->cancel();
    });
  }
  lock.unlock();
  if (is_late) listener->post(1);
  return Subscription([listener] { listener->close(); });
}

void RemoteCaller::cancel() {
  std::unique_lock lock(mutex_);
  State expected = State::kWaiting;
  if (!state_.compare_exchange_strong(expected, State::kCanceled)) return;
  const auto listeners = std::exchange(listeners_, {});
  lock.unlock();
  for (const auto& weak : listeners) {
    if (const auto listener = weak.lock()) listener->post(1);
  }
  executor_->notify();
}

void RemoteCaller::finish() {
  State expected = State::kWaiting;
  state_.compare_exchange_strong(expected, remaining() > 0ns ? State::kAnswered : State::kCanceled);
  if (is_awaited_) executor_->post_notify();
}

std::shared_ptr<RemoteCaller> CallerTable::add(std::uint64_t delivery, Instant deadline) {
  auto caller = std::make_shared<RemoteCaller>(executor_, deadline);
  const std::lock_guard lock(mutex_);
  callers_.insert_or_assign(callers_.end(), delivery, caller);
  return caller;
}

// A restarted daemon uses the same numbers again.
void CallerTable::remove(std::uint64_t delivery, const RemoteCaller& caller) {
  if (executor_->is_forked()) return;
  const std::lock_guard lock(mutex_);
  const auto it = callers_.find(delivery);
  if (it == callers_.end() || it->second.get() != &caller) return;
  callers_.erase(it);
}

void CallerTable::cancel(std::uint64_t delivery) {
  std::unique_lock lock(mutex_);
  const auto entry = callers_.extract(delivery);
  if (entry.empty()) return;
  lock.unlock();
  entry.mapped()->cancel();
}

void CallerTable::cancel_all() {
  std::unique_lock lock(mutex_);
  const auto callers = std::exchange(callers_, {});
  lock.unlock();
  for (const auto& [delivery, caller] : callers) caller->cancel();
}

}  // namespace ginnel::api
