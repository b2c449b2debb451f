#include "daemon/traffic_rates.h"

namespace ginnel::runtime {
namespace {

// A counter that went back was started again by a new session.
double bits_per_second(std::uint64_t before, std::uint64_t after, Nanoseconds span) {
  if (after < before || span <= 0s) return 0;
  return static_cast<double>(after - before) * 8 / std::chrono::duration<double>(span).count();
}

}  // namespace

void TrafficRates::sample(Instant now, const std::vector<node::PeerPulse>& peers) {
  for (const node::PeerPulse& peer : peers) {
    const auto [it, is_new] = rows_.try_emplace({peer.id, peer.name});
    Row& row = it->second;
    if (!is_new) {
      row.rate = {.rx = bits_per_second(row.rx_bytes, peer.rx_bytes, now - row.at),
                  .tx = bits_per_second(row.tx_bytes, peer.tx_bytes, now - row.at)};
      history_.add(now, it->first, row.rate.rx, row.rate.tx);
    }
    row.at = now;
    row.rx_bytes = peer.rx_bytes;
    row.tx_bytes = peer.tx_bytes;
  }
  history_.forget_old(now);
  std::erase_if(rows_, [now](const auto& entry) { return entry.second.at != now; });
}

TrafficRate TrafficRates::of(const PeerInfo& peer) const {
  const auto it = rows_.find({peer.id, peer.id.is_nil() ? peer.name : std::string()});
  return it == rows_.end() ? TrafficRate{} : it->second.rate;
}

}  // namespace ginnel::runtime
