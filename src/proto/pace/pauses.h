// Some links hold packets for a moment again and again, and then pass them on together: Wi-Fi that
// scans or saves power, mobile networks. A window for one round trip would leave them idle, and the
// late packets look like a queue. But a queue grows slowly. In a pause no receipt comes, and the
// next one speaks of a packet that took much longer than those before.
//
// Pure; never allocates.
#pragma once
#include <algorithm>
#include <array>
#include <utility>

#include "base/instant.h"

namespace ginnel::pace {

class Pauses {
 public:
  // Of each receipt with news. `longest`: how long its oldest packet was under way; `shortest`: its
  // newest one.
  void note(Instant now, Nanoseconds longest, Nanoseconds shortest) {
    const Nanoseconds silence = now - std::exchange(noted_at_, now);
    const Nanoseconds length = std::min(silence, longest - std::exchange(trip_, shortest));
    if (length < kShortest) return;
    std::shift_right(last_.begin(), last_.end(), 1);
    last_[0] = {now, std::min(length, kLongest)};
  }
  // How long they are; 0: there were few or none lately.
  Nanoseconds length() const {
    if (last_.back().length == 0ns || noted_at_ - last_.back().at > kRemembered) return 0ns;
    return std::ranges::max(last_, {}, &Pause::length).length;
  }

 private:
  static constexpr Nanoseconds kShortest = 30ms;  // a busy host makes shorter ones
  static constexpr Nanoseconds kLongest = 300ms;
  static constexpr Nanoseconds kRemembered = 3s;

  struct Pause {
    Instant at{};  // its end
    Nanoseconds length{0};
  };
  std::array<Pause, 4> last_{};  // the newest first
  Instant noted_at_{};
  Nanoseconds trip_ = 1h;  // of the newest packet then; the first one is never late
};

}  // namespace ginnel::pace
