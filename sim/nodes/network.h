// A simulated Ginnel network. The first hub creates it and the other nodes enroll with tokens.
// Application events go to a Workload.
//
//   Network network(world, workload);
//   const MachineId hub = network.add_hub("hub", sites, sites.add_site(NatKind::kOpen));
//   const MachineId alice = network.add_peer("alice", sites, sites.add_site(NatKind::kCgnat));
//   network.wait(10s, [&] { return network.all_peers_online(); });
//   network.send(alice, hub, "chat", bytes_of("hello"));
#pragma once
#include <map>

#include "sim/nodes/node_host.h"
#include "sim/world/site_builder.h"

namespace ginnel::sim {

// The application layer of all machines, combined in one object to give checkers a global view.
class Workload {
 public:
  virtual ~Workload() = default;
  // Callbacks run during an event and must not call the World, except for World::call_at().
  virtual void on_message(MachineId at, MachineId from, const std::string& channel,
                          ConstBytes bytes) = 0;
  virtual void on_packet(MachineId at, ConstBytes bytes) = 0;  // from the TUN device
  virtual void on_ack_result(MachineId at, const node::AckCompleted& result) = 0;
  // Channels on which every node serves requests. Queried when a node is added.
  virtual std::vector<std::string> request_channels() const { return {}; }
  // Respond with Network::reply().
  virtual void on_request(MachineId, MachineId, const node::IncomingParcel&) {}
  virtual void on_reply(MachineId, const node::RequestCompleted&) {}
  // Channels on which every node accepts streams.
  virtual std::vector<std::string> stream_channels() const { return {}; }
  // Receives all stream events.
  virtual void on_stream_event(MachineId, const node::Event&) {}
  // A fire-and-forget message could not be delivered.
  virtual void on_undelivered(MachineId, MachineId, const std::string&, ConstBytes) {}
  virtual void on_datagram_sent(MachineId, ConstBytes) {}  // receives the encrypted bytes
};

class Network {
 public:
  // `world` and `workload` must outlive the network. A random `dataplane_ratio` of the nodes use a
  // data plane, as the daemon does; the rest forward in the core.
  Network(World& world, Workload& workload, double dataplane_ratio = 1);
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;

  // Applies to nodes added later. nullopt disables gossip.
  void set_gossip(std::optional<swim::Config> gossip) { gossip_ = std::move(gossip); }

  // Whether nodes added later subscribe to all messages.
  void set_subscribed(bool enabled) { is_subscribed_ = enabled; }
  // link.repair. Applies to nodes added later.
  void set_repair(bool enabled) { repair_ = enabled; }
  // Bytes per second. Applies to hubs added later.
  void set_relay_rate(std::uint64_t rate) { relay_rate_ = rate; }
  // Applies to peers added later.
  void set_peer_relay(std::optional<std::uint64_t> rate) { peer_relay_rate_ = rate; }
  // WireGuard's REKEY_AFTER_TIME. Applies to nodes added later.
  void set_rekey_after(Nanoseconds after) { rekey_after_ = after; }
  // network.watch_limit. Applies to nodes added later.
  void set_watch_limit(std::uint32_t limit) { watch_limit_ = limit; }
  // Edits the configuration of nodes added later.
  void configure(std::function<void(node::Config&)> edit) { edit_config_ = std::move(edit); }

  // Adds and starts a node. Hubs need an open site; the first one creates the network.
  MachineId add_hub(const std::string& name, SiteBuilder& sites, const Site& site);
  MachineId add_peer(const std::string& name, SiteBuilder& sites, const Site& site,
                     const Placement& placement = {});

  NodeHost& host(MachineId machine) { return world_.host<NodeHost>(machine); }
  node::Node* node(MachineId machine) { return host(machine).node(); }
  const std::vector<MachineId>& hubs() const { return hubs_; }
  const std::vector<MachineId>& nodes() const { return nodes_; }
  MachineId machine_of(const Id& id) const { return by_id_.at(id); }

  // Application calls. Return false if the node is down, is not enrolled or rejects the call.
  bool send(MachineId from, MachineId to, std::string_view channel, ConstBytes bytes);
  bool send_acked(MachineId from, MachineId to, std::uint64_t call, std::string_view channel,
                  ConstBytes bytes, Nanoseconds timeout);
  bool request(MachineId from, MachineId to, std::uint64_t call, std::string_view channel,
               ConstBytes bytes, Nanoseconds timeout);
  // Fails with the node's error, or kClosed if it is not running.
  void reply(MachineId at, const node::IncomingParcel& request, ConstBytes bytes);
  bool send_packet(MachineId from, ConstBytes packet);
  // Sends an IPv4 packet with the two nodes' overlay addresses in place of its own.
  void send_ip(MachineId from, MachineId to, ByteVector packet);
  // Returns the overlay address, or nullopt if not enrolled.
  std::optional<Address> overlay(MachineId machine, bool v6 = false);

  // Returns true if node `at` considers `peer` online.
  bool sees_online(MachineId at, MachineId peer);
  // A node that looks up peers on demand needs to see only the hubs and the peers that it knows.
  bool all_peers_online();
  // Makes all nodes list every member for some minutes.
  void watch_all();
  // Returns true if all members see each other as alive, or gossip is disabled.
  bool gossip_converged();
  PathKind path(MachineId from, MachineId to);
  // Describes the path for failure messages.
  std::string describe(MachineId from, MachineId to);
  // Runs the simulation until `condition` holds. Returns false on timeout.
  bool wait(Nanoseconds limit, const std::function<bool()>& condition, Nanoseconds step = 1ms);

 private:
  MachineId add(NodeSetup setup, SiteBuilder& sites, const Site& site, const Placement& placement);
  void handle(MachineId at, Instant now, const node::Event& event);
  void deliver_messages(MachineId at, const node::MessageReady& ready);
  void deliver_requests(MachineId at, const node::RequestReady& ready);

  World& world_;
  Workload& workload_;
  double dataplane_ratio_;
  bool repair_ = true;
  bool is_subscribed_ = true;
  std::uint64_t relay_rate_ = relay::kUnlimited;
  std::uint32_t watch_limit_ = node::Config().watch_limit;
  std::optional<swim::Config> gossip_;
  std::optional<std::uint64_t> peer_relay_rate_;
  std::optional<Nanoseconds> rekey_after_;
  std::function<void(node::Config&)> edit_config_;
  Rng rng_;
  std::vector<MachineId> hubs_;
  std::vector<MachineId> nodes_;  // including hubs
  std::map<Id, MachineId> by_id_;
  crypto::NetworkPublic network_;
};

}  // namespace ginnel::sim
