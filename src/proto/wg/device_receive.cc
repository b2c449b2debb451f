// Handles arriving packets: the four messages, in the order of the list in device.h.
#include "base/assert.h"
#include "proto/wg/device.h"
#include "proto/wg/padding.h"

namespace ginnel::wg {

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

// Section 5.3: a sender that does not know our key gets no state and no Diffie-Hellman; under load,
// neither does one that has not proved that it owns its address.
std::optional<Drop> Device::refuse_unproven(const Arrival& arrival, ConstBytes message,
                                            ReceiverIndex sender, bool demand_cookie) {
  if (!checker_.mac1_is_right(message)) return Drop::kWrongMac1;
  load_.note(arrival.now);
  if (!demand_cookie && !load_.is_under_load(arrival.now)) return std::nullopt;
  if (!checker_.mac2_is_right(arrival.now, arrival.from, message)) {
    if (Outgoing* reply = enqueue(arrival.from)) {
      reply->size =
          checker_.create_reply(arrival.now, arrival.from, message, sender).write(reply->bytes);
    }
    return Drop::kCookieDemanded;
  }
  if (!limiter_.allow(arrival.now, arrival.from.endpoint.address)) return Drop::kRateLimited;
  return std::nullopt;
}

// --- 1: initiation

bool Device::is_replay(Instant now, const Timestamp& stamp, const Timestamp& greatest) const {
  if (stamp > greatest) return false;
  const Timestamp latest = Timestamp::of(wall_at(now) + config_.stamp_ahead_max);
  return greatest <= latest || stamp > latest;
}

// True if somebody calls with the peer's key from elsewhere, while the peer is heard at its old
// address.
bool Device::is_elsewhere(const Peer& peer, const Arrival& arrival) const {
  if (peer.place_kept == Nanoseconds{} || !peer.has_shown_key) return false;
  if (!peer.route || *peer.route == arrival.from) return false;
  const auto heard = peer.activity->received();
  return heard && arrival.now - *heard < peer.place_kept && peer.sending_pair(arrival.now);
}

Result<Opened, Drop> Device::handle_initiation(const Arrival& arrival, Bytes bytes) {
  const auto message = Initiation::parse(bytes);
  if (!message) return Fail(message.error());
  const bool demand_cookie = provisional() >= kProvisionalWithoutCookie;
  if (const auto why = refuse_unproven(arrival, bytes, message->sender, demand_cookie)) {
    return Fail(*why);
  }
  auto opened = open_initiation(local_, *message);
  if (!opened) return Fail(opened.error());
  if (opened->remote_static == local_.public_key) return Fail(Drop::kOwnKey);
  Peer* peer = find(opened->remote_static);
  if (peer == nullptr) return handle_unknown(arrival, std::move(*opened), *message);

  const auto timestamp = open_timestamp(*opened, *message, peer->keys.static_static);
  if (!timestamp) return Fail(timestamp.error());
  if (is_replay(arrival.now, *timestamp, peer->greatest_accepted)) {
    return Fail(Drop::kReplayedTimestamp);
  }
  if (peer->initiation_accepted &&
      arrival.now - *peer->initiation_accepted < config_.initiation_interval_min) {
    return Fail(Drop::kFlood);
  }
  const auto pair = respond(*peer, arrival, *opened, *timestamp);
  if (!pair) return Fail(pair.error());
  // The initiation may be a copy, sent by somebody who kept the original from us. Only the key's
  // owner can use the response, and its first packet under the new keys will show where it is.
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
  // The timer starts again with the new session. A newcomer that joins and then starts makes two
  // handshakes, and the end of the first session must not remove the keys of the second.
  if (peer.timers.is_set(PeerTimer::kProvisional)) {
    peer.timers.set(PeerTimer::kProvisional, arrival.now + config_.provisional_time);
  }
  auto made = make_pair(peer, *keys, arrival.now,
                        {.peer = {},
                         .local_index = index,
                         .remote_index = opened.sender,
                         .is_initiator = false,
                         .created = {},
                         .reject_after_time = {},
                         .reject_after_messages = {},
                         .activity = {}});
  KeyPair* pair = made.get();
  const bool hold = is_elsewhere(peer, arrival);
  if (hold) {
    refuse_held(peer.handle);
    peer.held = Held{std::move(made), arrival.from, timestamp};
  } else {
    take_as_responder(peer, arrival.now, std::move(made), timestamp);
  }
  announce(peer, pair);

  // Section 5.4.3: the response goes where the initiation came from, whatever our route is.
  if (Outgoing* out = enqueue(arrival.from)) {
    out->size = response.write(out->bytes);
    peer.cookies.add_macs(arrival.now, Bytes(out->bytes).first(out->size));
  }
  if (hold) return pair;
  peer.last_handshake_sent = arrival.now;
  peer.activity->note_sent(arrival.now, Activity::Packet::kKeepalive);
  schedule(peer, arrival.now);
  return pair;
}

void Device::take_as_responder(Peer& peer, Instant now, std::unique_ptr<KeyPair> pair,
                               const Timestamp& timestamp) {
  KeyPairs::Retired retired;
  peer.pairs.add_as_responder(std::move(pair), retired);
  retire(peer, retired);
  peer.has_shown_key = true;
  // A held pair may be admitted after a later handshake, which must not become new again.
  if (!is_replay(now, timestamp, peer.greatest_accepted)) peer.greatest_accepted = timestamp;
  peer.activity->note_received(now, Activity::Packet::kKeepalive);
  peer.timers.set(PeerTimer::kWipe, now + config_.wipe_after());
}

// The key is unknown: the owner decides, but only about senders that proved to hold the key that
// they name.
Result<Opened, Drop> Device::handle_unknown(const Arrival& arrival, OpenedInitiation opened,
                                            const Initiation& message) {
  const crypto::SessionPublic key = opened.remote_static;
  const bool is_waiting = unknown_.find(key) != nullptr;
  if (!is_waiting && provisional() >= kProvisionalMax) return Fail(Drop::kTooManyUnknown);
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
  if (is_new) raise(UnknownInitiator{key, arrival.from, unknown_.find(key)->token});
  return Fail(Drop::kUnknownInitiator);
}

Result<PeerHandle, PeerError> Device::accept(Instant now, InitiatorToken token, PeerConfig config) {
  unknown_.expire(now);
  auto waiting = unknown_.take(token);
  if (!waiting) return Fail(PeerError::kNoSuchToken);
  if (is_replay(now, waiting->timestamp, config.greatest_accepted)) {
    return Fail(PeerError::kReplayed);
  }
  RemoteKeys keys{waiting->opened.remote_static, std::move(waiting->static_static),
                  std::move(config.preshared)};
  const auto handle = insert_peer(now, std::move(keys), std::move(config));
  if (!handle) return handle;
  Peer& peer = *find(*handle);
  peer.route = waiting->from;
  if (!respond(peer, {now, waiting->from}, waiting->opened, waiting->timestamp)) {
    remove_peer(*handle);
    return Fail(PeerError::kWeakKey);
  }
  return handle;
}

void Device::refuse(InitiatorToken token) { (void)unknown_.take(token); }

// --- 2: response

Result<Opened, Drop> Device::handle_response(const Arrival& arrival, Bytes bytes) {
  const auto message = Response::parse(bytes);
  if (!message) return Fail(message.error());
  if (const auto why = refuse_unproven(arrival, bytes, message->sender, false)) return Fail(*why);
  const auto entry = receivers_.find(message->receiver);
  Peer* peer = entry ? find(entry->peer) : nullptr;
  if (peer == nullptr || !peer->outstanding || peer->outstanding->index != message->receiver) {
    return Fail(Drop::kUnknownReceiver);
  }
  const auto keys =
      consume_response(peer->outstanding->handshake, local_, peer->keys.preshared, *message);
  if (!keys) return Fail(keys.error());
  peer->outstanding.reset();  // the index goes on as the pair's
  stop_attempt(*peer);

  KeyPairs::Retired retired;
  auto made = make_pair(*peer, *keys, arrival.now,
                        {.peer = {},
                         .local_index = message->receiver,
                         .remote_index = message->sender,
                         .is_initiator = true,
                         .created = {},
                         .reject_after_time = {},
                         .reject_after_messages = {},
                         .activity = {}});
  KeyPair* pair = made.get();
  peer->pairs.add_as_initiator(std::move(made), retired);
  retire(*peer, retired);
  peer->has_shown_key = true;
  handles_.insert_or_assign(peer->keys.public_key, peer->handle);
  announce(*peer, pair);
  raise(SessionEstablished{peer->handle, pair->local_index(), true});
  peer->activity->note_received(arrival.now, Activity::Packet::kKeepalive);
  peer->timers.set(PeerTimer::kWipe, arrival.now + config_.wipe_after());
  report_source(*peer, arrival.from);
  // Section 5.4.4: the responder may not send before it has received a packet from us with the new
  // keys.
  if (peer->staged.empty()) send_keepalive(*peer, arrival.now);
  flush_staged(*peer);
  schedule(*peer, arrival.now);
  return Opened{MessageType::kResponse, peer->handle, nullptr, {}};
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
  if (peer.held && peer.held->pair.get() == pair) {
    return Opened{MessageType::kData, peer.handle, pair, *plaintext, true};
  }
  using Packet = Activity::Packet;
  peer.activity->note_received(arrival.now,
                               plaintext->empty() ? Packet::kKeepalive : Packet::kData);
  if (pair == peer.pairs.next()) confirm(peer);
  report_source(peer, arrival.from);
  keep_fresh(peer, arrival.now);
  schedule(peer, arrival.now);
  return Opened{MessageType::kData, peer.handle, pair, *plaintext};
}

void Device::handle_data_facts(Instant now, ReceiverIndex index, const DataFacts& facts) {
  const auto entry = receivers_.find(index);
  if (!entry || entry->key_pair == nullptr) return;  // it was retired meanwhile
  Peer& peer = *find(entry->peer);
  if (peer.held && peer.held->pair.get() == entry->key_pair) return;
  if (facts.confirmed && entry->key_pair == peer.pairs.next()) confirm(peer);
  if (facts.from) report_source(peer, *facts.from);
  keep_fresh(peer, now);
  schedule(peer, now);
}

void Device::confirm(Peer& peer) {
  peer.pairs.confirm_next();
  stop_attempt(peer);
  raise(SessionEstablished{peer.handle, peer.pairs.current()->local_index(), false});
  flush_staged(peer);
}

// Roaming is the owner's decision, since it may know better paths: it is told once per new source.
void Device::report_source(Peer& peer, const Route& from) {
  if (peer.route == from) {
    peer.reported.reset();
    return;
  }
  if (peer.reported == from) return;
  peer.reported = from;
  raise(Authenticated{peer.handle, from});
}

// --- held pairs

void Device::keep_place(PeerHandle handle, Nanoseconds heard_within) {
  if (Peer* peer = find(handle)) peer->place_kept = heard_within;
}

bool Device::is_held(ReceiverIndex index) const {
  const auto entry = receivers_.find(index);
  const Peer* peer = entry ? find(entry->peer) : nullptr;
  return peer && peer->held && peer->held->pair->local_index() == index;
}

bool Device::admit_held(Instant now, PeerHandle handle, bool is_other_run) {
  Peer* peer = find(handle);
  if (!peer || !peer->held) return false;
  Held held = *std::exchange(peer->held, std::nullopt);
  if (is_other_run) wipe_keys(*peer);
  take_as_responder(*peer, now, std::move(held.pair), held.timestamp);
  confirm(*peer);
  report_source(*peer, held.from);
  keep_fresh(*peer, now);
  schedule(*peer, now);
  return true;
}

void Device::refuse_held(PeerHandle handle) {
  Peer* peer = find(handle);
  if (!peer || !peer->held) return;
  KeyPairs::Retired retired;
  retired.push_back(std::move(std::exchange(peer->held, std::nullopt)->pair));
  retire(*peer, retired);
}

std::size_t Device::seal_held(PeerHandle handle, ConstBytes plaintext, Bytes out) {
  const Peer* peer = find(handle);
  if (!peer || !peer->held) return 0;
  KeyPair& pair = *peer->held->pair;
  const std::size_t padded = padded_size(plaintext.size(), config_.mtu_bytes);
  const auto counter = pair.reserve(1);
  if (!counter || out.size() < padded + kDataOverheadBytes) return 0;
  const Bytes body = out.subspan(kDataHeaderBytes, padded);
  std::ranges::fill(body, std::byte{0});
  std::ranges::copy(plaintext, body.begin());
  return pair.seal(Sender::kControl, *counter, body, out);
}

}  // namespace ginnel::wg
