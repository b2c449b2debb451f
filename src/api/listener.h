// An application handler that runs on the handler thread and can be canceled from any thread.
#pragma once
#include <ginnel/subscription.h>

#include <vector>

#include "api/executor.h"

namespace ginnel::api {

enum class HandlerResult : std::uint8_t { kCanceled, kReturned, kThrew };

template <class... Args>
class Listener : public std::enable_shared_from_this<Listener<Args...>> {
 public:
  using Handler = std::function<void(const Args&...)>;
  // The total weight of queued events, beyond which they are dropped and counted.
  static constexpr std::size_t kQueuedMax = std::size_t{1} << 18;

  Listener(std::shared_ptr<Executor> executor, Handler handler)
      : executor_(std::move(executor)), handler_(std::move(handler)) {}
  static std::shared_ptr<Listener> make(std::shared_ptr<Executor> executor, Handler handler) {
    return std::make_shared<Listener>(std::move(executor), std::move(handler));
  }

  // Handler thread only.
  HandlerResult call(const Args&... args) {
    if (!is_open()) return HandlerResult::kCanceled;
    Handler canceled;  // destroyed after unlocking
    const std::lock_guard lock(mutex_);
    if (closed_) return HandlerResult::kCanceled;
    is_running_ = true;
    exception_ = executor_->invoke([&] { handler_(args...); });
    is_running_ = false;
    if (closed_) canceled.swap(handler_);
    return exception_ ? HandlerResult::kThrew : HandlerResult::kReturned;
  }
  // Handler thread only, after kThrew.
  const std::string& exception_text() const { return *exception_; }
  // Queues a call. Returns false if the event was dropped.
  bool post(std::size_t weight, Args... args) {
    if (!is_open()) return false;
    if (queued_ >= kQueuedMax) {
      ++*missed_;
      return false;
    }
    queued_ += weight;
    executor_->dispatch(this,
                        [self = this->shared_from_this(), weight, ... event = std::move(args)] {
                          self->queued_ -= weight;
                          self->call(event...);
                        });
    return true;
  }
  // Destroys the handler, first waiting for it if it is running on another thread.
  void close() {
    closed_ = true;
    if (executor_->is_forked()) return;
    Handler canceled;
    const std::lock_guard lock(mutex_);
    if (!is_running_) canceled.swap(handler_);
  }
  void close_without_waiting() {
    closed_ = true;
    if (executor_->is_forked()) return;
    Handler canceled;
    const std::unique_lock lock(mutex_, std::try_to_lock);
    if (lock && !is_running_) canceled.swap(handler_);
  }

  bool is_open() const { return !closed_ && !executor_->is_muted(); }
  bool has_queued() const { return queued_ > 0; }
  const std::shared_ptr<Subscription::Count>& missed() const { return missed_; }

 private:
  const std::shared_ptr<Executor> executor_;
  std::recursive_mutex mutex_;  // held while the handler runs, which may cancel itself
  Handler handler_;
  bool is_running_ = false;
  std::optional<std::string> exception_;
  std::atomic<bool> closed_{false};
  std::atomic<std::size_t> queued_{0};
  const std::shared_ptr<Subscription::Count> missed_ = std::make_shared<Subscription::Count>(0);
};

// The listeners for one kind of event. Thread-safe.
template <class... Args>
class ListenerList {
 public:
  Subscription add(const std::shared_ptr<Executor>& executor,
                   typename Listener<Args...>::Handler handler) {
    if (executor->is_muted()) return Subscription(node_closed_error());
    const auto listener = Listener<Args...>::make(executor, std::move(handler));
    const std::lock_guard lock(mutex_);
    std::erase_if(listeners_, [](const auto& weak) { return weak.expired(); });
    listeners_.push_back(listener);
    return Subscription([listener] { listener->close(); }, listener->missed());
  }
  // Returns false if no listener accepted the event.
  bool post(std::size_t weight, const Args&... args) {
    std::unique_lock lock(mutex_);
    const auto listeners = listeners_;
    lock.unlock();
    bool accepted = false;
    for (const auto& weak : listeners) {
      if (const auto listener = weak.lock()) accepted |= listener->post(weight, args...);
    }
    return accepted;
  }

 private:
  std::mutex mutex_;
  std::vector<std::weak_ptr<Listener<Args...>>> listeners_;
};

}  // namespace ginnel::api
