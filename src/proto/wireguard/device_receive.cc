// Device: the receive path.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "proto/wireguard/device.h"
#include "proto/wireguard/padding.h"

namespace ginnel::wireguard {

Result<Opened, Drop> Device::open(Instant now, PathId path, const Endpoint& from, Bytes datagram) {
  const auto type = message_type(datagram);
  if (!type) return Fail(type.error());
  const Arrival arrival{now, {path, from}};
  switch (*type) {
    case MessageType::kInitiation: return handle_initiation(arrival, datagram);
    case MessageType::kResponse: return handle_response(arrival, datagram);
    case MessageType::kCookieReply: return handle_cookie_reply(arrival, datagram);
    case MessageType::kData: return handle_data(arrival, datagram);
  }
  return Fail(Drop::kUnknownType);
}

// Section 5.3: allocate no state and do no Diffie-Hellman without a valid mac1 and, under load, a
// valid mac2.
std::optional<Drop> Device::check_macs(const Arrival& arrival, ConstBytes message,
                                       ReceiverIndex sender, bool require_cookie) {
  if (!checker_.verify_mac1(message)) return Drop::kWrongMac1;
  load_.record_handshake(arrival.now);
  if (!require_cookie && !load_.is_under_load(arrival.now)) return std::nullopt;
  if (!checker_.verify_mac2(arrival.now, arrival.from, message)) {
    if (Outgoing* reply = enqueue(arrival.from)) {
      reply->size =
          checker_.create_reply(arrival.now, arrival.from, message, sender).write(reply->bytes);
    }
    return Drop::kCookieRequired;
  }
  if (!limiter_.allow(arrival.now, arrival.from.endpoint.address)) return Drop::kRateLimited;
  return std::nullopt;
}

// --- 1: initiation

bool Device::is_replay(Instant now, const Timestamp& timestamp, const Timestamp& highest) const {
  if (timestamp > highest) return false;
  const Timestamp latest_plausible =
      Timestamp::from_wall(wall_at(now) + config_.timestamp_ahead_max);
  return highest <= latest_plausible || timestamp > latest_plausible;
}

// Returns true for an initiation from a new address while the peer is still active at its current
// one.
bool Device::should_quarantine(const Peer& peer, const Arrival& arrival) const {
  if (peer.pin_window == Nanoseconds{} || !peer.key_confirmed) return false;
  if (!peer.route || *peer.route == arrival.from) return false;
  if (peer.pin_path && *peer.pin_path != arrival.from.path) return false;
  const auto last_received = peer.activity->last_received();
  return last_received && arrival.now - *last_received < peer.pin_window &&
         peer.sending_pair(arrival.now);
}

Result<Opened, Drop> Device::handle_initiation(const Arrival& arrival, Bytes bytes) {
  const auto message = Initiation::parse(bytes);
  if (!message) return Fail(message.error());
  const bool demand_cookie = provisional() >= kProvisionalWithoutCookie;
  if (const auto reason = check_macs(arrival, bytes, message->sender, demand_cookie)) {
    return Fail(*reason);
  }
  auto result = consume_initiation(arrival, *message);
  if (!result && result.error() != Drop::kUnknownInitiator) load_.record_failure(arrival.now);
  return result;
}

Result<Opened, Drop> Device::consume_initiation(const Arrival& arrival, const Initiation& message) {
  auto opened = open_initiation(local_, message);
  if (!opened) return Fail(opened.error());
  if (opened->remote_static == local_.public_key) return Fail(Drop::kOwnKey);
  Peer* peer = find(opened->remote_static);
  if (peer == nullptr) return handle_unknown(arrival, std::move(*opened), message);

  const auto timestamp = open_timestamp(*opened, message, peer->keys.static_static);
  if (!timestamp) return Fail(timestamp.error());
  if (is_replay(arrival.now, *timestamp, peer->last_accepted_timestamp)) {
    return Fail(Drop::kReplayedTimestamp);
  }
  if (peer->initiation_accepted &&
      arrival.now - *peer->initiation_accepted < config_.initiation_interval_min) {
    return Fail(Drop::kFlood);
  }
  const auto pair = respond(*peer, arrival, *opened, *timestamp);
  if (!pair) return Fail(pair.error());
  // An attacker may have intercepted the initiation and forwarded it from another address. If we
  // have a route, wait for the first data packet before reporting a new source.
  if (!peer->route) report_source(*peer, arrival.from);
  return Opened{MessageType::kInitiation, peer->handle, nullptr, {}};
}

Result<KeyPair*, Drop> Device::respond(Peer& peer, const Arrival& arrival,
                                       const OpenedInitiation& opened, const Timestamp& timestamp) {
  Response response;
  const ReceiverIndex index = receivers_.allocate(peer.handle);
  const auto keys = create_response(opened, peer.keys.preshared,
                                    crypto::SessionSecret::generate(rng_), index, response);
  if (!keys) {
    receivers_.release(index);
    return Fail(keys.error());
  }
  peer.initiation_accepted = arrival.now;
  // Restart the timer. A node that enrolls and then starts performs two handshakes, and the first
  // session's expiry must not remove the second's keys.
  if (peer.timers.is_set(PeerTimer::kProvisional)) {
    peer.timers.set(PeerTimer::kProvisional, arrival.now + config_.provisional_time);
  }
  auto new_pair = make_pair(peer, *keys, arrival.now,
                            {.peer = {},
                             .local_index = index,
                             .remote_index = opened.sender,
                             .is_initiator = false,
                             .created = {},
                             .reject_after_time = {},
                             .reject_after_messages = {},
                             .activity = {}});
  KeyPair* pair = new_pair.get();
  const bool quarantine = should_quarantine(peer, arrival);
  if (quarantine) {
    reject_quarantined(peer.handle);
    peer.quarantined = std::make_unique<QuarantinedKeyPair>(
        QuarantinedKeyPair{std::move(new_pair), arrival.from, timestamp});
  } else {
    install_as_responder(peer, arrival.now, std::move(new_pair), timestamp);
  }
  publish_key_pair(peer, pair);

  // Section 5.4.3: respond to the initiation's source, not to the configured endpoint.
  if (Outgoing* out = enqueue(arrival.from)) {
    out->size = response.write(out->bytes);
    peer.cookies.add_macs(arrival.now, Bytes(out->bytes).first(out->size));
  }
  if (quarantine) return pair;
  peer.last_handshake_sent = arrival.now;
  peer.activity->record_sent(arrival.now, Activity::Packet::kKeepalive);
  schedule(peer);
  return pair;
}

void Device::install_as_responder(Peer& peer, Instant now, std::unique_ptr<KeyPair> pair,
                                  const Timestamp& timestamp) {
  KeyPairs::Retired retired;
  peer.pairs.add_as_responder(std::move(pair), retired);
  retire(peer, retired);
  peer.key_confirmed = true;
  // A quarantined key pair may be accepted after a newer handshake. Keep the newer timestamp, so
  // that the newer handshake cannot be replayed.
  if (!is_replay(now, timestamp, peer.last_accepted_timestamp))
    peer.last_accepted_timestamp = timestamp;
  peer.activity->record_received(now, Activity::Packet::kKeepalive);
  peer.timers.set(PeerTimer::kWipe, now + config_.wipe_after());
}

// Lets the caller accept or reject an unknown initiator, but only after the initiator has proved
// possession of its static key.
Result<Opened, Drop> Device::handle_unknown(const Arrival& arrival, OpenedInitiation opened,
                                            const Initiation& message) {
  const crypto::SessionPublic key = opened.remote_static;
  const bool is_pending = unknown_.find(key) != nullptr;
  if (!is_pending && provisional() >= kProvisionalMax) return Fail(Drop::kTooManyUnknown);
  auto keys = RemoteKeys::make(local_, key, {});
  if (!keys) return Fail(keys.error());
  const auto timestamp = open_timestamp(opened, message, keys->static_static);
  if (!timestamp) return Fail(timestamp.error());
  const bool is_new = unknown_.add({.token = {},
                                    .opened = std::move(opened),
                                    .static_static = std::move(keys->static_static),
                                    .timestamp = *timestamp,
                                    .from = arrival.from,
                                    .expires = arrival.now + config_.provisional_time});
  if (is_new) emit(UnknownInitiator{key, arrival.from, unknown_.find(key)->token});
  return Fail(Drop::kUnknownInitiator);
}

Result<PeerHandle, PeerError> Device::accept(Instant now, InitiatorToken token, PeerConfig config) {
  unknown_.expire(now);
  auto pending = unknown_.take(token);
  if (!pending) return Fail(PeerError::kNoSuchToken);
  if (is_replay(now, pending->timestamp, config.last_accepted_timestamp)) {
    return Fail(PeerError::kReplayed);
  }
  RemoteKeys keys{pending->opened.remote_static, std::move(pending->static_static),
                  std::move(config.preshared)};
  const auto handle = insert_peer(now, std::move(keys), std::move(config));
  if (!handle) return handle;
  Peer& peer = *find(*handle);
  peer.route = pending->from;
  if (!respond(peer, {now, pending->from}, pending->opened, pending->timestamp)) {
    remove_peer(*handle);
    return Fail(PeerError::kWeakKey);
  }
  return handle;
}

void Device::reject(InitiatorToken token) { (void)unknown_.take(token); }

// --- 2: response

Result<Opened, Drop> Device::handle_response(const Arrival& arrival, Bytes bytes) {
  const auto message = Response::parse(bytes);
  if (!message) return Fail(message.error());
  if (const auto reason = check_macs(arrival, bytes, message->sender, false)) return Fail(*reason);
  const auto entry = receivers_.find(message->receiver);
  Peer* peer = entry ? find(entry->peer) : nullptr;
  if (peer == nullptr || !peer->outstanding) return Fail(Drop::kUnknownReceiver);
  if (peer->outstanding->index != message->receiver) {
    handle_late_response(*peer, arrival.now, *message);
    return Fail(Drop::kUnknownReceiver);
  }
  const auto keys =
      consume_response(peer->outstanding->handshake, local_, peer->keys.preshared, *message);
  if (!keys) return Fail(keys.error());
  peer->outstanding.reset();  // the key pair inherits the index
  stop_attempt(*peer);

  KeyPairs::Retired retired;
  auto new_pair = make_pair(*peer, *keys, arrival.now,
                            {.peer = {},
                             .local_index = message->receiver,
                             .remote_index = message->sender,
                             .is_initiator = true,
                             .created = {},
                             .reject_after_time = {},
                             .reject_after_messages = {},
                             .activity = {}});
  KeyPair* pair = new_pair.get();
  peer->pairs.add_as_initiator(std::move(new_pair), retired);
  retire(*peer, retired);
  peer->key_confirmed = true;
  handles_.insert_or_assign(peer->keys.public_key, peer->handle);
  publish_key_pair(*peer, pair);
  emit(SessionEstablished{peer->handle, pair->local_index(), true});
  peer->activity->record_received(arrival.now, Activity::Packet::kKeepalive);
  peer->timers.set(PeerTimer::kWipe, arrival.now + config_.wipe_after());
  report_source(*peer, arrival.from);
  // Section 5.4.4: the responder may not send before it has received a packet from us with the new
  // keys.
  if (peer->staged.empty()) send_keepalive(*peer, arrival.now);
  flush_staged(*peer);
  schedule(*peer);
  return Opened{MessageType::kResponse, peer->handle, nullptr, {}};
}

// Postpones the next retry until the latest initiation can have been answered.
void Device::handle_late_response(Peer& peer, Instant now, const Response& message) {
  HandshakeAttempt& attempt = *peer.attempt;
  const auto old =
      std::ranges::find(attempt.superseded, message.receiver, &PendingInitiation::index);
  if (old == attempt.superseded.end() ||
      !consume_response(old->handshake, local_, peer.keys.preshared, message))
    return;
  const Nanoseconds sample = now - old->sent_at;
  const Nanoseconds spacing = peer.outstanding->sent_at - old->sent_at;
  receivers_.release(old->index);
  attempt.superseded.erase(old);
  // Only retransmit_by() retries this early with a standard peer. If both initiations waited for a
  // phone's radio to wake up, the phone has dropped the second as a flood. Otherwise its response
  // is one spacing behind this one, so there is no reason to wait much longer.
  if (peer.timing == Timing::kStandard) return retransmit_by(peer.handle, now + spacing * 5 / 4);
  // A single late response may only have waited out a pause.
  const auto previous = std::exchange(attempt.last_rtt_sample, sample);
  if (!previous) return;
  attempt.retry_delay_min = std::min(std::min(*previous, sample) * 5 / 4, config_.rekey_timeout);
  peer.timers.set(PeerTimer::kRetransmit,
                  std::max(*peer.timers.deadline(PeerTimer::kRetransmit),
                           peer.outstanding->sent_at + attempt.retry_delay_min));
  schedule(peer);
}

// --- 3: cookie reply

Result<Opened, Drop> Device::handle_cookie_reply(const Arrival& arrival, Bytes bytes) {
  const auto message = CookieReply::parse(bytes);
  if (!message) return Fail(message.error());
  const auto entry = receivers_.find(message->receiver);
  Peer* peer = entry ? find(entry->peer) : nullptr;
  if (peer == nullptr) return Fail(Drop::kUnknownReceiver);
  const auto cookie = peer->cookies.consume_reply(arrival.now, *message);
  if (!cookie) return Fail(cookie.error());
  return Opened{MessageType::kCookieReply, peer->handle, nullptr, {}};
}

// --- 4: data

Result<Opened, Drop> Device::handle_data(const Arrival& arrival, Bytes bytes) {
  const auto header = DataHeader::parse(bytes);
  if (!header) return Fail(header.error());
  const auto entry = receivers_.find(header->receiver);
  if (!entry || entry->key_pair == nullptr) return Fail(Drop::kUnknownReceiver);
  Peer& peer = *find(entry->peer);
  KeyPair* pair = entry->key_pair;
  const auto plaintext = pair->open(arrival.now, bytes);
  if (!plaintext) return Fail(plaintext.error());
  if (peer.quarantined && peer.quarantined->pair.get() == pair) {
    return Opened{MessageType::kData, peer.handle, pair, *plaintext, true};
  }
  using Packet = Activity::Packet;
  peer.activity->record_received(arrival.now,
                                 plaintext->empty() ? Packet::kKeepalive : Packet::kData);
  if (pair == peer.pairs.next()) confirm(peer);
  report_source(peer, arrival.from);
  maybe_rekey(peer, arrival.now);
  schedule(peer);
  return Opened{MessageType::kData, peer.handle, pair, *plaintext};
}

void Device::handle_receive_report(Instant now, ReceiverIndex index, const ReceiveReport& report) {
  const auto entry = receivers_.find(index);
  if (!entry || entry->key_pair == nullptr) return;  // already retired
  Peer& peer = *find(entry->peer);
  if (peer.quarantined && peer.quarantined->pair.get() == entry->key_pair) return;
  if (report.confirmed && entry->key_pair == peer.pairs.next()) confirm(peer);
  if (report.from) report_source(peer, *report.from);
  maybe_rekey(peer, now);
  schedule(peer);
}

void Device::confirm(Peer& peer) {
  peer.pairs.confirm_next();
  stop_attempt(peer);
  emit(SessionEstablished{peer.handle, peer.pairs.current()->local_index(), false});
  flush_staged(peer);
}

// The caller decides on roaming, since it may know better paths. Notify it once per new source.
void Device::report_source(Peer& peer, const Route& from) {
  if (peer.route == from) {
    peer.reported.reset();
    return;
  }
  if (peer.reported == from) return;
  peer.reported = from;
  emit(Authenticated{peer.handle, from});
}

// --- quarantined key pairs

void Device::pin_endpoint(PeerHandle handle, Nanoseconds active_window,
                          std::optional<PathId> path) {
  Peer* peer = find(handle);
  if (!peer) return;
  peer->pin_window = active_window;
  peer->pin_path = path;
}

bool Device::is_quarantined(ReceiverIndex index) const {
  const auto entry = receivers_.find(index);
  const Peer* peer = entry ? find(entry->peer) : nullptr;
  return peer && peer->quarantined && peer->quarantined->pair->local_index() == index;
}

bool Device::accept_quarantined(Instant now, PeerHandle handle, bool is_new_incarnation) {
  Peer* peer = find(handle);
  if (!peer || !peer->quarantined) return false;
  QuarantinedKeyPair quarantined = std::move(*std::exchange(peer->quarantined, nullptr));
  if (is_new_incarnation) wipe_keys(*peer);
  install_as_responder(*peer, now, std::move(quarantined.pair), quarantined.timestamp);
  confirm(*peer);
  report_source(*peer, quarantined.from);
  maybe_rekey(*peer, now);
  schedule(*peer);
  return true;
}

void Device::reject_quarantined(PeerHandle handle) {
  Peer* peer = find(handle);
  if (!peer || !peer->quarantined) return;
  KeyPairs::Retired retired;
  retired.push_back(std::move(std::exchange(peer->quarantined, nullptr)->pair));
  retire(*peer, retired);
}

std::size_t Device::seal_quarantined(PeerHandle handle, ConstBytes plaintext, Bytes out) {
  const Peer* peer = find(handle);
  if (!peer || !peer->quarantined) return 0;
  KeyPair& pair = *peer->quarantined->pair;
  const std::size_t padded = padded_size(plaintext.size(), config_.mtu_bytes);
  const auto counter = pair.reserve(1);
  if (!counter || out.size() < padded + kDataOverheadBytes) return 0;
  const Bytes body = out.subspan(kDataHeaderBytes, padded);
  std::ranges::fill(body, std::byte{0});
  std::ranges::copy(plaintext, body.begin());
  return pair.seal(Sender::kControl, *counter, body, out);
}

}  // namespace ginnel::wireguard
