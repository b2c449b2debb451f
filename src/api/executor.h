// Decides where a node's I/O and its application handlers run: on two threads
// (threads/threaded_executor.h), or on the caller's thread (inline_executor.h).
//
// The waits of this class do not check their condition periodically. One of two events ends them:
//
// - The end of a turn of the I/O loop, for retry() and wait_across_turns(). The I/O thread can
//   therefore change their conditions without telling anyone. Any other thread calls recheck().
// - notify(), for wait_until() and wait_or_stop(). Their conditions run on the caller's thread
//   only, which suits a blocked send: it copies its message, and most turns do not concern it.
//
// Where a peer or the daemon has the answer and announces no change, completion.h has repeat().
//
// Shared with handles that may outlive the node. After shutdown(), it no longer touches the loop.
#pragma once
#include <ginnel/error.h>
#include <ginnel/future.h>

#include <atomic>
#include <memory>
#include <optional>
#include <stop_token>

#include "api/handler_queue.h"
#include "base/instant.h"

namespace ginnel::io {
class EventLoop;
}

namespace ginnel::api {

// Handlers yield to other channels, and to an external loop's I/O, after this time.
inline constexpr Nanoseconds kHandlerSlice = 1ms;
// Caps timeouts so that adding them to the clock cannot overflow.
inline constexpr Nanoseconds kWaitMax = std::chrono::hours(24 * 365);

inline Error node_closed_error() { return {Errc::kClosed, "the node was closed", ""}; }
inline Error canceled_error() { return {Errc::kCancelled, "the call was canceled", ""}; }
Error daemon_timeout_error();

// Keeps the state behind a public handle alive until the end of the statement. For each call that
// runs or destroys handlers, since those may destroy the handle.
template <class State>
std::shared_ptr<State> pin(const std::shared_ptr<State>& state) {
  return state;
}

// Lets a call react to Future::cancel(). Null if the call has no future.
using CancelToken = std::shared_ptr<FutureState>;

// Runs application code. If it throws an exception, tells `warn` and returns the exception's text.
std::optional<std::string> invoke_handler(const auto& code, const auto& warn) {
  try {
    code();
    return std::nullopt;
  } catch (const std::exception& exception) {
    warn(std::string("a handler threw an exception: ") + exception.what());
    return exception.what();
  } catch (...) {
    if (!std::current_exception()) throw;  // pthread_exit() is unwinding the stack
    warn("a handler threw an exception");
    return "";
  }
}

class Executor : public std::enable_shared_from_this<Executor> {
 public:
  using Task = std::function<void()>;
  using Condition = std::function<bool()>;
  using TimePoint = std::chrono::steady_clock::time_point;
  // Whether an external loop runs handlers during a wait.
  enum class Handlers : std::uint8_t { kRun, kHold };

  // Runs a task on the I/O thread at a deadline, unless this object is destroyed or the executor
  // shuts down first. The destructor does not wait for a task that is about to run.
  class Timer {
   public:
    Timer(std::shared_ptr<Executor> executor, Instant deadline, Task task);
    ~Timer();
    Timer(const Timer&) = delete;
    Timer& operator=(const Timer&) = delete;

   private:
    const std::shared_ptr<Executor> executor_;
    std::pair<Instant, std::uint64_t> key_;
  };

  virtual ~Executor() = default;

  virtual void start() {}
  // Waits for the I/O loop to stop, then runs the remaining handlers. Must not be called from a
  // handler.
  virtual void shutdown() = 0;
  virtual Instant now() const = 0;
  // In a forked child, calls have no effect, and no lock may be taken.
  virtual bool is_forked() const { return false; }
  // Returns `now() + timeout` without overflowing.
  Instant deadline_after(Nanoseconds timeout) const;

  // --- I/O thread

  virtual void post(Task task) = 0;
  // Runs `task` and waits for it. Returns false after shutdown().
  virtual bool call(const Task& task) = 0;
  // Like call(), but does not wait for another thread.
  virtual void call_or_post(Task task) { call(task); }
  // Runs posted tasks now if they would otherwise wait for this thread to poll. Runs no handlers.
  virtual void run_posted() {}
  // Null in the simulator.
  virtual io::EventLoop* event_loop() { return nullptr; }
  // Runs the retries. Whatever drives the loop calls this after each turn, once the core's events
  // have been delivered.
  void end_turn();

  // --- Handler thread

  // Queues application code. After shutdown(), runs it immediately.
  void dispatch(HandlerQueue::Key key, Task task);
  // Runs the next queued task on this thread. Returns false if there is none.
  bool run_handler();
  bool is_idle() const { return queue_.is_idle(); }
  virtual bool in_handler() const = 0;
  // Runs `task` outside the current handler.
  virtual void defer(Task task) = 0;
  // Stops subscription handlers permanently. Completion callbacks still run.
  void mute() { muted_ = true; }
  bool is_muted() const { return muted_ || is_forked(); }

  std::optional<std::string> invoke(const auto& code) {
    return invoke_handler(code, [this](const std::string& text) { warn(text); });
  }
  // Sets the destination of problems that no call can return. Call it before start().
  void on_warning(std::function<void(const std::string&)> sink) { warn_ = std::move(sink); }
  void warn(const std::string& text) const {
    if (warn_) warn_(text);
  }

  // Returns `error` with its hint put into words.
  Error explain(Error error) const;
  // Replaces the library's wording, for the `ginnel` command. Call it before start().
  void set_wording(std::string (*wording)(const Error&)) { wording_ = wording; }

  // --- Waiting

  // Runs `task`, which blocks, on a thread of its own. With an external loop, runs it now.
  virtual FutureState::ThreadWait spawn(Task task) {
    task();
    return {};
  }
  // Calls `attempt` until it returns true: now, and then on the I/O thread after each turn.
  // Its argument is true once `timeout` has passed, and it must then return true.
  // Cancellation and shutdown() destroy it.
  void retry(Nanoseconds timeout, const CancelToken& token, std::function<bool(bool)> attempt);
  // Causes a turn if there are retries. Call it after changing what one may be waiting for.
  void recheck() {
    if (has_retries_) post([] {});
  }
  // Evaluates `condition` on the calling thread, now and after each notify(). Returns false on
  // timeout or after shutdown().
  virtual bool wait_until(const Condition& condition, Nanoseconds timeout, Handlers handlers) = 0;
  // Like wait_until(), but also returns true as soon as any thread requests `stop`.
  bool wait_or_stop(const std::stop_token& stop, const Condition& condition, Nanoseconds timeout,
                    Handlers handlers);
  // Like wait_or_stop(), but needs no notify(), because the I/O thread also evaluates `condition`
  // after each turn. It must therefore be thread-safe.
  void wait_across_turns(const std::stop_token& stop, const Condition& condition,
                         Nanoseconds timeout, Handlers handlers);
  // Makes wait_until() check again. An executor without threads does so after each step anyway.
  virtual void notify() {}
  // For any thread. notify() alone would not wake an external loop, which sleeps in its poller.
  void post_notify() {
    post([this] { notify(); });
  }
  // Drives an external loop, or else sleeps until `ready`, for at most `max_wait`. Fails if
  // the node can make no progress.
  virtual Result<void, Error> future_step(const std::future<void>& ready, Nanoseconds max_wait) = 0;
  virtual void run() = 0;
  virtual void stop() = 0;

  // --- Loop::kExternal

  virtual int fd() const { return -1; }
  virtual std::optional<TimePoint> next_deadline() const { return std::nullopt; }
  virtual Result<void, Error> poll(TimePoint until);

 protected:
  // Called when the handler queue is no longer idle.
  virtual void wake_handlers() = 0;
  // Calls run_retries() on the I/O thread at `time`, instead of at an earlier call's time.
  virtual void set_alarm(Instant time) = 0;
  // Runs the timers that are due and all retries, and sets the alarm.
  void run_retries();
  // Drops the timers and retries, runs the remaining tasks and closes the queue.
  void finish_handlers();
  // Runs `code`, which evaluates conditions, on the I/O thread. A condition that uses call() to
  // inspect the core must not cause another turn, or the wait would spin.
  void check_quietly(const auto& code) {
    const bool was_checking = std::exchange(is_checking_, true);
    code();
    is_checking_ = was_checking;
  }
  bool is_checking() const { return is_checking_; }

 private:
  struct Retry {
    Instant deadline;
    std::function<bool(bool)> attempt;
  };
  // Returns its number, for remove_retry().
  std::uint64_t add_retry(Nanoseconds timeout, const CancelToken& token,
                          std::function<bool(bool)> attempt);
  void remove_retry(std::uint64_t id);
  // Returns the earliest deadline of the retries that continue.
  std::optional<Instant> run_attempts(Instant time);
  // Returns the deadline of the next timer.
  std::optional<Instant> run_due_timers(Instant time);

  std::mutex retries_mutex_;                                 // guards the next four members
  std::map<std::uint64_t, std::shared_ptr<Retry>> retries_;  // at most one per pending Future
  std::map<std::pair<Instant, std::uint64_t>, Task> timers_;
  std::uint64_t last_id_ = 0;
  bool is_finished_ = false;
  std::atomic<bool> has_retries_{false};
  bool is_checking_ = false;  // I/O thread only
  std::string (*wording_)(const Error&) = nullptr;
  HandlerQueue queue_;
  std::atomic<bool> muted_{false};
  std::function<void(const std::string&)> warn_;
};

// The time for which closing may still wait. Canceling the call ends it.
struct Linger {
  Executor& executor;
  Instant deadline;
  std::stop_token stop;

  Nanoseconds remaining() const { return stop.stop_requested() ? 0ns : deadline - executor.now(); }
  void wait(const Executor::Condition& condition, Nanoseconds timeout,
            Executor::Handlers handlers = Executor::Handlers::kRun) const {
    executor.wait_across_turns(stop, condition, timeout, handlers);
  }
};

}  // namespace ginnel::api
