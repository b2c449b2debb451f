// A single-threaded event loop built on a Poller and one Timer.
//
//   loop->watch(socket.fd(), {.read = true}, [&](Ready) { receive(); });
//   const Alarm alarm = loop->add_alarm([&] { core.handle_timeout(io::now()); });
//   loop->after_iteration([&] { loop->set(alarm, drain(core, ...)); });
//   loop->run();
//
// Only post(), post_unbounded(), stop() and wake() are thread-safe. Handlers may add or remove any
// watch or alarm, including their own. An iteration allocates only if it calls watch(), set() or
// post().
#pragma once
#include <ginnel/error.h>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "base/strong_int.h"
#include "base/timers.h"
#include "io/fd.h"
#include "io/fork_guard.h"
#include "io/poller.h"
#include "io/timer.h"
#include "io/wakeup.h"

namespace ginnel::io {

using Alarm = StrongInt<struct AlarmTag, std::uint64_t>;

class EventLoop {
 public:
  using Handler = std::function<void(Ready)>;
  using Task = std::function<void()>;

  // Queue limit for post().
  static constexpr std::size_t kPostedMax = 4096;

  // Fails with kInternal if out of descriptors.
  static Result<std::unique_ptr<EventLoop>, Error> make();
  EventLoop(const EventLoop&) = delete;

  // Registers a level-triggered handler. Call unwatch() before closing `fd`. Fails with kInternal
  // if the poller rejects the descriptor.
  Result<void, Error> watch(int fd, Interest interest, Handler handler);
  void set_interest(int fd, Interest interest);  // `fd` must be watched
  void unwatch(int fd);                          // no-op if not watched

  // Creates a one-shot timer that can be rearmed with set().
  Alarm add_alarm(Task task);
  void set(Alarm alarm, std::optional<Instant> at);  // nullopt cancels
  void set_if_earlier(Alarm alarm, Instant at);
  void remove(Alarm alarm);

  // Sets a task to run after each iteration's handlers, before the loop blocks.
  void after_iteration(Task task) { after_iteration_ = std::move(task); }

  // Queues `task` to run on the loop thread in FIFO order. Returns false if the queue is full.
  bool post(Task task);
  // Like post(), but ignores the limit. For rare tasks that must not be dropped.
  void post_unbounded(Task task);
  void stop();
  void wake();

  // In children forked after this call, closes all watched descriptors and `extra_fds` and makes
  // run() return. The child must not destroy the loop, because its descriptor numbers may have been
  // reused.
  void close_on_fork(std::vector<int> extra_fds = {});
  bool is_forked() const { return guard_ && guard_->is_forked(); }

  // Runs iterations until stop(). Each is followed by `then`, if there is one.
  void run(const Task& then = nullptr);
  // Runs one iteration, blocking for at most `max_wait` (rounded up to milliseconds).
  void run_once(std::optional<Nanoseconds> max_wait = std::nullopt);

  // For embedding in another loop: readable when run_once() has work. Call arm_timer() after
  // setting deadlines, or they take effect only after the next iteration.
  int fd() const { return poller_->fd(); }
  void arm_timer();
  std::optional<Instant> next_deadline() const { return deadlines_.next(); }

  // The longest time that the handlers of one iteration have taken in the last one to two minutes.
  Nanoseconds longest_turn() const;
  // The total time that finished iterations have taken, without the waits between them.
  Nanoseconds busy_time() const { return busy_time_; }

 private:
  struct Watched {
    std::uint32_t generation = 0;  // detects stale events after fd reuse
    Interest interest;
    std::shared_ptr<Handler> handler;  // shared so that a handler can unwatch itself
  };
  EventLoop(std::unique_ptr<Poller> poller, std::unique_ptr<Timer> timer, Wakeup wakeup)
      : timer_(std::move(timer)), wakeup_(std::move(wakeup)), poller_(std::move(poller)) {}
  Result<void, Error> watch_internal_fds();
  void dispatch(std::uint64_t tag, Ready ready);
  void fire_alarms();
  void run_posted();
  void notify(bool& own_flag);
  void record_turn(Instant start, Instant end);

  std::unique_ptr<Timer> timer_;
  Wakeup wakeup_;
  std::unique_ptr<Poller> poller_;
  std::map<int, Watched> watched_;
  std::uint32_t next_generation_ = 1;
  std::map<Alarm, std::shared_ptr<Task>> alarms_;
  DeadlineQueue<Alarm> deadlines_;
  std::uint64_t next_alarm_ = 1;
  std::optional<Instant> armed_;  // current deadline of timer_
  // Set instead of `wakeup_` by the thread that is in run().
  bool has_woken_itself_ = false, has_posted_to_itself_ = false;
  Task after_iteration_;
  Instant turn_window_end_;
  Nanoseconds longest_turn_{}, previous_longest_turn_{};  // in this window and the one before
  Nanoseconds busy_time_{};
  std::atomic<bool> stopped_{false};
  std::mutex posted_mutex_;
  std::vector<Task> posted_;  // guarded by posted_mutex_
  // Must be last, because it uses the other members. Modify watched_ only under its lock.
  std::optional<ForkGuard> guard_;
};

}  // namespace ginnel::io
