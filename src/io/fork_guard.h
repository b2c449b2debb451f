// Detects that an object now lives in a forked child, and runs a cleanup handler there.
//
// A child shares the parent's descriptors but has none of its threads, so waiting for one would
// hang and any I/O would appear to come from the parent. Thread-safe.
//
// Windows has no fork(), but the same hazard: an exiting process loses its other threads before the
// static destructors of its DLLs run. is_forked() is true from then on.
#pragma once
#include <atomic>
#include <functional>
#include <mutex>

namespace ginnel::io {

class ForkGuard {
 public:
  // `child_handler` runs before fork() returns. It may only close descriptors and set variables,
  // because other threads may have held locks.
  explicit ForkGuard(std::function<void()> child_handler);
  ~ForkGuard();
  ForkGuard(const ForkGuard&) = delete;
  ForkGuard& operator=(const ForkGuard&) = delete;

  bool is_forked() const;

  // Returns a lock that blocks fork(). Hold it while modifying data that a child handler reads.
  static std::unique_lock<std::mutex> block_forks();

 private:
  struct Registry;
  static Registry& registry();

  const std::function<void()> child_handler_;
  std::atomic<bool> forked_{false};
};

}  // namespace ginnel::io
