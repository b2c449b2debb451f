// Runs a full node on a simulated machine, in the role of the daemon: binds sockets, enrolls with a
// token if needed, drives node::Node and persists its state.
//
//   auto host = std::make_unique<NodeHost>(std::move(setup));
//   host->on_event([&](Instant now, const node::Event& event) { … });
//   const MachineId id = world.add_machine("alice", std::move(host));
//   world.start(id);
//   world.host<NodeHost>(id).node()->messages().send(…);   // then world.poke(id)
//
// Only the enrollment, port, epoch and StoreRequest data survive a crash.
//
// With Config::forwarding_threads, packets pass through a VirtualDataplane. Otherwise the core
// encrypts and relays them, as in an embedded node.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "node/coordination/kv/simulated_backend.h"
#include "node/core/identity/joiner.h"
#include "node/node.h"
#include "sim/nodes/search_sockets.h"
#include "sim/nodes/virtual_dataplane.h"
#include "sim/world/host.h"

namespace ginnel::sim {

inline constexpr std::uint16_t kHubPort = 7700;

struct NodeSetup {
  std::string name;
  node::LocalIdentity identity;  // enrolls with `token` if the chain is empty
  std::string token;
  bool all_channels = true;  // subscribe to all message channels
  std::vector<std::string> request_channels{};
  std::vector<std::string> stream_channels{};
  node::Config config;  // completed on enrollment and first start
};

class NodeHost final : public Host {
 public:
  using EventHandler = std::function<void(Instant, const node::Event&)>;
  using DatagramHandler = std::function<void(ConstBytes)>;
  using CommandHandler = std::function<void(const node::SocketCommand&)>;
  using TcpHandler = std::function<void(const Endpoint& to, ConstBytes)>;
  using ArrivalHandler = std::function<void(const Arrival&, ConstBytes)>;

  explicit NodeHost(NodeSetup setup);

  // Sets the handler for all events except StoreRequest. It may call the node, but not the World.
  void on_event(EventHandler handler) { on_event_ = std::move(handler); }
  // Sets a task to run whenever the node's events have been delivered, as they are after every
  // input. It may call the node, but not the World.
  void on_drained(std::function<void()> task) { on_drained_ = std::move(task); }
  // Observes every outgoing datagram.
  void on_datagram(DatagramHandler handler) { on_datagram_ = std::move(handler); }
  // The world has no TCP, so the core's datagrams for a connection go to this handler instead.
  void on_tcp_datagram(TcpHandler handler) { on_tcp_ = std::move(handler); }
  // Observes every command of a port search after its execution.
  void on_socket_command(CommandHandler handler) { on_command_ = std::move(handler); }

  // Observes every incoming datagram after the core has decrypted it in place.
  void on_decrypted(ArrivalHandler handler) { on_decrypted_ = std::move(handler); }

  void start(const Clock& clock, Machine& machine) override;
  void handle_datagram(const Clock& clock, const Arrival& arrival, Bytes bytes) override;
  void handle_timeout(const Clock& clock) override;
  std::optional<Instant> next_timeout() const override { return next_; }
  void drain(const Clock& clock, SendBatch& batch) override;
  void crash() override;
  void roll_back_disk() override;
  void wipe_disk() override;
  // The clone has no subscriptions.
  std::unique_ptr<Host> clone() const override;
  void handle_network_change(const Clock& clock) override;
  void handle_resumed(const Clock& clock) override;
  void handle_too_big(const Clock& clock, const TooBig& error) override;

  // Injects an IP packet from a local application. Call World::poke() afterwards.
  void send_packet(Instant now, ConstBytes packet);

  // Null while down or not enrolled. Call World::poke() after use.
  node::Node* node() { return node_.get(); }
  const node::Node* node() const { return node_.get(); }
  // Requires a running node with Config::forwarding_threads.
  dataplane::ForwardingTable forwarding_table() { return dataplane_->table(); }
  const Id& id() const { return id_; }
  // Cumulative across restarts.
  std::uint64_t received_bytes() const { return received_bytes_; }
  // Likewise, by the part of the row's name before any slash.
  const std::map<std::string, std::uint64_t>& stored_bytes() const { return stored_bytes_; }
  // Deletes the stored rows whose names start with `prefix`. The machine must be down.
  void erase(std::string_view prefix) {
    std::erase_if(disk_, [&](const auto& row) { return row.first.starts_with(prefix); });
  }
  // The reason a hub gave for rejecting enrollment, if any.
  std::optional<node::Rejection> rejection() const;

 private:
  void start_joiner(const Clock& clock);
  void start_node(const Clock& clock);
  void finish_join(const Clock& clock);
  void sync_wall_clock(const Clock& clock);
  void sync_interfaces(Instant now);
  void handle(Instant now, node::Event event);
  void flush_dataplane(Instant now, SendBatch& batch);
  std::uint64_t next_epoch(const Clock& clock);

  NodeSetup setup_;
  Id id_;
  EventHandler on_event_;
  std::function<void()> on_drained_;
  DatagramHandler on_datagram_;
  CommandHandler on_command_;
  TcpHandler on_tcp_;
  ArrivalHandler on_decrypted_;
  std::map<std::string, ByteVector> disk_;
  std::map<std::string, ByteVector> backup_;  // snapshot from a recent start
  node::SimulatedKvBackend kv_;
  int starts_ = 0;
  std::uint16_t port_ = 0;  // persistent; 0 until chosen
  std::uint64_t received_bytes_ = 0;
  std::map<std::string, std::uint64_t> stored_bytes_;

  Machine* machine_ = nullptr;  // set by start
  std::unique_ptr<node::Joiner> joiner_;
  std::unique_ptr<node::Node> node_;
  std::unique_ptr<VirtualDataplane> dataplane_;  // null if the core forwards
  SearchSockets sockets_;
  std::vector<std::uint64_t> stored_tickets_;
  std::optional<Instant> next_;  // next timeout, as of the last drain
  Nanoseconds wall_offset_{};    // last value passed to the node
};

}  // namespace ginnel::sim
