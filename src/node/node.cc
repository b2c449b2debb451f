#include "node/node.h"
#include "node/coordination/kv/kv_service.h"

#include "node/core/ping_ids.h"

namespace ginnel::node {
namespace {

// A wall clock jump of at least this size reschedules everything derived from it.
constexpr Nanoseconds kClockStep = 60s;

// Either side may have rejected the other's certificate because of a wrong clock. A new handshake
// makes both present them again.
void retry_rejected_handshakes(Instant now, const SessionTable& sessions,
                               wireguard::Device& device) {
  for (const auto& [handle, session] : sessions.all()) {
    const bool is_rejected = session->has_key_pair && !session->hello.is_complete();
    if (is_rejected && !session->wg_client) device.start_handshake(now, handle);
  }
}

}  // namespace

Node::Node(Config config, LocalIdentity identity, const PersistentState& stored,
           std::uint64_t epoch, Rng rng, Instant now, Wall wall)
    : state_(std::move(config), std::move(identity), stored, epoch, std::move(rng), now, wall),
      local_endpoints_(state_.context(), state_.identity, epoch, state_.rng.fork("nat")),
      sources_(state_.context(), local_endpoints_),
      paths_(state_.context(), local_endpoints_, state_.rng),
      relay_server_(state_.context(), state_.rng),
      peer_relays_(state_.context(), paths_, relay_server_),
      observers_(state_.context(), local_endpoints_, paths_),
      relay_shaper_(state_.context()),
      link_repair_(state_.context(), relay_shaper_),
      messaging_(state_.context(), epoch),
      records_(state_.context(), state_.identity, state_.trust.authority()),
      leases_(state_.context(), state_.identity, state_.trust, records_),
      enrollment_(state_.context(), state_.trust, records_, leases_),
      hub_(state_.context(), state_.identity, authority(), records_, state_.directory,
           local_endpoints_, relay_server_, epoch),
      hub_client_(state_.context(), state_.identity, state_.trust, records_, state_.directory,
                  local_endpoints_, paths_, state_.rng.fork("inquiry")),
      transports_(state_.context(), local_endpoints_, paths_, hub_client_),
      uplinks_(state_.context(), local_endpoints_, hub_client_, state_.rng),
      revoked_hubs_(state_.context(), authority()),
      peer_cache_(state_.context(), state_.directory, local_endpoints_, paths_),
      lan_discovery_(state_.context(), state_.identity, epoch, local_endpoints_, peer_cache_,
                     state_.rng),
      election_manager_(state_.context(), state_.identity, state_.trust, state_.rng.fork("master"),
                        epoch),
      locks_(state_.context(), state_.identity, election_manager_, state_.rng.fork("locks")),
      admission_(state_.context(), state_.trust, state_.directory, records_, leases_, hub_,
                 hub_client_),
      certificate_(state_.context(), state_.identity, state_.self, state_.trust, records_),
      deregistration_(state_.context(), state_.identity, records_),
      cluster_(state_.context(), state_.identity, state_.trust),
      directory_client_(state_.context(), state_.trust.pins(), state_.directory, hub_, paths_),
      wg_clients_(state_.context(), state_.trust, state_.handshakes),
      client_endpoints_(state_.context(), sources_),
      health_(state_.context()),
      routes_(state_.context(), state_.trust, local_endpoints_, wg_clients_, records_, health_),
      connector_(state_.context()),
      table_builder_(state_.context(), paths_, link_repair_, wg_clients_, routes_, connector_,
                     sources_),
      access_(state_.context(), state_.identity, state_.trust, records_, routes_, table_builder_,
              icmp_),
      status_(state_.context(), local_endpoints_, paths_, hub_, hub_client_, transports_),
      link_map_(state_.context(), hub_),
      sightings_(state_.context(), authority(), hub_, health_),
      resolver_(state_.context(), state_.identity, state_.trust, access_.network(), admission_,
                records_, hub_client_, election_manager_, wg_clients_, routes_),
      lookups_(state_.context(), resolver_, directory_client_),
      session_manager_(state_.context(), *this, state_.identity, state_.directory,
                       state_.handshakes, admission_, paths_, transports_, hub_, hub_client_,
                       status_.counters()),
      packets_(state_.context(), state_.rng, session_manager_, paths_, transports_, relay_shaper_,
               link_repair_, messaging_, cluster_, records_, hub_, hub_client_, connector_,
               status_),
      crashes_(state_.context(), paths_, relay_shaper_, packets_, messaging_),
      port_searches_(state_.context(), local_endpoints_, paths_, packets_, state_.rng),
      trials_(state_.context(), paths_, port_searches_, transports_, packets_, state_.rng),
      duplicates_(state_.context(), *this, session_manager_, election_manager_),
      hello_(state_.context(), *this, state_.identity, state_.directory, admission_,
             session_manager_, duplicates_, hub_, hub_client_, messaging_, election_manager_,
             certificate_, deregistration_, records_),
      evictor_(state_.context(), state_.trust, state_.directory, admission_, session_manager_, hub_,
               hub_client_, messaging_, packets_),
      reaper_(state_.context(), state_.trust.pins(), state_.directory, state_.handshakes, hub_,
              leases_, hub_client_, cluster_),
      admin_signer_(state_.context(), state_.identity, authority(), records_),
      admin_keys_(state_.context(), authority(), records_, admin_signer_),
      admin_(state_.context(), state_.trust, records_, admin_signer_, access_.network(),
             election_manager_, state_.rng.fork("admin")),
      kv_(std::make_unique<KvService>(state_.context(), messaging_.sender(), messaging_.receiver(),
                                      state_.identity, authority(), records_,
                                      state_.rng.fork("kv"))) {
  state_.services = {.names = &resolver_,
                     .opener = &session_manager_,
                     .session_control = &session_manager_,
                     .admission = &admission_,
                     .reclaimer = &reaper_,
                     .acl = &access_,
                     .channels = &directory_client_,
                     .directory = &directory_client_,
                     .shared_acl = &access_,
                     .registered = &hub_,
                     .observer = this};
  records_.start(now, stored);
  enrollment_.start(now, stored);
  admin_signer_.start(stored);
  if (state_.config.gossip) cluster_.start(now, stored, state_.rng.fork("gossip"));
  if (state_.config.hub) hub_.start(now, stored);
  run_backlog(now);
  if (state_.config.is_peer_relay()) relay_server_.start();
  hub_client_.start(now, stored.hubs);
  peer_cache_.start(now, stored.peers);
  lan_discovery_.handle_hubs_changed(now, false);
  const bool is_only_node = state_.config.hubs.empty() && state_.directory.peers().empty() &&
                            (!state_.config.hub || registry().members().size() <= 1);
  cluster_.await_sync(now, is_only_node);
  directory_client_.start(now, stored, is_only_node);
  wg_clients_.start(now, std::exchange(state_.config.wg_clients, {}));
  if (!state_.identity.uses_shared_secret()) election_manager_.start(now, stored);
  locks_.start();
  records_changed(now);
  client_endpoints_.start(now, stored.client_endpoints);
}

// Channels are charged to a budget that is destroyed before the session table.
Node::~Node() {
  SessionTable& table = state_.sessions;
  while (table.count() > 0) table.close(*table.all().begin()->second);
  table.free_retired();
}

// --- Application API

void Node::cancel(std::uint64_t call) {
  messaging_.cancel(call);
  kv_->client().cancel(call);
}

void Node::change_settings(const Settings& settings) {
  const std::uint64_t rate_before = relay_server_.rate();
  static_cast<Settings&>(state_.config) = settings;
  records_.check_unreadable();
  paths_.set_probe_rate(settings.probes_per_second);
  if (relay_server_.rate() != rate_before) relay_server_.apply_rate();
}

void Node::set_allowed(Instant now, std::optional<std::vector<Id>> allow) {
  if (state_.config.allow == allow) return;
  state_.config.allow = std::move(allow);
  routes_.handle_allowlist_changed(now);
  evictor_.evict_disallowed(now);
}

void Node::deregister(Instant now) {
  if (deregistration_.request()) cluster_.leave(now);
}

void Node::leave(Instant now) {
  has_left_ = true;
  for (const auto& [handle, session] : state_.sessions.all()) {
    if (!session->is_ready()) continue;
    (void)state_.sessions.push_frame(*session, wire::Goodbye{});
    state_.sessions.expedite(*session, Urgency::kFrames);  // there may be no further turn
  }
  if (is_hub()) hub_.store_all_sightings(now);
  peer_cache_.save();
  client_endpoints_.flush();
  directory_client_.save();
  state_.handshakes.record_sent(now, state_.device.last_timestamp_sent());
  if (state_.handshakes.take_dirty()) state_.out.store(state_.handshakes.take_unsaved());
}

// --- Driver API

void Node::set_wall(Instant now, Wall wall) {
  const Nanoseconds change = wall - state_.clock.at(now);
  state_.clock = {wall, now};
  state_.device.set_wall(now, wall);
  cluster_.set_clock(now, wall);
  hub_.set_wall(now, wall);
  if (std::chrono::abs(change) < kClockStep) return;
  state_.idle.record_use(now);
  certificate_.schedule_renewal(now);
  records_.sync_all();
  directory_client_.retry_listings(now);
  retry_rejected_handshakes(now, state_.sessions, state_.device);
}

void Node::handle_stored(std::uint64_t ticket) {
  certificate_.handle_stored(ticket);
  records_.handle_stored(ticket);
  enrollment_.handle_stored(ticket);
  election_manager_.handle_stored(ticket);
}

void Node::handle_store_failed(std::uint64_t ticket) {
  enrollment_.handle_store_failed(ticket);
  records_.handle_store_failed(ticket);
  certificate_.handle_store_failed(ticket);
  election_manager_.handle_store_failed(ticket);
}

void Node::set_interfaces(Instant now, std::vector<Prefix> subnets, std::vector<Address> addresses,
                          std::uint16_t port) {
  const std::vector<Address> before = local_endpoints_.addresses();
  if (!local_endpoints_.set_interfaces(std::move(subnets), std::move(addresses), port)) return;
  sources_.handle_addresses_changed(before);
  reprobe_all_paths(now);
}

void Node::set_uplinks(Instant now, std::vector<path::Uplink> uplinks) {
  if (uplinks == local_endpoints_.uplinks()) return;
  state_.out.paths_changed();
  if (uplinks_.set_uplinks(now, std::move(uplinks))) handle_uplink_change(now);
}

void Node::set_tunnels(Instant now, path::TunnelRanges tunnels) {
  if (!local_endpoints_.set_tunnels(std::move(tunnels))) return;
  state_.out.paths_changed();  // the source addresses
  hub_client_.refresh_endpoints(now);
  paths_.refresh_all(now);
}

void Node::set_forwarded(Instant now, const std::optional<path::Candidate>& forwarded) {
  if (!local_endpoints_.set_forwarded(forwarded)) return;
  hub_client_.announce(now);
  paths_.refresh_all(now);
}

void Node::set_interface_mtu(std::size_t bytes) {
  local_endpoints_.set_interface_mtu(bytes);
  paths_.interface_mtu_changed();
}

void Node::set_hub_endpoints(Instant now, std::size_t hub, std::vector<Endpoint> endpoints) {
  hub_client_.set_endpoints(now, hub, std::move(endpoints));
}

void Node::set_public_endpoints(Instant now, const std::vector<Endpoint>& endpoints,
                                std::vector<std::string> alternate_texts) {
  if (!state_.config.hub || endpoints.empty()) return;
  HubConfig& own = *state_.config.hub;
  own.alternate_texts = std::move(alternate_texts);
  if (own.endpoints() == endpoints) return hub_.advertise(now);
  own.public_endpoint = endpoints.front();
  own.alternate_endpoints.assign(endpoints.begin() + 1, endpoints.end());
  hub_.handle_address_changed(now);
  hub_client_.announce(now);
}

void Node::handle_resume(Instant now) {
  directory_client_.handle_resume(now);
  reprobe_all_paths(now);
}

// After a network change, immediately contacts hubs and peers on every candidate path.
void Node::reprobe_all_paths(Instant now) {
  state_.idle.record_use(now);
  lan_discovery_.expedite(now);
  local_endpoints_.nat().network_changed(now);
  hub_client_.announce(now);
  paths_.network_changed(now);
  transports_.network_changed(now);
}

// The hubs come first, because their relays carry the traffic until direct paths are found again.
// Any packet tells a hub the new address.
void Node::handle_uplink_change(Instant now) {
  state_.out.paths_changed();
  for (const auto& [handle, hub] : state_.sessions.hubs()) {
    const auto endpoint = uplinks_.endpoint_of(*hub);
    if (!endpoint || !hub->is_direct()) continue;
    paths_.close(now, *hub);
    session_manager_.set_route(now, *hub, {kSocket, *endpoint});
    if (hub->is_to_online_hub())
      state_.sessions.push_frame(*hub, wire::Ping{.id = kLivenessProbeId});
  }
  for (const auto& [handle, session] : state_.sessions.all()) {
    if (!uplinks_.carries(*session)) continue;
    transports_.uplink_changed(now, *session);
    paths_.uplink_changed(now, *session);
    handle_route_change(now, *session);
    state_.device.expedite_handshake(now, handle);
  }
  reprobe_all_paths(now);
}

void Node::handle_nat_changes(Instant now) {
  if (!local_endpoints_.nat().poll_event()) return;
  hub_client_.announce(now);
  paths_.refresh_all(now);
}

// --- Session events

void Node::handle_peer_accepted(Instant now, Session& session,
                                const HelloHandler::Accepted& hello) {
  const bool is_new = !hello.was_ready || hello.has_restarted;
  const auto channels = messaging_.begin_incarnation(now, session, hello.epoch);
  if (channels == Messaging::ChannelsState::kNew) {
    hub_.directory().reset_watches(*session.id);
    link_repair_.reset_session(now, session);
    kv_->handle_peer_restarted(*session.id);
    health_.handle_session_reset(*session.id);
  }
  paths_.open(now, session);
  hub_client_.handle_hello(now, session, is_new);
  if (channels != Messaging::ChannelsState::kUnchanged || !hello.was_ready) {
    backlog_.discard_replication(session.handle);
    cluster_.session_up(now, session);
    records_.handle_session_up(session, hello.records_digest);
    health_.handle_session_up(session);
  }
  routes_.schedule_reconcile(now);
  if (is_new || channels == Messaging::ChannelsState::kNew)
    directory_client_.handle_session_up(now, session);
  enrollment_.handle_session_up(now, session);
  election_manager_.handle_session_ready(now, session);
  peer_cache_.handle_session_changed(now, session);
  // No hub lists this peer, and messages may be waiting for its name.
  const Peer* peer = state_.directory.find(*session.id);
  if (is_new && !is_hub() && !session.id->is_hub() && peer && !peer->is_online())
    nodes_changed(now);
}

void Node::handle_route_change(Instant now, Session& session) {
  const bool is_validated =
      PathManager::has_agent(session) || !session.uses_path(kSocket) ||
      (session.is_to_hub() && !hub_client_.is_unvalidated(session.route->endpoint) &&
       std::ranges::count(HubClient::endpoints_of(session), session.route->endpoint) > 0);
  link_repair_.handle_route_change(now, session, is_validated);
  handle_outcomes(now, session);
  state_.sessions.wake(session);
  if (!session.id) return;
  peer_cache_.handle_session_changed(now, session);
  state_.out.emit(PeerChanged{*session.id});
}

void Node::handle_default_route_change(const Session& session) {
  if (session.id) relay_server_.move(*session.id, *session.default_route());
}

void Node::handle_peer_disconnected(const Id& id) {
  cluster_.session_down(id);
  records_.handle_session_down(id);
}

void Node::handle_session_closing(Session& session, const Error& reason) {
  messaging_.end_session(session, reason);
  local_endpoints_.remove_observed(session.handle);
  transports_.remove(session.handle);
  peer_relays_.handle_session_closing(session);
  relay_shaper_.remove_session(session.handle);
  duplicates_.forget(session.handle);
  crashes_.forget(session.handle);
}

// --- ChangeObserver

void Node::nodes_changed(Instant now) {
  cluster_.handle_nodes_changed(now);
  connector_.connect_to_all(now);
  routes_.schedule_reconcile(now);
  messaging_.resume(now);
  lookups_.review(now);
}

void Node::hubs_changed(Instant now) {
  directory_client_.handle_hubs_changed(now);
  lookups_.review(now);
  kv_->handle_hubs_changed(now);
  cluster_.handle_nodes_changed(now);
  connector_.handle_hubs_changed(now, hub_client_.has_online_hub());
  peer_cache_.handle_hubs_changed(now, hub_client_.has_online_hub());
  lan_discovery_.handle_hubs_changed(now, hub_client_.has_online_hub());
}

void Node::registrations_changed(Instant now) {
  directory_client_.read_own_directory(now);
  cluster_.handle_nodes_changed(now);
}

// Components can sign further records in response.
void Node::records_changed(Instant now) {
  for (RecordChanges changes; !(changes = records_.take_changes(now)).empty();) {
    if (changes.affects_trust) apply_trust(now);
    if (leases_.handle_records(now, changes)) apply_trust(now);
    if (changes.affects_trust || changes.has<records::HubInfo>()) {
      hub_.advertise(now);
      hub_client_.refresh_hubs(now);
    }
    routes_.handle_records(now, changes);
    hub_.handle_records(now, changes);
    election_manager_.handle_records(now, changes.records);
  }
}

void Node::apply_trust(Instant now) {
  certificate_.handle_trust_changed(now);
  evictor_.handle_trust_changed(now);
  wg_clients_.refresh(now);
  access_.network().refresh(now);
  kv_->handle_records(now);
  revoked_hubs_.handle_trust_changed(now);
  hub_.refresh_listings(now);
  cluster_.handle_trust_changed(now);
  directory_client_.retry_listings(now);
}

void Node::master_changed(Instant now) {
  messaging_.sender().handle_master_change();
  messaging_.resume(now);
  locks_.master_changed(now);
}

void Node::self_changed(Instant now, const PeerRecord& before) {
  const bool address_changed = state_.self.addresses != before.addresses;
  const bool key_changed = state_.self.session_key != before.session_key;
  const bool renamed = state_.self.name != before.name;
  if (key_changed) hub_client_.change_key(before.session_key, state_.self.session_key);
  if (state_.trust.pins().claim(state_.self)) admission_.schedule_store(now);
  hub_.advertise(now);
  routes_.schedule_reconcile(now);
  cluster_.set_certified(now, state_.self);
  if (renamed || state_.self.tags != before.tags) access_.network().refresh(now);
  if (renamed) access_.handle_renamed(before.name);
  if (renamed) cluster_.rename(now, state_.rng.fork("gossip"));
  if (renamed) directory_client_.retry_listings(now);
  // Hubs receive the new certificate in a HELLO and distribute it in their directories. Notify
  // peers directly if the address or key changed, since they check those on every packet or
  // handshake. A hub always notifies directly: nodes take its certificate only from HELLO, so its
  // sessions would expire with the old certificate.
  for (const auto& [handle, session] : state_.sessions.all()) {
    if (session->wg_client || !session->has_key_pair || state_.self.chain == before.chain) continue;
    if (!session->is_to_hub() && !address_changed && !key_changed && !is_hub()) continue;
    session->hello.announce(now);
    if (session->is_to_hub()) hub_client_.announce_to(now, *session);
    state_.sessions.wake(*session);
  }
  if (address_changed || key_changed || renamed) state_.out.emit(SelfChanged{});
  state_.out.forwarding_changed();
}

}  // namespace ginnel::node
