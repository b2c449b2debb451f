#include "daemon/daemon.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "base/problem_ids.h"
#include "config/ports.h"
#include "crypto/thread_memory.h"
#include "daemon/api/control_socket.h"
#include "daemon/api/node_web_ui.h"
#include "daemon/heap_trim.h"
#include "daemon/host_network/device_tables.h"
#include "daemon/host_network/nftables.h"
#include "daemon/log/log.h"
#include "daemon/ports/port_streams.h"
#include "daemon/ports/proxy_names.h"
#include "daemon/routing/stopped_host.h"
#include "daemon/systemd/systemd.h"
#include "daemon/tun/forwarding_plane.h"
#include "io/clock.h"
#include "io/file.h"
#include "io/linux/cores.h"
#include "io/linux/local_socket.h"
#include "io/linux/pages.h"
#include "io/linux/privileges.h"
#include "local_api/status/health.h"
#include "local_api/status/peers.h"
#include "local_api/status/responses.h"
#include "local_api/status/subjects.h"
#include "node/reporting/status_view.h"
#include "runtime/engine/host_network.h"

namespace ginnel::daemon {
namespace {

constexpr std::string_view kVersion = GINNEL_VERSION;

// State key that keeps the TUN device name stable across restarts.
constexpr std::string_view kDeviceState = "device";

NodeEvents::Time event_time() { return std::chrono::system_clock::now(); }

// Lets another program finish editing /etc/hosts or restarting systemd-resolved.
constexpr Nanoseconds kNamesRepairDelay = 200ms;
// A pass that takes longer is reported as a problem.
constexpr Nanoseconds kPassDurationMax = 10s;
// A hung nft would hold up all later repairs, so a pass fails after this time, and is repeated.
constexpr Nanoseconds kNftPassTimeout = 60s;

// Returns true if the host may have traffic that would leak or stop with userspace networking.
bool relies_on_tun(const runtime::Engine& engine) {
  const config::Config& config = engine.config();
  const auto device = engine.startup_state().store.get(kDeviceState);
  return !device || device->has_value() || config.routes.kill_switch ||
         !config.routes.advertise.empty() || !accept_rules(engine).empty() ||
         !config.wireguard_peers.empty();
}

// Keeps what the TUN device, routes, the firewall and port 443 require. The configuration of root's
// own node may also name files of other users, which must remain readable.
Result<void, Error> drop_privileges(const runtime::StartupState& state) {
  std::vector<std::filesystem::path> files{state.config.path};
  for (const config::WireguardPeer& peer : state.config.loaded.config.wireguard_peers) {
    if (!peer.psk_file.empty()) files.push_back(resolve_config_path(state.config, peer.psk_file));
  }
  if (const auto& hub = state.config.loaded.config.hub) {
    for (const auto* name : {&hub->etcd.ca_file, &hub->etcd.cert_file, &hub->etcd.key_file,
                             &hub->etcd.password_file}) {
      if (!name->empty()) files.push_back(resolve_config_path(state.config, *name));
    }
  }
  std::vector<int> retained{CAP_NET_ADMIN, CAP_NET_BIND_SERVICE};
  if (io::is_root() && std::ranges::any_of(files, io::is_owned_by_other_user))
    retained.push_back(CAP_DAC_OVERRIDE);
  return io::restrict_privileges(retained);
}

}  // namespace

Daemon::Daemon(runtime::StartupState prepared, std::filesystem::path socket,
               const local_api::LineRing& log)
    : log_lines_(log),
      started_(io::now()),
      engine_(std::move(prepared), runtime::Threads::kForwarding,
              forwarding::queues_for_cores(io::available_cores())),
      socket_path_(std::move(socket)) {}

Daemon::~Daemon() {
  if (network_reconciler_) network_reconciler_->stop();
  if (name_reconciler_) name_reconciler_->stop();
  event_lines_.finish();
  log_lines_.finish();
  // Destroy these servers first, because their threads post to the event loop.
  web_ui_.reset();
  control_.reset();
  if (tcp_switch_) tcp_switch_->stop();
}

Result<void, Error> Daemon::open() {
  auto signals = io::Signals::block({SIGTERM, SIGINT, SIGHUP});
  if (!signals) return Fail(signals.error());
  signals_.emplace(*std::move(signals));
  engine_.on_event([this](const node::Event& event) { handle(event); });
  watch_host();
  // Bind first, because naming the process that occupies a port needs full privileges.
  const auto on_bound = [this] {
    auto done = drop_privileges(engine_.startup_state());
    if (done) log_thread_.emplace();  // an earlier thread would keep the privileges
    return done;
  };
  if (auto done = engine_.open(on_bound); !done) return done;
  admin_.emplace(engine_);
  overlay_dns_.open();
  if (auto done = open_tun(); !done) return done;
  if (const auto done = remove_stale_names(kHostsPath); !done)
    spdlog::warn("cannot remove stale hosts entries: {}", done.error().text);
  if (auto done = open_tcp_switch(); !done) return done;
  const io::Tun* const device = tun_ ? &tun_->device() : tcp_switch_->stack_device();
  const dataplane::Families families{.v6 = !tun_ || tun_->has_ipv6()};
  auto plane = ForwardingPlane::start(engine_.node(), engine_.sockets(), device, families,
                                      tcp_switch_->diverter());
  if (!plane) return Fail(plane.error());
  (*plane)->on_device_gone([this] { on_tun_deleted(); });
  if (auto done = engine_.start_forwarding(*std::move(plane)); !done) return done;
  const ApiSources sources{engine_, *admin_,      overlay_dns_, *tcp_switch_, *published_ports_,
                           rates_,  event_lines_, log_lines_,   *this,        *this};
  control_ = std::make_unique<ControlSocket>(sources, socket_path_);
  if (auto done = control_->open(); !done) return done;
  if (auto done = start_reconcilers(); !done) return done;
  open_routes();
  if (auto done = activate_tun(); !done) return done;
  names_changed();
  ports_.emplace(*tcp_switch_, socket_path_);
  update_tcp_switch();
  next_health_report_ = io::now() + kHealthInterval;
  traffic_alarm_ = loop().add_alarm([this] { sample_traffic(); });
  sample_traffic();
  if (auto done = etcd_.open(); !done) return done;
  memory_alarm_ = loop().add_alarm([this] { trim_memory(); });
  trim_memory();
  log_start();
  web_ui_ = std::make_unique<NodeWebUi>(engine_, *control_, rates_,
                                        [this] { return sample_drops().totals(); });
  emit(NodeEvents::plain("started", "ginnel " + std::string(kVersion) + " started", event_time()));
  return loop().watch(signals_->fd(), {.read = true}, [this](io::Ready) {
    while (const auto number = signals_->next()) {
      if (*number == SIGHUP) {
        reload_on_signal();
      } else {
        stop(StopMode::kKeep);
      }
    }
  });
}

StopMode Daemon::run() {
  engine_.run();
  set_nft_deadline(io::now() + kNftStopTimeout);
  // The host's state outlives the daemon, so a change in the last moments must not be lost.
  if (network_reconciler_ && network_reconciler_->has_pending_update()) {
    network_reconciler_->stop();
    const Reconciler::Work last_pass = plan_network();
    last_pass();
  }
  return exit_.value_or(StopMode::kKeep);
}

void Daemon::after_lookup(node::Lookup lookup, const std::function<void()>& task) {
  const auto post = [this, task](Instant) { loop().post_unbounded(task); };
  if (!lookups_.defer(node().lookups(), io::now(), std::move(lookup), post)) task();
}

Result<std::string, Error> Daemon::web_ui_url() const { return web_ui_->admin_url(); }

void Daemon::log_start() const {
  const node::PeerRecord& self = node().self();
  spdlog::info("ginnel {} started as {} {} {} in network {}, listening on udp://{}", kVersion,
               config().hub ? "hub" : "peer", self.name, self.id.text(),
               engine_.startup_state().identity.enrollment.network_name, engine_.local().text());
}

Result<config::ReloadPlan, Error> Daemon::reload() {
  auto plan = engine_.reload();
  if (!plan) return plan;
  set_log_level(config().log.level);
  web_ui_->configure();
  update_tcp_switch();
  control_->retry_refused_listeners();
  update_network();
  overlay_dns_.update(tun_addresses());
  if (!config().dns.names) names_.reset();
  if (config().dns.names && !names_) open_names();
  names_changed();
  return plan;
}

void Daemon::reload_on_signal() {
  const auto plan = reload();
  if (!plan) {
    spdlog::error("reload: {} [{}]", plan.error().text, code_name(plan.error().code));
    return;
  }
  engine_.pump();  // the forwarding threads must know of a new route before the firewall does
  for (const std::string& key : plan->changed) spdlog::info("reload: {} changed", key);
  for (const std::string& key : plan->restart) spdlog::warn("reload: {} needs a restart", key);
}

Result<void, Error> Daemon::open_tun() {
  const config::Config& config = engine_.config();
  const store::StateStore& store = engine_.startup_state().store;
  if (config.tun.enable == config::TunEnable::kNo) {
    (void)clean_up_host(store.directory());
    io::remove_file(store.directory() / store::kSavedScopeFile);
    return {};
  }
  if (config.tun.require_firewall && !is_nft_installed() && !relies_on_tun(engine_)) {
    return on_tun_unavailable({Errc::kNoTun, "nft is not installed",
                               "install nftables, and run as root; to run unprotected: ginnel "
                               "config set tun.require_firewall false"});
  }
  TunLinkOptions options;
  options.addresses = node().self().addresses;
  options.overlay_v4 = engine_.startup_state().identity.enrollment.cidr;
  for (const config::WireguardPeer& peer : config.wireguard_peers) {
    options.routes.insert(options.routes.end(), peer.allowed_ips.begin(), peer.allowed_ips.end());
  }
  options.queues = engine_.queues();
  options.yields_to_lan = !config.routes.kill_switch;
  options.mtu_bytes = tun_mtu(config);
  if (const auto name = store.get(kDeviceState); name && *name)
    options.name = as_string_view(**name);
  if (!node().self().is_ephemeral) options.persistence.emplace(store.directory(), options.name);
  auto tun = TunLink::open(options);
  if (!tun) return on_tun_unavailable(tun.error());
  tun_ = *std::move(tun);
  // systemd-resolved ignores a link without a carrier, and would ask the LAN for split domains.
  if (tun_->is_persistent()) systemd::store_descriptor(tun_->device().descriptor());
  for (const Error& range : tun_->skipped_ranges()) {
    spdlog::warn("{} [{}]", range.text, code_name(range.code));
  }
  const std::string& name = tun_->device().name();
  if (name != options.name) (void)store.put(kDeviceState, bytes_of(name));  // best effort
  return {};
}

Result<void, Error> Daemon::on_tun_unavailable(Error error) {
  if (config().tun.enable == config::TunEnable::kYes) return Fail(std::move(error));
  if (io::has_capability(CAP_NET_ADMIN) && is_nft_installed())
    lost_scope_ = SavedScope::read(store().directory());
  plan_without_tun()();
  if (uses_kill_switch(engine_) && !kill_switch_.is_intact()) return Fail(std::move(error));
  (void)remove_tunnel(store().directory());
  error.text += blocked_note(store().directory());
  tun_error_ = std::move(error);
  spdlog::warn("no TUN device, using userspace networking: {} [E_NO_TUN]", tun_error_->text);
  return {};
}

Result<void, Error> Daemon::open_tcp_switch() {
  const auto look_up = [this](const std::string& host, const auto& done) {
    after_lookup({{proxy_peer(overlay_dns_, host)}},
                 [=, this] { done(look_up_proxy_name(node(), overlay_dns_, host)); });
  };
  const auto open_stream = [this](const std::optional<Address>& source, const Endpoint& to,
                                  const auto& pipe) {
    if (source) return port_streams_->open_published(*source, to, pipe);
    after_lookup({{to.address.text()}}, [=, this] { port_streams_->open(to, pipe); });
  };
  const auto takes_syn = [this](ConstBytes syn) { return published_ports_->takes_syn(syn); };
  const auto log_failure = [](const std::string& reason) {
    spdlog::warn("restarting the userspace TCP stack, which failed: {}", reason);
  };
  const io::Tun* const tun = tun_ ? &tun_->device() : nullptr;
  auto started =
      tcp_switch::TcpSwitch::start({tun, loop(), look_up, open_stream, takes_syn, log_failure});
  if (!started) return Fail(started.error());
  tcp_switch_ = *std::move(started);
  const auto on_served = [this](std::set<Endpoint> ports) {
    if (routes_) routes_->set_served_ports(std::move(ports));
  };
  published_ports_ = std::make_unique<PublishedPorts>(engine_, *tcp_switch_, tun, on_served);
  port_streams_ =
      std::make_unique<PortStreams>(engine_, *tcp_switch_, *published_ports_, is_userspace());
  return {};
}

void Daemon::update_tcp_switch() {
  if (!ports_) return;  // still starting
  ports_->update(config(), node().self().addresses);
  published_ports_->update();
  // The host's routes do not apply to the userspace stack, so they cannot conflict with ours.
  if (is_userspace()) node().routes().set_policy(io::now(), {.accept = accept_rules(engine_)});
}

void Daemon::update_network() {
  if (routes_) return routes_->update();
  if (network_reconciler_) network_reconciler_->update();  // there may still be a kill switch
}

void Daemon::apply_policy() {
  update_network();
  if (is_userspace()) update_tcp_switch();
  names_changed();
}

// Linux accepts packets for an address on any interface, so the firewall must come first.
Result<void, Error> Daemon::activate_tun() {
  if (!routes_) return {};
  if (const auto failure = routes_->firewall_failure(); failure && config().tun.require_firewall) {
    return Fail(Error{failure->code, "cannot protect the overlay from the LAN: " + failure->text,
                      command_hint(*failure) +
                          "; to run unprotected: ginnel config set tun.require_firewall false"});
  }
  if (auto done = tun_->activate(); !done) return done;
  routes_->update();
  network_reconciler_->flush();
  remove_orphaned_tables();
  if (config().dns.names) open_names();
  name_reconciler_->update();
  name_reconciler_->flush();
  return {};
}

void Daemon::open_names() {
  if (!tun_) return;
  NamePublisherOptions options;
  options.addresses = tun_addresses();
  options.network = engine_.startup_state().identity.enrollment.network_name;
  options.name = node().self().name;
  options.may_forward = std::bind_front(&OverlayDns::may_forward, &overlay_dns_);
  options.look_up = std::bind_front(&OverlayDns::look_up, &overlay_dns_);
  options.on_no_response = std::bind_front(&OverlayDns::handle_no_response, &overlay_dns_);
  names_ =
      std::make_unique<NamePublisher>(loop(), options, overlay_dns_.sources(), *name_reconciler_);
  names_changed();
}

void Daemon::open_routes() {
  remember_assigned_exit(engine_, [this] { apply_policy(); });
  reported_kill_switch_ = kill_switch_;
  if (!tun_) return;
  const auto report_route = [this](const std::string& text) {
    spdlog::info("{}", text);
    emit(NodeEvents::plain("route", text, event_time()));
  };
  routes_ = std::make_unique<NetworkPlanner>(
      engine_, *tun_, kill_switch_, *network_reconciler_, repairs_,
      NetworkPlanner::Callbacks{[this] { on_tun_addresses(); }, report_route});
  network_reconciler_->flush();
}

// The forwarding threads, the TCP switch and DNS all refer to the device, so everything starts
// again.
void Daemon::on_tun_deleted() {
  if (!tun_ || exit_) return;
  spdlog::warn("restarting, because the TUN device was deleted [{}]",
               ProblemCode(HealthCode::kHostChanged).name());
  stop(StopMode::kRestart);
}

// Servers can bind to the node's new address only once the device has it.
void Daemon::on_tun_addresses() {
  update_tcp_switch();
  overlay_dns_.update(tun_addresses());
  if (!names_) return;
  names_.reset();
  open_names();
}

void Daemon::sample_traffic() {
  const Instant now = io::now();
  const auto peers = node().status().activity(now, rates_.select_peers(now, node().directory()));
  rates_.sample(now, peers);
  // The node emits no event when a peer times out, so poll for it.
  for (const node::PeerActivity& peer : peers) {
    if (!events_.is_state_change(peer.id, peer.state)) continue;
    if (const auto info = node().status().peer_info(now, peer.id)) emit_peer_events(*info);
  }
  if (node().is_hub()) disk_tag_.publish(node(), engine_.disk_error().has_value());
  tun_tag_.publish(node(), is_userspace());
  route_coverage_.check(engine_, routes_ ? &routes_->scope() : nullptr, now - started_);
  if (overlay_dns_.check_offline_members()) names_changed();
  if (now >= next_health_report_) {
    sample_drops();
    overlay_dns_.check_resolvers(has_dns_server());
    next_health_report_ = now + kHealthInterval;
    report_health(engine_, status_info(RegistryChecks::kReportDelay));
  }
  loop().set(traffic_alarm_, now + TrafficRates::kSampleInterval);
}

NftCounters Daemon::sample_firewall_drops() {
  NftCounters counts = routes_ ? routes_->firewall_drops() : NftCounters();
  for (const auto& [reason, count] : kill_switch().drops()) counts[reason] += count;
  // A pass may have replaced a table, whose earlier counts arrive only with the report.
  if (network_reconciler_ && network_reconciler_->busy_since()) {
    for (const auto& [reason, count] : firewall_drops_)
      counts[reason] = std::max(counts[reason], count);
  }
  firewall_drops_ = counts;
  return counts;
}

const DropLog& Daemon::sample_drops() {
  DropCounts counts = engine_drops(engine_);
  for (const auto& [reason, count] : sample_firewall_drops()) counts[reason] += count;
  for (const auto& [reason, count] : tcp_switch_->drops()) counts[std::string(reason)] = count;
  counts["port_not_member"] = published_ports_->non_member_drops();
  if (control_) counts["local_api_limit"] = control_->drops();
  if (web_ui_) counts["http_limit"] = web_ui_->drops();
  const auto add_dns = [&](const DnsServer& server) {
    counts["dns_limit"] += server.drops().over_limit;
    counts["dns_client"] += server.drops().not_a_client;
    counts["dns_malformed"] += server.drops().malformed;
    counts["dns_refused"] += server.drops().refused;
  };
  for (const auto& server : overlay_dns_.servers()) add_dns(*server);
  if (names_ && names_->server()) add_dns(*names_->server());
  drops_.sample(io::wall(), counts);
  return drops_;
}

void Daemon::trim_memory() {
  if (runtime::Forwarder* const plane = engine_.forwarding()) plane->trim();
  io::discard_pages(engine_.receive_buffer());
  crypto::release_thread_memory();
  trim_heap();
  loop().set(memory_alarm_, io::now() + kHeapTrimInterval);
}

void Daemon::handle(const node::Event& event) {
  lookups_.handle(io::now(), event);
  if (port_streams_ && port_streams_->handle(event)) return;
  if (overlay_dns_.handle(event)) return;
  if (const auto* notice = std::get_if<node::Notice>(&event)) {
    warnings_.add(io::now(), *notice);
    node::Notice worded = *notice;
    worded.text = with_command_hint(notice->text, notice->remedy, notice->remedy_arguments);
    log(worded);
    if (const auto document = events_.from_notice(worded, event_time())) emit(*document);
  } else {
    if (std::holds_alternative<node::SelfChanged>(event)) {
      if (names_) names_->set_own_name(node().self().name);
      names_changed();
      if (routes_) routes_->update();
      update_tcp_switch();
    }
    if (const auto* changed = std::get_if<node::PeerChanged>(&event)) {
      publish_name(changed->id);
      if (routes_) routes_->members_changed();
      if (const auto info = node().status().peer_info(io::now(), changed->id)) {
        emit_peer_events(*info);
      } else {
        events_.forget_peer(changed->id);
      }
    } else if (const auto* hub = std::get_if<node::HubChanged>(&event)) {
      emit_hub_event(*hub);
      if (routes_) routes_->update();  // what bypasses the tunnel depends on the hubs
      if (!node().dns().service_tags().empty()) names_changed();  // and so do a service's members
    } else if (std::holds_alternative<node::HubNamesChanged>(event)) {
      names_changed();
    } else if (std::holds_alternative<node::RoutesChanged>(event)) {
      names_changed();
      if (routes_) routes_->update();
    } else if (std::holds_alternative<node::PolicyChanged>(event)) {
      remember_assigned_exit(engine_, [this] { apply_policy(); });
      apply_policy();
    } else if (std::holds_alternative<node::MasterChanged>(event)) {
      emit_master_event();
    } else if (const auto* needed = std::get_if<node::ConfirmationNeeded>(&event)) {
      etcd_.handle(*needed);
    }
    if (control_) control_->handle(event);
  }
}

void Daemon::emit(const NodeEvents::Document& event) {
  event_lines_.add(doc::encode_output(event));
}

void Daemon::emit_peer_events(const PeerInfo& peer) {
  const path::Verdict cause = node().status().path_explanation(peer.id).last_change;
  for (const auto& event : events_.update_peer(peer, event_time(), cause)) emit(event);
}

void Daemon::emit_hub_event(const node::HubChanged& changed) {
  PeerInfo hub;
  hub.id = changed.hub;
  if (const auto known = node().status().peer_info(io::now(), changed.hub)) hub.name = known->name;
  if (const auto document =
          events_.update_hub(hub, changed.online, event_time(), changed.rejection)) {
    emit(*document);
  }
}

void Daemon::emit_master_event() {
  const auto master = node().election_manager().master(io::now());
  const auto id = master && master->is_present ? std::optional(master->id) : std::nullopt;
  if (std::exchange(master_, id) == id) return;  // unchanged, possibly in a new term
  if (!id) return emit(NodeEvents::plain("master_lost", "no Master is elected", event_time()));
  const std::string name = lookup_peer(node(), *id).name;
  emit(
      NodeEvents::plain("master", (name.empty() ? id->text() : name) + " is Master", event_time()));
}

// Emits address change and resume events, and rechecks the TUN device when the host network
// changes.
void Daemon::watch_host() {
  engine_.on_addresses([this](const std::vector<Address>& addresses) {
    if (const auto event = events_.update_addresses(addresses, event_time())) emit(*event);
  });
  engine_.on_network([this](const runtime::HostNetwork& network) {
    if (network_reconciler_) network_reconciler_->schedule();
    if (routes_) routes_->set_network(network);
    if (overlay_dns_.is_needed() != (overlay_dns_.server() != nullptr)) names_changed();
  });
  engine_.on_resumed([this](Nanoseconds slept) {
    spdlog::info("resumed after {} s of suspend", slept / 1s);
    emit(NodeEvents::resumed(slept, event_time()));
  });
  engine_.on_renewed([this] {
    emit(NodeEvents::plain("certificate_renewed", "certificate renewed", event_time()));
  });
}

Result<void, Error> Daemon::start_reconcilers() {
  if (!tun_ && !tun_error_) return {};  // tun.enable = "no" leaves the host alone
  auto network = Reconciler::start(loop(), [this] { return plan_network(); });
  if (!network) return Fail(network.error());
  network_reconciler_ = *std::move(network);
  if (ruleset_.emplace().fd() >= 0) {
    (void)loop().watch(ruleset_->fd(), {.read = true}, [this](io::Ready) {
      ruleset_->drain();
      network_reconciler_->schedule();
    });
  }
  if (!tun_) return {};
  auto names = Reconciler::start(loop(), [this] { return plan_names(); });
  if (!names) return Fail(names.error());
  name_reconciler_ = *std::move(names);
  name_applier_.emplace(name_reconciler_->own_loop(), node().self().id, tun_->device().name(),
                        tun_->device().index().value(), [this] {
                          loop().post([this] { name_reconciler_->schedule(kNamesRepairDelay); });
                        });
  return {};
}

Reconciler::Work Daemon::plan_network() {
  if (!exit_) set_nft_deadline(io::now() + kNftPassTimeout);
  return [this, work = routes_ ? routes_->plan() : plan_without_tun()] {
    const Reconciler::Report report = work();
    const Repair repair = kill_switch_.take_repair();
    return [this, report, repair, copy = kill_switch_] {
      reported_kill_switch_ = copy;
      report();
      repairs_.record("the kill switch", repair);
    };
  };
}

Reconciler::Work Daemon::plan_without_tun() {
  if (lost_scope_) lost_scope_->update_routes(engine_);
  const bool is_configured = uses_kill_switch(engine_);
  SavedScope scope = lost_scope_.value_or(SavedScope());
  scope.uses_exit |= is_configured;
  return [this, scope, is_configured, settings = config(),
          environment = engine_.startup_state().get_environment] {
    if (scope.addresses.empty() && !is_configured) {
      (void)kill_switch_.lift();
    } else if (const auto firewall = stopped_firewall(settings, environment, scope)) {
      (void)kill_switch_.block(KillSwitch::Purpose::kConnect, *firewall, is_configured);
    }
    return [] {};  // plan_network() reports on the kill switch
  };
}

Reconciler::Work Daemon::plan_names() {
  return [this, desired = names_ ? std::optional(names_->plan()) : std::nullopt] {
    if (!desired) name_applier_->withdraw();
    return [this, report = desired ? name_applier_->apply(*desired) : NameApplier::Report()] {
      repairs_.record("peer names", report.repair);
      if (names_) names_->handle_report(report);
      if (needs_dns_redirection() != overlay_dns_.serves_host()) names_changed();
    };
  };
}

void Daemon::after_network_updates(const Reconciler::Task& task,
                                   std::optional<Nanoseconds> timeout) {
  if (!network_reconciler_) return task();
  network_reconciler_->after_updates(task, timeout);
}

void Daemon::after_checking_names(const Reconciler::Task& task,
                                  std::optional<Nanoseconds> timeout) {
  if (!name_reconciler_) return task();
  if (names_) names_->request_check();
  name_reconciler_->after_updates(task, timeout);
}

void Daemon::report_host_change(const std::string& text) {
  spdlog::warn("{} [{}]", text, ProblemCode(HealthCode::kHostChanged).name());
  emit(NodeEvents::plain("host_changed", text, event_time()));
}

std::vector<std::string> Daemon::host_problems() const {
  std::vector<std::string> out = repairs_.problems();
  const auto since = network_reconciler_ ? network_reconciler_->busy_since() : std::nullopt;
  if (since && io::now() - *since > kPassDurationMax)
    out.emplace_back(
        "the firewall and routes: out of date, because nft or the disk does not respond");
  return out;
}

void Daemon::stop(StopMode mode) {
  // systemd's SIGTERM can follow `ginnel down`, but must end a restart.
  if (!exit_ || exit_ == StopMode::kRestart) exit_ = mode;
  emit(NodeEvents::plain("leaving", "leaving the network", event_time()));
  engine_.leave();
}

// Coalesces all changes in one loop iteration into a single update.
void Daemon::names_changed() {
  overlay_dns_.invalidate();
  if ((!names_ && !overlay_dns_.is_needed() && !overlay_dns_.server()) || names_posted_) return;
  names_posted_ = loop().post([this] { publish_names(); });
}

// Publishes peer names on this host, so that `ssh bob` works right after `join`.
void Daemon::publish_names() {
  names_posted_ = false;
  overlay_dns_.invalidate();
  overlay_dns_.set_serves_host(needs_dns_redirection());
  overlay_dns_.update(tun_addresses());
  if (names_) names_->set(overlay_dns_.sources());
}

// /etc/hosts cannot express a split domain, whose queries would go to the LAN.
bool Daemon::needs_dns_redirection() const {
  return names_ && names_->uses_hosts_file() && !node().dns().split.empty();
}

void Daemon::publish_name(const Id& peer) {
  const auto changed = overlay_dns_.update_peer(peer);
  if (!changed) return names_changed();
  if (!names_) return;
  for (const std::string& name : *changed) names_->set_member(name, overlay_dns_.member(name));
}

void Daemon::log(const node::Notice& notice) {
  const std::string code = notice.code.empty() ? "" : " [" + notice.code.name() + "]";
  switch (notice.level) {
    case node::Notice::Level::kInfo: spdlog::info("{}{}", notice.text, code); break;
    case node::Notice::Level::kWarning: spdlog::warn("{}{}", notice.text, code); break;
    case node::Notice::Level::kError: spdlog::error("{}{}", notice.text, code); break;
  }
}

std::vector<Address> Daemon::tun_addresses() const {
  return routes_ ? routes_->device_addresses() : std::vector<Address>();
}

// A failed router is noticed in several ways, and by the router itself. All get the same subject.
void Daemon::add_route_problems(DaemonInfo& info) const {
  std::vector<doc::Problem>& out = info.shared_problems;
  std::ranges::copy(route_coverage_.outages(), std::back_inserter(out));
  std::ranges::copy(route_coverage_.stale_rules(), std::back_inserter(out));
  std::ranges::copy(route_coverage_.lost_clients(), std::back_inserter(out));
  if (!routes_) return;
  Ranges blocked;
  for (const auto& [range, error] : routes_->blocked()) blocked.insert(range);
  const std::string own_subject = router_subject({node().self().name}, blocked);
  for (const auto& [range, error] : routes_->blocked())
    out.push_back(health_problem(HealthCode::kForwarding, error, own_subject));
  for (const auto& [range, error] : info.broken_routes)
    out.push_back(
        health_problem(HealthCode::kForwarding, error, route_coverage_.subject_for(range)));
  if (const auto error = routes_->missing_exit())
    out.push_back(health_problem(error->code, *error, route_coverage_.subject_for(kAllIpv4)));
}

// An office's resolver is not at fault if the route to it has failed.
void Daemon::add_resolver_problems(DaemonInfo& info) const {
  const auto outage_for = [&](const ResolverProblem& problem) {
    return problem.resolver ? route_coverage_.subject_for(node(), *problem.resolver) : "";
  };
  for (const ResolverProblem& problem : overlay_dns_.split_problems()) {
    info.shared_problems.push_back(
        health_problem(problem.error.code, problem.error, outage_for(problem)));
  }
  const auto silent = overlay_dns_.silent_resolver();
  if (!silent) return;
  std::string subject = outage_for(*silent);
  if (subject.empty() && silent->resolver) subject = "resolver " + silent->resolver->text();
  info.shared_problems.push_back(health_problem(HealthCode::kNames, silent->error, subject));
}

DaemonInfo Daemon::status_info(Nanoseconds delay) const {
  registry_checks_.update(node(), delay);
  DaemonInfo out = engine_info(engine_, started_, warnings_, registry_checks_, rates_);
  out.tun = tun_ != nullptr;
  out.tun_error = tun_error_;
  if (out.tun) std::ranges::copy(tun_->skipped_ranges(), std::back_inserter(out.conflicts));
  if (ports_) std::ranges::copy(ports_->problems(), std::back_inserter(out.conflicts));
  if (control_) {
    std::ranges::copy(published_ports_->problems(), std::back_inserter(out.conflicts));
    for (const Error& error : control_->refused_listeners()) {
      out.conflicts.push_back({error.code, "an attached program gets no connections: " + error.text,
                               "free the port, and run `ginnel config reload`"});
    }
  }
  if (auto names = names_ ? names_->conflict_error() : std::nullopt)
    out.conflicts.push_back(*std::move(names));
  if (names_) out.names_error = names_->resolution_error();
  if (!out.names_error) out.names_error = overlay_dns_.resolver_error();
  if (!out.names_error) out.names_error = overlay_dns_.redirection_error();
  if (routes_) {
    out.route_problems = routes_->problems();
    out.broken_routes = routes_->broken();
    out.forwarding_problems = routes_->forwarding_problems();
  }
  add_route_problems(out);
  add_resolver_problems(out);
  if (out.tun && overlay_dns_.failure()) out.route_problems.push_back(*overlay_dns_.failure());
  for (const std::string& problem : host_problems())
    out.warnings.push_back({node::Notice::Level::kError, HealthCode::kHostChanged, problem});
  if (web_ui_) web_ui_->describe(out);
  out.mtu = tun_mtu(config());
  return out;
}

}  // namespace ginnel::daemon
