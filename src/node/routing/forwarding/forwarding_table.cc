#include "node/routing/forwarding/forwarding_table.h"

#include <algorithm>

#include "node/paths/uplinks/copy_manager.h"

namespace ginnel::node {

bool ForwardingTableBuilder::is_allowed_source(const Session& session, const Address& source,
                                               const Address& destination) const {
  if (std::ranges::count(self_.addresses, source) > 0) return false;
  if (const Peer* peer = directory_.find_address(source)) return session.id == peer->record.id;
  if (const Session* client = wg_clients_.find_by_address(source)) return client == &session;
  return session.id && routes_.is_allowed_source(*session.id, source, destination);
}

// Includes the overlay prefix because the host also accepts its broadcast address.
acl::HostRanges ForwardingTableBuilder::host_ranges() const {
  acl::HostRanges out{{config_.overlay_v4}, routes_.policy().advertised};
  for (const LocalRange& local : routes_.policy().local) out.local.push_back(local.range);
  // The filter scans this list. A gateway's many clients are in the overlay, and so need no entry.
  for (const auto& [handle, session] : sessions_.wg_clients()) {
    if (!session->has_mesh_access())
      std::ranges::copy(session->wg_client->allowed, std::back_inserter(out.subnets));
  }
  out.subnets.push_back(config_.overlay_v4);
  const auto add_route = [&](const Prefix& range, const PeerRecord& router) {
    if (!is_exit(range)) return out.subnets.push_back(range);
    out.exit_nodes.insert(out.exit_nodes.end(), router.addresses.begin(), router.addresses.end());
  };
  for (const Prefix& range : out.advertised) add_route(range, self_);
  for (const Prefix& range : routes_.policy().forwarded) {
    if (!is_exit(range)) out.subnets.push_back(range);
  }
  for (const RouteEntry& entry : routes_.public_entries()) {
    if (const Peer* router = directory_.find(entry.router)) add_route(entry.range, router->record);
  }
  return out;
}

bool ForwardingTableBuilder::has_route(const Address& destination) const {
  if (const Peer* peer = directory_.find_address(destination))
    return is_reachable(*peer, find(peer->record.id));
  return wg_clients_.find_by_address(destination) || routes_.has_route(destination);
}

bool ForwardingTableBuilder::should_forward(const Session& from,
                                            const dataplane::IpPacket& packet) const {
  const Address& destination = packet.destination;
  if (sessions_.wg_clients().empty() || std::ranges::count(self_.addresses, destination) > 0)
    return false;
  if (from.wg_client && !from.has_mesh_access()) return false;
  if (directory_.find_address(destination)) return from.has_mesh_access();
  if (const Session* client = wg_clients_.find_by_address(destination))
    return client->has_mesh_access();
  return from.has_mesh_access() && routes_.find_route(destination, packet.source);
}

bool ForwardingTableBuilder::is_reachable(const Peer& peer, const Session* session) const {
  const bool stopped = connector_.is_stopped() && !(session && session->is_to_hub());
  if (stopped || !admission_->is_allowed(peer.record.id)) return false;
  // A lost hub may only be behind a paused link. When that resumes, TCP sends before the new
  // handshake completes, and would wait for its backed-off timer if those packets were rejected.
  if (session && session->is_to_hub() && !session->rejection() &&
      device_.current_key_pair(session->handle))
    return true;
  return (session && session->has_key_pair) || peer.is_online() ||
         registered_->is_registered(peer.record.id);
}

bool ForwardingTableBuilder::needs_slow_path(const Session& session) const {
  return link_repair_.needs_slow_path(session, paths_.rtt(session));
}

dataplane::Destination ForwardingTableBuilder::destination_to(const Session& session) const {
  dataplane::Destination out;
  out.peer = session.handle;
  out.traffic = session.traffic;
  out.supports_frames = !session.wg_client;
  out.is_wg_client = session.has_mesh_access();
  out.mtu_bytes = paths_.mtu_to(session);
  out.mtu_is_known = paths_.mtu_is_known(session);
  out.slow_path = needs_slow_path(session);
  out.may_copy = copies_.sees_outbound(session);
  if (!session.route || !session.has_key_pair || !(session.wg_client || session.is_ready()))
    return out;
  out.to = session.route->endpoint;
  out.path = sessions_.egresses_over_tcp(session) ? kTcp : kSocket;
  if (is_relay_path(session.route->path)) {
    const Session* hub = find(relay_hub(session.route->path));
    if (!hub || !hub->can_relay()) return out;
    // The control thread adds the second relay header, or holds the packets.
    out.slow_path = out.slow_path || !hub->is_direct() || sessions_.is_signaling_only(session);
    const RelaySlot slot = *hub->relay_slot();
    out.to = hub->default_route()->endpoint;
    out.relay = dataplane::RelayVia{slot.index, relay_destination(*session.route), slot.key};
  }
  out.source = sources_.for_data(out.to);
  out.key_pair = device_.current_key_pair(session.handle);
  return out;
}

dataplane::Origin ForwardingTableBuilder::origin_of(const Session& session,
                                                    wireguard::KeyPair* key_pair) const {
  return {.key_pair = key_pair,
          .peer = session.handle,
          .expected = session.route.value_or(wireguard::Route{}),
          .ip_allowed = session.wg_client != nullptr ||
                        (session.is_ready() && !connector_.is_stopped(session)),
          .supports_frames = !session.wg_client,
          .traffic = session.traffic,
          .expected_local =
              session.uses_path(kSocket) ? sources_.for_data(session.route->endpoint) : Address{},
          .may_copy = copies_.sees_inbound(session)};
}

// --- Updates

void ForwardingTableBuilder::review(const Session& session) {
  const auto entries = session_entries_.find(session.handle);
  if (entries != session_entries_.end() &&
      entries->second.needs_slow_path != needs_slow_path(session))
    out_.forwarding_changed(session.handle);
}

const dataplane::ForwardingTable& ForwardingTableBuilder::update(const ForwardingChanges& changes) {
  if (changes.is_all || !is_built_) {
    rebuild();
    return table_;
  }
  update_ranges(changes.ranges);
  std::set<Prefix> stale = changes.ranges;
  for (const Id& id : changes.peers) {
    update_peer(id, stale);
    if (const Session* session = find(id)) update_session(session->handle, stale);
  }
  for (const wireguard::PeerHandle handle : changes.sessions) {
    update_session(handle, stale);
    if (const Session* session = find(handle); session && session->id)
      update_peer(*session->id, stale);
  }
  for (const Endpoint& remote : changes.contacts) update_source(remote);
  for (const Prefix& prefix : stale) update_route(prefix);
  return table_;
}

void ForwardingTableBuilder::rebuild() {
  is_built_ = true;
  session_entries_.clear();
  peer_addresses_.clear();
  range_routers_.clear();
  router_ranges_.clear();
  client_ranges_.clear();

  for (const auto& [range, routers] : routes_.ranges()) index_routers(range);
  std::vector<dataplane::RelayRegistration> relays;
  for (const auto& [handle, session] : sessions_.all()) {
    if (const auto slot = session->relay_slot())
      relays.push_back({slot->index, slot->key, to_route(RelayHop{handle, {}}).path});
    if (!session->wg_client) continue;
    for (const Prefix& range : session->wg_client->allowed) client_ranges_[range] = handle;
  }
  const std::vector<Prefix> ranges = all_ranges();
  table_ = dataplane::ForwardingTable(ranges, std::move(relays));
  table_.set_client_scope(routes_.client_scope());

  std::set<Prefix> prefixes(ranges.begin(), ranges.end());
  for (const Address& own : self_.addresses) prefixes.insert(Prefix::host(own));
  for (const auto& [id, peer] : directory_.peers()) update_peer(id, prefixes);
  for (const auto& [handle, session] : sessions_.all()) update_session(handle, prefixes);
  for (const Endpoint& remote : sources_.contacts()) update_source(remote);
  for (const Prefix& prefix : prefixes) update_route(prefix);
}

// The table finds a subnet in a sorted array, which is built again only if one comes or goes.
void ForwardingTableBuilder::update_ranges(const std::set<Prefix>& ranges) {
  bool has_other_subnets = false;
  for (const Prefix& range : ranges) has_other_subnets |= index_routers(range) && !range.is_host();
  if (has_other_subnets) table_.set_ranges(all_ranges());
  if (!ranges.empty()) table_.set_client_scope(routes_.client_scope());
}

// Returns true if the range is new or gone.
bool ForwardingTableBuilder::index_routers(const Prefix& range) {
  const auto before = range_routers_.extract(range);
  if (before) {
    for (const Id& router : before.mapped()) {
      router_ranges_.at(router).erase(range);
      if (router_ranges_.at(router).empty()) router_ranges_.erase(router);
    }
  }
  const auto current = routes_.ranges().find(range);
  if (current == routes_.ranges().end()) return !before.empty();
  range_routers_[range] = current->second.all;
  for (const Id& router : current->second.all) router_ranges_[router].insert(range);
  return before.empty();
}

std::vector<Prefix> ForwardingTableBuilder::all_ranges() const {
  std::vector<Prefix> out;
  out.reserve(range_routers_.size() + client_ranges_.size());
  for (const auto& [range, routers] : range_routers_) out.push_back(range);
  for (const auto& [range, client] : client_ranges_) out.push_back(range);
  return out;
}

// Adds the peer's former and current routes to `stale`.
void ForwardingTableBuilder::update_peer(const Id& id, std::set<Prefix>& stale) {
  if (const auto before = peer_addresses_.extract(id)) {
    for (const Address& address : before.mapped()) stale.insert(Prefix::host(address));
  }
  if (const Peer* peer = directory_.find(id)) {
    peer_addresses_[id] = peer->record.addresses;
    for (const Address& address : peer->record.addresses) stale.insert(Prefix::host(address));
  }
  if (const auto ranges = router_ranges_.find(id); ranges != router_ranges_.end())
    stale.insert(ranges->second.begin(), ranges->second.end());
}

// Adds the routes that lead to the session to `stale`.
void ForwardingTableBuilder::update_session(wireguard::PeerHandle handle, std::set<Prefix>& stale) {
  if (const auto before = session_entries_.extract(handle)) {
    const SessionEntries& old = before.mapped();
    stale.insert(old.routes.begin(), old.routes.end());
    for (const wireguard::ReceiverIndex index : old.origins) table_.erase_origin(index);
    if (old.source) update_source(*old.source);
  }
  const Session* session = find(handle);
  if (!session) return;
  SessionEntries& entries = session_entries_[handle];
  for (wireguard::KeyPair* key_pair : session->key_pairs) {
    table_.set_origin(origin_of(*session, key_pair));
    entries.origins.push_back(key_pair->local_index());
  }
  entries.needs_slow_path = needs_slow_path(*session);
  entries.source = session->udp_endpoint();
  if (entries.source) update_source(*entries.source);
}

void ForwardingTableBuilder::update_source(const Endpoint& remote) {
  table_.set_source(remote, sources_.for_relayed(remote));
}

// The precedence is that of is_allowed_source().
void ForwardingTableBuilder::update_route(const Prefix& prefix) {
  if (prefix.is_host() && std::ranges::count(self_.addresses, prefix.address) > 0)
    return table_.set_route(prefix, std::nullopt);
  if (const Peer* peer = prefix.is_host() ? directory_.find_address(prefix.address) : nullptr) {
    const Session* session = find(peer->record.id);
    if (is_reachable(*peer, session)) return route_to(prefix, session);
  }
  if (const auto client = client_ranges_.find(prefix); client != client_ranges_.end())
    return route_to(prefix, find(client->second));
  if (const auto range = routes_.ranges().find(prefix); range != routes_.ranges().end())
    return route_to(prefix, range->second);
  table_.erase_route(prefix);
}

// Without a session, packets go to the control thread.
void ForwardingTableBuilder::route_to(const Prefix& prefix, const Session* session,
                                      std::vector<wireguard::PeerHandle> routers) {
  dataplane::Destination to = session ? destination_to(*session) : no_session_;
  to.routers = std::move(routers);
  table_.set_route(prefix, std::move(to));
  if (session) session_entries_[session->handle].routes.insert(prefix);
}

void ForwardingTableBuilder::route_to(const Prefix& range, const Routers& routers) {
  if (routers.all.empty()) return table_.set_route(range, std::nullopt);  // a local range
  std::vector<wireguard::PeerHandle> handles;
  for (const Id& router : routers.all) {
    if (const Session* other = find(router)) handles.push_back(other->handle);
  }
  // The control thread replaces an unavailable router.
  const Session* session = find(routers.current);
  const bool is_usable = session && !connector_.is_stopped(*session);
  route_to(range, is_usable ? session : nullptr, std::move(handles));
}

}  // namespace ginnel::node
