#include "api/threads/threaded_executor.h"

#include <algorithm>
#include <condition_variable>
#include <cstdio>
#include <list>

#include "api/threads/loop_handle.h"
#include "io/blocking.h"
#include "io/clock.h"
#include "io/signals_blocked.h"

namespace ginnel::api {
namespace {

// An event count: read count(), test a condition, then wait_for_change().
class EventCount {
 public:
  std::uint64_t count() {
    const std::lock_guard lock(mutex_);
    return count_;
  }
  void signal() {
    {
      const std::lock_guard lock(mutex_);
      ++count_;
    }
    changed_.notify_all();  // makes no system call unless a thread is asleep
  }
  void wait(const auto& condition) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, condition);
  }
  void wait_for_change(std::uint64_t seen, Nanoseconds timeout) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, timeout, [&] { return count_ != seen; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::uint64_t count_ = 0;
};

// The thread of a call. It is joined by a wait for the result, and otherwise ends by itself.
class CallThread {
 public:
  explicit CallThread(Executor::Task task)
      : thread_(std::make_unique<std::thread>(io::thread_without_signals(std::move(task)))) {}
  ~CallThread() {
    if (guard_.is_forked()) (void)thread_.release();  // the thread does not exist here
    if (thread_ && thread_->joinable()) thread_->detach();
  }

  bool wait(const std::future<void>& result, Nanoseconds timeout) {
    if (guard_.is_forked()) return false;
    const bool is_ready = result.wait_for(timeout) == std::future_status::ready;
    if (is_ready && thread_->joinable() && thread_->get_id() != std::this_thread::get_id())
      thread_->join();
    return true;
  }

 private:
  const io::ForkGuard guard_{[] {}};
  std::unique_ptr<std::thread> thread_;
};

class ThreadedExecutor final : public Executor {
 public:
  ThreadedExecutor(io::EventLoop& events, Task on_stopped)
      : events_(events), handle_(events), on_stopped_(std::move(on_stopped)) {}

  void start() override {
    io_thread_ = io::thread_without_signals([this] { run_io(); });
    handler_thread_ = io::thread_without_signals([this] { run_handlers(); });
  }
  void shutdown() override {
    if (io_thread_.joinable()) io_thread_.join();
    if (handler_thread_.joinable()) handler_thread_.join();
  }
  Instant now() const override { return io::now(); }
  bool is_forked() const override { return handle_.is_forked(); }

  io::EventLoop* event_loop() override { return &events_; }
  void post(Task task) override { handle_.post(std::move(task)); }
  bool call(const Task& task) override {
    if (is_forked()) return false;
    if (io_id_.load() == std::this_thread::get_id()) {
      task();
      return true;
    }
    // Each caller has its own condition variable, so that a completion wakes only one thread.
    std::condition_variable ended;
    bool is_done = false;
    post([&] {
      task();
      const std::lock_guard lock(callers_mutex_);
      is_done = true;
      ended.notify_one();
    });
    std::unique_lock lock(callers_mutex_);
    const auto entry = callers_.insert(callers_.end(), &ended);
    ended.wait(lock, [&] { return is_done || finished_; });
    callers_.erase(entry);
    return is_done;
  }
  void call_or_post(Task task) override {
    if (!is_forked() && io_id_.load() == std::this_thread::get_id()) return task();
    post(std::move(task));
  }

  bool in_handler() const override {
    return !is_forked() && handler_id_.load() == std::this_thread::get_id();
  }
  void defer(Task task) override { io::thread_without_signals(std::move(task)).detach(); }

  FutureState::ThreadWait spawn(Task task) override { return spawn_thread(std::move(task)); }
  bool wait_until(const Condition& condition, Nanoseconds timeout, Handlers) override {
    const Instant deadline = deadline_after(timeout);
    while (!is_forked()) {
      const std::uint64_t seen = changes_.count();
      if (condition()) return true;
      if (finished_ || now() >= deadline) break;
      changes_.wait_for_change(seen, deadline - now());
    }
    return false;
  }
  void notify() override {
    if (!is_forked()) changes_.signal();
  }
  Result<void, Error> future_step(const std::future<void>& ready, Nanoseconds max_wait) override {
    if (is_forked() || finished_) return Fail(node_closed_error());
    ready.wait_for(std::min<Nanoseconds>(max_wait, 200ms));
    return {};
  }
  void run() override {
    if (!is_forked() && !in_handler()) stopped_.wait(false);
  }
  void stop() override {
    if (is_forked()) return;
    stopped_ = true;
    stopped_.notify_all();
  }

 private:
  void wake_handlers() override { work_.signal(); }
  void set_alarm(Instant time) override { events_.set(alarm_, time); }
  void run_io() {
    io_id_ = std::this_thread::get_id();
    {
      const io::DisallowBlocking control_thread;
      events_.run([this] { end_turn(); });
    }
    handle_.detach();
    if (on_stopped_) on_stopped_();
    io_id_ = std::thread::id();
    finished_ = true;
    for (EventCount* waiters : {&changes_, &work_}) waiters->signal();
    const std::lock_guard lock(callers_mutex_);
    for (std::condition_variable* caller : callers_) caller->notify_one();
  }
  void run_handlers() {
    handler_id_ = std::this_thread::get_id();
    while (!finished_) {
      work_.wait([this] { return finished_ || !is_idle(); });
      while (run_handler()) {
      }
      if (is_forked()) return;  // a handler called fork(), and this is the child
    }
    finish_handlers();
    handler_id_ = std::thread::id();
  }

  io::EventLoop& events_;
  LoopHandle handle_;
  const Task on_stopped_;
  const io::Alarm alarm_ = events_.add_alarm([this] { run_retries(); });
  std::thread io_thread_, handler_thread_;
  std::atomic<std::thread::id> io_id_{}, handler_id_{};
  EventCount changes_, work_;
  std::mutex callers_mutex_;
  std::list<std::condition_variable*> callers_;  // the threads that wait in call()
  std::atomic<bool> finished_{false};            // the loop runs no more tasks
  std::atomic<bool> stopped_{false};
};

}  // namespace

void warn_on_stderr(const std::string& text) { std::fprintf(stderr, "ginnel: %s\n", text.c_str()); }

std::shared_ptr<Executor> make_threaded_executor(io::EventLoop& events, Executor::Task on_stopped) {
  const auto out = std::make_shared<ThreadedExecutor>(events, std::move(on_stopped));
  out->on_warning(warn_on_stderr);
  return out;
}

FutureState::ThreadWait spawn_thread(Executor::Task task) {
  return std::bind_front(&CallThread::wait, std::make_shared<CallThread>(std::move(task)));
}

}  // namespace ginnel::api
