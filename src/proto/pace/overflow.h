// The round trip at which the path's queue drops many packets, as long as it is of use to stay
// below it (crowd.h). It is of no use beside TCP, which fills the queue whatever we do.
//
// Pure; never allocates.
#pragma once
#include <algorithm>

#include "base/instant.h"

namespace ginnel::pace {

class Overflow {
 public:
  // The queue has dropped packets at this round trip. Cubic makes it drop only a few.
  void note(Instant now, Nanoseconds trip, bool are_many) {
    if (!are_many && now - noted_ > kLasts) trip_ = 0ns;
    if (!are_many || now < ignored_until_) return;
    trip_ = trip;
    noted_ = now;
  }
  // We have made room, and others have taken it. Each time we wait twice as long to try again.
  void ignore(Instant now) {
    if (trip_ == 0ns) return;
    trip_ = 0ns;
    ignored_until_ = now + pause_;
    pause_ = std::min(2 * pause_, kPauseMax);
  }
  // Those others are gone.
  void heed() {
    ignored_until_ = {};
    pause_ = kPauseMin;
  }

  Nanoseconds trip() const { return trip_; }  // 0: none

 private:
  static constexpr Nanoseconds kLasts = 500ms;  // one overflow, from its many drops to its last
  static constexpr Nanoseconds kPauseMin = 1s;
  static constexpr Nanoseconds kPauseMax = 16s;

  Nanoseconds trip_{0};
  Instant noted_{};
  Instant ignored_until_{};
  Nanoseconds pause_ = kPauseMin;
};

}  // namespace ginnel::pace
