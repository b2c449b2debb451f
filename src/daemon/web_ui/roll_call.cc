#include "daemon/web_ui/roll_call.h"

#include <algorithm>

#include "daemon/web_ui/feed.h"

namespace ginnel::page {

void RollCall::choose(Instant now, std::vector<PeerInfo> peers) {
  chosen_ = now;
  std::erase_if(peers, [](const PeerInfo& peer) {
    return peer.id.is_nil() || peer.state != PeerState::kOnline;
  });
  if (peers.size() > kPeersMax) {
    std::erase_if(peers, [this](const PeerInfo& peer) {
      return peer.path.kind == PathKind::kNone && !called_.contains(peer.id);
    });
    std::ranges::sort(peers, std::ranges::greater{}, [](const PeerInfo& peer) {
      return std::pair(peer.id.is_hub(), peer.rx_bytes + peer.tx_bytes);
    });
    peers.resize(std::min(peers.size(), kPeersMax));
  }
  const auto before = std::exchange(called_, {});
  for (const PeerInfo& peer : peers) {
    called_[peer.id] = before.contains(peer.id) ? before.at(peer.id) : Called{peer.rx_bytes};
  }
}

RollCall::Round RollCall::round(const std::function<std::optional<PeerInfo>(const Id&)>& look_up) {
  Round out;
  for (auto& [id, called] : called_) {
    const auto peer = look_up(id);
    if (!peer) continue;
    if (std::exchange(called.rx_bytes, peer->rx_bytes) < peer->rx_bytes) {
      called.pings_left = kPingsMissed + peer->path.rtt.value_or(0s) / Feed::kTick;
    }
    if (--called.pings_left < 0) out.silent.push_back(id);
    if (peer->state == PeerState::kOnline) out.to_ping.push_back(id);
  }
  return out;
}

}  // namespace ginnel::page
