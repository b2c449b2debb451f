// The memory that a node may spend on windows that follow the path: the buffers of the tunnel ARQ
// in both directions, and the windows of KCP streams.
//
//   WindowGrant grant(&budget);
//   const std::size_t bytes = std::min(wanted, grant.fair_share());  // repeat every second
//   grant.set(std::max(bytes, still_in_use));
//
// What a window wants comes from measurements that the peer can falsify. What it gets depends only
// on the node's memory and on the other grants. Not thread-safe.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/instant.h"

namespace ginnel {

// Holders adjust their grants this often, and so yield to newcomers.
inline constexpr Nanoseconds kGrantReviewInterval = std::chrono::seconds(1);

// A quarter of the memory. The upper bound is enough for gigabit paths to several peers at once.
constexpr std::size_t window_budget_for_memory(std::uint64_t memory_bytes) {
  return static_cast<std::size_t>(std::clamp<std::uint64_t>(memory_bytes / 4, 32 << 20, 256 << 20));
}

class WindowBudget {
 public:
  explicit WindowBudget(std::size_t limit_bytes) : limit_(limit_bytes) {}
  WindowBudget(const WindowBudget&) = delete;
  WindowBudget& operator=(const WindowBudget&) = delete;

  // Does not check the limit, because memory that is already in use must be counted.
  void charge(std::size_t bytes) { used_ += bytes; }
  void release(std::size_t bytes) { used_ -= bytes; }
  std::size_t used() const { return used_; }
  std::size_t limit() const { return limit_; }
  // The limit for a holder that has charged `held` bytes: half of what the others leave. If n
  // holders keep taking that, each converges to 1 / (n + 1) of the budget, and as much stays free.
  std::size_t fair_share(std::size_t held) const {
    return (limit_ - std::min(used_ - held, limit_)) / 2;
  }

 private:
  const std::size_t limit_;
  std::size_t used_ = 0;
};

// One peer's part of the budget for one purpose.
class WindowGrant {
 public:
  // `budget` must outlive the grant. If it is null, the fair share is zero.
  explicit WindowGrant(WindowBudget* budget) : budget_(budget) {}
  ~WindowGrant() { set(0); }
  WindowGrant(const WindowGrant&) = delete;
  WindowGrant& operator=(const WindowGrant&) = delete;

  std::size_t bytes() const { return bytes_; }
  std::size_t fair_share() const { return budget_ ? budget_->fair_share(bytes_) : 0; }
  // May exceed fair_share() only to cover memory that was granted earlier and is still in use.
  void set(std::size_t bytes) {
    if (!budget_) return;
    budget_->release(bytes_);
    budget_->charge(bytes);
    bytes_ = bytes;
  }

 private:
  WindowBudget* const budget_;
  std::size_t bytes_ = 0;
};

}  // namespace ginnel
