/// @file
/// The result of an asynchronous Node call, such as the reply to a request.
///
/// @code
///   auto future = node.request("bob", "time", "", 2s);
///   if (auto reply = future.get()) std::puts(reply->text().c_str());
/// @endcode
///
/// Similar to std::future. The result does not pass through the handler thread, so a handler may
/// wait for it. With Loop::kExternal, get() drives the node's event loop while it waits. In a
/// forked child, it returns kClosed. Not thread-safe.
#pragma once
#include <ginnel/error.h>

#include <chrono>
#include <functional>
#include <future>

namespace ginnel {

/// The pending result of an asynchronous call. See future.h.
template <class T>
class Future {
 public:
  /// Drives the node and returns how long to sleep before the next step, or an error if waiting
  /// would deadlock.
  using Step = std::function<Result<std::chrono::nanoseconds, Error>()>;

  Future() = default;
  /// For internal use.
  Future(std::future<T> result, Step step, std::function<T(Error)> on_error)
      : result_(std::move(result)), step_(std::move(step)), on_error_(std::move(on_error)) {}

  /// Returns false if default-constructed, moved from, or already consumed by get().
  bool valid() const { return result_.valid(); }
  /// Returns true if the result is available.
  bool is_ready() const { return wait_for(std::chrono::seconds(0)) == std::future_status::ready; }
  /// Waits without driving the event loop, so a node with Loop::kExternal makes no progress
  /// meanwhile.
  template <class Rep, class Period>
  std::future_status wait_for(const std::chrono::duration<Rep, Period>& timeout) const {
    return result_.wait_for(timeout);
  }
  /// Blocks until the result is ready. Call at most once. If the wait fails, the operation
  /// continues and its result is discarded.
  T get() {
    Future self = std::move(*this);  // the steps run handlers, which may destroy this object
    while (!self.is_ready()) {
      const auto sleep = self.step_();
      if (!sleep) return self.on_error_(sleep.error());
      (void)self.wait_for(*sleep);
    }
    return self.result_.get();
  }

 private:
  std::future<T> result_;
  Step step_;
  std::function<T(Error)> on_error_;
};

}  // namespace ginnel
