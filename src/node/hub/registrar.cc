#include <algorithm>

#include "base/timers.h"
#include "node/core/route.h"
#include "node/hub/registrar.h"
#include "proto/records/codec.h"
#include "proto/wire/identity.h"
#include "proto/wire/network_info.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using wire::FrameType;
using wire::RejectCode;

// Minimum interval between writes of registrations. A node is persisted by the time it is
// announced.
constexpr Nanoseconds kPeersStoreInterval = directory::kCoalesceInterval;
// Endpoint changes are written less often, because they are frequent in large networks.
constexpr Nanoseconds kEndpointStoreInterval = 10s;
// After a restart, the row of a node that has not returned is kept at least this long.
constexpr Nanoseconds kRestoredRowLifetime = 2min;
// Batches expiry checks, since with many nodes some deadline is always due.
constexpr Nanoseconds kExpirySweepInterval = 250ms;
// Maximum unacknowledged directory data per watcher. The rest is generated on demand.
constexpr std::size_t kWatcherBacklogBytes = std::size_t{32} << 10;
// Bounds the error of the last seen times after a crash.
constexpr Nanoseconds kLastSeenStoreInterval = 1h;

// A silent node may be behind a paused link. Its relay slot outlives the registration, so that the
// packets that the link has held are still forwarded.
constexpr Nanoseconds kRelaySlotLinger = 30s;
// Every node stores each change of this hub's addresses. A clone would otherwise cause an endless
// series of them.
constexpr TokenBucket kHubInfoLimit{8, 10s};

// Lists the UDP endpoints first, since the list may be truncated.
std::vector<std::string> advertised_host_ports(const HubConfig& hub) {
  if (hub.public_host_port().empty()) return {};
  std::vector<std::string> udp = hub.alternate_texts;
  udp.insert(udp.begin(), hub.public_host_port());
  std::vector<std::string> out = udp;
  if (!hub.tcp_front.empty()) out.push_back(hub.tcp_front);
  for (const std::string& host_port : udp) {
    for (const std::uint16_t port : hub.tcp_ports)
      out.push_back(host_port.substr(0, host_port.rfind(':') + 1) + std::to_string(port));
  }
  return out;
}

// The UDP endpoints come first, and then those that accept only TCP.
std::vector<Endpoint> advertised_endpoints(const HubConfig& hub) {
  std::vector<Endpoint> out = hub.endpoints();
  if (const auto front = Endpoint::parse(hub.tcp_front); front && !out.empty())
    out.push_back(*front);
  for (const Endpoint& udp : hub.endpoints()) {
    for (const std::uint16_t port : hub.tcp_ports) out.push_back({udp.address, port});
  }
  return out;
}

// The node's UDP endpoint is not observable over TCP, or if it has only a relayed path.
Endpoint observed_endpoint(const Session& session, const wireguard::Route& from) {
  if (from.path == kSocket) return from.endpoint;
  return session.has_detour() ? session.udp_endpoint().value_or(Endpoint{}) : Endpoint{};
}

bool has_lease(const records::Authority& authority, const Id& id) {
  return !authority.set().select(records::kind_of<records::Lease>(), id).empty();
}

}  // namespace

void Registrar::start(Instant now, const PersistentState& stored) {
  relay_.start();
  start_stun();
  for (const auto& [name, bytes] : stored.sightings) {
    if (const auto seen = records::decode<Sighting>(bytes)) sightings_.emplace(seen->id, *seen);
  }
  last_seen_stored_ = now;
  server_.publish(now, self_.id, {.certificate = self_.chain, .keys = keys_of(self_)});
  for (const auto& [name, bytes] : stored.registrations) {
    const auto peer = records::decode<StoredPeer>(bytes);
    if (peer && peer->endpoint.port != 0) dial_stored_peer(now, *peer);
    if (const auto id = Id::parse(name.substr(name.find('/') + 1))) restored_peers_.insert(*id);
  }
  restored_until_ = now + kRestoredRowLifetime;
  server_.expect(directory_.peers().size(), now + kReconnectGrace);
}

void Registrar::start_stun() {
  const auto& hub = *config_.hub;
  stun_server_.emplace(stun::BindingServer::Options{
      .address = hub.public_endpoint ? hub.public_endpoint->address : Address{},
      .main_port = hub.public_endpoint ? hub.public_endpoint->port : std::uint16_t{0},
      .probe_port = hub.probe_port});
  stun_server_->set_certificate(self_.chain);
  stun_server_->set_wall(clock_.sampled_at, clock_.wall);
}

void Registrar::handle_address_changed(Instant now) {
  start_stun();
  advertise(now);
}

void Registrar::advertise(Instant now) {
  advertise_at_.reset();
  if (stun_server_) stun_server_->set_certificate(self_.chain);
  server_.publish(now, self_.id, {.certificate = self_.chain, .keys = keys_of(self_)});
  if (!authority_.is_hub(self_.id)) return;
  records::HubInfo info{self_.session_key, advertised_endpoints(*config_.hub),
                        advertised_host_ports(*config_.hub)};
  info.endpoints.resize(std::min(info.endpoints.size(), records::kHubEndpointsMax));
  info.hosts.resize(std::min(info.hosts.size(), records::kHubEndpointsMax));
  if (const records::RecordPtr current = authority_.current<records::HubInfo>(self_.id)) {
    const auto& before = current->as<records::HubInfo>();
    if (info.endpoints.empty() && info.hosts == before.hosts)
      info.endpoints = before.endpoints;  // not yet resolved
    if (info == before) return;
  }
  if (kHubInfoLimit.try_consume(now, advertisements_bucket_))
    return void(records_.sign(now, self_.id, std::move(info)));
  advertise_at_ = kHubInfoLimit.next_allowed(advertisements_bucket_);
}

void Registrar::set_wall(Instant now, Wall wall) {
  if (stun_server_) stun_server_->set_wall(now, wall);
}

// --- Registration

void Registrar::handle_register(Instant now, Session& session, const wireguard::Route& from,
                                ConstBytes body) {
  if (!session.id) return;
  const Endpoint observed = observed_endpoint(session, from);
  const auto message = out_.parsed(wire::parse<wire::Register>(body));
  const Peer* peer = directory_.find(*session.id);
  if (!message || !peer) return;
  const RegisteredNode* before = peer_table_.find(*session.id);
  const bool is_known = before && std::ranges::equal(before->network_info, message->network_info);
  const auto info = out_.parsed(wire::parse_network_info(message->network_info));
  const auto& identity_key = peer->record.identity_key;
  if (!is_known) {
    if (!info) return;
    if (!wire::verify_network_info(*info, identity_key, own_.network))
      return out_.count_drop(DropReason::kMalformed);
  }
  const RelaySlot* slot = relay_.acquire(*session.id, session.default_route().value_or(from));
  if (!slot) return out_.count_drop(DropReason::kTableFull);
  const auto& [index, key] = *slot;
  const bool is_new = before == nullptr;
  const bool has_moved = !is_new && before->endpoint != observed;
  const bool has_renewed = !is_new && before->chain != peer->record.chain;
  device_.pin_endpoint(session.handle,
                       takeover_delay(before ? before->heartbeat : config_.hub_heartbeat));
  if (!is_known) mutable_directory_.set_relay(*session.id, info->is_relay);
  const RegisteredNode* node =
      peer_table_.upsert(now, peer->record, *message, observed, index.value());
  if (!node) return out_.count_drop(DropReason::kTableFull);
  relay_.cancel_release(*session.id);
  wire::Registered response{.sequence = message->sequence,
                            .relay_index = index.value(),
                            .relay_key = key,
                            .observed = local_endpoints_.predict_public(observed),
                            .heartbeat_ms = static_cast<std::uint32_t>(
                                config_.hub_heartbeat / std::chrono::milliseconds(1)),
                            .hub_epoch = epoch_,
                            .probe_port = config_.hub->probe_port};
  (void)sessions_.push_frame(session, response);
  relay_.send_rate(*session.id);
  dialing_.stop(session.handle);
  if (has_moved || has_renewed) store_peer_within(now, *session.id, kEndpointStoreInterval);
  if (is_new) {
    record_seen(now, *session.id, now).has_stopped = false;
    store_peer_within(now, *session.id, kPeersStoreInterval);
  }
  publish(now, *session.id, *node);
}

void Registrar::handle_heartbeat(Instant now, Session& session, const wireguard::Route& from,
                                 ConstBytes body) {
  const auto heartbeat = out_.parsed(wire::parse<wire::Heartbeat>(body));
  if (!heartbeat || !session.id) return;
  if (!peer_table_.find(*session.id)) {
    return void(sessions_.push_frame(
        session, wire::Rejected{FrameType::kHeartbeat, RejectCode::kNotRegistered, "register"}));
  }
  const Nanoseconds interval = std::max<Nanoseconds>(
      std::min(heartbeat->interval_ms, wire::kIdleHeartbeatMsMax) * 1ms, config_.hub_heartbeat);
  peer_table_.set_heartbeat(*session.id, interval);
  device_.pin_endpoint(session.handle, takeover_delay(interval));
  wire::HeartbeatAck ack;
  ack.state = *heartbeat;
  ack.state.records_digest = records_.digest();
  ack.observed = local_endpoints_.predict_public(observed_endpoint(session, from));
  ack.ack_delay_us = static_cast<std::uint32_t>((now - *session.last_received) / 1us);
  (void)sessions_.push_frame(session, ack);
  // Heartbeats overtake the control stream, on which the missing record may still be arriving.
  if (now - sessions_.last_progress(*session.id) >= config_.hub_heartbeat)
    records_.handle_digest(*session.id, heartbeat->records_digest);
}

void Registrar::handle_stun(Instant now, PathId path, const Endpoint& from, ConstBytes bytes,
                            const Address& reply_source) {
  if (!stun_server_) return;
  const auto port = path == kProbeSocket ? stun::ServerPort::kProbe : stun::ServerPort::kMain;
  std::array<std::byte, 1500> out{};
  const auto response = stun_server_->handle_request(now, from, port, bytes, out);
  if (!response) return out_.count_drop(DropReason::kStun);
  const PathId udp = response->from == stun::ServerPort::kProbe ? kProbeSocket : kSocket;
  const PathId via = path == kTcp ? kTcp : udp;
  out_.send({.path = via, .to = from, .source = reply_source, .size = response->size},
            Bytes(out).first(response->size));
}

// Each source address has one vote. The reports change nothing but this diagnosis, and the hint
// does not repeat an address that a member has supplied.
Reachability Registrar::reachability() const {
  if (!config_.hub->public_endpoint) return {};
  const Endpoint& primary = *config_.hub->public_endpoint;
  const std::vector<Endpoint> advertised = config_.hub->endpoints();
  std::set<Address> confirming, dissenting;
  std::optional<Endpoint> confirmed;
  std::string example;
  for (const auto& [id, node] : registered()) {
    const Endpoint& at = node.hub_endpoint;
    const Peer* peer = directory_.find(id);
    if (!peer || at.port == 0 || node.endpoint.port == 0) continue;
    const bool is_inside = at.address.is_private() || at.address.is_loopback();
    if (is_inside && at != primary) continue;
    if (std::ranges::count(advertised, at) > 0) {
      confirming.insert(node.endpoint.address);
      if (confirmed != primary) confirmed = at;
    } else if (at.address.is_v4() == primary.address.is_v4()) {
      dissenting.insert(node.endpoint.address);
      example = peer->record.name + " reports " + at.text();
    }
  }
  const bool is_bound =
      local_endpoints_.has_address(primary.address) && local_endpoints_.port() == primary.port;
  if (is_bound || dissenting.size() <= confirming.size()) return {.confirmed = confirmed};
  return {.problem = Error{Errc::kConfigValue,
                           "new tokens point to " + config_.hub->public_host_port() +
                               ", but most nodes reach this hub elsewhere: " + example,
                           "check this host's public address and forwarded port, list each one in "
                           "hub.public, and restart the node"}};
}

// --- Sightings

const Sighting* Registrar::find_sighting(const Id& id) const {
  const auto seen = sightings_.find(id);
  return seen == sightings_.end() ? nullptr : &seen->second;
}

Sighting& Registrar::record_seen(Instant now, const Id& id, Instant seen) {
  observer_->registry_changed(now);
  unsaved_sightings_.insert(id);
  Sighting& out = sightings_[id];
  out.id = id;
  out.last_seen = records::to_seconds(wall(seen));
  return out;
}

void Registrar::record_version(Instant now, const Id& id, std::string_view software_version) {
  if (!software_version.empty()) record_seen(now, id, now).software_version = software_version;
}

void Registrar::handle_goodbye(Instant now, const Id& id) {
  server_.remove(now, id, directory::Removal::Reason::kStopped);
  unregister(now, id);
  record_seen(now, id, now).has_stopped = true;
}

void Registrar::handle_records(Instant now, const RecordChanges& changes) {
  for (const records::RecordPtr& record : changes.records) {
    const auto* lease = record->get_if<records::Lease>();
    if (!lease) continue;
    const Id id = wire::derive_id(own_.network, lease->enrollment.role, lease->enrollment.identity);
    if (!sightings_.contains(id) || has_lease(authority_, id)) continue;
    unsaved_sightings_.insert(id);
    observer_->registry_changed(now);
  }
}

void Registrar::store_sightings() {
  for (const Id& id : std::exchange(unsaved_sightings_, {})) {
    if (!has_lease(authority_, id)) sightings_.erase(id);
    if (own_.uses_shared_secret()) continue;
    const auto seen = sightings_.find(id);
    out_.store(kSightingRowPrefix + id.text(),
               seen == sightings_.end() ? ByteVector() : records::encode(seen->second));
  }
}

void Registrar::store_all_sightings(Instant now) {
  last_seen_stored_ = now;
  for (auto& [id, seen] : sightings_) {
    const RegisteredNode* node = find_registered(id);
    if (node) seen.last_seen = records::to_seconds(wall(node->last_seen));
    if (node || !has_lease(authority_, id)) unsaved_sightings_.insert(id);
  }
  store_sightings();
}

// --- Expiry and the directory

void Registrar::unregister(Instant now, const Id& id) {
  relay_.release(id);
  if (peer_table_.find(id)) mark_offline(now, id);
  // Its watches stay, because an evicted node that is readmitted continues its control stream.
  server_.expire(now, id);
}

void Registrar::mark_offline(Instant now, const Id& id) {
  record_seen(now, id, peer_table_.find(id)->last_seen);
  mutable_directory_.record_seen(id, peer_table_.find(id)->last_seen);
  peer_table_.remove(id);
  server_.mark_offline(now, id);
  emit(PeerChanged{id});
  store_peer_within(now, id, kPeersStoreInterval);
}

void Registrar::publish(Instant now, const Id& id, const RegisteredNode& node) {
  if (const Peer* peer = directory_.find(id))
    server_.publish(now, id,
                    {node.chain, node.network_info, node.relay_index, keys_of(peer->record)});
}

void Registrar::refresh_listings(Instant now) {
  for (const auto& [id, node] : registered()) publish(now, id, node);
}

void Registrar::pump_directory(Instant now, Session& session) {
  if (!session.id || !session.has_streams()) return;
  const auto send = [&](ConstBytes body) {
    return sessions_.send_control(session, wire::ControlType::kDirectory, body);
  };
  while (SessionTable::control_outstanding(session) < kWatcherBacklogBytes &&
         server_.send_next(now, *session.id, send)) {
  }
  if (SessionTable::control_outstanding(session) == 0)
    server_.handle_acknowledged(now, *session.id);
}

void Registrar::expire_silent_nodes(Instant now) {
  const Instant due = next_expiry_sweep().value_or(now);
  last_expiry_sweep_ = now;
  if (stall_grace_.should_skip(now - due)) return;
  while (const auto id = peer_table_.take_silent(now)) {
    mark_offline(now, *id);
    relay_.release_at(*id, now + kRelaySlotLinger);
  }
}

std::optional<Instant> Registrar::next_expiry_sweep() const {
  const auto silent = peer_table_.next_expiry();
  return silent ? std::max(*silent, last_expiry_sweep_ + kExpirySweepInterval) : silent;
}

void Registrar::handle_timeout(Instant now) {
  while (dialing_.take_expired(now)) {
  }
  if (now - last_expiry_sweep_ >= kExpirySweepInterval) expire_silent_nodes(now);
  for (const Id& id : server_.take_due(now)) {
    if (id == self_.id) observer_->registrations_changed(now);
    if (Session* session = find(id)) wake(*session);
  }
  store_due_peers(now);
  if (now - last_seen_stored_ >= kLastSeenStoreInterval) store_all_sightings(now);
  if (advertise_at_ && *advertise_at_ <= now) advertise(now);
}

std::optional<Instant> Registrar::next_timeout() const {
  return earlier(earlier(next_expiry_sweep(), server_.next_timeout()),
                 earlier(earlier(peers_due_, advertise_at_), dialing_.next()));
}

// Writes the first change immediately and coalesces those within the next `interval`.
void Registrar::store_peer_within(Instant now, const Id& id, Nanoseconds interval) {
  unsaved_peers_.insert(id);
  restored_peers_.erase(id);
  const Instant due = peers_stored_ ? *peers_stored_ + interval : now;
  if (!peers_due_ || due < *peers_due_) peers_due_ = due;
  store_due_peers(now);
}

// Stores the changed registrations when a write is due, so that a restarted hub can reconnect to
// its peers.
void Registrar::store_due_peers(Instant now) {
  if (!peers_due_ || *peers_due_ > now) return;
  peers_due_.reset();
  peers_stored_ = now;
  if (now >= restored_until_) unsaved_peers_.merge(std::exchange(restored_peers_, {}));
  for (const Id& id : std::exchange(unsaved_peers_, {})) {
    const RegisteredNode* node = find_registered(id);
    const Peer* peer = directory_.find(id);
    ByteVector row;
    if (node && peer)
      row =
          records::encode(StoredPeer{peer->record.session_key, node->endpoint, peer->record.chain});
    out_.store(kRegistrationRowPrefix + id.text(), std::move(row));
  }
}

void Registrar::dial_stored_peer(Instant now, const StoredPeer& peer) {
  const auto record = admission_->admit(now, peer.chain);
  if (!record || !admission_->is_allowed(record->id)) return;
  mutable_directory_.set_record(*record);
  out_.forwarding_changed(record->id);
  Session* session = session_control_->create_session(now, peer.key);
  if (!session) return;
  session_control_->set_route(now, *session, {kSocket, peer.endpoint});
  undialed_.push_back(session->handle);
}

void Registrar::dial_next_peer(Instant now) {
  const Session* session = find(undialed_.front());
  undialed_.pop_front();
  if (!session || session->has_key_pair) return;
  device_.start_handshake(now, session->handle);
  dialing_.set(session->handle, now + kDialTimeout);
}

}  // namespace ginnel::node
