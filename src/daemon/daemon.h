// A running node: the engine with a TUN device, signals and a control socket.
//
//   Daemon daemon(prepared, socket);
//   daemon.open();                 // sockets, TUN, control socket
//   daemon.run();                  // until SIGTERM, SIGINT or `down`
//
// The control socket's thread posts requests to the engine's loop, where ControlApi answers them.
#pragma once
#include <memory>

#include "daemon/control_server/line_ring.h"
#include "daemon/control_server/message.h"
#include "daemon/device_upkeep.h"
#include "daemon/disk_tag.h"
#include "daemon/dns/names.h"
#include "daemon/documents.h"
#include "daemon/guest_names.h"
#include "daemon/node_events.h"
#include "daemon/recent_warnings.h"
#include "daemon/route_keeper.h"
#include "daemon/traffic_rates.h"
#include "daemon/tun_link.h"
#include "io/signals.h"
#include "runtime/engine/engine.h"
#include "runtime/etcd/client.h"

namespace ginnel::runtime {

class ControlSocket;
class NodePage;

class Daemon {
 public:
  // `log` holds the lines that `ginnel log` reads.
  Daemon(Prepared prepared, std::filesystem::path socket, const control_api::LineRing& log);
  ~Daemon();
  Daemon(const Daemon&) = delete;
  Daemon& operator=(const Daemon&) = delete;

  // Errors: kPortBusy, kAddressInUse, kPermission, kAlreadyRunning, kFile, kNoTun (tun.enable =
  // "yes").
  Result<void, Error> open();
  void run() { engine_.run(); }

  // --- for the control API, on the loop's thread ---
  node::Node& node() { return engine_.node(); }
  const node::Node& node() const { return engine_.node(); }
  io::EventLoop& loop() { return engine_.loop(); }
  DaemonFacts facts() const;
  // The node's overlay addresses that programs on this host reach; empty: there is no TUN device.
  std::vector<Address> tun_addresses() const;
  // True: programs on this host find this peer by name (empty: all known peers), or this node does
  // not see to that.
  bool names_in_place(std::string_view peer) {
    return !names_ || (!names_posted_ && names_->are_in_place(peer));
  }
  // Null: there is no TUN device.
  const RouteKeeper* routes() const { return routes_.get(); }
  const GuestNames& guest_names() const { return guest_names_; }
  const std::filesystem::path& config_path() const { return engine_.prepared().config.path; }
  const TrafficRates& rates() const { return rates_; }
  std::uint16_t port() const { return engine_.local().port; }
  const config::Config& config() const { return engine_.config(); }
  const identity::StateStore& store() const { return engine_.prepared().store; }
  const control_api::LineRing& event_lines() const { return event_lines_; }
  const control_api::LineRing& log_lines() const { return log_lines_; }
  // Reads ginnel.toml again, for `config reload` and SIGHUP. Errors: kConfig*, kFile, kPermission;
  // after an error nothing has changed.
  Result<config::ReloadPlan, Error> reload();
  // Accepts a stock WireGuard peer now and after each restart, because it is added to ginnel.toml
  // too. Errors: as node::Node::add_stock_peer, kUsage (a person must edit the file), kFile,
  // kPermission. After an error nothing has changed.
  Result<void, Error> let_in(const config::WireguardPeer& peer);
  // No longer accepts the stock peer with this name, and removes it from ginnel.toml. False: no
  // peer has the name. Errors: as let_in; after an error nothing has changed.
  Result<bool, Error> shut_out(const std::string& name);
  // Says goodbye to the network and ends run().
  void leave();
  // A new number for a call of the node. The event with the result of the call has the same number.
  std::uint64_t next_call() { return ++calls_; }
  // Runs `task` on the loop's thread when the caller has disconnected.
  void at_end_of(const control_api::Responder& caller, std::function<void()> task);
  // Sends the core's datagrams and handles its events. Call it after a call of the core outside an
  // event handler.
  void pump() { engine_.pump(); }

 private:
  Result<void, Error> open_tun();
  void forget_tun();
  void move_tun();
  void sample_traffic();
  void tidy_memory();
  void handle(const node::Event& event);
  void log(const node::Notice& notice);
  void tell(const NodeEvents::Document& event);
  void tell_peer(const PeerInfo& peer);
  void tell_hub(const node::HubChanged& changed);
  void tell_master();
  void note_host();
  void log_start() const;
  void tell_upkeep(const UpkeepNews& news);
  void open_etcd();
  void open_names();
  void open_routes();
  void names_changed();
  void tell_names();
  void reload_by_signal();

  control_api::LineRing log_lines_;
  control_api::LineRing event_lines_;
  std::optional<Id> master_;  // of the last event about it
  NodeEvents events_;
  Instant started_;
  std::optional<io::Signals> signals_;
  RecentWarnings warnings_;
  DiskTag disk_tag_;
  TrafficRates rates_;
  std::unique_ptr<TunLink> tun_;  // outlives the engine, because the engine's threads use it
  Engine engine_;
  io::Alarm traffic_alarm_;
  io::Alarm memory_alarm_;
  std::optional<etcd::Client> etcd_;  // set if it says who is Master
  std::optional<Error> no_tun_;
  std::optional<DeviceUpkeep> device_upkeep_;  // set while a TUN device is up
  std::unique_ptr<RouteKeeper> routes_;        // the same
  GuestNames guest_names_{engine_};
  std::unique_ptr<Names> names_;  // set while a TUN device is up and dns.names is on
  bool names_posted_ = false;     // tell_names() is posted to the loop
  std::uint64_t calls_ = 0;
  const std::filesystem::path socket_path_;
  std::unique_ptr<ControlSocket> control_;
  std::unique_ptr<NodePage> page_;
};

}  // namespace ginnel::runtime
