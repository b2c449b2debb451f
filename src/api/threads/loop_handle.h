#pragma once
#include <mutex>

#include "api/executor.h"
#include "io/event_loop.h"

namespace ginnel::api {

// Thread-safe access to a loop that is destroyed before its executor.
class LoopHandle {
 public:
  explicit LoopHandle(io::EventLoop& events) : events_(&events) {}
  bool is_forked() const { return guard_.is_forked(); }
  void post(Executor::Task task) {
    if (is_forked()) return;
    const std::lock_guard lock(mutex_);
    if (events_) events_->post_unbounded(std::move(task));
  }
  void wake() {
    if (is_forked()) return;
    const std::lock_guard lock(mutex_);
    if (events_) events_->wake();
  }
  void detach() {
    const std::lock_guard lock(mutex_);
    events_ = nullptr;
  }

 private:
  std::mutex mutex_;
  io::EventLoop* events_;
  const io::ForkGuard guard_{[] {}};
};

}  // namespace ginnel::api
