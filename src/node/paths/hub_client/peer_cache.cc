#include "node/paths/hub_client/peer_cache.h"

#include "base/timers.h"
#include "base/token_bucket.h"
#include "node/core/route.h"
#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

// Each write waits for the disk.
constexpr TokenBucket kPeerCacheSaveLimit{8, 10s};

std::optional<Id> id_of(const StoredPeer& peer) {
  const auto certificate = records::parse_certificate(peer.chain);
  return certificate ? std::optional(certificate->id()) : std::nullopt;
}

// Returns the peer's external endpoint according to the hubs.
std::optional<Endpoint> advertised_endpoint(const Directory& directory, const Peer& peer) {
  for (const auto& [hub, entry] : peer.hubs) {
    const wire::NetworkInfo info = directory.network_info(peer, hub);
    if (!info.candidates.empty()) return info.candidates.front().endpoint;
  }
  return std::nullopt;
}

}  // namespace

// With stop_without_hubs, peers cannot be contacted while the hubs are down.
bool PeerCache::is_enabled() const { return !config_.hub && !config_.stop_without_hubs; }

void PeerCache::start(Instant now, ConstBytes stored) {
  if (!is_enabled()) return;
  peers_ = records::decode<std::vector<StoredPeer>>(stored).value_or(peers_);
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

void PeerCache::handle_session_changed(Instant now, const Session& session) {
  if (!is_enabled() || save_at_ || !session.id || session.id->is_hub() || !session.has_key_pair)
    return;
  save_at_ = std::max(now, kPeerCacheSaveLimit.next_allowed(save_bucket_));
}

void PeerCache::handle_timeout(Instant now) {
  if (refresh_at_ && *refresh_at_ <= now) {
    refresh_at_ = now + kRefreshInterval;
    prune();
    save();
  }
  if (save_at_ && *save_at_ <= now && kPeerCacheSaveLimit.try_consume(now, save_bucket_)) save();
  if (dial_at_ && *dial_at_ <= now) {
    dial_at_ = now + std::max(kRedialInterval, idle_.discovery_backoff());
    dial_all(now);
  }
}

std::optional<Instant> PeerCache::next_timeout() const {
  return earlier(save_at_, earlier(refresh_at_, dial_at_));
}

void PeerCache::save() {
  save_at_.reset();
  if (!is_enabled()) return;
  peers_ = select_peers();
  ByteVector bytes = records::encode(peers_);
  if (bytes != stored_) out_.store("peers", stored_ = std::move(bytes));
}

// Drops the peers that the hubs no longer know.
void PeerCache::prune() {
  std::erase_if(peers_, [&](const StoredPeer& peer) {
    const auto id = id_of(peer);
    return !id || !directory_.find(*id);
  });
}

// Earlier entries remain, because the directory is empty after a start without a hub.
std::vector<StoredPeer> PeerCache::select_peers() const {
  std::map<Id, const StoredPeer*> previous;
  std::vector<Id> order;
  for (const StoredPeer& peer : peers_) {
    if (const auto id = id_of(peer)) previous[order.emplace_back(*id)] = &peer;
  }
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->id && session->is_ready()) order.push_back(*session->id);
  }
  std::ranges::stable_sort(order, std::greater(), [&](const Id& id) {
    const Session* session = find(id);
    return std::pair(session && session->wanted, session ? session->last_used : std::nullopt);
  });

  std::vector<StoredPeer> out;
  std::set<Id> seen;
  std::size_t online = 0;
  const auto add = [&](const Id& id) {
    if (id.is_hub() || out.size() == kPeersMax || !seen.insert(id).second) return;
    const StoredPeer* old = previous.contains(id) ? previous[id] : nullptr;
    const Peer* peer = directory_.find(id);
    if (!peer && old) out.push_back(*old);
    if (!peer || peer->record.is_ephemeral) return;
    auto at = advertised_endpoint(directory_, *peer);
    online += at.has_value();
    // The hubs do not know LAN addresses.
    if (old && (!at || local_endpoints_.is_local(old->endpoint.address))) at = old->endpoint;
    if (const Session* session = find(id);
        session && session->is_ready() && session->uses_path(kSocket))
      at = session->route->endpoint;
    const bool is_relay =
        old && peer->hubs.empty() ? old->is_relay : directory_.relays().contains(id);
    if (at) out.push_back({peer->record.session_key, *at, peer->record.chain, is_relay});
  };
  for (const Id& id : directory_.relays()) {
    if (out.size() < kPeerRelaysMax) add(id);
  }
  std::ranges::for_each(order, add);
  // Each node takes its successors by Id, so that no peer is dialed by all.
  const std::map<Id, Peer>& peers = directory_.peers();
  auto next = peers.upper_bound(self_.id);
  for (std::size_t i = 0; i < peers.size() && online < kPeersMin; ++i, ++next) {
    if (next == peers.end()) next = peers.begin();
    add(next->first);
  }
  return out;
}

// A peer that has no session with the original cannot tell a clone from a restart.
bool PeerCache::may_dial() const {
  return is_enabled() && std::ranges::none_of(sessions_.hubs(), [](const auto& hub) {
           return hub.second->rejection() == wire::RejectCode::kDuplicateIdentity;
         });
}

void PeerCache::dial_all(Instant now) {
  if (!may_dial()) return;
  for (const StoredPeer& peer : peers_) {
    Session* session = open_session(now, peer.chain);
    if (!session || !session->id) continue;
    if (peer.is_relay) mutable_directory_.set_relay(*session->id, true);
    // A relay needs a direct path, and its candidates have vanished with the directory.
    const bool needs_path =
        peer.is_relay && !session->has_direct_path() && !session->uses_path(kTcp);
    if (!session->has_key_pair || needs_path) dial(now, *session, peer.endpoint);
  }
}

Session* PeerCache::open_session(Instant now, ConstBytes chain) {
  const auto record = admission_->admit(now, chain);
  if (!record || record->id == self_.id || record->id.is_hub()) return nullptr;
  if (!admission_->is_allowed(record->id)) return nullptr;
  const Peer* known = directory_.find(record->id);
  Session* session = find(record->id);
  if (session && session->key != record->session_key)
    session_control_->apply_key_rotation(now, *session, *record);
  if (!known || record->is_newer_than(known->record)) {
    mutable_directory_.set_record(*record);
    emit(PeerChanged{record->id});
  }
  return session ? session : session_control_->create_session(now, record->session_key);
}

void PeerCache::dial(Instant now, Session& session, const Endpoint& endpoint) {
  if (!session.id || session.is_backing_off() || !paths_.relays_to(*session.id).empty()) return;
  // A new agent adopts the endpoint if it responds, or a relay as soon as there is one.
  paths_.close(now, session);
  paths_.open(now, session);
  if (!PathManager::has_agent(session) || !PathManager::is_acceptable(session, endpoint)) return;
  session_control_->set_route(now, session, {kSocket, endpoint});
  device_.start_handshake(now, session.handle);
}

}  // namespace ginnel::node
