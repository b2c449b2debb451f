// Tells a forwarding thread when to return the memory of its own buffers to the kernel. They are
// sized for the largest batch, so after one transfer an idle thread would keep megabytes. Only the
// thread itself knows when they are empty, and a periodic request would wake it while it is idle.
#pragma once
#include <optional>

#include "runtime/forwarding/control_queue.h"

namespace ginnel::forwarding {

class TrimTimer {
 public:
  static constexpr Nanoseconds kDelay = 2s;

  // `bytes` is the part of the buffers that the batch has spanned. Heartbeats and other lone
  // packets touch only a page or two, which is not worth a wakeup.
  void record_batch(Instant now, std::size_t bytes) {
    if (bytes > kItemBytesMax) due_ = now + kDelay;
  }
  // Returns true once after each busy period, and at the start.
  bool take_expired(Instant now) {
    if (!due_ || now < *due_) return false;
    due_.reset();
    return true;
  }
  std::optional<Instant> next_timeout() const { return due_; }

 private:
  std::optional<Instant> due_ = Instant{};
};

}  // namespace ginnel::forwarding
