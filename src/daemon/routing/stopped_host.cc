#include "daemon/routing/stopped_host.h"

#include <unistd.h>

#include <ranges>

#include "config/values.h"
#include "daemon/dns/dns_server.h"
#include "daemon/dns/hosts_file.h"
#include "daemon/host_network/device_tables.h"
#include "daemon/host_network/host_configurator.h"
#include "daemon/host_network/time_servers.h"
#include "daemon/routing/kill_switch.h"
#include "daemon/routing/network_planner.h"
#include "io/file.h"
#include "io/linux/as_owner.h"
#include "io/linux/cores.h"
#include "proto/wire/token.h"
#include "runtime/forwarding/forwarding_threads.h"
#include "runtime/tcp_transport/dial_planner.h"
#include "store/ephemeral_lock.h"

namespace ginnel::daemon {
namespace {

std::vector<runtime::HubSource> startup_hubs(const config::Config& config,
                                             const setup::JoinOptions* join) {
  auto out = runtime::hub_sources(config, store::Enrollment());
  if (!join || !join->token) return out;
  for (const config::HubAddress& hub : join->via) {
    out.push_back(
        {std::nullopt, "", {config::format_hub_address({.host = hub.host, .port = hub.port})}});
  }
  if (const auto token = wire::parse_token(*join->token)) {
    for (const wire::TokenHub& hub : token->hubs) out.push_back({std::nullopt, "", hub.endpoints});
  }
  return out;
}

TunLinkOptions link_options(const config::Config& config, const SavedScope& saved) {
  return {
      .addresses = saved.addresses,
      .overlay_v4 = saved.overlay_v4,
      .routes = saved.client_routes,
      .mtu_bytes = tun_mtu(config),
      .name = saved.device,
      .yields_to_lan = !config.routes.kill_switch,
      .queues = config.tun.queues.value_or(forwarding::queues_for_cores(io::available_cores()))};
}

PersistentDevice device_of(const std::filesystem::path& state_directory) {
  return {state_directory, SavedScope::read(state_directory).value_or(SavedScope()).device};
}

std::optional<io::Interface> find_device(const std::filesystem::path& state_directory) {
  return device_of(state_directory).find();
}

// Decides what a node that is not running needs on its host, and applies that.
class Protection {
 public:
  Protection(const store::StatePaths& paths, const config::GetEnvironment& get_environment,
             const JoinProgress& join)
      : paths_(paths), get_environment_(get_environment), join_(join), kill_switch_(paths.state) {
    const auto file = config::read_config_file(paths.config_file, get_environment);
    if (file) config_ = file->loaded.config;
    if (!file && file.error().code == Errc::kPermission) unreadable_ = file.error();
    is_valid_ = file && file->loaded.problems.empty();
    if (config_.tun.enable == config::TunEnable::kNo) return;
    const bool uses_exit = will_use_exit(config_, paths.state);
    has_kill_switch_ =
        (config_.routes.kill_switch && uses_exit) || (!is_valid_ && kill_switch_.was_configured());
    if (const auto saved = SavedScope::read(paths.state)) {
      scope_ = *saved;
      if (!is_valid_) config_.routes.local.append_range(saved->local);
      scope_.subnets.merge(named_subnets(accept_rules(config_.routes, scope_.assigned)));
      scope_.uses_exit = uses_exit || (!is_valid_ && saved->uses_exit);
    }
    scope_.uses_exit |= has_kill_switch_;
  }

  bool has_had_device() const { return !scope_.addresses.empty(); }
  bool has_kill_switch() const { return has_kill_switch_; }
  void forget_device() { scope_.device.clear(); }
  void release_exit() { scope_.uses_exit = has_kill_switch_ = false; }

  bool is_in_place() const {
    const auto device = find_device(paths_.state);
    if (join_.options || !device || !main_table_of(device->name).has_rules()) return false;
    return HostRoutes(routing_table_of(paths_.state)).has_default_route() == scope_.uses_exit &&
           kill_switch_.is_intact() == has_kill_switch_;
  }

  Result<bool, Error> apply() {
    const bool is_wanted = has_had_device() || has_kill_switch_;
    // A file that only root can read may turn the kill switch on, so this must not report success.
    const bool is_unsure = unreadable_ && !has_kill_switch_ && io::AsOwner::is_active();
    const auto result = [&](bool is_protected) -> Result<bool, Error> {
      if (is_unsure) return Fail(*unreadable_);
      return is_protected;
    };
    const bool is_turned_off = is_valid_ && !config_.routes.kill_switch;
    if (!is_wanted && !(is_turned_off && kill_switch_.is_active())) return result(false);
    if (!store::check_no_ephemeral_daemon(paths_)) return false;
    (void)io::make_directory(paths_.state, 0700);  // an ephemeral node may have none
    const auto lock = io::LockFile::acquire(paths_.state / "lock");
    if (!lock && lock.error().code == Errc::kAlreadyRunning) return false;
    // A lock file that cannot be opened must not leave the host unprotected during boot.
    if (!lock && !is_wanted) return Fail(lock.error());
    if (const auto done = scope_.device.empty() ? std::nullopt : apply_with_device())
      return *done ? result(true) : Fail(done->error());
    if (auto done = is_wanted ? apply_without_device() : kill_switch_.lift(); !done)
      return Fail(done.error());
    (void)remove_tunnel(paths_.state);  // its rules would block enrollment
    return result(is_wanted);
  }

 private:
  Result<Firewall, Error> firewall_for(const std::optional<io::Interface>& device) const {
    auto out =
        stopped_firewall(config_, get_environment_, scope_,
                         device ? std::optional(device->index) : std::nullopt, join_.options);
    if (!out) return out;
    // A service manager retries at once, so the exception must last through the next attempt.
    const bool had_exception = device
                                   ? main_table_of(device->name).counters().contains(kTimeCounter)
                                   : kill_switch_.has_counter(kTimeCounter);
    RecoveryTraffic& recovery = out->recovery;
    recovery.needs_time =
        join_.failure ? *join_.failure == Errc::kClock : join_.options && had_exception;
    if (recovery.needs_time) recovery.names.merge(read_time_servers());
    return out;
  }

  // Returns nullopt if there is no device that could protect the host.
  std::optional<Result<void, Error>> apply_with_device() {
    TunLinkOptions options = link_options(config_, scope_);
    options.persistence.emplace(paths_.state, scope_.device);
    std::unique_ptr<TunLink> link;
    if (const auto earlier = options.persistence->find(); !earlier || !earlier->lower_up) {
      if (auto opened = TunLink::open(options)) link = *std::move(opened);
    }
    const auto network = runtime::read_host_network();
    auto device = options.persistence->find();
    if (link && network && link->is_persistent()) {
      for (const io::Interface& each : network->interfaces) {
        if (each.index == link->device().index()) device = each;
      }
    }
    if (!device || !network) return std::nullopt;
    auto firewall = firewall_for(device);
    if (!firewall) return std::nullopt;
    // Linux accepts packets for an address on any interface, so a new one needs the firewall.
    const bool can_route =
        !config_.tun.require_firewall ||
        std::ranges::contains(network->addresses, device->index, &io::InterfaceAddress::index);
    const auto outcome = HostConfigurator(paths_.state, device->name)
                             .apply(*firewall, network->interfaces,
                                    {.has_ipv6 = io::has_ipv6(device->name),
                                     .kill_switch = has_kill_switch_,
                                     .has_addresses = can_route});
    if ((outcome.firewall && !can_route) || (link && !link->activate())) return std::nullopt;
    if (outcome.routes) return Fail(*outcome.routes);
    if (outcome.firewall && config_.tun.require_firewall) return Fail(*outcome.firewall);
    return has_kill_switch_ ? kill_switch_.load(*firewall) : kill_switch_.unload();
  }

  Result<void, Error> apply_without_device() {
    const auto firewall = firewall_for(std::nullopt);
    if (!firewall) return Fail(firewall.error());
    using enum KillSwitch::Purpose;
    return kill_switch_.block(join_.options ? kConnect : kStayDown, *firewall, has_kill_switch_);
  }

  const store::StatePaths& paths_;
  const config::GetEnvironment& get_environment_;
  const JoinProgress join_;
  KillSwitch kill_switch_;
  config::Config config_;
  std::optional<Error> unreadable_;  // set if the configuration needs other permissions
  bool is_valid_ = false;
  bool has_kill_switch_ = false;
  SavedScope scope_;
};

}  // namespace

Result<Firewall, Error> stopped_firewall(const config::Config& config,
                                         const config::GetEnvironment& get_environment,
                                         const SavedScope& saved,
                                         std::optional<io::InterfaceIndex> device,
                                         const setup::JoinOptions* join) {
  const auto network = runtime::read_host_network();
  if (!network) return Fail(network.error());
  const NetworkView view{network->interfaces, network->addresses, network->routes};
  Firewall out;
  TunnelScope& scope = out.scope;
  scope = configured_scope(config, link_options(config, saved).setup_for(saved.addresses));
  scope.device = device.value_or(io::InterfaceIndex(1));
  scope.uses_exit = saved.uses_exit;
  // If the accepted subnets are unknown, one with public IPv6 addresses would leak.
  if (saved.addresses.empty()) scope.native_ipv6 = false;
  scope.accepted = saved.subnets;
  if (config.routes.kill_switch) scope.pinned = saved.subnets;
  Ranges local = scope.overlay;
  local.insert_range(scope.advertised);
  local.insert_range(HostLayout::analyze(view, scope).local | std::views::keys);
  for (const Prefix& range : saved.subnets) {
    if (!is_covered(range, local)) out.recovery.stranded.insert(range);
  }
  scope.subnets.insert_range(out.recovery.stranded);
  scope.members = saved.members;
  scope.resolvers = host_resolver_addresses();
  out.host = HostLayout::analyze(view, scope);
  // Only the daemon could tell which addresses of another LAN are members'.
  std::erase_if(out.host.overlay_lans,
                [&](const auto& lan) { return !saved.shared_lans.contains(lan.first); });
  for (const Address& own : saved.addresses) out.own.insert(Prefix::host(own));
  out.udp_servers = config.routes.udp_servers;
  const auto proxy = tcp_transport::DialPlanner(config.network.proxy, get_environment).proxy();
  out.recovery.names = underlay_names(startup_hubs(config, join), proxy ? proxy->host_port : "");
  out.recovery.user = ::geteuid();
  return out;
}

Result<bool, Error> protect_host(const store::StatePaths& paths,
                                 const config::GetEnvironment& get_environment,
                                 const JoinProgress& join) {
  return Protection(paths, get_environment, join).apply();
}

Result<bool, Error> complete_protection(const store::StatePaths& paths,
                                        const config::GetEnvironment& get_environment,
                                        const JoinProgress& join) {
  Protection protection(paths, get_environment, join);
  return protection.is_in_place() ? true : protection.apply();
}

Result<setup::NodeSummary, Error> join_protected(const setup::JoinOptions& options,
                                                 const config::GetEnvironment& get_environment) {
  if (unblock_command(options.paths.state).empty()) return setup::join_node(options);
  // If this fails, the earlier table remains, which may suffice.
  (void)protect_host(options.paths, get_environment, {&options});
  auto joined = setup::join_node(options);
  JoinProgress outcome;
  if (!joined) outcome = {&options, joined.error().code};
  (void)protect_host(options.paths, get_environment, outcome);
  if (joined) return joined;
  Error error = joined.error();
  error.text += blocked_note(options.paths.state);
  return Fail(std::move(error));
}

Result<void, Error> release_exit(const store::StatePaths& paths,
                                 const config::GetEnvironment& get_environment, Unblock unblock) {
  Protection protection(paths, get_environment, {});
  const bool has_device = find_device(paths.state).has_value();
  const bool has_stand_in = unblock != Unblock::kAlways && KillSwitch(paths.state).is_active();
  if (!protection.has_had_device() || !(has_device || has_stand_in))
    return unblock == Unblock::kAlways ? clean_up_host(paths.state) : remove_tunnel(paths.state);
  if (!has_device) protection.forget_device();
  if (unblock == Unblock::kAlways || !protection.has_kill_switch()) protection.release_exit();
  const auto done = protection.apply();
  remove_orphaned_tables();
  if (!done) return Fail(done.error());
  return {};
}

// The routes go first, because only the device shows which ones are the node's.
Result<void, Error> remove_tunnel(const std::filesystem::path& state_directory) {
  const PersistentDevice device = device_of(state_directory);
  if (const auto link = device.find())
    HostRoutes(routing_table_of(state_directory)).remove_others(link->index);
  const auto removed = device.remove();
  remove_orphaned_tables();
  HostJournal(state_directory).revert();
  (void)remove_stale_names(kHostsPath);
  return removed;
}

Result<void, Error> clean_up_host(const std::filesystem::path& state_directory) {
  const auto removed = remove_tunnel(state_directory);
  KillSwitch kill_switch(state_directory);
  const auto lifted = kill_switch.lift();
  return removed && kill_switch.is_active() ? lifted : removed;
}

void remove_dns_redirection(const std::filesystem::path& state_directory) {
  const auto own = find_device(state_directory);
  for (const io::Interface& link :
       runtime::read_host_network().value_or(runtime::HostNetwork()).interfaces) {
    if (link.kind == "tun" && (!link.lower_up || (own && own->index == link.index)))
      (void)dns_table_of(link.name).load("");
  }
}

bool is_host_protected(const std::filesystem::path& state_directory) {
  return find_device(state_directory) || KillSwitch(state_directory).is_active();
}

std::string unblock_command(const std::filesystem::path& state_directory) {
  const KillSwitch kill_switch(state_directory);
  if (kill_switch.blocks_internet() && kill_switch.was_configured()) return "ginnel down --unblock";
  const auto device = find_device(state_directory);
  const bool is_blocked =
      kill_switch.blocks_internet() ||
      HostRoutes(routing_table_of(state_directory)).has_default_route() ||
      (device && main_table_of(device->name).counters().contains(kExitLeakCounter));
  return is_blocked ? "ginnel down" : "";
}

std::string blocked_note(const std::filesystem::path& state_directory) {
  const std::string command = unblock_command(state_directory);
  if (command.empty()) return "";
  return (command.ends_with("--unblock") ? "; the kill switch blocks internet access until `"
                                         : "; internet access stays blocked until `") +
         command + "`";
}

}  // namespace ginnel::daemon
