// Limits the port searches of all nodes that share a public address, and thus a NAT table. A hub
// keeps this budget, because those nodes do not know of each other's searches.
//
// A grant is charged to both addresses as a full scan. What the search cannot have sent by the time
// it finishes is refunded. Not thread-safe.
#pragma once
#include <array>
#include <map>

#include "proto/port_search/plan.h"

namespace ginnel::port_search {

// Each probe may occupy a NAT entry. A node or address that is more than one full scan ahead of
// this average pace starts no search.
inline constexpr Nanoseconds kSustainedProbeInterval = 40ms;
inline constexpr Nanoseconds kScanCost = kSustainedProbeInterval * int{kBirthdayProbes};

class SiteBudget {
 public:
  using Sites = std::array<Address, 2>;

  // Returns true if the search may start. Repeating a granted request costs nothing.
  bool request(Instant now, const Id& opener, std::uint64_t id, const Sites& sites);
  void finish(Instant now, const Id& opener, std::uint64_t id);

 private:
  struct Grant {
    std::uint64_t id = 0;
    Sites sites;
    Instant at;
  };

  std::map<Id, Grant> grants_;              // recent and unfinished, by opener
  std::map<Address, Instant> spent_until_;  // pruned once in the past
};

}  // namespace ginnel::port_search
