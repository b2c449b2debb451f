// Wall clock, extrapolated from the driver's last sample using monotonic time.
#pragma once
#include <algorithm>
#include <optional>

#include "base/instant.h"

namespace ginnel::node {

struct Clock {
  Wall wall;
  Instant sampled_at;
  // How far the borrowed time is ahead. Set only while the clock is behind; see BorrowedTime.
  std::optional<Nanoseconds> lead{};

  // The host's time, for everything that is stored, signed, deleted or displayed.
  Wall at(Instant now) const { return wall + (now - sampled_at); }

  // The time against which certificates and end dates are checked.
  Wall validation_time(Instant now) const { return at(now) + lead.value_or(0ns); }
  // The same, for a certificate. A borrowed time is only a lower bound, and the date of a lease is
  // also a hub's time, so no certificate is too new for it.
  Wall validation_time(Instant now, Wall not_before) const {
    return lead ? std::max(validation_time(now), not_before) : at(now);
  }
  // When validation_time() reaches `date`.
  Instant deadline_for(Wall date) const {
    return sampled_at + (date - validation_time(sampled_at));
  }
};

}  // namespace ginnel::node
