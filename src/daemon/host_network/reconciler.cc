#include "daemon/host_network/reconciler.h"

#include <algorithm>
#include <future>
#include <utility>

#include "base/assert.h"
#include "io/blocking.h"
#include "io/clock.h"
#include "io/signals_blocked.h"

namespace ginnel::daemon {
namespace {

constexpr Nanoseconds kPassInterval = 2s;
// Bounds the cost of a conflict with a program that keeps undoing a setting.
constexpr Nanoseconds kPassGapMin = 200ms;

}  // namespace

Result<std::unique_ptr<Reconciler>, Error> Reconciler::start(io::EventLoop& control, Plan plan) {
  auto loop = io::EventLoop::make();
  if (!loop) return Fail(loop.error());
  return std::unique_ptr<Reconciler>(new Reconciler(control, *std::move(loop), std::move(plan)));
}

Reconciler::Reconciler(io::EventLoop& control, std::unique_ptr<io::EventLoop> loop, Plan plan)
    : control_(control),
      loop_(std::move(loop)),
      plan_(std::move(plan)),
      pass_alarm_(control.add_alarm([this] { start_pass(); })),
      waiter_alarm_(control.add_alarm([this] { release_waiters(); })),
      next_pass_(io::now() + kPassInterval),
      thread_(io::thread_without_signals([this] { loop_->run(); })) {
  arm();
}

Reconciler::~Reconciler() {
  stop();
  control_.remove(pass_alarm_);
  control_.remove(waiter_alarm_);
}

void Reconciler::stop() {
  if (!thread_.joinable()) return;
  io::assert_may_block("stopping a reconciler");
  loop_->post_unbounded([this] { loop_->stop(); });
  thread_.join();
  waiters_.clear();
}

void Reconciler::update() {
  ++updates_;
  needed_ = started_ + 1;
  arm();
}

void Reconciler::schedule(Nanoseconds delay) {
  next_pass_ = std::min(next_pass_, std::max(io::now() + delay, last_pass_ + kPassGapMin));
  arm();
}

void Reconciler::arm() {
  if (busy_since_) return control_.set(pass_alarm_, std::nullopt);
  control_.set(pass_alarm_, has_pending_update() ? io::now() : next_pass_);
}

void Reconciler::start_pass() {
  loop_->post_unbounded([this, work = begin_pass()] {
    control_.post_unbounded([this, report = work()] { end_pass(report); });
  });
}

void Reconciler::flush() {
  io::assert_may_block("waiting for a reconciler");
  while (has_pending_update()) {
    // Shared, because the thread may still be inside the task when its result arrives.
    const auto task = std::make_shared<std::packaged_task<Report()>>(begin_pass());
    auto report = task->get_future();
    loop_->post_unbounded([task] { (*task)(); });
    end_pass(report.get());
  }
}

Reconciler::Work Reconciler::begin_pass() {
  GINNEL_ASSERT(!busy_since_);
  Work out = plan_();
  ++started_;
  last_pass_ = io::now();
  busy_since_ = last_pass_;
  next_pass_ = last_pass_ + kPassInterval;
  arm();
  return out;
}

void Reconciler::end_pass(const Report& report) {
  const std::uint64_t updates_before = updates_;
  report();
  // Some changes take several passes, each of which is requested by the report before it.
  if (updates_ == updates_before) completed_ = started_;
  busy_since_.reset();
  arm();
  release_waiters();
}

void Reconciler::after_updates(Task task, std::optional<Nanoseconds> timeout) {
  const std::uint64_t pass = std::max(started_, needed_);
  if (pass == completed_) return task();
  const auto deadline = timeout ? std::optional(io::now() + *timeout) : std::nullopt;
  waiters_.push_back({pass, deadline, std::move(task)});
  if (deadline) control_.set_if_earlier(waiter_alarm_, *deadline);
}

void Reconciler::release_waiters() {
  for (Waiter& waiter : std::exchange(waiters_, {})) {
    const bool has_expired = waiter.deadline && *waiter.deadline <= io::now();
    if (waiter.pass <= completed_ || has_expired) {
      waiter.task();
      continue;
    }
    if (waiter.deadline) control_.set_if_earlier(waiter_alarm_, *waiter.deadline);
    waiters_.push_back(std::move(waiter));
  }
}

}  // namespace ginnel::daemon
