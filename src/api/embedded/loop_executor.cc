#include "api/embedded/loop_executor.h"

#include <algorithm>
#include <thread>

#include "api/completion.h"
#include "api/inline_executor.h"
#include "api/threads/loop_handle.h"
#include "api/threads/threaded_executor.h"
#include "io/clock.h"

namespace ginnel::api {
namespace {

using SteadyClock = std::chrono::steady_clock;

class PolledExecutor final : public InlineExecutor {
 public:
  explicit PolledExecutor(io::EventLoop& events) : events_(events), handle_(events) {}

  void shutdown() override {
    poller_ = std::thread::id();
    events_.run([this] { end_turn(); });
    handle_.detach();
    InlineExecutor::shutdown();
  }
  Instant now() const override { return io::now(); }
  bool is_forked() const override { return handle_.is_forked(); }
  io::EventLoop* event_loop() override { return &events_; }
  void post(Task task) override {
    has_work_ = true;
    handle_.post(std::move(task));
  }
  bool call(const Task& task) override {
    if (!is_open()) return false;
    const std::thread::id poller = poller_.exchange(std::thread::id());
    task();
    poller_ = poller;
    if (is_checking()) return true;
    has_work_ = true;  // the next step transmits the task's output
    handle_.wake();
    return true;
  }
  void run_posted() override {
    if (poller_.load() != std::this_thread::get_id() || !is_open()) return;
    step(0ns);
    if (!is_idle()) wake_handlers();  // the step may have consumed the wakeup
  }
  void stop() override {
    InlineExecutor::stop();
    handle_.wake();
  }

  int fd() const override { return is_open() ? events_.fd() : -1; }
  std::optional<TimePoint> next_deadline() const override {
    if (!is_open()) return std::nullopt;
    const auto next = has_work_ || !is_idle() ? now() : events_.next_deadline();
    return next ? std::optional(SteadyClock::now() + (*next - now())) : std::nullopt;
  }
  Result<void, Error> poll(TimePoint until) override {
    const auto self = shared_from_this();
    if (!is_open()) return Fail(node_closed_error());
    if (in_handler()) return {};
    for (Nanoseconds wait = 0ns; turn(wait, Handlers::kRun) && !is_stopped();) {
      const auto time = SteadyClock::now();
      if (time >= until) break;
      wait = std::min<Nanoseconds>(until - time, 60s);
    }
    return {};
  }

 private:
  void wake_handlers() override { handle_.wake(); }
  void set_alarm(Instant time) override { events_.set(alarm_, time); }
  // Re-arms the timer afterwards, so that the descriptor becomes readable at the next deadline.
  bool step(Nanoseconds max_wait) override {
    has_work_ = false;
    poller_ = std::thread::id();
    events_.run_once(max_wait);
    end_turn();
    events_.arm_timer();
    poller_ = std::this_thread::get_id();
    return true;
  }

  io::EventLoop& events_;
  LoopHandle handle_;
  const io::Alarm alarm_ = events_.add_alarm([this] { run_retries(); });
  std::atomic<bool> has_work_{true};
  // The thread that made the last step. Unset while I/O code runs, which is not reentrant.
  std::atomic<std::thread::id> poller_{};
};

}  // namespace

std::shared_ptr<Executor> make_executor(io::EventLoop& events, Loop loop) {
  if (loop != Loop::kExternal) return make_threaded_executor(events);
  const auto out = std::make_shared<PolledExecutor>(events);
  out->on_warning(warn_on_stderr);
  return out;
}

Future<Result<Node, Error>> start_node(
    const std::function<Result<Node, Error>(const std::stop_token&)>& start) {
  return make_future<Result<Node, Error>>(
      nullptr, failure<Node>, [&](ResultCallback<Node> done, const CancelToken& token) {
        // Without an executor, the future cannot tell that it is in a forked child, where the
        // callbacks of the stop token would use the parent's descriptors.
        std::stop_source source;
        token->set_interrupt([source, guard = std::make_shared<io::ForkGuard>([] {})]() mutable {
          if (!guard->is_forked()) source.request_stop();
        });
        // There is no handler thread yet, so the task also runs the callback of then().
        const auto task =
            blocking_task(std::bind_front(start, source.get_token()), std::move(done), token);
        token->set_thread(spawn_thread([task] { invoke_handler(task, warn_on_stderr); }));
      });
}

}  // namespace ginnel::api
