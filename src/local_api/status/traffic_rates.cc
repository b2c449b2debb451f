#include "local_api/status/traffic_rates.h"

namespace ginnel {
namespace {

// A decreasing counter was reset by a new session.
double bits_per_second(std::uint64_t before, std::uint64_t after, Nanoseconds elapsed) {
  if (after < before || elapsed <= 0s) return 0;
  return static_cast<double>(after - before) * 8 / std::chrono::duration<double>(elapsed).count();
}

}  // namespace

std::set<Id> TrafficRates::select_peers(Instant now, const node::Directory& directory) {
  if (!next_idle_) {
    std::erase_if(entries_,
                  [&](const auto& entry) { return entry.second.sampled_at < round_started_; });
    round_started_ = now;
  }
  std::set<Id> out = busy_;
  const auto& peers = directory.peers();
  auto next = next_idle_ ? peers.lower_bound(*next_idle_) : peers.begin();
  for (; next != peers.end() && out.size() < busy_.size() + kIdleSamplesMax; ++next)
    out.insert(next->first);
  next_idle_ = next == peers.end() ? std::nullopt : std::optional(next->first);
  return out;
}

void TrafficRates::sample(Instant now, const std::vector<node::PeerActivity>& peers) {
  busy_.clear();
  for (const node::PeerActivity& peer : peers) {
    const auto [it, is_new] = entries_.try_emplace({peer.id, peer.name});
    Entry& state = it->second;
    if (!is_new) {
      state.rate = {.rx = bits_per_second(state.rx_bytes, peer.rx_bytes, now - state.sampled_at),
                    .tx = bits_per_second(state.tx_bytes, peer.tx_bytes, now - state.sampled_at)};
      history_.add(now, it->first, state.rate.rx, state.rate.tx);
      const bool is_busy = state.rate.rx + state.rate.tx >= RateHistory::kIdleRate;
      if (is_busy && !peer.id.is_nil()) busy_.insert(peer.id);
    }
    state.sampled_at = now;
    state.rx_bytes = peer.rx_bytes;
    state.tx_bytes = peer.tx_bytes;
  }
  history_.expire(now);
}

TrafficRate TrafficRates::rate_for(const PeerInfo& peer) const {
  const auto it = entries_.find({peer.id, peer.id.is_nil() ? peer.name : std::string()});
  return it == entries_.end() ? TrafficRate{} : it->second.rate;
}

}  // namespace ginnel
