// The subsystem that reaches hubs and peers: this node's own addresses, its registrations, NAT
// traversal, relays, TCP fallback and link repair. See docs/design/paths.md and transport.md.
#pragma once
#include "node/core/accepted_peer.h"
#include "node/core/node_state.h"
#include "node/paths/address_observers.h"
#include "node/paths/endpoints/source_selector.h"
#include "node/paths/hub_client/lan_discovery.h"
#include "node/paths/hub_client/revoked_hub_probe.h"
#include "node/paths/link/link_repair_manager.h"
#include "node/paths/port_search/trial_manager.h"
#include "node/paths/relay/peer_relays.h"
#include "node/paths/uplinks/copy_manager.h"

namespace ginnel::node {

class Paths : Component {
 public:
  Paths(NodeState& state, RecordService& records, std::uint64_t epoch);
  void start(Instant now, const PersistentState& stored);

  // --- The host's network. See the functions of Node with the same names.
  void set_interfaces(Instant now, std::vector<Prefix> subnets, std::vector<Address> addresses,
                      std::uint16_t port);
  void set_uplinks(Instant now, std::vector<path::Uplink> list);
  void set_tunnels(Instant now, path::TunnelRanges tunnels);
  void set_forwarded(Instant now, const std::optional<path::Candidate>& forwarded);
  void set_interface_mtu(std::size_t bytes);
  // After a network change, immediately contacts hubs and peers on every candidate path.
  void reprobe_all(Instant now);

  // --- Node events
  void handle_hubs_changed(Instant now);
  void handle_idle_change(Instant now);

  // --- Session events
  void handle_peer_accepted(Instant now, Session& session, const AcceptedPeer& peer);
  void handle_route_change(Instant now, Session& session);
  void handle_session_closing(Session& session);
  // Call whenever the session's timers are set.
  void review(Instant now, Session& session);

  // --- Packets
  // Call for every frame, before its handler.
  void observe_frame(Instant now, Session& session, const wireguard::Route& from,
                     const wire::Frame& frame) {
    uplinks.handle_frame(now, session, from, frame);
    transports.handle_frame(now, session, from, frame);
    manager.follow_frame(now, session, from, frame);
  }
  void handle_stun_response(Instant now, PathId path, const Endpoint& from, ConstBytes bytes);
  // Returns the datagrams that belong to no session.
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot) {
    if (auto transmit = local_endpoints.nat().poll_transmit(now, slot)) return transmit;
    return hub_client.poll_transmit(now, slot);
  }
  // Returns the local address from which `datagram` has to be sent, if that matters.
  Address select_source(Instant now, const Transmit& transmit, ConstBytes datagram);

  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

  LocalEndpoints local_endpoints;
  SourceSelector sources;
  PathManager manager;
  RelayServer relay_server;
  PeerRelays peer_relays;
  AddressObservers observers;
  RelayShaper relay_shaper;
  LinkRepairManager link_repair;
  HubClient hub_client;
  TransportManager transports;
  UplinkManager uplinks;
  CopyManager copies;
  RevokedHubProbe revoked_hubs;
  PeerCache peer_cache;
  LanDiscovery lan_discovery;
  PortSearchManager port_searches;
  TrialManager trials;

 private:
  void handle_uplink_change(Instant now);
  void handle_nat_changes(Instant now);

  Service<SessionControl> session_control_;
  Service<ChangeObserver> observer_;
};

}  // namespace ginnel::node
