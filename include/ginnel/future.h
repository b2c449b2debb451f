/// @file
/// The pending result of a call that waits, such as the reply to a request.
///
/// @code
///   auto reply = node.request("bob", "time", "", 2s).get();                  // blocks
///   node.request("bob", "time", "", 2s).then([](auto reply) { ... });        // does not block
///   auto lock = node.lock("backup", 1h);
///   lock.cancel();
/// @endcode
///
/// The call starts at once, and continues if its Future is destroyed. The result does not pass
/// through the handler thread, so a handler may wait for it. With Loop::kExternal, waiting drives
/// the node's event loop and runs its handlers. In a forked child, it yields kClosed.
///
/// Starting or closing a node and opening an outbox use files, so they run on a thread of their
/// own, which is gone when get() returns. cancel() only tells that thread to stop, and the result
/// follows once it has undone its work. A node that is starting or has closed has no handler
/// thread, so that thread also runs the callback of then().
///
/// Not thread-safe, except that any thread of a node with Loop::kManaged may call cancel() while
/// another one waits.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <mutex>

namespace ginnel {

/// @cond
namespace api {

class Executor;

// What a Future shares with its call. Thread-safe.
class GINNEL_EXPORT FutureState : public std::enable_shared_from_this<FutureState> {
 public:
  // Waits a while for the result and the end of a call's own thread. Returns false in a forked
  // child.
  using ThreadWait = std::function<bool(const std::future<void>&, std::chrono::nanoseconds)>;

  // Without an executor, the call must have a thread, or end before its Future is returned.
  explicit FutureState(std::shared_ptr<Executor> executor) : executor_(std::move(executor)) {}
  virtual ~FutureState() = default;

  // --- For the Future

  bool is_ready() const { return phase_ == Phase::kReady; }
  bool wait_for(std::chrono::nanoseconds timeout);
  void cancel();
  // Runs `callback` on the handler thread once the result is ready.
  void on_ready(std::function<void(FutureState&)> callback);

  // --- For the call

  // Sets what cancel() runs on the I/O thread, in place of the previous step's. Returns false if
  // the call has already ended, in which case the next step must not start.
  bool on_cancel(std::function<void()> undo);
  // Rules out cancellation, so that the next result is certain to be delivered. Returns false if
  // it is too late.
  bool commit();
  // These two must precede the return of the Future. `interrupt` is for a committed call that can
  // still end early. cancel() runs it on the canceling thread.
  void set_interrupt(std::function<void()> interrupt) { interrupt_ = std::move(interrupt); }
  void set_thread(ThreadWait wait) { thread_ = std::move(wait); }
  // The first result wins, and later ones are discarded.
  void fail(const Error& error);

 protected:
  // Returns true if the caller must store the result and call publish().
  bool claim();
  void publish();

 private:
  enum class Phase : std::uint8_t { kPending, kCommitted, kClaimed, kReady };

  virtual void store_error(const Error& error) = 0;
  void abort(const Error& reason);
  bool is_forked() const;

  const std::shared_ptr<Executor> executor_;
  std::atomic<Phase> phase_{Phase::kPending};
  std::function<void()> interrupt_;
  ThreadWait thread_;
  std::promise<void> publication_;  // wakes only the thread that waits for this result
  const std::future<void> published_ = publication_.get_future();
  std::mutex mutex_;  // guards the members below
  std::function<void()> undo_;
  std::function<void(FutureState&)> callback_;
};

template <class T>
class FutureValue final : public FutureState {
 public:
  FutureValue(std::shared_ptr<Executor> executor, std::function<T(Error)> on_error)
      : FutureState(std::move(executor)), on_error_(std::move(on_error)) {}

  void complete(T value) {
    if (!claim()) return;
    value_.emplace(std::move(value));
    publish();
  }
  T take() { return *std::move(value_); }

 private:
  void store_error(const Error& error) override { value_.emplace(on_error_(error)); }

  const std::function<T(Error)> on_error_;
  std::optional<T> value_;
};

}  // namespace api
/// @endcond

/// The pending result of a call. Take it once, with get(), value() or then(). See future.h.
template <class T>
class [[nodiscard]] Future {
 public:
  Future() = default;
  /// For internal use.
  explicit Future(std::shared_ptr<api::FutureValue<T>> state) : state_(std::move(state)) {}
  /// Move constructor.
  Future(Future&&) noexcept = default;
  /// Move assignment.
  Future& operator=(Future&&) noexcept = default;

  /// Returns false if default-constructed, moved from, or if the result has been taken.
  bool valid() const { return state_ && !is_taken_; }
  /// Returns true if the call has ended.
  bool is_ready() const { return state_->is_ready(); }
  /// Waits until the call has ended or `timeout` has passed.
  std::future_status wait_for(std::chrono::nanoseconds timeout) const {
    const auto state = state_;  // waiting may run handlers, which may destroy this object
    return state->wait_for(timeout) ? std::future_status::ready : std::future_status::timeout;
  }
  /// Waits for the result, and returns it.
  T get() {
    const auto state = state_;
    is_taken_ = true;
    while (!state->wait_for(std::chrono::nanoseconds::max())) {
    }
    return state->take();
  }
  /// Short for `get().value()`.
  auto value() { return get().value(); }
  /// Calls `done` exactly once with the result, on the handler thread, even if this object is
  /// destroyed or the node is closed. The call can still be canceled.
  void then(std::function<void(T)> done) {
    is_taken_ = true;
    const auto state = state_;
    state->on_ready([done = std::move(done)](api::FutureState& ready) {
      if (done) done(static_cast<api::FutureValue<T>&>(ready).take());
    });
  }
  /// Ends the call with kCancelled and frees what it holds, unless it has already ended. A lock,
  /// stream or socket that is granted at the same time is released. Effects that the call has
  /// already had are not undone: a message may still be handled, and a write may still be applied.
  /// Does not wait for the I/O thread, which frees the call's resources in its next turn.
  void cancel() {
    if (const auto state = state_) state->cancel();
  }

 private:
  std::shared_ptr<api::FutureValue<T>> state_;
  bool is_taken_ = false;
};

}  // namespace ginnel
