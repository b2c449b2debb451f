// Is a TCP flow's window so large that the path stays busy while the flow waits for repetitions?
// Then it needs no code (docs/decisions/0131).
//
// Never allocates.
#pragma once
#include <algorithm>
#include <utility>

#include "base/instant.h"

namespace ginnel::repair {

class SpareGauge {
 public:
  // Of each packet that leaves the flow's queue. `waited_long`: as long as repetitions take.
  // `has_more`: others wait behind it.
  void note(Instant now, bool waited_long, bool has_more, Nanoseconds round_trip) {
    const Nanoseconds passed = now - std::exchange(noted_at_, now);
    if (std::exchange(is_empty_, !has_more)) idle_ += passed;
    idle_ = std::max(idle_ - passed / kIdlePart, 0ns);
    if (!waited_long || !has_more) short_at_ = now;
    if (now - short_at_ > kStallTrips * round_trip) {
      has_spare_ = true;
      idle_ = 0ns;
    }
    if (idle_ > kStallTrips * round_trip) has_spare_ = false;
  }
  // For some round trips all packets have waited long, and since then the queue was seldom empty.
  bool has_spare() const { return has_spare_; }

 private:
  // One stall alone says nothing. Neither it nor the queue that follows it lasts so long.
  static constexpr int kStallTrips = 3;
  // A code wastes up to this part of the path, so the flow may as well be idle for it.
  static constexpr int kIdlePart = 20;

  Instant noted_at_{};
  Instant short_at_{};   // a packet had not waited long
  Nanoseconds idle_{0};  // the queue was empty, beyond kIdlePart of the time
  bool is_empty_ = false;
  bool has_spare_ = false;
};

}  // namespace ginnel::repair
