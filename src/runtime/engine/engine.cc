#include "runtime/engine/engine.h"

#include <algorithm>

#include "base/drain.h"
#include "base/problem_ids.h"
#include "base/reader.h"
#include "base/writer.h"
#include "config/ports.h"
#include "config/values.h"
#include "crypto/dh.h"
#include "io/blocking.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/host.h"
#include "io/underlay.h"
#include "node/coordination/kv/kv_service.h"
#include "node/core/identity/epoch.h"
#include "node/members/gossip/cluster.h"
#include "node/messaging/stream_quota.h"
#include "node/node.h"
#include "node/paths/port_search/port_search_manager.h"
#include "node/paths/tcp_fallback/transport_manager.h"
#include "node/routing/acl/acl_enforcer.h"
#include "proto/recovery/tunables.h"
#include "runtime/engine/state_loader.h"
#include "runtime/kv/driver.h"
#include "store/enrollment.h"

namespace ginnel::runtime {
namespace {

// Time allowed for GOODBYE to be sent.
constexpr Nanoseconds kGoodbyeLinger = 60ms;
// A peer persists its port so that its NAT mapping survives a restart.
constexpr std::string_view kPortState = "port";
constexpr std::string_view kEpochState = "epoch";
constexpr Nanoseconds kWriteRetryInterval = 10s;
// A commit that takes longer is reported as a disk error.
constexpr Nanoseconds kCommitDurationMax = 20s;
// With Threads::kNone, waiting for a locked database blocks the event loop, so it must be much
// shorter than a lock lease.
constexpr int kCommitBusyTimeoutMs = 1000;

std::optional<std::uint64_t> load_u64(const store::StateStore& store, std::string_view name) {
  const auto bytes = store.get(name);
  if (!bytes || !*bytes) return std::nullopt;
  Reader r(**bytes);
  const std::uint64_t value = r.u64le();
  return r.finished() ? std::optional(value) : std::nullopt;
}

std::uint64_t relay_rate_of(const config::Config& config) {
  if (!config.hub) return config.relay.rate / 8;
  return config.hub->is_relay_off ? relay::kSignalingOnly : config.hub->relay_rate / 8;
}

node::Settings settings_of(const config::Config& config) {
  return {.punch = config.punch.enable,
          .port_search = config.punch.search,
          .probes_per_second = config.punch.probes_per_second,
          .resolve_timeout = config.network.resolve_timeout,
          .retain = config.network.retain,
          .overhead_max = config.link.overhead_max,
          .relay_rate = relay_rate_of(config),
          .prefer = config.paths.prefer,
          .ignore_unreadable = config.network.ignore_unreadable,
          .metered = config.network.metered,
          .copies = config.uplinks.copies,
          .copy_rate = config.uplinks.copy_rate == 0 ? UINT32_MAX : config.uplinks.copy_rate / 8};
}

}  // namespace

Engine::Engine(StartupState startup_state, Threads threads, std::size_t default_queues)
    : startup_state_(std::move(startup_state)),
      forwarding_threads_(threads == Threads::kForwarding),
      default_queues_(default_queues),
      resolver_mode_(threads == Threads::kNone ? HubResolver::Mode::kInline
                                               : HubResolver::Mode::kThread) {}

Engine::~Engine() {
  if (disk_) commit_and_wait();
}

Result<void, Error> Engine::open(const std::function<Result<void, Error>()>& on_bound) {
  auto loop = io::EventLoop::make();
  if (!loop) return Fail(loop.error());
  loop_ = *std::move(loop);
  write_alarm_ = loop_->add_alarm([this] { handle_write_alarm(); });
  if (auto result = open_main_socket(); !result) return result;
  if (auto result = open_probe_socket(); !result) return result;
  if (auto result = open_search_sockets(); !result) return result;
  if (auto result = open_tcp_transport(); !result) return result;
  if (auto result = watch_sockets(); !result) return result;
  if (on_bound) {
    if (auto result = on_bound(); !result) return result;
  }
  return open_core();
}

Result<void, Error> Engine::open_main_socket() {
  const auto configured = config::listen_address(config());
  Endpoint bind = configured.value_or(Endpoint{});
  const bool persist_port = !configured;
  if (persist_port) {
    bind.port = static_cast<std::uint16_t>(load_u64(startup_state_.store, kPortState).value_or(0));
  }
  io::UdpOptions options{.bind = bind,
                         .receive_buffer_bytes = startup_state_.receive_buffer_bytes,
                         .egress = &egress_,
                         .icmp_errors = true};
  if (forwarding_threads_) {
    options.queues = config().tun.queues.value_or(default_queues_);
  }
  auto socket = io::UdpSocket::open(options);
  if (!socket && persist_port && bind.port != 0) {
    options.bind.port = 0;  // the saved port is in use; pick any
    socket = io::UdpSocket::open(options);
  }
  if (!socket) return Fail(config::add_port_hint(socket.error(), config()));
  main_ = *std::move(socket);
  for (std::size_t i = 0; i < main_->queues(); ++i) io::mark_as_underlay(main_->queue(i).fd());
  if (persist_port && main_->local().port != bind.port) store_u64(kPortState, main_->local().port);
  return {};
}

Result<void, Error> Engine::open_probe_socket() {
  Endpoint probe = main_->local();
  if (config().hub) {
    probe.port = config().hub->probe_port.value_or(static_cast<std::uint16_t>(probe.port + 1));
  } else {
    probe.port = 0;
  }
  auto socket = io::UdpSocket::open({.bind = probe, .egress = &egress_});
  if (!socket) return Fail(config::add_probe_port_hint(socket.error(), config()));
  probe_ = *std::move(socket);
  io::mark_as_underlay(probe_->fd());
  return {};
}

Result<void, Error> Engine::open_search_sockets() {
  auto punched = io::PunchedSockets::make();
  if (!punched) return Fail(punched.error());
  punched_ = *std::move(punched);
  const io::UdpOptions options{.bind = {main_->local().address, 0},
                               .receive_buffer_bytes = startup_state_.receive_buffer_bytes,
                               .egress = &egress_};
  search_sockets_.emplace(*loop_, *punched_, batch_, options,
                          [this](const port_search::Flow& flow, ConstBytes bytes) {
                            node_->port_searches().handle_datagram(io::now(), flow, bytes);
                          });
  if (forwarding_threads_) return {};
  return loop_->watch(punched_->fd(), {.read = true},
                      [this](io::Ready) { deliver_to_core(kSocket, punched_->receive(batch_)); });
}

Result<void, Error> Engine::watch_sockets() {
  sink_.emplace(*main_, probe_.get(), tcp(), punched_.get());
  // If there are forwarding threads, they read the main socket, and this thread only writes to it.
  auto watched = loop_->watch(main_->fd(), {.read = !forwarding_threads_}, [this](io::Ready ready) {
    // A queued error sets both flags, even if neither is of interest.
    if (ready.read && ready.write) {
      main_->read_errors([this](const Endpoint& to, ConstBytes quote) {
        node_->handle_port_unreachable(io::now(), to, quote);
      });
    }
    if (ready.read && !forwarding_threads_) receive(*main_, kSocket);
  });
  if (!watched) return watched;
  return loop_->watch(probe_->fd(), {.read = true},
                      [this](io::Ready) { receive(*probe_, node::kProbeSocket); });
}

// A write failure is not fatal, since the next epoch can be derived from the clock.
std::uint64_t Engine::next_epoch() {
  const std::uint64_t epoch =
      node::next_epoch(load_u64(startup_state_.store, kEpochState), io::wall());
  store_u64(kEpochState, epoch);
  return epoch;
}

// Changing the preset requires a restart.
swim::Config Engine::gossip_config() const {
  switch (config().gossip.preset) {
    case config::GossipPreset::kLan: return swim::Config::lan();
    case config::GossipPreset::kLocal: return swim::Config::local();
    case config::GossipPreset::kWan: break;
  }
  return swim::Config::wan();
}

node::Config Engine::core_config() const {
  const config::Config& config = this->config();
  const store::Enrollment& enrollment = startup_state_.identity.enrollment;
  node::Config out{settings_of(config)};
  out.network_name = enrollment.network_name;
  out.overlay_v4 = enrollment.cidr;
  out.software_version = GINNEL_VERSION;
  out.repair = config.link.repair;
  out.tcp = config.link.tcp;
  out.peer_relay = config.relay.enable;
  out.forwarding_threads = forwarding_threads_;
  out.has_ip_stack = forwarding_threads_;
  out.tun_mtu = config.tun.mtu.value_or(out.tun_mtu);
  out.streams_max = node::streams_for_memory(io::memory_limit_bytes());
  out.window_budget_bytes = window_budget_for_memory(io::memory_limit_bytes());
  out.watch_limit = config.network.watch_limit;
  out.hub_heartbeat = config.network.heartbeat.value_or(out.hub_heartbeat);
  out.allow = config.network.allow;
  out.connect_eagerly = config.network.connect == config::Connect::kEager;
  out.stop_without_hubs = config.network.when_hubs_lost == config::WhenHubsLost::kStop;
  out.lan_discovery = config.network.lan_discovery;
  out.hubs = hub_addresses();
  out.gossip = gossip_config();
  if (config.hub) {
    const auto& addresses = config.hub->public_addresses;
    const config::HubAddress* advertised = addresses.empty() ? nullptr : &addresses.front();
    out.hub =
        node::HubConfig{.public_endpoint = advertised ? advertised->endpoint() : std::nullopt,
                        .probe_port = probe_->local().port,
                        .public_text = advertised ? config::format_hub_address(*advertised) : "",
                        .election_timeout = config.hub->election_timeout,
                        .external_master = !config.hub->etcd.urls.empty()};
    add_tcp_addresses(*out.hub);
  }
  for (const config::WireguardPeer& peer : config.wireguard_peers) {
    node::WgClientConfig& client = out.wg_clients.emplace_back();
    client.name = peer.name;
    client.key = peer.public_key;
    client.allowed = peer.allowed_ips;
    client.tags = peer.tags;
    client.keepalive_seconds = peer.keepalive_seconds;
    if (peer.endpoint) client.endpoint = peer.endpoint->endpoint();
    if (peer.psk_file.empty()) continue;
    const auto key = config::read_preshared_key(
        config::resolve_config_path(startup_state_.config, peer.psk_file));
    if (!key) continue;
    auto& bytes = client.preshared.emplace();
    std::ranges::copy(key->bytes(), bytes.begin());
  }
  return out;
}

node::LocalIdentity Engine::own_identity() const {
  const store::Identity& own = startup_state_.identity;
  node::LocalIdentity out;
  out.role = own.enrollment.role;
  out.identity = own.identity.clone();
  out.session = own.session.clone();
  out.network = own.enrollment.network;
  out.chain = own.enrollment.chain;
  if (const auto& shared = startup_state_.secret_network) out.preshared = shared->preshared.clone();
  return out;
}

Result<node::PersistentState, Error> Engine::load_stored() {
  if (startup_state_.store.is_discarding()) return node::PersistentState();
  const store::Enrollment& enrollment = startup_state_.identity.enrollment;
  auto loaded = load_records(startup_state_.store.database(), enrollment.role);
  if (!loaded) return Fail(loaded.error());
  for (auto& [name, bytes] : loaded->repairs) store({name, std::move(bytes), kNoTicket});
  if (!loaded->problem.empty())
    post_notice({node::Notice::Level::kError, Errc::kFile, loaded->problem});
  auto metadata = load_metadata();
  if (!metadata) return Fail(metadata.error());
  loaded->state.metadata = *std::move(metadata);
  return std::move(loaded->state);
}

Result<store::Records, Error> Engine::load_metadata() {
  using Mode = store::MetadataFile::Mode;
  const Mode mode = resolver_mode_ == HubResolver::Mode::kInline ? Mode::kInline : Mode::kThread;
  metadata_file_.emplace(startup_state_.store.directory(), *loop_, mode,
                         [this](const std::string& text) {
                           post_notice({node::Notice::Level::kError, Errc::kFile, text});
                         });
  return metadata_file_->load();
}

Result<void, Error> Engine::open_core() {
  const auto key = io::entropy();
  if (!key) return Fail(key.error());
  const auto stored = load_stored();
  if (!stored) return Fail(stored.error());
  node_ = std::make_unique<node::Node>(core_config(), own_identity(), *stored, next_epoch(),
                                       Rng(*key), io::now(), io::wall());
  beacons_.emplace(*loop_, batch_, node_->lan_discovery());
  store::Identity& own = startup_state_.identity;
  saved_identity_ = {own.identity.clone(), std::move(own.session), own.enrollment};
  const bool is_inline = resolver_mode_ == HubResolver::Mode::kInline;
  disk_.emplace(*loop_, is_inline ? DiskWorker::Mode::kInline : DiskWorker::Mode::kThread);
  // The epoch must be durable before it is sent.
  commit_result_ = write_state(writer_.start_commit(), kCommitBusyTimeoutMs);
  finish_commit();
  node_->access().set_local_rules(config().allow);
  if (node::KvServer* server = node_->kv().server()) {
    kv_driver_ = std::make_unique<kv::Driver>(*loop_, *server, startup_state_.store.directory());
    if (forwarding_threads_) server->enable_monitoring(io::now());
  }
  alarm_ = loop_->add_alarm([this] { node_->handle_timeout(io::now()); });
  slept_ = io::suspended_time();
  loop_->after_iteration([this] {
    detect_suspend();
    detect_clock_step();
    pump();
  });
  watch_host();
  return {};
}

Result<void, Error> Engine::start_forwarding(std::unique_ptr<Forwarder> forwarder) {
  plane_ = std::move(forwarder);
  return loop_->watch(plane_->fd(), {.read = true}, [this](io::Ready) { plane_->receive(); });
}

void Engine::run() {
  pump();
  const io::DisallowBlocking control_thread;
  loop_->run();
}

void Engine::receive(io::UdpSocket& socket, PathId path) {
  // The number of batches is limited, so that timers and requests still run during a flood.
  for (int round = 0; round < 16; ++round) {
    const auto received = socket.receive(batch_);
    if (received.empty()) return;
    deliver_to_core(path, received);
    if (received.size() == 1) return;  // a lone packet is seldom followed by another
  }
}

void Engine::deliver_to_core(PathId path, std::span<const io::Received> received) {
  const Instant now = io::now();
  for (const io::Received& batch : received) {
    if (batch.bytes.empty()) continue;
    node_->handle_datagrams(now, path, batch.from, batch.bytes, batch.segment_size, batch.local);
  }
}

void Engine::report_load(Instant now) {
  if (now < next_load_report_) return;
  next_load_report_ = now + kTunables.meter.sample_interval / 2;
  const std::uint32_t drops = socket_drops();
  node_->link_repair().set_socket_drops(now, drops);
  node_->link_repair().set_busy_time(now, loop_->busy_time());
}

void Engine::pump() {
  const Instant now = io::now();
  report_load(now);
  if (!leaving_) beacons_->flush();
  while (const auto command = node_->port_searches().poll_command())
    search_sockets_->execute(*command);
  std::optional<Instant> next;
  for (bool more = true; more;) {
    more = false;
    next = drain(*node_, now, *sink_, [&](node::Event event) {
      handle(std::move(event));
      more = true;
    });
    if (loop_->is_forked()) return;
    while (const auto command = node_->transports().poll_command()) {
      if (tcp_transport_) tcp_transport_->execute(*command);
      more = true;
    }
  }
  // The core holds back whatever depends on a commit, so its other output need not wait.
  if (writer_.is_due()) start_commit();
  // A hub that exports its store, and then forgets the move in a crash, would serve it again.
  if (kv_driver_ && !node_->replication().is_storing_location()) kv_driver_->pump();
  // Publish before sending, so that the receiving thread knows a new key pair before the peer uses
  // it.
  if (plane_) plane_->publish();
  const bool sent = sink_->flush();
  if (plane_) plane_->write_tun();
  loop_->set_interest(main_->fd(), {.read = !forwarding_threads_, .write = !sent});
  loop_->set(alarm_, next);
  // The MTU and the port mapping belong to the selected uplink.
  if (network_ && node_->local_endpoints().selected_uplink() != selected_uplink_)
    network_->schedule_scan();
  if (learned_resolver_) learned_resolver_->set_backoff(node_->idle().backoff());
  if (hub_resolver_) hub_resolver_->set_backoff(node_->idle().backoff());
}

void Engine::handle(node::Event event) {
  if (loop_->is_forked()) return;  // a handler called fork(), and this is the child process
  if (plane_ && plane_->handle(event)) return;
  if (auto* request = std::get_if<node::StoreRequest>(&event)) return store(std::move(*request));
  if (std::holds_alternative<node::HubChanged>(event)) hubs_changed();
  if (std::holds_alternative<node::HubNamesChanged>(event)) watch_learned_hub_names();
  const auto* gossiped = std::get_if<node::GossipEvent>(&event);
  if (leaving_ && gossiped && std::holds_alternative<swim::LeaveCompleted>(gossiped->event)) {
    loop_->post([this] { send_goodbye(); });
  }
  if (handler_) handler_(event);
}

// `bytes` is the secret key followed by its certificate chain.
Result<void, Error> Engine::store_rotation(ConstBytes bytes) {
  store::Identity& own = saved_identity_;
  auto session = std::exchange(
      own.session, crypto::SessionSecret::from(bytes.first(crypto::kKeyBytes))->clone());
  auto chain = std::exchange(own.enrollment.chain, to_vector(bytes.subspan(crypto::kKeyBytes)));
  auto saved = store::save_rotation(startup_state_.store, own);
  if (saved) return saved;
  own.session = std::move(session);  // the core continues with the old key
  own.enrollment.chain = std::move(chain);
  return saved;
}

Result<void, Error> Engine::store_certificate(ConstBytes bytes) {
  store::Identity& own = saved_identity_;
  const auto chain = records::parse_certificate(bytes);
  // A retried write is stale if the key was rotated in the meantime.
  if (!chain || chain->session != crypto::derive_public_key(own.session)) return {};
  own.enrollment.chain = to_vector(bytes);
  return store::save_enrollment(startup_state_.store, own.enrollment);
}

// The key and the certificate belong to the identity, which is not in the database.
Result<void, Error> Engine::write_state(store::Records records, int busy_timeout_ms) {
  if (startup_state_.store.is_discarding()) return {};
  const auto certificate = records.extract("certificate");
  const auto rotation = records.extract("rotation");
  auto written = startup_state_.store.database().commit(records, busy_timeout_ms);
  if (written && rotation) written = store_rotation(rotation.mapped());
  if (written && certificate) written = store_certificate(certificate.mapped());
  return written;
}

void Engine::store(node::StoreRequest request) {
  if (metadata_file_ && request.name.starts_with(swim::metadata::kRowPrefix))
    return metadata_file_->stage(request.name, std::move(request.bytes));
  if (request.name == "certificate" && renewed_handler_) renewed_handler_();
  writer_.stage(std::move(request));
  if (writer_.is_stalled()) loop_->set(write_alarm_, io::now());  // to fail it at once
}

void Engine::start_commit() {
  const int busy_timeout_ms = writer_.last_error() ? 0 : kCommitBusyTimeoutMs;
  const auto write = [this, &records = writer_.start_commit(), busy_timeout_ms] {
    return commit_result_ = write_state(records, busy_timeout_ms);
  };
  disk_->run(write, [this](const auto&) { finish_commit(); });
  loop_->set(write_alarm_, io::now() + kCommitDurationMax);
}

// A node whose disk hangs keeps carrying traffic, so it would look healthy while its revocations
// never leave. An overdue commit therefore counts as failed, as on a full disk.
void Engine::handle_write_alarm() {
  if (!writer_.is_committing()) return writer_.retry();
  const Error error{
      Errc::kFile,
      "write " + startup_state_.store.directory().string() + ": the disk does not respond", ""};
  if (!disk_error()) post_disk_notice(node::Notice::Level::kError, "cannot " + error.text);
  const StateWriter::Outcome outcome = writer_.stall(error);
  for (const std::uint64_t ticket : outcome.failed) node_->handle_store_failed(ticket);
  for (const StateWriter::Done& done : outcome.flushes) done(Fail(error));
}

// Makes a last attempt to save everything, once the loop has stopped. Calls no callback, since
// their owners may be gone.
void Engine::commit_and_wait() {
  disk_->wait();
  if (writer_.is_committing()) writer_.finish_commit(commit_result_);
  writer_.retry();
  if (writer_.is_due())
    writer_.finish_commit(write_state(writer_.start_commit(), kCommitBusyTimeoutMs));
}

// The node keeps running on a full disk, since the overlay may be the only way to reach this host.
// Only operations that need durability wait.
void Engine::finish_commit() {
  const Result<void, Error> result = commit_result_;
  const bool was_failing = writer_.last_error().has_value();
  const StateWriter::Outcome outcome = writer_.finish_commit(result);
  for (const std::uint64_t ticket : outcome.durable) {
    if (ticket != kNoTicket) node_->handle_stored(ticket);
  }
  for (const std::uint64_t ticket : outcome.failed) node_->handle_store_failed(ticket);
  if (const auto& error = writer_.last_error()) {
    loop_->set(write_alarm_, io::now() + kWriteRetryInterval);
    if (!was_failing) post_disk_notice(node::Notice::Level::kError, "cannot " + error->text);
  } else if (was_failing) {
    post_disk_notice(node::Notice::Level::kInfo, "the disk is writable again; all state is saved");
  }
  for (const StateWriter::Done& done : outcome.flushes) done(result);
}

void Engine::flush_state(DiskWorker::Done done) {
  while (auto request = node_->poll_store_request()) store(std::move(*request));
  if (writer_.is_clean()) return done({});
  const auto report = [done = std::move(done)](const Result<void, Error>& result) {
    if (result) return done({});
    done(Fail(Error{Errc::kFile, "the change is not saved: cannot " + result.error().text,
                    "fix the problem without restarting the node, which has applied the change in "
                    "memory and keeps trying to save it"}));
  };
  if (writer_.is_stalled()) return report(Fail(*disk_error()));
  writer_.flush(report);
}

void Engine::flush_metadata(store::MetadataFile::Done done) {
  if (!metadata_file_) return done({});
  node_->cluster().pump(io::now());
  while (auto request = node_->poll_store_request()) store(std::move(*request));
  metadata_file_->flush(std::move(done));
}

void Engine::post_disk_notice(node::Notice::Level level, std::string text) {
  const bool is_over = level == node::Notice::Level::kInfo;
  post_notice({level, is_over ? ProblemCode() : HealthCode::kDisk, std::move(text)});
}

// The notice is posted, because the core may not exist yet or may be busy.
void Engine::post_notice(node::Notice notice) {
  loop_->post([this, notice = std::move(notice)] {
    if (handler_) handler_(notice);
  });
}

void Engine::store_u64(std::string_view name, std::uint64_t value) {
  ByteVector bytes(8);
  Writer(bytes).u64le(value);
  save(name, std::move(bytes));
}

Result<config::ReloadPlan, Error> Engine::reload() {
  const std::filesystem::path& config_path = startup_state_.config.path;
  std::error_code error;
  const bool runs_without_file = startup_state_.store.is_discarding() &&
                                 !std::filesystem::exists(config_path, error) && !error;
  const auto file = runs_without_file
                        ? config::parse_config_file(config_path, "", startup_state_.get_environment)
                        : config::load_valid_config(config_path, startup_state_.get_environment);
  if (!file) return Fail(file.error());
  auto plan = config::apply_reload(startup_state_.config.loaded, file->loaded);
  // An ephemeral node does not save the settings that joining has added.
  for (const config::Setting& setting : file->loaded.settings) {
    const std::string& key = setting.path;
    const bool is_from_join =
        key == "node.name" || key == "node.listen" || key == "network.hubs" || key == "tun.enable";
    if (startup_state_.store.is_discarding() && is_from_join && setting.origin == "default")
      std::erase(plan.restart, key);
  }
  node_->change_settings(settings_of(config()));
  node_->access().set_local_rules(config().allow);
  node_->set_allowed(io::now(), config().network.allow);
  if (network_) network_->schedule_scan();
  return plan;
}

void Engine::leave() {
  if (std::exchange(leaving_, true)) return loop_->stop();
  node_->receiver().stop(io::now());
  node_->cluster().leave(io::now());
  pump();
}

// Sends GOODBYE to hubs and peers. Runs after the node has left the gossip cluster.
void Engine::send_goodbye() {
  node_->leave(io::now());
  pump();
  const io::Alarm linger = loop_->add_alarm([this] {
    node_->leave(io::now());  // GOODBYE is sent twice
    pump();
    port_.reset();  // last, since GOODBYE may need the mapping
    loop_->stop();
  });
  loop_->set(linger, io::now() + kGoodbyeLinger);
}

}  // namespace ginnel::runtime
