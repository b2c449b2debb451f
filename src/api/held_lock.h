// The shared state behind a public Lock. Thread-safe.
#pragma once
#include "api/listener.h"

namespace ginnel::api {

class HeldLock {
 public:
  HeldLock(std::shared_ptr<Executor> executor, std::uint64_t fence, Instant until,
           std::shared_ptr<Listener<Error>> on_lost, std::function<void()> release)
      : executor_(std::move(executor)),
        fence_(fence),
        on_lost_(std::move(on_lost)),
        release_(std::move(release)),
        until_(until.ns) {}

  std::uint64_t fence() const { return fence_; }
  // Once false, it stays false, even if a renewal was on its way.
  bool is_held() {
    if (held_ && (executor_->is_forked() || executor_->now().ns >= until_)) held_ = false;
    return held_;
  }
  // Returns false if it is too late.
  bool renew(Instant until) {
    if (is_held()) until_ = until.ns;
    return held_;
  }
  void mark_lost() { held_ = false; }
  void release() {
    held_ = false;
    on_lost_->close_without_waiting();
    if (!released_.exchange(true)) release_();
  }
  // Afterward, whatever the loss handler refers to may be destroyed.
  void close() {
    release();
    on_lost_->close();
  }

 private:
  const std::shared_ptr<Executor> executor_;
  const std::uint64_t fence_;
  const std::shared_ptr<Listener<Error>> on_lost_;
  const std::function<void()> release_;
  std::atomic<std::int64_t> until_;
  std::atomic<bool> held_{true};
  std::atomic<bool> released_{false};
};

}  // namespace ginnel::api
