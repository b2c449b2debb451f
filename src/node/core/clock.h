// Wall clock, extrapolated from the driver's last sample using monotonic time.
#pragma once
#include "base/instant.h"

namespace ginnel::node {

struct Clock {
  Wall wall;
  Instant sampled_at;

  Wall at(Instant now) const { return wall + (now - sampled_at); }
  Instant to_instant(Wall wall_time) const { return sampled_at + (wall_time - wall); }
};

}  // namespace ginnel::node
