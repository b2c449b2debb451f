// Keeps a part of the host in the desired state, on a thread of its own, so that the control thread
// never waits for it; see docs/design/host-network.md. A pass has three phases:
//
//   1. Plan, on the control thread, copies the latest desired state.
//   2. Work, on the reconciler's thread, reads the host's state and repairs the difference.
//   3. Report, on the control thread, takes the outcome.
//
// Passes do not overlap, so all changes made during one are applied together by the next. They also
// run periodically, so a lost notification does no harm. Call from the control thread only.
#pragma once
#include <ginnel/error.h>

#include <functional>
#include <optional>
#include <thread>
#include <vector>

#include "io/event_loop.h"

namespace ginnel::daemon {

class Reconciler {
 public:
  using Task = std::function<void()>;
  using Report = std::function<void()>;
  using Work = std::function<Report()>;
  using Plan = std::function<Work()>;

  // How long a command that changes nothing waits for the host.
  static constexpr Nanoseconds kQueryTimeout = 1s;

  // `control` must not run after stop() or destruction. Errors: as io::EventLoop::make().
  static Result<std::unique_ptr<Reconciler>, Error> start(io::EventLoop& control, Plan plan);
  ~Reconciler();
  Reconciler(const Reconciler&) = delete;

  // The desired state has changed. Starts a pass as soon as possible.
  void update();
  // Another program may have changed the host. Brings the next periodic pass forward.
  void schedule(Nanoseconds delay = 0s);
  // Runs `task` once the current pass and all updates so far have been reported, including those
  // that these reports make, or else after `timeout`. Runs it now if there are none.
  void after_updates(Task task, std::optional<Nanoseconds> timeout = std::nullopt);
  // Applies the updates and waits for them. Only before the control loop runs.
  void flush();
  // Completes the current pass, and ends the thread.
  void stop();

  bool has_pending_update() const { return needed_ > completed_; }
  // Set during a pass.
  std::optional<Instant> busy_since() const { return busy_since_; }
  // For Work that watches descriptors.
  io::EventLoop& own_loop() { return *loop_; }

 private:
  struct Waiter {
    std::uint64_t pass;
    std::optional<Instant> deadline;
    Task task;
  };

  Reconciler(io::EventLoop& control, std::unique_ptr<io::EventLoop> loop, Plan plan);
  void arm();
  void start_pass();
  Work begin_pass();
  void end_pass(const Report& report);
  void release_waiters();

  io::EventLoop& control_;
  std::unique_ptr<io::EventLoop> loop_;
  Plan plan_;
  io::Alarm pass_alarm_, waiter_alarm_;
  // Passes are numbered from 1. `needed_` is the first one that includes the latest update.
  std::uint64_t started_ = 0, completed_ = 0, needed_ = 0;
  std::uint64_t updates_ = 0;
  std::optional<Instant> busy_since_;
  Instant last_pass_, next_pass_;
  std::vector<Waiter> waiters_;
  std::thread thread_;
};

}  // namespace ginnel::daemon
