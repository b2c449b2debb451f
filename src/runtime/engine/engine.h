// Runs a node core on an event loop, with its sockets and persistent state. The daemon adds a TUN
// device and a control socket; the library embeds it directly.
//
//   Engine engine(startup_state);
//   engine.open();
//   engine.on_event([](const node::Event& event) { ... });
//   engine.run();  // until leave()
//
// After each loop iteration, pump() sends the core's datagrams, hands its state to the disk worker
// and dispatches its other events. Confined to the thread that calls run().
#pragma once
#include <functional>
#include <memory>

#include "config/reload.h"
#include "io/event_loop.h"
#include "io/udp_socket.h"
#include "node/core/config.h"
#include "node/core/events.h"
#include "node/core/identity/local_identity.h"
#include "node/core/persistent_state.h"
#include "runtime/engine/advertised_endpoints.h"
#include "runtime/engine/beacon_socket.h"
#include "runtime/engine/disk_worker.h"
#include "runtime/engine/forwarded_port.h"
#include "runtime/engine/forwarder.h"
#include "runtime/engine/hub_resolver.h"
#include "runtime/engine/hub_sources.h"
#include "runtime/engine/network_watch.h"
#include "runtime/engine/search_sockets.h"
#include "runtime/engine/socket_sink.h"
#include "runtime/engine/startup_state.h"
#include "runtime/engine/state_writer.h"
#include "runtime/engine/uplinks.h"
#include "runtime/tcp_transport/tcp_transport.h"
#include "store/metadata_file.h"

namespace ginnel::node {
class Node;
}

namespace ginnel::kv {
class Driver;
}

namespace ginnel::runtime {

// The additional threads that an engine may start. A hub also starts one when its key-value store
// is first used.
enum class Threads {
  kNone,        // DNS lookups and saving state block the loop
  kResolver,    // a DNS thread, if any hub has a name, and those that save state and metadata
  kForwarding,  // also the dataplane; call start_forwarding() before run()
};

class Engine {
 public:
  using EventHandler = std::function<void(const node::Event&)>;

  // `default_queues` applies with Threads::kForwarding, unless tun.queues is set.
  explicit Engine(StartupState startup_state, Threads threads = Threads::kResolver,
                  std::size_t default_queues = 1);
  // Waits for the last commit.
  ~Engine();
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  // Calls `on_bound` after binding the sockets, before any thread starts or any packet is read.
  // Errors: kPortBusy, kPermission, kFile, kInternal, and those of `on_bound`.
  Result<void, Error> open(const std::function<Result<void, Error>()>& on_bound = {});
  EngineSockets sockets() { return {*main_, *punched_, tcp()}; }
  Result<void, Error> start_forwarding(std::unique_ptr<Forwarder> forwarder);
  // The number of UDP sockets, which the TUN device's queues should match.
  std::size_t queues() const { return main_->queues(); }
  // Returns null before start_forwarding().
  Forwarder* forwarding() { return plane_.get(); }
  // Holds nothing between two events of the loop, so its pages may then be discarded.
  Bytes receive_buffer() { return batch_.memory(); }
  // Receives all node events except StoreRequest and dataplane events. The handler may call the
  // core.
  void on_event(EventHandler handler) { handler_ = std::move(handler); }
  // Receives the host's reachable addresses after each network scan.
  void on_addresses(std::function<void(const std::vector<Address>&)> handler) {
    addresses_handler_ = std::move(handler);
  }
  // Receives the host's network at startup and after each change.
  void on_network(std::function<void(const HostNetwork&)> handler) {
    network_handler_ = std::move(handler);
  }
  // Receives the duration of a system suspend, after the core has been notified.
  void on_resumed(std::function<void(Nanoseconds)> handler) {
    resumed_handler_ = std::move(handler);
  }
  void on_renewed(std::function<void()> handler) { renewed_handler_ = std::move(handler); }
  void run();
  // Rereads ginnel.toml and applies the reloadable settings. On error (see load_valid_config),
  // nothing changes.
  Result<config::ReloadPlan, Error> reload();
  // Leaves the gossip cluster (up to 2 s), sends GOODBYE and stops run(). A second call stops it
  // immediately.
  void leave();
  // Flushes the core's datagrams and events. Required after calling the core outside an event
  // handler.
  void pump();
  // Calls `done`, possibly at once, when the core's writes so far are durable, or with kFile.
  // Failed writes are retried later. Delivers no events, so an event handler may call it.
  void flush_state(DiskWorker::Done done);
  // Adds a row of the caller's own to the next commit.
  void save(std::string_view name, ByteVector bytes) {
    store({std::string(name), std::move(bytes), kNoTicket});
  }
  // For any other write to a file while the loop runs.
  DiskWorker& disk() { return *disk_; }

  node::Node& node() { return *node_; }
  const node::Node& node() const { return *node_; }
  // Allocates the ID that matches an asynchronous node call with its completion event.
  std::uint64_t next_call_id() { return ++last_call_id_; }
  // Null unless the node is a hub that can serve the key-value store.
  kv::Driver* kv_driver() { return kv_driver_.get(); }
  // Calls `done` once the metadata writes so far are saved. An ephemeral node saves nothing.
  void flush_metadata(store::MetadataFile::Done done);
  // Returns the last write error while any state is not persisted.
  const std::optional<Error>& disk_error() const { return writer_.last_error(); }
  // Likewise for the metadata store.
  std::optional<Error> metadata_error() const {
    return metadata_file_ ? metadata_file_->last_error() : std::nullopt;
  }
  portmap::Report port_mapping() const { return port_ ? port_->report() : portmap::Report(); }
  // Datagrams dropped by the UDP sockets' receive buffers, and by the TCP transport.
  std::uint32_t socket_drops() const { return main_->drops() + punched_->drops(); }
  std::uint64_t tcp_drops() const { return tcp_transport_ ? tcp_transport_->pool().drops() : 0; }
  std::uint64_t send_drops() const { return sink_->dropped(); }
  const HostUplinks& uplinks() const { return uplinks_; }
  std::optional<tcp_fallback::Proxy> proxy() const {
    return tcp_transport_ ? tcp_transport_->planner().proxy() : std::nullopt;
  }
  io::EventLoop& loop() { return *loop_; }
  const io::EventLoop& loop() const { return *loop_; }
  Endpoint local() const { return main_->local(); }
  const config::Config& config() const { return startup_state_.config.loaded.config; }
  const StartupState& startup_state() const { return startup_state_; }

 private:
  // For writes that the core did not request.
  static constexpr std::uint64_t kNoTicket = 0;

  Result<void, Error> open_main_socket();
  Result<void, Error> open_probe_socket();
  Result<void, Error> open_search_sockets();
  Result<void, Error> watch_sockets();
  Result<void, Error> open_core();
  node::LocalIdentity own_identity() const;
  node::Config core_config() const;
  swim::Config gossip_config() const;
  void send_goodbye();
  Result<node::PersistentState, Error> load_stored();
  Result<store::Records, Error> load_metadata();
  std::uint64_t next_epoch();
  void report_load(Instant now);
  void receive(io::UdpSocket& socket, PathId path);
  void deliver_to_core(PathId path, std::span<const io::Received> received);
  void handle(node::Event event);
  void store(node::StoreRequest request);
  void store_u64(std::string_view name, std::uint64_t value);
  Result<void, Error> write_state(store::Records records, int busy_timeout_ms);
  Result<void, Error> store_rotation(ConstBytes bytes);
  Result<void, Error> store_certificate(ConstBytes bytes);
  void start_commit();
  void finish_commit();
  void commit_and_wait();
  void handle_write_alarm();
  void post_disk_notice(node::Notice::Level level, std::string text);
  void post_notice(node::Notice notice);
  // In engine_tcp.cc.
  Result<void, Error> open_tcp_transport();
  Result<void, Error> listen_for_tcp();
  tcp_transport::TcpConnectionPool* tcp() {
    return tcp_transport_ ? &tcp_transport_->pool() : nullptr;
  }
  void add_tcp_addresses(node::HubConfig& hub) const;
  std::vector<Endpoint> register_tcp_names(const std::vector<std::string>& names,
                                           std::vector<Endpoint> resolved);
  // In engine_host.cc.
  std::vector<HubSource> hub_sources() const;
  std::vector<node::HubAddress> hub_addresses() const;
  void watch_host();
  void watch_hub_names();
  void watch_learned_hub_names();
  void start_port_mapping();
  void watch_own_names();
  void watch_wg_client_names();
  void watch_nat64(const HostNetwork& network);
  void publish_endpoints();
  std::optional<io::InterfaceIndex> uplink(const HostNetwork& network) const;
  void apply_host_network(HostNetwork network);
  void scan_uplinks(HostNetwork& network);
  void sync_wall_clock();
  void detect_suspend();
  void detect_clock_step();
  void hubs_changed();

  StartupState startup_state_;
  EventHandler handler_;
  std::function<void(const std::vector<Address>&)> addresses_handler_;
  std::function<void(const HostNetwork&)> network_handler_;
  std::function<void(Nanoseconds)> resumed_handler_;
  std::function<void()> renewed_handler_;
  std::unique_ptr<io::EventLoop> loop_;
  io::EgressPolicy egress_;
  HostUplinks uplinks_;
  std::size_t selected_uplink_ = 0;  // at the last network scan
  std::unique_ptr<io::UdpSocket> main_;
  std::unique_ptr<io::UdpSocket> probe_;                        // node::kProbeSocket
  std::unique_ptr<tcp_transport::TcpTransport> tcp_transport_;  // null if link.tcp is "off"
  std::unique_ptr<io::PunchedSockets> punched_;
  Instant next_load_report_;
  std::optional<SocketSink> sink_;
  io::ReceiveBatch batch_{16};
  std::optional<SearchSockets> search_sockets_;
  std::unique_ptr<node::Node> node_;
  std::uint64_t last_call_id_ = 0;
  std::optional<BeaconSocket> beacons_;
  std::unique_ptr<kv::Driver> kv_driver_;
  bool forwarding_threads_;
  std::size_t default_queues_;
  HubResolver::Mode resolver_mode_;
  std::unique_ptr<Forwarder> plane_;
  io::Alarm alarm_;
  io::Alarm wall_alarm_;
  std::unique_ptr<NetworkWatch> network_;
  std::optional<HubResolver> hub_resolver_;
  std::optional<HubResolver> learned_resolver_;    // for the names in the hubs' records
  std::optional<AdvertisedEndpoints> advertised_;  // hubs only
  std::optional<HubResolver> own_resolver_;        // for hub.public
  std::optional<HubResolver> wg_client_resolver_;
  std::optional<HubResolver> nat64_resolver_;  // while the host is IPv6-only
  std::optional<ForwardedPort> port_;
  std::optional<store::MetadataFile> metadata_file_;  // unless ephemeral
  StateWriter writer_;
  // During a commit, only the disk worker uses these two.
  store::Identity saved_identity_;
  Result<void, Error> commit_result_;
  std::optional<DiskWorker> disk_;
  io::Alarm write_alarm_;
  std::int64_t wall_offset_ns_ = 0;  // wall minus monotonic time, as last given to the core
  Nanoseconds slept_{};              // total suspend time since boot
  bool leaving_ = false;
};

}  // namespace ginnel::runtime
