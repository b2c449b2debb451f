#include "api/broker/watch_broker.h"

#include "api/broker/distributor.h"
#include "node/members/gossip/cluster.h"
#include "node/node.h"
#include "node/reporting/status_view.h"
#include "proto/swim/queries.h"

namespace ginnel::broker {
namespace {

// Charged against the window for each value's key and version.
constexpr std::size_t kValueOverheadBytes = 512;

ConnectionState connection_state(const node::Node& core) {
  if (core.hub_client().has_online_hub()) return ConnectionState::kOnline;
  for (const node::HubStatus& hub : core.hub_client().statuses()) {
    if (hub.diagnosis && hub.diagnosis->code == Errc::kRevoked) return ConnectionState::kRevoked;
  }
  return core.is_hub() ? ConnectionState::kOnline : ConnectionState::kOffline;
}

swim::metadata::Key watched_prefix(const node::Node& core, Instant now, const Watch& watch) {
  using swim::metadata::Keyspace;
  if (watch.kind != Watch::Kind::kMetadata) return {Keyspace::kPublished, "", ""};
  if (watch.owner.empty()) return {Keyspace::kShared, "", watch.prefix};
  const auto owner = core.resolve(watch.owner);
  return {Keyspace::kMember, owner ? peer_name(core, now, *owner) : watch.owner, watch.prefix};
}

template <class... Types>
bool is_any_of(const node::Event& event) {
  return (std::holds_alternative<Types>(event) || ...);
}

}  // namespace

std::optional<MasterInfo> master_info(const node::Node& core, Instant now) {
  const auto master = core.election_manager().master(now);
  if (!master || !master->is_present) return std::nullopt;
  return MasterInfo{master->id, peer_name(core, now, master->id), master->fence,
                    core.election_manager().is_master(now)};
}

bool WatchBroker::execute(Instant now, ClientId client, const Watch& command) {
  using Kind = Watch::Kind;
  auto& watchers = watchers_[client];
  if (!command.is_active) {
    watchers.erase(command.watch);
    return true;
  }
  const auto [it, is_new] = watchers.try_emplace(
      command.watch, Watcher{client, command.watch, command.kind, command.prefix});
  if (watchers.size() > kWatchesMax ||
      std::max(command.prefix.size(), command.owner.size()) > kWatchPrefixBytesMax)
    return false;
  Watcher& watcher = it->second;
  if (watcher.kind == Kind::kMaster) {
    send(watcher, master_info(core_, now));
  } else if (watcher.kind == Kind::kConnection) {
    report_connection(watcher);
  } else if (watcher.kind == Kind::kMembers) {
    watcher.all_members = core_.directory_client().watch_all(now);
  } else if (watcher.values) {
    watcher.sent_bytes = 0;
    report_values(watcher);
  } else if (is_new && (watcher.kind == Kind::kMetadata || watcher.kind == Kind::kPublished)) {
    after_lookup(now, watcher, command.owner, [this, command](Instant at, Watcher& found) {
      found.values.emplace(watched_prefix(core_, at, command),
                           swim::metadata::Watch::Match::kPrefix);
      report_values(found);
    });
  }
  return true;
}

void WatchBroker::after_lookup(Instant now, const Watcher& watcher, const std::string& peer,
                               std::function<void(Instant, Watcher&)> task) {
  lookups_.run(core_.lookups(), now, {{peer}},
               [this, client = watcher.client, number = watcher.number, task](Instant at) {
                 const auto found = watchers_.find(client);
                 if (found != watchers_.end() && found->second.contains(number))
                   task(at, found->second.at(number));
               });
}

void WatchBroker::handle(Instant now, const node::Event& event) {
  // A hub that rejects a node which was already offline causes only a Notice.
  if (!is_any_of<node::PeerChanged, node::HubChanged, node::MasterChanged, node::GossipEvent,
                 node::Notice>(event))
    return;
  for (auto& [client, watchers] : watchers_) {
    for (auto& [number, watcher] : watchers) report(now, watcher, event);
  }
}

void WatchBroker::report(Instant now, Watcher& watcher, const node::Event& event) {
  using Kind = Watch::Kind;
  const auto* peer = std::get_if<node::PeerChanged>(&event);
  const auto* election = std::get_if<node::MasterChanged>(&event);
  const auto* gossip = std::get_if<node::GossipEvent>(&event);
  if (watcher.kind == Kind::kConnection && !gossip) {
    report_connection(watcher);
  } else if (watcher.kind == Kind::kPaths && peer) {
    if (auto info = core_.status().peer_info(now, peer->id)) send(watcher, *std::move(info));
  } else if (watcher.kind == Kind::kMaster && election && !election->members_only) {
    send(watcher, master_info(core_, now));
  } else if (watcher.kind == Kind::kMembers && gossip) {
    if (auto member = core_.cluster().member_for_event(gossip->event))
      send(watcher, *std::move(member));
  } else if (watcher.kind == Kind::kQueries && gossip) {
    const auto* query = swim::received_query(gossip->event);
    if (!query || !matches_query(watcher.prefix, query->name)) return;
    after_lookup(now, watcher, query->from, [this, query = *query](Instant, Watcher& found) {
      send(found,
           IncomingQuery{query.ticket, core_.resolve(query.from).value_or(Id()), query.from,
                         query.name, query.payload, query.deadline, query.response_bytes_max});
    });
  } else if (watcher.values && gossip) {
    if (const auto* change = std::get_if<swim::metadata::Changed>(&gossip->event))
      watcher.values->mark(change->key);
    if (std::holds_alternative<swim::metadata::Resynced>(gossip->event)) watcher.values->rescan();
    report_values(watcher);
  }
}

void WatchBroker::report_connection(Watcher& watcher) {
  const ConnectionState state = connection_state(core_);
  if (std::exchange(watcher.connection, state) != state) send(watcher, state);
}

void WatchBroker::report_values(Watcher& watcher) {
  const swim::Agent* agent = core_.cluster().agent();
  if (!agent || watcher.sent_bytes >= kWindowBytes) return;
  const swim::metadata::Store& store = agent->shared().readable();
  while (watcher.sent_bytes < kWindowBytes) {
    auto update = watcher.values->peek(store);
    if (!update) {
      if (watcher.is_synced || !agent->shared().is_synced()) return;
      watcher.values->rescan();  // the events of the sync may still be queued
      watcher.is_synced = !watcher.values->peek(store);
      if (watcher.is_synced) send(watcher, WatchMarker::kSynced);
      continue;
    }
    watcher.values->pop(*update);
    watcher.sent_bytes += update->value.size() + kValueOverheadBytes;
    send(watcher, SharedValue{update->key.name, std::move(update->value), update->version.text(),
                              update->version.writer, update->deleted});
  }
  send(watcher, WatchMarker::kPaused);
}

void WatchBroker::send(const Watcher& watcher, WatchEvent::Value value) {
  notify_(watcher.client, WatchEvent{watcher.number, std::move(value)});
}

}  // namespace ginnel::broker
