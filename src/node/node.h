// A complete node as a single-threaded, sans-I/O state machine, shared by the daemon, the library
// and the simulator.
//
//   Node node(config, identity, stored, epoch, rng, now, wall);
//   node.handle_datagram(now, kSocket, from, bytes);
//   drain(node, now, sink, deliver);
//   node.messages().send(now, "bob", "chat", bytes);
//
// Node only connects its subsystems, whose components own the state. Since most of the program
// includes this header, it includes none of theirs.
#pragma once
#include "node/core/change_observer.h"
#include "node/core/config.h"
#include "node/core/drop_reason.h"
#include "node/core/events.h"
#include "node/core/identity/peer_record.h"
#include "node/forward.h"
#include "proto/path/candidate.h"
#include "proto/path/nat64.h"
#include "proto/path/tunnel_ranges.h"
#include "proto/path/uplink.h"

namespace ginnel::node {

class Node final : ChangeObserver {
 public:
  using Event = node::Event;

  // `identity.chain` comes from enrollment or network creation, and must parse. `epoch` must exceed
  // that of every previous incarnation of this identity.
  Node(Config config, LocalIdentity identity, const PersistentState& stored, std::uint64_t epoch,
       Rng rng, Instant now, Wall wall);
  ~Node();

  // --- Application API. To use a component, include its header.
  MessageSender& messages();
  const MessageSender& messages() const;
  MessageReceiver& receiver();
  const Subscriptions& subscriptions() const;
  Streams& streams();
  const Streams& streams() const;
  // Cancels a pending acknowledged send, request, stream open or key-value call, without an event.
  void cancel(std::uint64_t call);
  Pings& pings();
  GossipCluster& cluster();
  const GossipCluster& cluster() const;
  DirectoryClient& directory_client();
  const DirectoryClient& directory_client() const;
  // Null unless this node is a hub.
  Registrar* registrar();
  const Registrar* registrar() const;
  ElectionManager& election_manager();
  const ElectionManager& election_manager() const;
  AclEnforcer& access();
  const AclEnforcer& access() const;
  const wire::DnsSettings& dns() const;
  Administration& admin();
  AdminKeys& admin_keys();
  AdminSigner& admin_signer();
  RecordService& replication();
  const RecordService& replication() const;
  const records::Authority& authority() const;
  // Complete only where has_history().
  const records::Registry& registry() const;
  bool has_history() const;
  LockService& locks();
  KvService& kv();
  const KvService& kv() const;
  WgClientManager& wg_clients();
  const WgClientManager& wg_clients() const;
  RouteSelector& routes();
  const RouteSelector& routes() const;
  const WgClientList& clients() const;
  CertificateManager& certificate();
  const HubClient& hub_client() const;
  const StatusView& status() const;
  // For what a driver discards on behalf of the node.
  void count_drop(DropReason reason);
  const IdleTracker& idle() const;
  HealthReports& health();
  const HealthReports& health() const;
  LinkMap& link_map();
  SightingService& sightings();
  const SightingService& sightings() const;
  LinkRepairManager& link_repair();
  RelayServer& relay_server();
  const RelayServer& relay_server() const;
  const RelayShaper& relay_shaper() const;
  const CopyManager& copies() const;
  TransportManager& transports();
  PortSearchManager& port_searches();
  LanDiscovery& lan_discovery();
  const PeerRecord& self() const;
  bool is_hub() const { return hub_ != nullptr; }
  // See NameResolver.
  Result<Id, Error> resolve(std::string_view peer) const;
  std::optional<NameHolder> holder_of(std::string_view name) const;
  bool is_unresolvable(std::string_view peer) const;
  std::string_view service_tag(std::string_view peer) const;
  std::vector<const PeerRecord*> service_members(std::string_view tag) const;
  Lookups& lookups();
  const Pins& pins() const;
  const Directory& directory() const;
  const SessionTable& sessions() const;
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
  void handle_port_unreachable(Instant now, const Endpoint& to, ConstBytes quote);
  void handle_tun_packet(Instant now, ConstBytes packet);
  // A busy node limits its work per call and makes next_timeout() due, so that the driver reads the
  // socket in between. See docs/design/runtime.md, "Overload".
  void handle_timeout(Instant now);
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot);
  std::optional<Event> poll_event();
  std::optional<StoreRequest> poll_store_request();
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
  std::vector<path::UplinkStatus> uplinks(Instant now) const;
  // Sets the prefixes routed through tunnels, including this overlay. Addresses in them are neither
  // used as paths nor advertised.
  void set_tunnels(Instant now, path::TunnelRanges tunnels);
  // Sets the port-forwarded endpoint: kMapped, or kPublic if configured manually.
  void set_forwarded(Instant now, const std::optional<path::Candidate>& forwarded);
  void set_interface_mtu(std::size_t bytes);
  // Updates the resolved endpoints of `Config::hubs[hub]`.
  void set_hub_endpoints(Instant now, std::size_t hub, std::vector<Endpoint> endpoints);
  // See HubClient::learned_hosts().
  void set_learned_hub_endpoints(Instant now, const Id& hub, std::vector<Endpoint> endpoints);
  // See HubClient::discover().
  Result<void, Error> discover_hubs(Instant now, const std::vector<Endpoint>& endpoints);
  // Updates this hub's resolved endpoints, primary first, and announces any change. An empty list
  // is ignored. See HubConfig for `alternate_texts`.
  void set_public_endpoints(Instant now, const std::vector<Endpoint>& endpoints,
                            std::vector<std::string> alternate_texts);
  // Sets the NAT64 prefixes through which hubs' IPv4 endpoints are dialed.
  void set_nat64(Instant now, path::Nat64 nat64);
  // Reprobes all paths after system suspend, since NAT mappings and peer addresses may be stale.
  void handle_resume(Instant now);
  const LocalEndpoints& local_endpoints() const;

  // Whether Config::allow permits this peer.
  bool is_allowed(const Id& peer) const;

  // --- Data plane API (Config::forwarding_threads)
  // In this mode handle_datagram() receives everything but data messages, with relay headers
  // stripped. KeyPairReleased is emitted once no future table references a key pair.
  // Applies the changes since the last call, and returns a snapshot.
  dataplane::ForwardingTable update_forwarding_table();
  // Builds the same table from scratch.
  dataplane::ForwardingTable forwarding_table() const;
  // Returns true if a session has a key pair with this index.
  bool has_receiver_index(wireguard::ReceiverIndex index) const;
  // Handles a packet for which ForwardingTable::needs_lookup(). It has passed no access check.
  void handle_unrouted_packet(Instant now, ConstBytes packet);
  // Responds to a packet from the tunnel as a node without an IP stack does: with
  // dataplane::kUseStreamMarker to a member's SYN for a published port, and otherwise with a
  // refusal.
  void refuse_packet(Instant now, ConstBytes packet);
  // Handles reports of the kind kFrames, which may belong to different sessions.
  void handle_decrypted(Instant now, std::span<const dataplane::RxEvent> packets);
  void handle_receive_report(Instant now, wireguard::ReceiverIndex index,
                             const wireguard::Device::ReceiveReport& report, const Address& local);
  // Sends a packet that this hub relays. `to` may be behind another hub.
  void send_relayed(const Transmit& to, ConstBytes relayed);
  // Reports EMSGSIZE for a datagram sent to `to`.
  void handle_too_large(Instant now, const Endpoint& to, std::size_t datagram_bytes);

 private:
  void nodes_changed(Instant now) override;
  void member_changed(Instant now, const Id& id, const Id& hub,
                      const directory::Member* member) override;
  void peer_evicted(const Id& id) override;
  void hubs_changed(Instant now) override;
  void registrations_changed(Instant now) override;
  void cluster_left(Instant now) override;
  void registry_changed(Instant now) override;
  void records_changed(Instant now) override;
  void master_changed(Instant now) override;
  void self_changed(Instant now, const PeerRecord& before) override;
  void route_changed(Instant now, Session& session) override;

  void start(Instant now, const PersistentState& stored);
  void apply_trust(Instant now);
  void handle_idle_change(Instant now);
  std::optional<Transmit> next_datagram(Instant now, Bytes slot);

  // Each of these depends only on those before it.
  std::unique_ptr<NodeState> state_;
  std::unique_ptr<Messaging> messaging_;
  std::unique_ptr<Trust> trust_;
  std::unique_ptr<Paths> paths_;
  std::unique_ptr<Hub> hub_;  // null unless this node is a hub
  std::unique_ptr<Coordination> coordination_;
  std::unique_ptr<Members> members_;
  std::unique_ptr<Routing> routing_;
  std::unique_ptr<Admin> admin_;
  std::unique_ptr<Reporting> reporting_;
  std::unique_ptr<Sessions> sessions_;
};
static_assert(ProtocolCore<Node>);

}  // namespace ginnel::node
