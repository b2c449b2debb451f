// Per-peer throughput for `ginnel status`, computed from the last two samples of the byte counters.
// Call sample() every kSampleInterval.
#pragma once
#include <ginnel/types.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/instant.h"
#include "node/common/snapshot.h"
#include "runtime/status/rate_history.h"

namespace ginnel {

struct TrafficRate {
  double rx = 0;  // bits per second
  double tx = 0;
};

class TrafficRates {
 public:
  static constexpr Nanoseconds kSampleInterval = 1s;

  // Drops peers that are not in `peers`.
  void sample(Instant now, const std::vector<node::PeerActivity>& peers);
  // Returns zero until the peer has two samples.
  TrafficRate rate_for(const PeerInfo& peer) const;
  const RateHistory& history() const { return history_; }

 private:
  // WireGuard clients have no Id and are keyed by name.
  using Key = std::pair<Id, std::string>;
  struct Entry {
    Instant sampled_at;
    std::uint64_t rx_bytes = 0;
    std::uint64_t tx_bytes = 0;
    TrafficRate rate{};
  };
  std::map<Key, Entry> entries_;
  RateHistory history_;
};

}  // namespace ginnel
