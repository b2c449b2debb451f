#include "io/event_loop.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "base/assert.h"
#include "io/clock.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

// A monitor that polls once a minute sees every long turn.
constexpr Nanoseconds kTurnWindow = std::chrono::minutes(1);

// The loop whose run() this thread is in. Nobody else polls that loop's descriptor, so it need not
// become readable for each piece of work, nor stay unreadable without any.
thread_local const EventLoop* running_loop = nullptr;

std::uint64_t make_event_tag(int fd, std::uint32_t generation) {
  return std::uint64_t{generation} << 32 | static_cast<std::uint32_t>(fd);
}

}  // namespace

Result<std::unique_ptr<EventLoop>, Error> EventLoop::make() {
  auto poller = Poller::make();
  if (!poller) return Fail(poller.error());
  auto timer = Timer::make();
  if (!timer) return Fail(timer.error());
  auto wakeup = Wakeup::make();
  if (!wakeup) return Fail(wakeup.error());
  std::unique_ptr<EventLoop> loop(
      new EventLoop(*std::move(poller), *std::move(timer), *std::move(wakeup)));
  if (auto result = loop->watch_internal_fds(); !result) return Fail(result.error());
  return loop;
}

Result<void, Error> EventLoop::watch_internal_fds() {
  auto result = watch(wakeup_.fd(), {.read = true}, [this](Ready) { wakeup_.acknowledge(); });
  if (!result) return result;
  return watch(timer_->fd(), {.read = true}, [this](Ready) {
    timer_->acknowledge();
    armed_.reset();
  });
}

Result<void, Error> EventLoop::watch(int fd, Interest interest, Handler handler) {
  GINNEL_ASSERT(!watched_.contains(fd));
  const std::uint32_t generation = next_generation_++;
  if (!poller_->add(fd, interest, make_event_tag(fd, generation))) {
    return Fail(system_error(errno, Errc::kInternal, "watch a descriptor"));
  }
  const auto fork_lock = ForkGuard::block_forks();
  watched_[fd] = {generation, interest, std::make_shared<Handler>(std::move(handler))};
  return {};
}

void EventLoop::set_interest(int fd, Interest interest) {
  const auto it = watched_.find(fd);
  GINNEL_ASSERT(it != watched_.end());
  if (it->second.interest == interest) return;
  it->second.interest = interest;
  const bool result = poller_->modify(fd, interest, make_event_tag(fd, it->second.generation));
  GINNEL_ASSERT(result);  // fails if the fd was closed before unwatch()
}

void EventLoop::unwatch(int fd) {
  const auto fork_lock = ForkGuard::block_forks();
  if (watched_.erase(fd) != 0) poller_->remove(fd);
}

Alarm EventLoop::add_alarm(Task task) {
  const Alarm alarm(next_alarm_++);
  alarms_[alarm] = std::make_shared<Task>(std::move(task));
  return alarm;
}

void EventLoop::set(Alarm alarm, std::optional<Instant> at) {
  GINNEL_ASSERT(alarms_.contains(alarm));
  if (deadlines_.deadline(alarm) == at) return;
  deadlines_.stop(alarm);
  if (at) deadlines_.set(alarm, *at);
}

void EventLoop::set_if_earlier(Alarm alarm, Instant at) {
  set(alarm, std::min(deadlines_.deadline(alarm).value_or(at), at));
}

void EventLoop::remove(Alarm alarm) {
  deadlines_.stop(alarm);
  alarms_.erase(alarm);
}

bool EventLoop::post(Task task) {
  {
    const std::lock_guard lock(posted_mutex_);
    if (posted_.size() >= kPostedMax) return false;
    posted_.push_back(std::move(task));
  }
  notify(has_posted_to_itself_);
  return true;
}

void EventLoop::post_unbounded(Task task) {
  {
    const std::lock_guard lock(posted_mutex_);
    posted_.push_back(std::move(task));
  }
  notify(has_posted_to_itself_);
}

void EventLoop::wake() { notify(has_woken_itself_); }

void EventLoop::notify(bool& own_flag) {
  if (running_loop == this) {
    own_flag = true;
  } else {
    wakeup_.notify();
  }
}

void EventLoop::stop() {
  stopped_.store(true);
  wake();
}

void EventLoop::close_on_fork(std::vector<int> extra_fds) {
  guard_.emplace([this, extra_fds = std::move(extra_fds)] {
    for (const auto& [fd, watched] : watched_) close_descriptor(fd);
    for (const int fd : extra_fds) close_descriptor(fd);
    close_descriptor(poller_->fd());
    stopped_.store(true);
  });
}

void EventLoop::run(const Task& then) {
  const EventLoop* const outer = std::exchange(running_loop, this);
  while (!stopped_.load()) {
    run_once();
    if (then) then();
  }
  running_loop = outer;
  stopped_.store(false);
}

void EventLoop::run_once(std::optional<Nanoseconds> max_wait) {
  arm_timer();
  if (std::exchange(has_woken_itself_, false) || has_posted_to_itself_) max_wait = 0ns;
  std::array<Poller::Event, Poller::kEventsMax> events;
  const auto ready_events = poller_->wait(events, max_wait);
  const Instant start = now();
  for (const auto& [tag, ready] : ready_events) dispatch(tag, ready);
  if (is_forked()) return;  // a handler forked, and this is the child
  fire_alarms();
  run_posted();
  if (after_iteration_ && !is_forked()) after_iteration_();
  record_turn(start, now());
}

void EventLoop::record_turn(Instant start, Instant end) {
  if (end >= turn_window_end_) {
    previous_longest_turn_ = std::exchange(longest_turn_, {});
    turn_window_end_ = end + kTurnWindow;
  }
  longest_turn_ = std::max(longest_turn_, end - start);
  busy_time_ += end - start;
}

Nanoseconds EventLoop::longest_turn() const {
  return std::max(longest_turn_, previous_longest_turn_);
}

void EventLoop::arm_timer() {
  const std::optional<Instant> next = deadlines_.next();
  if (next == armed_) return;
  // Most deadlines are postponed many times, so one needless wakeup costs less than rearming.
  if (running_loop == this && armed_ && next > armed_) return;
  timer_->set(next);
  armed_ = next;
}

void EventLoop::dispatch(std::uint64_t tag, Ready ready) {
  const int fd = static_cast<int>(static_cast<std::uint32_t>(tag));
  const auto it = watched_.find(fd);
  // An earlier handler in this iteration may have unwatched the fd, and its number may have been
  // reused.
  if (it == watched_.end() || it->second.generation != static_cast<std::uint32_t>(tag >> 32)) {
    return;
  }
  const std::shared_ptr<Handler> handler = it->second.handler;
  (*handler)(ready);
}

// An alarm that rearms itself fires in the next iteration, so that it cannot starve descriptors.
void EventLoop::fire_alarms() {
  const Instant time = now();
  std::vector<Alarm> due;
  while (const auto alarm = deadlines_.take_expired(time)) due.push_back(*alarm);
  for (const Alarm alarm : due) {
    const auto it = alarms_.find(alarm);
    if (it == alarms_.end()) continue;  // removed by an earlier alarm
    const std::shared_ptr<Task> task = it->second;
    (*task)();
  }
}

void EventLoop::run_posted() {
  has_posted_to_itself_ = false;
  std::vector<Task> tasks;
  {
    const std::lock_guard lock(posted_mutex_);
    tasks.swap(posted_);
  }
  for (const Task& task : tasks) {
    if (!is_forked()) task();
  }
}

}  // namespace ginnel::io
