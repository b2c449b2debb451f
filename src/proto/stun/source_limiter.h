// Limits responses to unauthenticated requests to 50 per sliding second for each IPv4 /24 or IPv6
// /56, to mitigate reflection attacks.
#pragma once
#include <map>

#include "base/address.h"
#include "base/rate_cap.h"

namespace ginnel::stun {

class SourceLimiter {
 public:
  static constexpr std::size_t kPerSecond = 50;
  // At this limit, prefixes idle for a second are evicted. If there are none, new sources are
  // rejected.
  static constexpr std::size_t kSourcesMax = 4096;

  // Returns true and counts a response if the source is within its limit.
  bool allow(Instant now, const Address& from);
  std::size_t sources() const { return sources_.size(); }

 private:
  static constexpr Nanoseconds kWindow = 1s;

  struct History {
    RateCap<kPerSecond> responses{kWindow};
    Instant last;
  };
  bool evict_idle(Instant now);

  std::map<Address, History> sources_;  // by network address
  Instant next_sweep_;                  // rate-limits eviction scans
};

}  // namespace ginnel::stun
