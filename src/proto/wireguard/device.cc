#include "proto/wireguard/device.h"

#include "base/assert.h"
#include "proto/wireguard/padding.h"

namespace ginnel::wireguard {

Device::Device(const Config& config, crypto::SessionSecret key, Rng rng, Instant now, Wall wall)
    : config_(config),
      local_(std::move(key)),
      rng_(std::move(rng)),
      wall_(wall),
      wall_set_at_(now),
      timestamps_(config.last_timestamp_sent),
      checker_(local_.public_key, config.cookie_lifetime, rng_.fork("cookie")),
      load_(config.handshakes_per_second_max),
      receivers_(rng_.fork("receiver index")) {}

void Device::set_wall(Instant now, Wall wall) {
  wall_ = wall;
  wall_set_at_ = now;
}

// --- peers

Peer* Device::find(PeerHandle handle) const {
  if (last_found_ && last_found_->handle == handle) return last_found_;
  const auto it = peers_.find(handle);
  return it == peers_.end() ? nullptr : last_found_ = it->second.get();
}

Peer* Device::find(const crypto::SessionPublic& key) const {
  const auto handle = find_peer(key);
  return handle ? find(*handle) : nullptr;
}

std::optional<PeerHandle> Device::find_peer(const crypto::SessionPublic& key) const {
  const auto it = handles_.find(key);
  return it == handles_.end() ? std::nullopt : std::optional(it->second);
}

Result<PeerHandle, PeerError> Device::add_peer(Instant now, const crypto::SessionPublic& key,
                                               PeerConfig config) {
  if (key == local_.public_key) return Fail(PeerError::kOwnKey);
  auto keys = RemoteKeys::make(local_, key, std::move(config.preshared));
  if (!keys) return Fail(PeerError::kWeakKey);
  return insert_peer(now, std::move(*keys), std::move(config));
}

Result<PeerHandle, PeerError> Device::insert_peer(Instant now, RemoteKeys keys, PeerConfig config) {
  if (!config.shares_key && handles_.contains(keys.public_key)) return Fail(PeerError::kExists);
  if (peers_.size() >= kPeersMax) return Fail(PeerError::kTooMany);
  if (config.is_provisional && provisional() >= kProvisionalMax) return Fail(PeerError::kTooMany);
  const PeerHandle handle(++last_handle_);
  handles_.emplace(keys.public_key, handle);
  Peer& peer =
      *peers_
           .emplace(handle, std::make_unique<Peer>(handle, std::move(keys), std::move(config),
                                                   config_.cookie_lifetime))
           .first->second;
  peer.new_handshake_jitter = jitter();
  peer.persistent_since = now;
  if (peer.is_provisional) {
    ++provisional_peers_;
    peer.timers.set(PeerTimer::kProvisional, now + config_.provisional_time);
  }
  schedule(peer);
  return handle;
}

void Device::unregister_key(const Peer& peer) {
  const auto it = handles_.find(peer.keys.public_key);
  if (it != handles_.end() && it->second == peer.handle) handles_.erase(it);
}

void Device::remove_peer(PeerHandle handle) {
  Peer* peer = find(handle);
  if (peer == nullptr) return;
  make_permanent(handle);
  stop_attempt(*peer);
  wipe_keys(*peer);
  deadlines_.stop(handle);
  unregister_key(*peer);
  last_found_ = nullptr;
  peers_.erase(handle);
}

// An outstanding initiation used the old key, so its response could not be decrypted.
void Device::restart_attempt(Peer& peer, Instant now) {
  if (!peer.attempt) return;
  stop_attempt(peer);
  start_attempt(peer, now);
  schedule(peer);
}

void Device::change_key(Instant now, crypto::SessionSecret key) {
  local_ = LocalKeys(std::move(key));
  checker_ = CookieChecker(local_.public_key, config_.cookie_lifetime, rng_.fork("cookie"));
  unknown_.expire(Instant{INT64_MAX});  // pending initiations target the old key
  for (auto& [handle, peer] : peers_) {
    auto keys = RemoteKeys::make(local_, peer->keys.public_key, peer->keys.preshared.clone());
    GINNEL_ASSERT(keys.has_value());  // validated when the peer was added
    peer->keys = *std::move(keys);
    restart_attempt(*peer, now);
  }
}

Result<void, PeerError> Device::change_peer_key(Instant now, PeerHandle handle,
                                                const crypto::SessionPublic& key) {
  Peer* peer = find(handle);
  if (peer == nullptr) return Fail(PeerError::kNoSuchToken);
  if (key == local_.public_key) return Fail(PeerError::kOwnKey);
  if (handles_.contains(key)) return Fail(PeerError::kExists);
  auto keys = RemoteKeys::make(local_, key, peer->keys.preshared.clone());
  if (!keys) return Fail(PeerError::kWeakKey);
  unregister_key(*peer);
  handles_.emplace(key, handle);
  peer->keys = *std::move(keys);
  // The key may belong to another node, so do not apply state from the old key to it.
  peer->key_confirmed = false;
  peer->last_accepted_timestamp = {};
  peer->cookies = CookieJar(key, config_.cookie_lifetime);
  restart_attempt(*peer, now);
  return {};
}

void Device::set_endpoint(Instant now, PeerHandle handle, PathId path, const Endpoint& endpoint) {
  Peer* peer = find(handle);
  if (peer == nullptr) return;
  const Route route{path, endpoint};
  if (peer->route == route) return;
  const bool is_first = !peer->route;
  peer->route = route;
  peer->reported.reset();
  flush_staged(*peer);
  if (is_first && peer->persistent_keepalive > 0ns && !peer->sending_pair(now)) {
    start_attempt(*peer, now);
  }
  // Retry a pending handshake at the new address as soon as possible.
  if (peer->attempt) {
    const auto& last = peer->last_handshake_sent;
    const Instant earliest = last ? *last + peer->handshake_spacing(config_) : now;
    const auto due = peer->timers.deadline(PeerTimer::kRetransmit);
    peer->timers.set(PeerTimer::kRetransmit, *earlier(due, std::max(now, earliest)));
    retransmit_if_due(*peer, now);
  }
  schedule(*peer);
}

void Device::set_rtt(PeerHandle handle, Nanoseconds rtt) {
  if (Peer* peer = find(handle)) peer->rtt = rtt;
}

void Device::set_persistent_keepalive(Instant now, PeerHandle handle, Nanoseconds interval) {
  Peer* peer = find(handle);
  if (peer == nullptr) return;
  peer->persistent_keepalive = interval;
  // A NAT mapping ages from the last packet sent, regardless of when the interval was set.
  if (!peer->sending_pair(now)) peer->persistent_since = now;
  if (interval > 0ns && peer->route && !peer->sending_pair(now)) start_attempt(*peer, now);
  schedule(*peer);
}

void Device::make_permanent(PeerHandle handle) {
  Peer* peer = find(handle);
  if (peer == nullptr || !peer->timers.is_set(PeerTimer::kProvisional)) return;
  peer->timers.stop(PeerTimer::kProvisional);
  --provisional_peers_;
}

void Device::start_handshake(Instant now, PeerHandle handle) {
  Peer* peer = find(handle);
  if (peer == nullptr) return;
  start_attempt(*peer, now);
  schedule(*peer);
}

void Device::expedite_handshake(Instant now, PeerHandle handle) {
  Peer* peer = find(handle);
  if (peer == nullptr || peer->timing != Timing::kGinnel || !peer->outstanding) return;
  retransmit_by(handle, std::max(now, peer->response_deadline()));
}

void Device::retransmit_by(PeerHandle handle, Instant deadline) {
  Peer* peer = find(handle);
  if (peer == nullptr || !peer->outstanding) return;
  if (deadline >= *peer->timers.deadline(PeerTimer::kRetransmit)) return;
  peer->timers.set(PeerTimer::kRetransmit, deadline);
  schedule(*peer);
}

void Device::set_retry_backoff(Instant now, Nanoseconds backoff) {
  if (std::exchange(retry_backoff_, backoff) <= backoff) return;
  for (const auto& [handle, peer] : peers_) {
    if (!peer->attempt || peer->timing != Timing::kGinnel) continue;
    peer->attempt->started = now;  // otherwise it may be abandoned instead of retried
    expedite_handshake(now, handle);
  }
}

KeyPair* Device::current_key_pair(PeerHandle handle) const {
  const Peer* peer = find(handle);
  return peer == nullptr ? nullptr : peer->pairs.current();
}

std::optional<Timestamp> Device::last_accepted_timestamp(PeerHandle handle) const {
  const Peer* peer = find(handle);
  return peer == nullptr ? std::nullopt : std::optional(peer->last_accepted_timestamp);
}

// --- key pairs

std::unique_ptr<KeyPair> Device::make_pair(const Peer& peer, const TransportKeys& keys, Instant now,
                                           KeyPair::Init init) {
  init.peer = peer.handle;
  init.created = now;
  init.reject_after_time = config_.reject_after_time;
  init.reject_after_messages = config_.reject_after_messages;
  init.activity = peer.activity;
  return std::make_unique<KeyPair>(keys, std::move(init));
}

void Device::publish_key_pair(const Peer& peer, KeyPair* pair) {
  receivers_.set(pair->local_index(), pair);
  emit(KeyPairAdded{peer.handle, pair});
}

void Device::retire(const Peer& peer, KeyPairs::Retired& retired) {
  for (auto& pair : retired) {
    receivers_.release(pair->local_index());
    emit(KeyPairRetired{peer.handle, std::move(pair)});
  }
}

// --- sending

Result<std::size_t, SealError> Device::seal(Instant now, PeerHandle handle, ConstBytes plaintext,
                                            Bytes out) {
  Peer* peer = find(handle);
  if (peer == nullptr) return Fail(SealError::kNoSuchPeer);
  const std::size_t padded = padded_size(plaintext.size(), config_.mtu_bytes);
  if (out.size() < padded + kDataOverheadBytes) return Fail(SealError::kTooLarge);
  KeyPair* pair = peer->sending_pair(now);
  const auto counter = pair != nullptr ? pair->reserve(1) : std::nullopt;
  if (!counter) {
    if (plaintext.size() > kStagedBytesMax) return Fail(SealError::kTooLarge);
    stage(*peer, plaintext);
    start_attempt(*peer, now);
    schedule(*peer);
    return Fail(SealError::kStaged);
  }
  const Bytes body = out.subspan(kDataHeaderBytes, padded);
  std::copy(plaintext.begin(), plaintext.end(), body.begin());
  std::ranges::fill(body.subspan(plaintext.size()), std::byte{0});
  const std::size_t size = pair->seal(Sender::kControl, *counter, body, out);
  using Packet = Activity::Packet;
  peer->activity->record_sent(now, plaintext.empty() ? Packet::kKeepalive : Packet::kData);
  maybe_rekey(*peer, now);
  schedule(*peer);
  return size;
}

void Device::stage(Peer& peer, ConstBytes plaintext) {
  if (peer.staged.size() >= kStagedMax) peer.staged.pop_front();
  peer.staged.push_back(to_vector(plaintext));
}

void Device::flush_staged(Peer& peer) {
  if (peer.is_flushing || peer.staged.empty() || !peer.route) return;
  peer.is_flushing = true;
  flushing_.push_back(peer.handle);
}

Device::Outgoing* Device::enqueue(const Route& to) {
  if (outgoing_.size() >= kTransmitQueueMax) return nullptr;
  outgoing_.push_back({to, 0, {}});
  return &outgoing_.back();
}

std::optional<Transmit> Device::poll_transmit(Instant now, Bytes out) {
  if (outgoing_.empty()) return transmit_staged(now, out);
  const Outgoing& front = outgoing_.front();
  if (front.size > out.size()) return std::nullopt;
  std::copy_n(front.bytes.begin(), front.size, out.begin());
  const Transmit transmit{
      .path = front.to.path, .to = front.to.endpoint, .source = {}, .size = front.size};
  outgoing_.pop_front();
  return transmit;
}

std::optional<Transmit> Device::transmit_staged(Instant now, Bytes out) {
  while (!flushing_.empty()) {
    Peer* peer = find(flushing_.front());
    if (peer == nullptr || peer->staged.empty() || !peer->sending_pair(now)) {
      flushing_.pop_front();
      if (peer != nullptr) peer->is_flushing = false;
      continue;
    }
    const ByteVector plaintext = std::move(peer->staged.front());
    peer->staged.pop_front();
    const auto size = seal(now, peer->handle, plaintext, out);
    if (size) {
      return Transmit{
          .path = peer->route->path, .to = peer->route->endpoint, .source = {}, .size = *size};
    }
    // Restaged because a data plane thread exhausted the pair's counters.
    if (size.error() == SealError::kStaged) continue;
    peer->staged.push_front(plaintext);  // `out` is too small
    return std::nullopt;
  }
  return std::nullopt;
}

// --- events

void Device::emit(Event event) {
  const bool may_be_dropped = std::holds_alternative<Authenticated>(event) ||
                              std::holds_alternative<UnknownInitiator>(event);
  if (may_be_dropped && events_.size() >= kEventQueueMax) return;
  events_.push_back(std::move(event));
}

std::optional<Device::Event> Device::poll_event() {
  if (events_.empty()) return std::nullopt;
  std::optional<Event> out(std::move(events_.front()));
  events_.pop_front();
  return out;
}

}  // namespace ginnel::wireguard
