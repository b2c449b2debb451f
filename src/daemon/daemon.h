// A running node: the engine plus a TUN device, signal handling and a control socket.
//
//   Daemon daemon(prepared, socket);
//   daemon.open();  // sockets, TUN, control socket
//   daemon.run();   // until SIGTERM, SIGINT or `ginnel down`
//
// The control socket's thread posts requests to the engine's loop, where ApiRouter handles them.
#pragma once
#include <memory>

#include "daemon/api/daemon_services.h"
#include "daemon/dns/name_publisher.h"
#include "daemon/etcd/etcd_backend.h"
#include "daemon/log/log.h"
#include "daemon/monitoring/drop_log.h"
#include "daemon/monitoring/node_events.h"
#include "daemon/overlay_dns/overlay_dns.h"
#include "daemon/ports/port_manager.h"
#include "daemon/routing/network_planner.h"
#include "daemon/routing/route_coverage.h"
#include "daemon/tun/tun_link.h"
#include "io/linux/signals.h"
#include "local_api/admin/admin_api.h"
#include "local_api/server/line_ring.h"
#include "local_api/server/message.h"
#include "local_api/status/documents.h"
#include "local_api/status/recent_warnings.h"
#include "local_api/status/responses.h"
#include "local_api/status/status_tag.h"
#include "local_api/status/traffic_rates.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class ControlSocket;
class NodeWebUi;
class PortStreams;
class PublishedPorts;

class Daemon final : HostView, DaemonControl {
 public:
  // `log` holds the lines that `ginnel log` reads.
  Daemon(runtime::StartupState prepared, std::filesystem::path socket,
         const local_api::LineRing& log);
  ~Daemon();
  Daemon(const Daemon&) = delete;
  Daemon& operator=(const Daemon&) = delete;

  // Errors: kPortBusy, kAddressInUse, kPermission, kAlreadyRunning, kFile, kNoTun (tun.enable =
  // "yes").
  Result<void, Error> open();
  // Leaves the host's network as it is. The caller is to carry out the result.
  StopMode run();

 private:
  // HostView
  bool is_userspace() const override { return !tun_; }
  std::vector<Address> tun_addresses() const override;
  const NetworkPlanner* routes() const override { return routes_.get(); }
  const KillSwitch& kill_switch() const override { return reported_kill_switch_; }
  const NamePublisher* name_publisher() const override { return names_.get(); }
  bool is_name_published(std::string_view peer) override {
    return !names_ || (!names_posted_ && names_->is_published(peer));
  }
  void after_network_updates(const Reconciler::Task& task,
                             std::optional<Nanoseconds> timeout) override;
  void after_checking_names(const Reconciler::Task& task,
                            std::optional<Nanoseconds> timeout) override;

  // DaemonControl
  DaemonInfo status_info(Nanoseconds delay) const override;
  const DropLog& sample_drops() override;
  Result<std::string, Error> web_ui_url() const override;
  void after_lookup(node::Lookup lookup, const std::function<void()>& task) override;
  Result<config::ReloadPlan, Error> reload() override;
  void stop(StopMode mode) override;
  bool is_stopping() const override { return exit_.has_value(); }

  node::Node& node() { return engine_.node(); }
  const node::Node& node() const { return engine_.node(); }
  io::EventLoop& loop() { return engine_.loop(); }
  const config::Config& config() const { return engine_.config(); }
  const store::StateStore& store() const { return engine_.startup_state().store; }
  Result<void, Error> open_tun();
  Result<void, Error> on_tun_unavailable(Error error);
  void on_tun_deleted();
  Result<void, Error> open_tcp_switch();
  void update_tcp_switch();
  void apply_policy();
  void update_network();
  void on_tun_addresses();
  NftCounters sample_firewall_drops();
  void sample_traffic();
  void trim_memory();
  void handle(const node::Event& event);
  void log(const node::Notice& notice);
  void emit(const NodeEvents::Document& event);
  void emit_peer_events(const PeerInfo& peer);
  void emit_hub_event(const node::HubChanged& changed);
  void emit_master_event();
  void watch_host();
  void log_start() const;
  Result<void, Error> start_reconcilers();
  Reconciler::Work plan_network();
  Reconciler::Work plan_without_tun();
  Reconciler::Work plan_names();
  void report_host_change(const std::string& text);
  std::vector<std::string> host_problems() const;
  void add_route_problems(DaemonInfo& info) const;
  void add_resolver_problems(DaemonInfo& info) const;
  void open_names();
  bool has_dns_server() const { return overlay_dns_.server() || (names_ && names_->server()); }
  void open_routes();
  Result<void, Error> activate_tun();
  void names_changed();
  void publish_names();
  bool needs_dns_redirection() const;
  void publish_name(const Id& peer);
  void reload_on_signal();

  std::optional<LogThread> log_thread_;  // first, so that it covers the destruction of the others
  local_api::LineRing log_lines_;
  local_api::LineRing event_lines_;
  std::optional<Id> master_;  // last one reported
  NodeEvents events_;
  Instant started_;
  Instant next_health_report_;
  DropLog drops_;
  RouteCoverage route_coverage_;
  std::optional<io::Signals> signals_;
  RecentWarnings warnings_;
  mutable RegistryChecks registry_checks_;
  StatusTag disk_tag_ = StatusTag::disk_full();
  StatusTag tun_tag_ = StatusTag::no_tun();
  TrafficRates rates_;
  std::unique_ptr<TunLink> tun_;                       // must outlive the engine's threads
  std::unique_ptr<tcp_switch::TcpSwitch> tcp_switch_;  // likewise
  runtime::Engine engine_;
  io::Alarm traffic_alarm_;
  io::Alarm memory_alarm_;
  EtcdBackend etcd_{engine_};
  std::optional<Error> tun_error_;
  std::optional<SavedScope> lost_scope_;  // set if the node has had a TUN device, but has none now
  std::optional<StopMode> exit_;          // set while leaving
  // There are two, so that a hung systemd-resolved cannot delay a repair of the firewall.
  std::unique_ptr<Reconciler> network_reconciler_;  // null if tun.enable is "no"
  std::unique_ptr<Reconciler> name_reconciler_;     // null without a TUN device
  KillSwitch kill_switch_{store().directory()};     // belongs to the thread of the first
  KillSwitch reported_kill_switch_ = kill_switch_;  // a copy, for queries
  std::optional<NftMonitor> ruleset_;
  NftCounters firewall_drops_;
  RepairLog repairs_{[this](const std::string& text) { report_host_change(text); }};
  std::unique_ptr<NetworkPlanner> routes_;  // null without a TUN device
  node::LookupWaiter lookups_;
  OverlayDns overlay_dns_{engine_, routes_, lookups_, [this] {
                            if (names_) names_->resume();
                          }};
  std::optional<NameApplier> name_applier_;  // belongs to name_reconciler_'s thread
  std::unique_ptr<NamePublisher> names_;     // set while a TUN device is up and dns.names is on
  bool names_posted_ = false;                // publish_names() is pending
  const std::filesystem::path socket_path_;
  std::optional<PortManager> ports_;
  std::unique_ptr<PublishedPorts> published_ports_;
  std::unique_ptr<PortStreams> port_streams_;
  std::unique_ptr<ControlSocket> control_;
  std::optional<admin::AdminApi> admin_;
  std::unique_ptr<NodeWebUi> web_ui_;
};

}  // namespace ginnel::daemon
