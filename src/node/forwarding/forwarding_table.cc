#include "node/forwarding/forwarding_table.h"

#include <algorithm>

namespace ginnel::node {

bool ForwardingTableBuilder::is_allowed_source(const Session& session,
                                               const Address& source) const {
  if (std::ranges::count(self_.addresses, source) > 0) return false;
  if (const Peer* peer = directory_.find_address(source)) return session.id == peer->record.id;
  if (const Session* client = wg_clients_.find_by_address(source)) return client == &session;
  return session.id && routes_.is_allowed_source(*session.id, source);
}

// Includes the overlay prefix because the host also accepts its broadcast address.
acl::HostRanges ForwardingTableBuilder::host_ranges() const {
  acl::HostRanges out{{config_.overlay_v4}, routes_.policy().advertised};
  for (const LocalRange& local : routes_.policy().local) out.local.push_back(local.range);
  out.subnets = sessions_.wg_client_prefixes();
  out.subnets.push_back(config_.overlay_v4);
  const auto add_route = [&](const Prefix& range, const PeerRecord& router) {
    if (!is_exit(range)) return out.subnets.push_back(range);
    out.exit_nodes.insert(out.exit_nodes.end(), router.addresses.begin(), router.addresses.end());
  };
  for (const Prefix& range : out.advertised) add_route(range, self_);
  for (const RouteEntry& entry : routes_.entries()) {
    const Peer* router = entry.is_accepted ? directory_.find(entry.router) : nullptr;
    if (router) add_route(entry.range, router->record);
  }
  return out;
}

bool ForwardingTableBuilder::should_forward(const Session& from, const Address& destination) const {
  if (sessions_.wg_clients().empty() || std::ranges::count(self_.addresses, destination) > 0)
    return false;
  if (from.wg_client && !from.has_mesh_access()) return false;
  if (directory_.find_address(destination)) return from.has_mesh_access();
  if (const Session* client = wg_clients_.find_by_address(destination))
    return client->has_mesh_access();
  return from.has_mesh_access() && routes_.has_route(destination);
}

void ForwardingTableBuilder::add_routed_ranges(dataplane::TableContents& out) const {
  for (const auto& [range, routers] : routes_.ranges()) {
    if (routers.all.empty()) {
      out.local_ranges.push_back(range);
      continue;
    }
    // Packets for an unavailable router go to the control thread, which selects another.
    const Session* session = find(routers.current);
    const bool is_usable = session && !connector_.is_stopped(*session);
    auto to =
        is_usable ? destination_to(*session) : dataplane::Destination{.mtu_bytes = config_.tun_mtu};
    for (const Id& router : routers.all) {
      if (const Session* other = find(router)) to.routers.push_back(other->handle);
    }
    out.routes.push_back({range, out.destinations.size()});
    out.destinations.push_back(std::move(to));
  }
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

dataplane::Destination ForwardingTableBuilder::destination_to(const Session& session) const {
  dataplane::Destination out;
  out.peer = session.handle;
  out.traffic = session.traffic;
  out.supports_frames = !session.wg_client;
  out.is_wg_client = session.has_mesh_access();
  out.mtu_bytes = paths_.mtu_to(session);
  out.mtu_is_known = paths_.mtu_is_known(session);
  out.slow_path = link_repair_.needs_slow_path(session, paths_.rtt(session));
  if (!session.route || !session.has_key_pair || !(session.wg_client || session.is_ready()))
    return out;
  out.to = session.route->endpoint;
  out.path = sessions_.egresses_over_tcp(session) ? kTcp : kSocket;
  const NextHop next_hop = to_next_hop(*session.route);
  if (const auto* relay = std::get_if<RelayHop>(&next_hop)) {
    const Session* hub = find(relay->hub);
    if (!hub || !hub->can_relay()) return out;
    // The control thread adds the second relay header, or holds the packets.
    out.slow_path = out.slow_path || !hub->is_direct() || sessions_.is_signaling_only(session);
    const RelaySlot slot = *hub->relay_slot();
    out.to = hub->default_route()->endpoint;
    out.relay = dataplane::RelayVia{slot.index, relay->destination, slot.key};
  }
  out.key_pair = device_.current_key_pair(session.handle);
  return out;
}

dataplane::TableContents ForwardingTableBuilder::build() const {
  dataplane::TableContents out;
  out.own_addresses = self_.addresses;
  const auto add = [&](const dataplane::Destination& to, const std::vector<Prefix>& prefixes) {
    for (const Prefix& prefix : prefixes) out.routes.push_back({prefix, out.destinations.size()});
    out.destinations.push_back(to);
  };
  add_routed_ranges(out);
  // Add nodes last: the later of two equal prefixes wins, and certified addresses take precedence.
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->wg_client) add(destination_to(*session), session->wg_client->allowed);
  }
  for (const auto& [id, peer] : directory_.peers()) {
    const Session* session = find(id);
    if (!is_reachable(peer, session)) {
      // Do not leak this peer's packets to a WireGuard client with a covering prefix.
      for (const Address& address : peer.record.addresses) {
        if (wg_clients_.find_by_address(address)) out.own_addresses.push_back(address);
      }
      continue;
    }
    std::vector<Prefix> prefixes;
    for (const Address& address : peer.record.addresses) prefixes.push_back(Prefix::host(address));
    add(session ? destination_to(*session) : dataplane::Destination{.mtu_bytes = config_.tun_mtu},
        prefixes);
  }
  for (const auto& [handle, session] : sessions_.all()) {
    for (wireguard::KeyPair* key_pair : session->key_pairs) {
      out.origins.push_back(
          {.key_pair = key_pair,
           .peer = handle,
           .expected = session->route.value_or(wireguard::Route{}),
           .ip_allowed = session->wg_client != nullptr ||
                         (session->is_ready() && !connector_.is_stopped(*session)),
           .supports_frames = !session->wg_client,
           .traffic = session->traffic});
    }
    if (const auto slot = session->relay_slot())
      out.relay_registrations.push_back(
          {slot->index, slot->key, to_route(RelayHop{handle, {}}).path});
  }
  return out;
}

}  // namespace ginnel::node
