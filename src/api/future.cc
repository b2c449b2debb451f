#include <ginnel/future.h>

#include <algorithm>

#include "api/executor.h"

namespace ginnel::api {

bool FutureState::is_forked() const { return executor_ && executor_->is_forked(); }

bool FutureState::wait_for(Nanoseconds timeout) {
  const bool is_child =
      is_forked() || (thread_ && !thread_(published_, std::clamp(timeout, 0ns, kWaitMax)));
  if (is_ready()) return true;
  if (is_child) {  // the threads that would end the call, or hold the mutex, do not exist here
    store_error(node_closed_error());
    phase_ = Phase::kReady;
    return true;
  }
  if (thread_) return false;
  const Instant deadline = executor_->deadline_after(timeout);
  for (Instant now = executor_->now(); !is_ready() && now < deadline; now = executor_->now()) {
    if (const auto step = executor_->future_step(published_, deadline - now); !step)
      abort(step.error());
  }
  return is_ready();
}

void FutureState::cancel() {
  if (is_forked()) return;
  if (interrupt_) interrupt_();
  abort(canceled_error());
}

void FutureState::abort(const Error& reason) {
  Phase expected = Phase::kPending;
  if (!phase_.compare_exchange_strong(expected, Phase::kClaimed)) return;
  std::unique_lock lock(mutex_);
  auto undo = std::exchange(undo_, nullptr);
  lock.unlock();
  if (undo) executor_->call_or_post(std::move(undo));
  store_error(reason);
  publish();
}

bool FutureState::on_cancel(std::function<void()> undo) {
  const std::lock_guard lock(mutex_);
  if (phase_ != Phase::kPending) return false;
  undo_.swap(undo);
  return true;
}

bool FutureState::commit() {
  Phase expected = Phase::kPending;
  return phase_.compare_exchange_strong(expected, Phase::kCommitted);
}

bool FutureState::claim() {
  (void)commit();
  Phase expected = Phase::kCommitted;
  return phase_.compare_exchange_strong(expected, Phase::kClaimed);
}

void FutureState::fail(const Error& error) {
  if (!claim()) return;
  store_error(error);
  publish();
}

void FutureState::publish() {
  std::unique_lock lock(mutex_);
  phase_ = Phase::kReady;
  const auto undo = std::exchange(undo_, nullptr);
  auto callback = std::exchange(callback_, nullptr);
  lock.unlock();
  publication_.set_value();
  if (callback) on_ready(std::move(callback));
}

void FutureState::on_ready(std::function<void(FutureState&)> callback) {
  if (is_forked()) (void)wait_for(0ns);
  if (!is_ready()) {
    const std::lock_guard lock(mutex_);
    if (!is_ready()) return callback_.swap(callback);
  }
  if (!executor_) return callback(*this);
  executor_->dispatch(executor_.get(),
                      [self = shared_from_this(), run = std::move(callback)] { run(*self); });
}

}  // namespace ginnel::api
