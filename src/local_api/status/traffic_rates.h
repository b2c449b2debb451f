// Per-peer throughput for `ginnel status`, computed from the last two samples of the byte counters.
// Call sample() every kSampleInterval.
#pragma once
#include <ginnel/types.h>

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/instant.h"
#include "local_api/status/rate_history.h"
#include "node/core/directory.h"
#include "node/core/snapshot.h"

namespace ginnel {

struct TrafficRate {
  double rx = 0;  // bits per second
  double tx = 0;
};

class TrafficRates {
 public:
  static constexpr Nanoseconds kSampleInterval = 1s;
  // With more peers than this, the idle ones take turns, so new traffic is noticed later.
  static constexpr std::size_t kIdleSamplesMax = 512;

  // Returns the peers for the next sample: the busy ones, and the next idle ones. After each round,
  // drops the peers that were not sampled in it.
  std::set<Id> select_peers(Instant now, const node::Directory& directory);
  void sample(Instant now, const std::vector<node::PeerActivity>& peers);
  // Returns zero until the peer has two samples.
  TrafficRate rate_for(const PeerInfo& peer) const;
  // The peers that had more than background traffic in the last sample.
  const std::set<Id>& busy_peers() const { return busy_; }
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
  std::set<Id> busy_;
  std::optional<Id> next_idle_;  // unset between rounds
  Instant round_started_;
  RateHistory history_;
};

}  // namespace ginnel
