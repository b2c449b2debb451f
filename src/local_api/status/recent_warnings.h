// The warnings shown by `ginnel status`. Each expires kRetention after it last occurred.
#pragma once
#include <vector>

#include "base/instant.h"
#include "node/core/events.h"

namespace ginnel {

class RecentWarnings {
 public:
  static constexpr Nanoseconds kRetention = 600s;
  // The oldest warning is evicted at the limit.
  static constexpr std::size_t kWarningsMax = 16;

  // Ignores informational notices and those without a code.
  void add(Instant now, const node::Notice& notice);
  // Returns unexpired warnings, oldest first.
  std::vector<node::Notice> active(Instant now) const;

 private:
  struct Entry {
    Instant expires_at;
    node::Notice notice;
  };
  std::vector<Entry> entries_;
};

}  // namespace ginnel
