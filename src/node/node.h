// A complete node as a single-threaded, sans-I/O state machine, shared by the daemon, the library
// and the simulator.
//
//   Node node(config, identity, stored, epoch, rng, now, wall);
//   node.handle_datagram(now, kSocket, from, bytes);
//   drain(node, now, sink, deliver);
//   node.messages().send(now, "bob", "chat", bytes);
//
// Node only coordinates; its components own the state (see component.h).
#pragma once
#include "dataplane/receiver.h"
#include "node/admin/admin_keys.h"
#include "node/admin/administration.h"
#include "node/coordination/master/election_manager.h"
#include "node/coordination/master/lock_service.h"
#include "node/core/node_state.h"
#include "node/hub/enrollment_server.h"
#include "node/members/admission_control.h"
#include "node/members/directory/directory_client.h"
#include "node/members/gossip/cluster.h"
#include "node/members/health_reports.h"
#include "node/members/node_reaper.h"
#include "node/messaging/messaging.h"
#include "node/paths/address_observers.h"
#include "node/paths/endpoints/source_selector.h"
#include "node/paths/hub_client/lan_discovery.h"
#include "node/paths/hub_client/revoked_hub_probe.h"
#include "node/paths/link/link_repair_manager.h"
#include "node/paths/port_search/port_search_manager.h"
#include "node/paths/port_search/trial_manager.h"
#include "node/paths/relay/peer_relays.h"
#include "node/paths/uplinks/uplink_manager.h"
#include "node/reporting/link_map.h"
#include "node/reporting/sighting_service.h"
#include "node/reporting/status_view.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/routing/forwarding/connector.h"
#include "node/routing/forwarding/forwarding_table.h"
#include "node/routing/lookups.h"
#include "node/routing/peer_resolver.h"
#include "node/routing/wg_clients/client_endpoint_cache.h"
#include "node/sessions/authorization.h"
#include "node/sessions/backlog.h"
#include "node/sessions/crash_detector.h"
#include "node/sessions/duplicate_detector.h"
#include "node/sessions/evictor.h"
#include "node/sessions/hello_handler.h"
#include "node/sessions/packet_builder.h"
#include "node/sessions/session_manager.h"
#include "node/sessions/work_meter.h"
#include "node/trust/certificate_manager.h"
#include "node/trust/deregistration.h"

namespace ginnel::node {

class KvService;

class Node final : ChangeObserver,
                   SessionManager::Delegate,
                   HelloHandler::Delegate,
                   DuplicateDetector::Delegate {
 public:
  using Event = node::Event;

  // `identity.chain` comes from enrollment or network creation, and must parse. `epoch` must exceed
  // that of every previous incarnation of this identity.
  Node(Config config, LocalIdentity identity, const PersistentState& stored, std::uint64_t epoch,
       Rng rng, Instant now, Wall wall);
  ~Node();

  // --- Application API
  MessageSender& messages() { return messaging_.sender(); }
  const MessageSender& messages() const { return messaging_.sender(); }
  MessageReceiver& receiver() { return messaging_.receiver(); }
  const Subscriptions& subscriptions() const { return messaging_.subscriptions(); }
  Streams& streams() { return messaging_.streams(); }
  const Streams& streams() const { return messaging_.streams(); }
  // Cancels a pending acknowledged send, request, stream open or key-value call, without an event.
  void cancel(std::uint64_t call);
  Pings& pings() { return messaging_.pings(); }
  GossipCluster& cluster() { return cluster_; }
  const GossipCluster& cluster() const { return cluster_; }
  DirectoryClient& directory_client() { return directory_client_; }
  const DirectoryClient& directory_client() const { return directory_client_; }
  Registrar& hub() { return hub_; }
  const Registrar& hub() const { return hub_; }
  ElectionManager& election_manager() { return election_manager_; }
  const ElectionManager& election_manager() const { return election_manager_; }
  AclEnforcer& access() { return access_; }
  const AclEnforcer& access() const { return access_; }
  const wire::DnsSettings& dns() const { return access_.network().policy().dns; }
  Administration& admin() { return admin_; }
  AdminKeys& admin_keys() { return admin_keys_; }
  AdminSigner& admin_signer() { return admin_signer_; }
  RecordService& replication() { return records_; }
  const RecordService& replication() const { return records_; }
  const records::Authority& authority() const { return state_.trust.authority(); }
  // Complete only where has_history().
  const records::Registry& registry() const { return leases_.registry(); }
  bool has_history() const {
    return authority().scope_of(self().id) == records::Audience::kHistory;
  }
  LockService& locks() { return locks_; }
  KvService& kv() { return *kv_; }
  const KvService& kv() const { return *kv_; }
  WgClientManager& wg_clients() { return wg_clients_; }
  const WgClientManager& wg_clients() const { return wg_clients_; }
  RouteSelector& routes() { return routes_; }
  const RouteSelector& routes() const { return routes_; }
  const WgClientList& clients() const { return wg_clients_.clients(); }
  CertificateManager& certificate() { return certificate_; }
  const HubClient& hub_client() const { return hub_client_; }
  const StatusView& status() const { return status_; }
  // For what a driver discards on behalf of the node.
  void count_drop(DropReason reason) { state_.out.count_drop(reason); }
  const IdleTracker& idle() const { return state_.idle; }
  HealthReports& health() { return health_; }
  const HealthReports& health() const { return health_; }
  LinkMap& link_map() { return link_map_; }
  SightingService& sightings() { return sightings_; }
  const SightingService& sightings() const { return sightings_; }
  LinkRepairManager& link_repair() { return link_repair_; }
  RelayServer& relay_server() { return relay_server_; }
  const RelayServer& relay_server() const { return relay_server_; }
  const RelayShaper& relay_shaper() const { return relay_shaper_; }
  TransportManager& transports() { return transports_; }
  PortSearchManager& port_searches() { return port_searches_; }
  LanDiscovery& lan_discovery() { return lan_discovery_; }
  const PeerRecord& self() const { return state_.self; }
  bool is_hub() const { return state_.config.hub.has_value(); }
  // See NameResolver.
  Result<Id, Error> resolve(std::string_view peer) const { return resolver_.resolve(peer); }
  std::optional<NameHolder> holder_of(std::string_view name) const {
    return resolver_.holder_of(name);
  }
  bool is_unresolvable(std::string_view peer) const { return resolver_.is_unresolvable(peer); }
  Lookups& lookups() { return lookups_; }
  const Pins& pins() const { return state_.trust.pins(); }
  const Directory& directory() const { return state_.directory; }
  const SessionTable& sessions() const { return state_.sessions; }
  void change_settings(const Settings& settings);
  // Replaces Config::allow and closes sessions that are no longer allowed.
  void set_allowed(Instant now, std::optional<std::vector<Id>> allow);
  // Permanently retires this identity and releases its name and address. Emits Deregistered within
  // 7 s; call leave() afterwards.
  void deregister(Instant now);
  // Queues GOODBYE for all hubs and peers, and stops accepting handshakes. The caller must still
  // drain poll_transmit().
  void leave(Instant now);

  // --- Driver API
  // `local` is the address at which the datagram arrived, if known.
  void handle_datagram(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                       const Address& local = {}) {
    handle_datagrams(now, path, from, bytes, 0, local);
  }
  // Handles datagrams that arrived together, as from UDP GRO. All but the last have `segment_size`
  // bytes, and 0 means a single one. This is cheaper than a call for each.
  void handle_datagrams(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                        std::size_t segment_size, const Address& local = {});
  // Reports an ICMP "port unreachable" for a datagram to `to`, which starts with `quote`.
  void handle_port_unreachable(Instant now, const Endpoint& to, ConstBytes quote) {
    crashes_.handle_port_unreachable(now, to, quote);
  }
  void handle_tun_packet(Instant now, ConstBytes packet);
  // A busy node limits its work per call and makes next_timeout() due, so that the driver reads the
  // socket in between. See docs/design/runtime.md, "Overload".
  void handle_timeout(Instant now);
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot);
  std::optional<Event> poll_event() { return state_.out.poll_event(); }
  std::optional<StoreRequest> poll_store_request() { return state_.out.poll_store_request(); }
  std::optional<Instant> next_timeout() const;
  void set_wall(Instant now, Wall wall);
  // Reports that a StoreRequest is durable.
  void handle_stored(std::uint64_t ticket);
  // Reports that a StoreRequest failed. Requests that depend on it are rejected until the driver's
  // retry succeeds.
  void handle_store_failed(std::uint64_t ticket);
  // Sets the local subnets, addresses and socket port. A change is announced immediately and all
  // paths are reprobed.
  void set_interfaces(Instant now, std::vector<Prefix> subnets, std::vector<Address> addresses,
                      std::uint16_t port);
  // Sets the uplinks that may be used, in the order of the host's route preference.
  void set_uplinks(Instant now, std::vector<path::Uplink> uplinks);
  std::vector<path::UplinkStatus> uplinks(Instant now) const { return uplinks_.status(now); }
  // Sets the prefixes routed through tunnels, including this overlay. Addresses in them are neither
  // used as paths nor advertised.
  void set_tunnels(Instant now, path::TunnelRanges tunnels);
  // Sets the port-forwarded endpoint: kMapped, or kPublic if configured manually.
  void set_forwarded(Instant now, const std::optional<path::Candidate>& forwarded);
  void set_interface_mtu(std::size_t bytes);
  // Updates the resolved endpoints of `Config::hubs[hub]`.
  void set_hub_endpoints(Instant now, std::size_t hub, std::vector<Endpoint> endpoints);
  // See HubClient::learned_hosts().
  void set_learned_hub_endpoints(Instant now, const Id& hub, std::vector<Endpoint> endpoints) {
    hub_client_.set_resolved(now, hub, std::move(endpoints));
  }
  // See HubClient::discover().
  Result<void, Error> discover_hubs(Instant now, const std::vector<Endpoint>& endpoints) {
    return hub_client_.discover(now, endpoints);
  }
  // Updates this hub's resolved endpoints, primary first, and announces any change. An empty list
  // is ignored. See HubConfig for `alternate_texts`.
  void set_public_endpoints(Instant now, const std::vector<Endpoint>& endpoints,
                            std::vector<std::string> alternate_texts);
  // Sets the NAT64 prefixes through which hubs' IPv4 endpoints are dialed.
  void set_nat64(Instant now, path::Nat64 nat64) { hub_client_.set_nat64(now, std::move(nat64)); }
  // Reprobes all paths after system suspend, since NAT mappings and peer addresses may be stale.
  void handle_resume(Instant now);
  const LocalEndpoints& local_endpoints() const { return local_endpoints_; }

  // Whether Config::allow permits this peer.
  bool is_allowed(const Id& peer) const { return admission_.is_allowed(peer); }

  // --- Data plane API (Config::forwarding_threads)
  // In this mode handle_datagram() receives everything but data messages, with relay headers
  // stripped. KeyPairReleased is emitted once no future table references a key pair.
  // Applies the changes since the last call, and returns a snapshot.
  dataplane::ForwardingTable update_forwarding_table();
  // Builds the same table from scratch.
  dataplane::ForwardingTable forwarding_table() const;
  // Returns true if a session has a key pair with this index.
  bool has_receiver_index(wireguard::ReceiverIndex index) const {
    return state_.sessions.has_receiver_index(index);
  }
  // Handles a packet for which ForwardingTable::needs_lookup(). It has passed no access check.
  void handle_unrouted_packet(Instant now, ConstBytes packet);
  // Handles reports of the kind kFrames, which may belong to different sessions.
  void handle_decrypted(Instant now, std::span<const dataplane::RxEvent> packets);
  void handle_receive_report(Instant now, wireguard::ReceiverIndex index,
                             const wireguard::Device::ReceiveReport& report, const Address& local);
  // Sends a packet that this hub relays. `to` may be behind another hub.
  void send_relayed(const Transmit& to, ConstBytes relayed) { packets_.send_relayed(to, relayed); }
  // Reports EMSGSIZE for a datagram sent to `to`.
  void handle_too_large(Instant now, const Endpoint& to, std::size_t datagram_bytes);

 private:
  // Consecutive packets of one batch that share a session and a path. Whatever depends only on
  // those and on the time is done for the first packet. It ends before the driver's call returns.
  struct InboundBurst {
    Session* session = nullptr;  // null between bursts
    wireguard::Route from;
    Address local;
    bool has_numbered = false;  // contains a packet that the transport will acknowledge
  };
  // Consecutive IP packets for one destination, which need only one search for the session.
  struct OutboundBurst {
    Instant at;
    Address destination;
    Address client;  // see send_packet()
    wireguard::PeerHandle session;
  };

  Session* find(wireguard::PeerHandle handle) const { return state_.sessions.find(handle); }
  Session* find(const Id& id) const { return state_.sessions.find(id); }

  // node.cc: propagates changes between components
  void reprobe_all_paths(Instant now);
  void handle_uplink_change(Instant now);
  void handle_nat_changes(Instant now);
  void handle_peer_accepted(Instant now, Session& session,
                            const HelloHandler::Accepted& hello) override;
  void handle_route_change(Instant now, Session& session) override;
  void handle_default_route_change(const Session& session) override;
  void handle_peer_disconnected(const Id& id) override;
  void handle_session_closing(Session& session, const Error& reason) override;
  void nodes_changed(Instant now) override;
  void member_changed(Instant now, const Id& id, const Id& hub,
                      const directory::Member* member) override {
    cluster_.handle_member(now, id, hub, member);
  }
  void peer_evicted(const Id& id) override { cluster_.handle_evicted(id); }
  void hubs_changed(Instant now) override;
  void registrations_changed(Instant now) override;
  void cluster_left(Instant now) override { deregistration_.start(now); }
  void registry_changed(Instant now) override { admission_.schedule_store(now); }
  void records_changed(Instant now) override;
  void apply_trust(Instant now);
  void master_changed(Instant now) override;
  void self_changed(Instant now, const PeerRecord& before) override;

  // receive.cc: dispatches incoming packets
  void demultiplex(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                   const Address& local);
  void handle_relayed(Instant now, std::size_t relays, Bytes bytes);
  bool unwrap_relayed(Instant now, const Session& via, std::size_t relays, Bytes bytes);
  void handle_wireguard(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                        const Address& local);
  std::optional<Backlog::Priority> backlog_priority(const wireguard::Route& from,
                                                    ConstBytes bytes) const;
  void defer(Backlog::Priority priority, Backlog::Item item);
  void handle_deferred(Instant now, Backlog::Item& item);
  void run_backlog(Instant now);
  void open_wireguard(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                      const Address& local);
  void handle_stun(Instant now, PathId path, const Endpoint& from, ConstBytes bytes,
                   const Address& local);
  void handle_authenticated(Instant now, Instant arrived, Session& session,
                            const wireguard::Route& from, const Address& local, Bytes plaintext);
  void end_inbound_burst(Instant now);
  bool is_probe(const Session& session, const wireguard::Route& from, ConstBytes plaintext) const;
  void answer_probe(Instant now, Session& session, const wireguard::Route& from,
                    const Address& local, ConstBytes packet);
  void record_activity(Instant now, Session& session, const wireguard::Route& from) override;
  void handle_plaintext(Instant now, Session& session, const wireguard::Route& from,
                        Bytes plaintext) override;
  void handle_frame(Instant now, Session& session, const wireguard::Route& from,
                    const wire::Frame& frame);
  void handle_link_frame(Instant now, Session& session, const wire::Frame& frame);
  void handle_fragment(Instant now, Session& session, const wireguard::Route& from,
                       ConstBytes body);
  enum class MayWait { kNo, kYes };  // for a lookup of the destination
  void handle_ip(Instant now, Session& session, ConstBytes packet,
                 MayWait may_wait = MayWait::kYes);
  void refuse_packet(Instant now, ConstBytes packet, const dataplane::IpPacket& header);
  void release_packets(Instant now);
  void route_or_reject(Instant now, ConstBytes packet, const dataplane::IpPacket& header);
  // `client` selects the routes of a WireGuard client. It must be a validated source address, since
  // a local program could put any address into its packets.
  void send_packet(Instant now, ConstBytes packet, const dataplane::IpPacket& header,
                   const Address& client = {});
  Session* session_for(Instant now, const Address& destination, const Address& client);
  SenderRole sender_of(const Session& session) const;
  bool authorize_frame(Instant now, Session& session, const wire::Frame& frame);
  void drop_unauthorized(Instant now, Session& session, std::string_view type_name);
  void handle_frames(Instant now, Session& session, const wireguard::Route& from,
                     ConstBytes packet);
  void handle_metered_frame(Instant now, Session& session, const wireguard::Route& from,
                            const wire::Frame& frame, Nanoseconds cost);
  bool handle_stream_frame(Instant now, Session& session, const wire::Frame& frame);
  void handle_outcomes(Instant now, Session& session);
  void handle_stream_events(Instant now, Session& session);
  void handle_records(Instant now, Session& session, ConstBytes body);
  void receive_control(Instant now, Session& session, wire::ControlType type, ConstBytes body);
  void handle_control(Instant now, Session& session, wire::ControlType type, ConstBytes body);

  // timers.cc: schedules transmissions and timeouts
  struct TimerTable;
  std::optional<Transmit> next_datagram(Instant now, Bytes slot);
  std::optional<Transmit> next_urgent_datagram(Instant now, Bytes slot);
  void handle_session_drained(Instant now, Session& session);
  void resume_blocked_senders(Instant now);
  void handle_session_timeouts(Instant now);
  std::optional<Instant> next_session_deadline() const;
  std::optional<Instant> next_deadline(const Session& session) const;
  void schedule_session(Instant now, Session& session);
  void handle_session_timeout(Instant now, Session& session);
  void handle_idle_change(Instant now);
  void sweep_traffic(Instant now);

  NodeState state_;
  std::optional<Instant> next_sweep_;  // next poll of the data plane's counters
  InboundBurst inbound_;
  std::optional<OutboundBurst> outbound_;
  Backlog backlog_;
  WorkMeter meter_{state_.context()};
  LocalEndpoints local_endpoints_;
  SourceSelector sources_;
  PathManager paths_;
  RelayServer relay_server_;
  PeerRelays peer_relays_;
  AddressObservers observers_;
  RelayShaper relay_shaper_;
  LinkRepairManager link_repair_;
  Messaging messaging_;
  RecordService records_;
  LeaseIssuer leases_;
  EnrollmentServer enrollment_;
  Registrar hub_;
  HubClient hub_client_;
  TransportManager transports_;
  UplinkManager uplinks_;
  RevokedHubProbe revoked_hubs_;
  PeerCache peer_cache_;
  LanDiscovery lan_discovery_;
  ElectionManager election_manager_;
  LockService locks_;
  AdmissionControl admission_;
  CertificateManager certificate_;
  Deregistration deregistration_;
  GossipCluster cluster_;
  DirectoryClient directory_client_;
  WgClientManager wg_clients_;
  ClientEndpointCache client_endpoints_;
  HealthReports health_;
  RouteSelector routes_;
  Connector connector_;
  ForwardingTableBuilder table_builder_;
  dataplane::IcmpErrorGenerator icmp_;
  AclEnforcer access_;
  StatusView status_;
  LinkMap link_map_;
  SightingService sightings_;
  PeerResolver resolver_;
  Lookups lookups_;
  SessionManager session_manager_;
  PacketBuilder packets_;
  CrashDetector crashes_;
  PortSearchManager port_searches_;
  TrialManager trials_;
  DuplicateDetector duplicates_;
  HelloHandler hello_;
  Evictor evictor_;
  NodeReaper reaper_;
  AdminSigner admin_signer_;
  AdminKeys admin_keys_;
  Administration admin_;
  std::unique_ptr<KvService> kv_;
  bool has_left_ = false;
};
static_assert(ProtocolCore<Node>);

}  // namespace ginnel::node
