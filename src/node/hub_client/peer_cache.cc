#include "node/hub_client/peer_cache.h"

#include "base/timers.h"
#include "node/common/route.h"

namespace ginnel::node {
namespace {

// Returns the peer's external endpoint according to the peer tables.
std::optional<Endpoint> advertised_endpoint(const Directory& directory, const Peer& peer) {
  for (const auto& [hub, entry] : peer.hubs) {
    const wire::NetworkInfo info = directory.network_info(peer, hub);
    if (entry.online && !info.candidates.empty()) return info.candidates.front().endpoint;
  }
  return std::nullopt;
}

}  // namespace

// With stop_without_hubs, peers cannot be contacted while the hubs are down.
bool PeerCache::is_enabled() const { return !config_.hub && !config_.stop_without_hubs; }

void PeerCache::start(Instant now, ConstBytes stored) {
  if (!is_enabled()) return;
  peers_ = parse_stored_peers(stored);
  stored_ = to_vector(stored);
  dial_at_ = now + kHubGracePeriod;
}

void PeerCache::handle_hubs_changed(Instant now, bool has_online_hub) {
  if (!is_enabled()) return;
  if (has_online_hub) {
    if (!refresh_at_) refresh_at_ = now + kFirstRefreshDelay;
    dial_at_.reset();
  } else {
    refresh_at_.reset();
    if (!dial_at_) dial_at_ = now + kHubGracePeriod;
  }
}

void PeerCache::handle_timeout(Instant now) {
  if (refresh_at_ && *refresh_at_ <= now) {
    refresh_at_ = now + kRefreshInterval;
    peers_ = select_peers();
    ByteVector bytes = write_stored_peers(peers_);
    if (bytes != stored_) out_.store("peers", stored_ = std::move(bytes));
  }
  if (dial_at_ && *dial_at_ <= now) {
    dial_at_ = now + std::max(kRedialInterval, idle_.discovery_backoff());
    dial_all(now);
  }
}

std::optional<Instant> PeerCache::next_timeout() const { return earlier(refresh_at_, dial_at_); }

// Prefers directly connected peers, whose endpoints are known to work.
std::vector<StoredPeer> PeerCache::select_peers() const {
  std::vector<StoredPeer> out, others;
  for (const auto& [id, peer] : directory_.peers()) {
    if (id.is_hub() || peer.record.is_ephemeral || out.size() >= kPeersMax) continue;
    const Session* session = find(id);
    const bool is_direct =
        session && session->has_key_pair && session->route && session->route->path == kSocket;
    auto& list = is_direct ? out : others;
    if (list.size() >= kPeersMax) continue;
    const auto at =
        is_direct ? std::optional(session->route->endpoint) : advertised_endpoint(directory_, peer);
    if (at) list.push_back({peer.record.session_key, *at, peer.record.chain});
  }
  for (StoredPeer& peer : others) {
    if (out.size() < kPeersMax) out.push_back(std::move(peer));
  }
  return out;
}

void PeerCache::dial_all(Instant now) {
  // Peers cannot tell a clone from a restart, so a clone would take over the original's sessions.
  for (const auto& [handle, hub] : sessions_.hubs()) {
    if (hub->rejection() == wire::RejectCode::kDuplicateIdentity) return;
  }
  for (const StoredPeer& peer : peers_) dial(now, peer);
}

void PeerCache::dial(Instant now, const StoredPeer& peer) {
  const auto record = admission_->admit(now, peer.chain);
  if (!record || !admission_->is_allowed(record->id)) return;
  if (!directory_.find(record->id)) mutable_directory_.set_record(*record);
  Session* session = find(record->id);
  if (!session) session = session_control_->create_session(now, record->session_key);
  if (!session || session->has_key_pair) return;
  session_control_->set_route(now, *session, {kSocket, peer.endpoint});
  device_.start_handshake(now, session->handle);
}

}  // namespace ginnel::node
