// Lets KCP windows grow beyond their base size on a path with a large bandwidth-delay product.
// Runs on the node thread.
#pragma once
#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/window_budget.h"

namespace ginnel::node {

// What one peer's streams may buffer in one direction beyond the peer's quota.
class WindowGrowth {
 public:
  explicit WindowGrowth(WindowBudget* budget) : grant_(budget) {}

  // A request lasts until the review after the next one.
  void request(std::size_t bytes) {
    requested_ = std::max(requested_, bytes);
    allowed_ = std::max(allowed_, std::min(bytes, grant_.fair_share()));
    if (allowed_ > grant_.bytes()) grant_.set(allowed_);
  }
  // When a fast reader pauses, its large window fills and then lapses. Those bytes would use up the
  // quota that the peer's other streams need, so the grant keeps covering what is `buffered`.
  void review(std::size_t buffered) {
    allowed_ = std::min(std::exchange(requested_, 0), grant_.fair_share());
    grant_.set(std::max(allowed_, std::min(grant_.bytes(), buffered)));
  }

  std::size_t allowed() const { return allowed_; }
  std::size_t granted() const { return grant_.bytes(); }  // at least allowed()

 private:
  WindowGrant grant_;
  std::size_t allowed_ = 0;
  std::size_t requested_ = 0;  // the most since the last review
};

// Measures the bandwidth-delay product at a receiver, as the bytes that the application reads per
// RTT (Fisk and Feng, "Dynamic Right-Sizing in TCP", 2001). A peer therefore cannot enlarge the
// window of a stream that nobody reads.
class ReadRateEstimator {
 public:
  void on_read(Instant now, std::size_t bytes, Nanoseconds rtt) {
    bytes_ += bytes;
    const Nanoseconds interval = std::max(rtt, kIntervalMin);
    const Nanoseconds elapsed = now - started_at_;
    if (elapsed < interval) return;
    const double sample = static_cast<double>(bytes_) * to_seconds(rtt) / to_seconds(elapsed);
    // A loss holds data back for an RTT or two, which must not close the window. A pause may.
    const std::size_t remembered = elapsed < 4 * interval ? bdp_ - bdp_ / 8 : 0;
    bdp_ = std::max(static_cast<std::size_t>(sample), remembered);
    bytes_ = 0;
    started_at_ = now;
  }
  std::size_t bdp() const { return bdp_; }  // bytes

 private:
  // Over a shorter time, a reader that empties its backlog would look like a fast path.
  static constexpr Nanoseconds kIntervalMin = std::chrono::milliseconds(50);

  Instant started_at_;
  std::size_t bytes_ = 0;  // since started_at_
  std::size_t bdp_ = 0;
};

}  // namespace ginnel::node
