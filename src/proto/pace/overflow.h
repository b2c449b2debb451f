// The round trip at which the path's queue drops packets, and whether we should stay below it
// (crowd.h). Beside TCP we should not: it fills the queue whatever we do.
//
// Pure; never allocates.
#pragma once
#include <utility>

#include "base/instant.h"

namespace ginnel::pace {

class Overflow {
 public:
  // The queue has dropped packets at this round trip. Cubic makes it drop only a few.
  void note(Instant now, Nanoseconds trip, bool are_many) {
    trip_ = trip;
    if (!are_many && now - noted_ > kLasts) is_heeded_ = false;
    if (!are_many || now < ignored_until_) return;
    is_heeded_ = true;
    noted_ = now;
  }
  // We have made room, and others have taken it. We try once more soon, and then seldom: bbr
  // keeps what it has taken for many seconds.
  void ignore(Instant now) {
    if (!std::exchange(is_heeded_, false)) return;
    ignored_until_ = now + std::exchange(pause_, kLaterPause);
  }
  // The queue is gone, so no TCP is there.
  void heed() {
    is_heeded_ = true;
    ignored_until_ = {};
    pause_ = kFirstPause;
  }

  Nanoseconds trip() const { return is_heeded_ ? trip_ : 0ns; }  // 0: none

 private:
  static constexpr Nanoseconds kLasts = 500ms;  // one overflow, from its many drops to its last
  static constexpr Nanoseconds kFirstPause = 1s;
  static constexpr Nanoseconds kLaterPause = 60s;

  Nanoseconds trip_{0};
  bool is_heeded_ = false;
  Instant noted_{};
  Instant ignored_until_{};
  Nanoseconds pause_ = kFirstPause;
};

}  // namespace ginnel::pace
