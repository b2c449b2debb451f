// Device: handshake retries, keepalives, rekeying and key erasure (WireGuard paper, sections 6.2 to
// 6.5).
#include "base/assert.h"
#include "proto/wireguard/device.h"

namespace ginnel::wireguard {

// --- attempts

void Device::start_attempt(Peer& peer, Instant now) {
  if (peer.attempt) return;
  peer.attempt = std::make_unique<HandshakeAttempt>();
  // Section 6.1: at most one initiation per REKEY_TIMEOUT. A response that we sent counts, too: its
  // session may be about to be confirmed.
  const auto& last = peer.last_handshake_sent;
  const Instant earliest = last ? *last + peer.handshake_spacing(config_) : now;
  if (now >= earliest) return send_initiation(peer, now);
  peer.timers.set(PeerTimer::kRetransmit, earliest);
}

void Device::send_initiation(Peer& peer, Instant now) {
  HandshakeAttempt& attempt = *peer.attempt;
  if (!attempt.has_started) {
    attempt.has_started = true;
    attempt.started = now;
  }
  if (!peer.route) {  // set_endpoint() triggers a retry
    peer.timers.set(PeerTimer::kRetransmit, now + config_.rekey_timeout);
    return;
  }
  supersede_initiation(peer, now);
  const ReceiverIndex index = receivers_.allocate(peer.handle);
  Initiation message;
  auto handshake = create_initiation(local_, peer.keys, crypto::SessionSecret::generate(rng_),
                                     index, timestamps_.next(wall_at(now)), message);
  GINNEL_ASSERT(handshake.has_value());  // weak keys are rejected in add_peer()
  peer.outstanding =
      std::make_unique<PendingInitiation>(PendingInitiation{*std::move(handshake), index, now});
  if (Outgoing* out = enqueue(*peer.route)) {
    out->size = message.write(out->bytes);
    peer.cookies.add_macs(now, Bytes(out->bytes).first(out->size));
  }
  ++attempt.sent;
  peer.last_handshake_sent = now;
  peer.activity->record_sent(now, Activity::Packet::kKeepalive);
  Instant next = peer.next_initiation(config_, jitter());
  const bool is_responsive =
      peer.sending_pair(now) && peer.activity->last_received() > attempt.started;
  if (peer.timing == Timing::kGinnel && attempt.sent >= 3 && !is_responsive)
    next = std::max(next, now + retry_backoff_);
  peer.timers.set(PeerTimer::kRetransmit, next);
}

void Device::supersede_initiation(Peer& peer, Instant now) {
  auto& superseded = peer.attempt->superseded;
  if (peer.outstanding) superseded.push_back(std::move(*peer.outstanding));
  peer.outstanding.reset();
  while (!superseded.empty() && now - superseded.front().sent_at >= config_.rekey_timeout) {
    receivers_.release(superseded.front().index);
    superseded.pop_front();
  }
}

void Device::retransmit_if_due(Peer& peer, Instant now) {
  if (!peer.timers.take_expired(PeerTimer::kRetransmit, now)) return;
  const HandshakeAttempt& attempt = *peer.attempt;
  const bool timed_out = attempt.has_started && now - attempt.started >= config_.rekey_attempt_time;
  if (timed_out) {
    abandon_attempt(peer, now);
  } else {
    send_initiation(peer, now);
  }
}

void Device::abandon_attempt(Peer& peer, Instant now) {
  stop_attempt(peer);
  peer.staged.clear();
  peer.last_failure = now;
  if (!peer.timers.is_set(PeerTimer::kWipe) && peer.pairs.current() != nullptr) {
    peer.timers.set(PeerTimer::kWipe, now + config_.wipe_after());
  }
  emit(HandshakeFailed{peer.handle});
}

void Device::stop_attempt(Peer& peer) {
  if (peer.attempt) {
    for (const PendingInitiation& old : peer.attempt->superseded) receivers_.release(old.index);
  }
  peer.attempt.reset();
  peer.timers.stop(PeerTimer::kRetransmit);
  if (peer.outstanding) receivers_.release(peer.outstanding->index);
  peer.outstanding.reset();
}

// --- keepalives and rekeying

void Device::send_keepalive(Peer& peer, Instant now) {
  KeyPair* pair = peer.sending_pair(now);
  const auto counter = pair != nullptr ? pair->reserve(1) : std::nullopt;
  if (!counter) return start_attempt(peer, now);
  if (!peer.route) return;
  Outgoing* out = enqueue(*peer.route);
  if (out == nullptr) return;
  out->size = pair->seal(Sender::kControl, *counter, {}, out->bytes);
  peer.activity->record_sent(now, Activity::Packet::kKeepalive);
  maybe_rekey(peer, now);
}

// Section 6.2: only the initiator rekeys by age, to avoid simultaneous handshakes.
void Device::maybe_rekey(Peer& peer, Instant now) {
  const KeyPair* pair = peer.pairs.current();
  if (pair == nullptr || peer.attempt) return;
  const auto happened_after = [&peer](std::optional<Instant> at, Instant age) {
    return at && *at >= age && (!peer.last_failure || *at > *peer.last_failure);
  };
  const auto sent = peer.activity->last_sent();
  if (pair->messages_sent() > config_.rekey_after_messages &&
      happened_after(sent, pair->created())) {
    return start_attempt(peer, now);
  }
  if (!pair->is_initiator()) return;
  if (happened_after(sent, pair->created() + config_.rekey_after_time))
    return start_attempt(peer, now);
  if (peer.last_minute_tried == pair->local_index()) return;
  if (happened_after(peer.activity->last_received(), pair->created() + config_.last_minute_age())) {
    peer.last_minute_tried = pair->local_index();
    start_attempt(peer, now);
  }
}

void Device::wipe_keys(Peer& peer) {
  reject_quarantined(peer.handle);
  KeyPairs::Retired retired;
  peer.pairs.clear(retired);
  retire(peer, retired);
}

void Device::retire_old_keys(Peer& peer, Instant now) {
  KeyPairs::Retired retired;
  peer.pairs.retire_old(now, retired);
  retire(peer, retired);
}

// --- timers

void Device::handle_timeout(Instant now) {
  unknown_.expire(now);
  // An initiation is expensive. The other peers stay due, so the caller can read its socket first.
  constexpr std::size_t kMessagesPerTimeoutMax = 32;
  for (const std::size_t before = outgoing_.size();
       outgoing_.size() < before + kMessagesPerTimeoutMax;) {
    const auto handle = deadlines_.take_expired(now);
    if (!handle) return;
    Peer& peer = *find(*handle);
    run_timers(peer, now);
    if (find(*handle) != nullptr) schedule(peer);
  }
}

void Device::handle_activity(Instant now, PeerHandle handle) {
  Peer* peer = find(handle);
  if (peer == nullptr) return;
  retire_old_keys(*peer, now);
  maybe_rekey(*peer, now);
  schedule(*peer);
}

void Device::run_timers(Peer& peer, Instant now) {
  if (peer.timers.take_expired(PeerTimer::kProvisional, now)) {
    --provisional_peers_;
    const PeerHandle handle = peer.handle;
    remove_peer(handle);
    return emit(ProvisionalExpired{handle});
  }
  if (peer.timers.take_expired(PeerTimer::kWipe, now)) wipe_keys(peer);
  retire_old_keys(peer, now);
  retransmit_if_due(peer, now);
  run_activity_timers(peer, now);
  maybe_rekey(peer, now);
}

void Device::run_activity_timers(Peer& peer, Instant now) {
  const auto is_due = [now](std::optional<Instant> at) { return at && *at <= now; };
  // Section 6.5: no reply to our data, so start a new handshake.
  if (is_due(new_handshake_deadline(peer))) {
    peer.activity->clear_data_sent();
    peer.new_handshake_jitter = jitter();
    start_attempt(peer, now);
  }
  // Section 6.5: passive keepalive.
  if (is_due(passive_deadline(peer))) {
    peer.activity->clear_data_received();
    const bool needs_another = peer.activity->take_more_data();
    send_keepalive(peer, now);
    if (needs_another) peer.activity->expect_keepalive(now);
  }
  if (is_due(persistent_deadline(peer))) {
    peer.persistent_since = now;
    send_keepalive(peer, now);
  }
}

std::optional<Instant> Device::new_handshake_deadline(const Peer& peer) const {
  const auto since = peer.activity->data_sent_since();
  if (!since) return std::nullopt;
  return *since + config_.new_handshake_timeout() + peer.new_handshake_jitter;
}

std::optional<Instant> Device::passive_deadline(const Peer& peer) const {
  const auto since = peer.activity->data_received_since();
  return since ? std::optional(*since + config_.keepalive_timeout) : std::nullopt;
}

std::optional<Instant> Device::persistent_deadline(const Peer& peer) const {
  if (peer.persistent_keepalive <= 0ns || !peer.route) return std::nullopt;
  Instant since = peer.persistent_since;
  // Deviation: only outbound packets are certain to refresh a NAT mapping (RFC 4787 REQ-6).
  const auto received =
      peer.timing == Timing::kGinnel ? std::nullopt : peer.activity->last_received();
  for (const auto at : {peer.activity->last_sent(), received}) {
    if (at && *at > since) since = *at;
  }
  return since + peer.persistent_keepalive;
}

std::optional<Instant> Device::next_deadline(const Peer& peer) const {
  std::optional<Instant> out = peer.timers.next();
  out = earlier(out, new_handshake_deadline(peer));
  out = earlier(out, passive_deadline(peer));
  out = earlier(out, persistent_deadline(peer));
  return out;
}

void Device::schedule(const Peer& peer) {
  const auto deadline = next_deadline(peer);
  if (!deadline) return;
  const auto queued = deadlines_.deadline(peer.handle);
  if (!queued || *deadline < *queued) deadlines_.set(peer.handle, *deadline);
}

std::optional<Instant> Device::next_timeout() const {
  return earlier(deadlines_.next(), unknown_.next_expiry());
}

}  // namespace ginnel::wireguard
