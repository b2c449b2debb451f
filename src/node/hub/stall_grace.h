// Keeps a hub from blaming nodes for its own stall. Their heartbeats may be unread or dropped, so
// after a late expiry sweep it skips a few, which lets every node retransmit twice.
#pragma once
#include "base/instant.h"

namespace ginnel::node {

class StallGrace {
 public:
  // Call for each sweep. The one after a grace period always runs, so that nodes still expire on a
  // hub that is always late.
  bool should_skip(Nanoseconds lateness) {
    if (sweeps_left_ > 0) return --sweeps_left_ > 0;
    if (lateness < kStallMin) return false;
    sweeps_left_ = kSweeps;
    return true;
  }

 private:
  static constexpr Nanoseconds kStallMin = 250ms;
  static constexpr int kSweeps = 5;

  int sweeps_left_ = 0;
};

}  // namespace ginnel::node
