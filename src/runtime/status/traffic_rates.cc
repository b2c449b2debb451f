#include "runtime/status/traffic_rates.h"

namespace ginnel {
namespace {

// A decreasing counter was reset by a new session.
double bits_per_second(std::uint64_t before, std::uint64_t after, Nanoseconds elapsed) {
  if (after < before || elapsed <= 0s) return 0;
  return static_cast<double>(after - before) * 8 / std::chrono::duration<double>(elapsed).count();
}

}  // namespace

void TrafficRates::sample(Instant now, const std::vector<node::PeerActivity>& peers) {
  for (const node::PeerActivity& peer : peers) {
    const auto [it, is_new] = entries_.try_emplace({peer.id, peer.name});
    Entry& state = it->second;
    if (!is_new) {
      state.rate = {.rx = bits_per_second(state.rx_bytes, peer.rx_bytes, now - state.sampled_at),
                    .tx = bits_per_second(state.tx_bytes, peer.tx_bytes, now - state.sampled_at)};
      history_.add(now, it->first, state.rate.rx, state.rate.tx);
    }
    state.sampled_at = now;
    state.rx_bytes = peer.rx_bytes;
    state.tx_bytes = peer.tx_bytes;
  }
  history_.expire(now);
  std::erase_if(entries_, [now](const auto& entry) { return entry.second.sampled_at != now; });
}

TrafficRate TrafficRates::rate_for(const PeerInfo& peer) const {
  const auto it = entries_.find({peer.id, peer.id.is_nil() ? peer.name : std::string()});
  return it == entries_.end() ? TrafficRate{} : it->second.rate;
}

}  // namespace ginnel
