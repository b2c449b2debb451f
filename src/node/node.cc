#include "node/node.h"

#include "node/admin/admin.h"
#include "node/coordination/coordination.h"
#include "node/hub/hub.h"
#include "node/members/members.h"
#include "node/paths/paths.h"
#include "node/reporting/reporting.h"
#include "node/routing/routing.h"
#include "node/sessions/sessions.h"
#include "node/trust/trust.h"

namespace ginnel::node {
namespace {

// Answers for the hub on a node that is not one.
struct NoRegisteredPeers final : RegisteredPeers {
  bool is_registered(const Id&) const override { return false; }
};
constexpr NoRegisteredPeers kNoRegisteredPeers;

}  // namespace

Node::Node(Config config, LocalIdentity identity, const PersistentState& stored,
           std::uint64_t epoch, Rng rng, Instant now, Wall wall)
    : state_(std::make_unique<NodeState>(std::move(config), std::move(identity), stored, epoch,
                                         std::move(rng), now, wall)) {
  NodeState& state = *state_;
  messaging_ = std::make_unique<Messaging>(state.context(), epoch);
  trust_ = std::make_unique<Trust>(state);
  RecordService& records = trust_->replication;
  paths_ = std::make_unique<Paths>(state, records, epoch);
  if (state.config.hub)
    hub_ =
        std::make_unique<Hub>(state, *trust_, paths_->local_endpoints, paths_->relay_server, epoch);
  // Each fork advances the generator, so what a simulation's seed produces depends on this order.
  Rng election_rng = state.rng.fork("master");
  Rng lock_rng = state.rng.fork("locks");
  Rng admin_rng = state.rng.fork("admin");
  coordination_ =
      std::make_unique<Coordination>(state, *messaging_, records, epoch, std::move(election_rng),
                                     std::move(lock_rng), state.rng.fork("kv"));
  members_ = std::make_unique<Members>(state, records, messaging_->streams(), *paths_, hub_.get());
  routing_ = std::make_unique<Routing>(state, records, messaging_->streams(), *paths_,
                                       coordination_->election, *members_);
  admin_ = std::make_unique<Admin>(state, records, routing_->access.network(),
                                   coordination_->election, std::move(admin_rng));
  reporting_ = std::make_unique<Reporting>(state, *paths_, registrar(), members_->health);
  sessions_ = std::make_unique<Sessions>(
      state, Subsystems{*messaging_, *trust_, *paths_, hub_.get(), *coordination_, *members_,
                        *routing_, *reporting_});
  state.services = {.names = &routing_->resolver,
                    .opener = &sessions_->manager,
                    .session_control = &sessions_->manager,
                    .frame_sender = &sessions_->packets,
                    .admission = &members_->admission,
                    .reclaimer = &members_->reaper,
                    .acl = &routing_->access,
                    .channels = &members_->directory,
                    .directory = &members_->directory,
                    .shared_acl = &routing_->access,
                    .registered = &kNoRegisteredPeers,
                    .observer = this};
  if (hub_) state.services.registered = &hub_->registrar;
  start(now, stored);
}

void Node::start(Instant now, const PersistentState& stored) {
  Config& config = state_->config;
  routing_->wg_clients.load_hub_moves(stored.hub_moves, stored.records);
  trust_->replication.start(now, stored);
  admin_->signer.start(stored);
  if (config.gossip) members_->cluster.start(now, stored, state_->rng.fork("gossip"));
  if (hub_) hub_->start(now, stored);
  sessions_->dispatcher.run_backlog(now);
  paths_->start(now, stored);
  const bool is_only_node = config.hubs.empty() && state_->directory.peers().empty() &&
                            (!hub_ || registry().members().size() <= 1);
  members_->start(now, stored, is_only_node);
  routing_->wg_clients.start(now, std::exchange(config.wg_clients, {}));
  coordination_->start(now, stored);
  records_changed(now);
  routing_->client_endpoints.start(now, stored.client_endpoints);
}

// Channels are charged to a budget that is destroyed before the session table.
Node::~Node() {
  SessionTable& table = state_->sessions;
  while (table.count() > 0) table.close(*table.all().begin()->second);
  table.free_retired();
}

// --- Application API

void Node::cancel(std::uint64_t call) {
  messaging_->cancel(call);
  coordination_->kv.client().cancel(call);
}

void Node::change_settings(const Settings& settings) {
  RelayServer& relay = paths_->relay_server;
  const std::uint64_t rate_before = relay.rate();
  if (state_->config.copies != settings.copies) state_->out.paths_changed();
  static_cast<Settings&>(state_->config) = settings;
  trust_->replication.check_unreadable();
  paths_->manager.set_probe_rate(settings.probes_per_second);
  if (relay.rate() != rate_before) relay.apply_rate();
}

void Node::set_allowed(Instant now, std::optional<std::vector<Id>> allow) {
  if (state_->config.allow == allow) return;
  state_->config.allow = std::move(allow);
  routing_->routes.handle_allowlist_changed(now);
  sessions_->evictor.evict_disallowed(now);
}

void Node::deregister(Instant now) {
  if (trust_->deregistration.request()) members_->cluster.leave(now);
}

void Node::leave(Instant now) {
  if (hub_) hub_->registrar.store_all_sightings(now);
  paths_->peer_cache.save();
  routing_->client_endpoints.flush();
  members_->directory.save();
  sessions_->leave(now);
}

// --- Driver API

void Node::set_wall(Instant now, Wall wall) {
  const Nanoseconds change = wall - state_->clock.at(now);
  state_->clock = {wall, now, state_->clock.lead};
  trust_->borrowed_time.update(now);
  state_->device.set_wall(now, wall);
  members_->cluster.set_clock(now, wall);
  if (hub_) hub_->registrar.set_wall(now, wall);
  if (!trust_->borrowed_time.take_step() && std::chrono::abs(change) < kClockStep) return;
  state_->idle.record_use(now);
  trust_->handle_clock_step(now);
  members_->directory.retry_listings(now);
  routing_->routes.schedule_reconcile(now);
  sessions_->handle_clock_step(now);
}

void Node::handle_stored(std::uint64_t ticket) {
  trust_->handle_stored(ticket);
  if (hub_) hub_->handle_stored(ticket);
  coordination_->election.handle_stored(ticket);
}

void Node::handle_store_failed(std::uint64_t ticket) {
  if (hub_) hub_->handle_store_failed(ticket);
  trust_->handle_store_failed(ticket);
  coordination_->election.handle_store_failed(ticket);
}

void Node::set_public_endpoints(Instant now, const std::vector<Endpoint>& endpoints,
                                std::vector<std::string> alternate_texts) {
  if (!hub_ || endpoints.empty()) return;
  HubConfig& own = *state_->config.hub;
  own.alternate_texts = std::move(alternate_texts);
  if (own.endpoints() == endpoints) return hub_->registrar.advertise(now);
  own.public_endpoint = endpoints.front();
  own.alternate_endpoints.assign(endpoints.begin() + 1, endpoints.end());
  hub_->registrar.handle_address_changed(now);
  paths_->hub_client.announce(now);
}

void Node::handle_resume(Instant now) {
  members_->directory.handle_resume(now);
  paths_->reprobe_all(now);
}

// --- Transmissions and timers
//
// Only the driver calls poll_transmit() and handle_timeout(), so they can free the sessions that
// earlier calls have retired.

std::optional<Transmit> Node::poll_transmit(Instant now, Bytes slot) {
  state_->sessions.free_retired();
  sessions_->dispatcher.start_turn();
  routing_->router.end_burst();
  if (auto transmit = sessions_->packets.poll_burst(now, slot)) return transmit;
  auto transmit = next_datagram(now, slot);
  if (!transmit) return transmit;
  if (transmit->source.is_unspecified())
    transmit->source = paths_->select_source(now, *transmit, slot.first(transmit->size));
  sessions_->packets.set_burst_source(transmit->source);
  return transmit;
}

std::optional<Transmit> Node::next_datagram(Instant now, Bytes slot) {
  if (messaging_->take_freed_budget()) sessions_->resume_blocked_senders(now);
  trust_->certificate.finish_rotation(now);
  if (routing_->access.pump(now)) messaging_->enforce_acl();
  messaging_->pump(now);
  while (coordination_->kv.pump(now)) messaging_->pump(now);
  members_->cluster.pump(now);
  if (auto transmit = sessions_->packets.poll_device(now, slot)) return transmit;
  if (auto transmit = state_->out.poll_datagram(slot)) return transmit;
  if (auto transmit = paths_->poll_transmit(now, slot)) return transmit;
  return sessions_->poll_transmit(now, slot);
}

// Every timeout visits all subsystems, and each component checks what is due.
void Node::handle_timeout(Instant now) {
  state_->sessions.free_retired();
  if (trust_->borrowed_time.has_stepped()) set_wall(now, state_->clock.at(now));
  sessions_->dispatcher.run_backlog(now);
  if (state_->idle.handle_timeout(now)) handle_idle_change(now);
  sessions_->handle_timeout(now);
  if (hub_) hub_->registrar.handle_timeout(now);
  trust_->handle_timeout(now);
  members_->handle_timeout(now);
  messaging_->handle_timeout(now);
  paths_->handle_timeout(now);
  routing_->handle_timeout(now);
  coordination_->handle_timeout(now);
  if (members_->admission.is_revalidation_due(now)) {
    sessions_->evictor.handle_trust_changed(now);
    nodes_changed(now);
  }
  sessions_->finish_timeout(now);
}

std::optional<Instant> Node::next_timeout() const {
  if (sessions_->dispatcher.has_backlog() || state_->sessions.is_turn_spent())
    return Instant{};  // immediately
  return earliest_of(state_->idle.next_timeout(), sessions_->next_timeout(),
                     hub_ ? hub_->registrar.next_timeout() : std::nullopt, trust_->next_timeout(),
                     members_->next_timeout(), messaging_->next_timeout(), paths_->next_timeout(),
                     routing_->next_timeout(), coordination_->next_timeout());
}

void Node::handle_idle_change(Instant now) {
  state_->device.set_retry_backoff(now, state_->idle.backoff());
  paths_->handle_idle_change(now);
  members_->cluster.handle_nodes_changed(now);
}

// --- ChangeObserver

void Node::nodes_changed(Instant now) {
  members_->cluster.handle_nodes_changed(now);
  routing_->handle_nodes_changed(now);
  messaging_->resume(now);
}

void Node::member_changed(Instant now, const Id& id, const Id& hub,
                          const directory::Member* member) {
  members_->cluster.handle_member(now, id, hub, member);
}

void Node::peer_evicted(const Id& id) { members_->cluster.handle_evicted(id); }

void Node::hubs_changed(Instant now) {
  members_->handle_hubs_changed(now);
  coordination_->kv.handle_hubs_changed(now);
  routing_->handle_hubs_changed(now, paths_->hub_client.has_online_hub());
  paths_->handle_hubs_changed(now);
}

void Node::registrations_changed(Instant now) { members_->handle_registrations_changed(now); }

void Node::cluster_left(Instant now) { trust_->deregistration.start(now); }

void Node::registry_changed(Instant now) { members_->admission.schedule_store(now); }

// Components can sign further records in response.
void Node::records_changed(Instant now) {
  for (RecordChanges changes; !(changes = trust_->replication.take_changes(now)).empty();) {
    if (changes.affects_trust) apply_trust(now);
    if (hub_ && hub_->review_leases(now, changes)) apply_trust(now);
    if (hub_) hub_->handle_records(now, changes);
    if (changes.affects_hubs()) paths_->hub_client.refresh_hubs(now);
    if (changes.affects_hubs()) routing_->wg_clients.review_hubs();
    routing_->routes.handle_records(now, changes);
    coordination_->election.handle_records(now, changes.records);
  }
}

void Node::apply_trust(Instant now) {
  trust_->borrowed_time.update(now);
  trust_->certificate.handle_trust_changed(now);
  sessions_->evictor.handle_trust_changed(now);
  routing_->handle_trust_changed(now);
  coordination_->kv.handle_records(now);
  paths_->revoked_hubs.handle_trust_changed(now);
  if (hub_) hub_->registrar.refresh_listings(now);
  members_->handle_trust_changed(now);
}

void Node::master_changed(Instant now) {
  messaging_->sender().handle_master_change();
  messaging_->resume(now);
  coordination_->locks.master_changed(now);
}

void Node::self_changed(Instant now, const PeerRecord& before) {
  trust_->borrowed_time.update(now);
  const PeerRecord& after = state_->self;
  const bool key_changed = after.session_key != before.session_key;
  if (key_changed) paths_->hub_client.change_key(before.session_key, after.session_key);
  if (state_->trust.pins().claim(after)) registry_changed(now);
  if (hub_) hub_->registrar.advertise(now);
  routing_->handle_self_changed(now, before);
  members_->handle_self_changed(now, before);
  sessions_->handle_self_changed(now, before);
  if (key_changed || after.addresses != before.addresses || after.name != before.name)
    state_->out.emit(SelfChanged{});
  state_->out.forwarding_changed();
}

void Node::route_changed(Instant now, Session& session) {
  sessions_->handle_route_change(now, session);
}

}  // namespace ginnel::node
