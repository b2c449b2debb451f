#include "daemon/routing/kill_switch.h"

#include <unistd.h>

#include "base/join_text.h"
#include "config/values.h"
#include "daemon/host_network/time_servers.h"
#include "daemon/routing/network_planner.h"
#include "io/file.h"
#include "io/linux/as_owner.h"
#include "io/linux/port_owner.h"
#include "io/linux/privileges.h"
#include "proto/wire/token.h"
#include "runtime/engine/host_network.h"
#include "runtime/tcp_transport/dial_planner.h"
#include "store/ephemeral_lock.h"

namespace ginnel::daemon {
namespace {

// The table as input for `nft -f`. It exists until the kill switch is lifted.
using store::kKillSwitchFile;
constexpr const char* kKillSwitchSuffix = "_kill_switch";

bool wants_kill_switch(const std::filesystem::path& state_directory, const config::Config& config,
                       bool is_valid) {
  if (config.tun.enable == config::TunEnable::kNo) return false;
  if (config.routes.kill_switch && will_use_exit(config, state_directory)) return true;
  std::error_code ignored;
  return !is_valid && exists(state_directory / kKillSwitchFile, ignored);
}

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

}  // namespace

KillSwitch::KillSwitch(const std::filesystem::path& state_directory)
    : directory_(state_directory),
      routing_table_(routing_table_of(state_directory)),
      table_("ginnel_" + std::to_string(routing_table_) + kKillSwitchSuffix),
      routes_(routing_table_) {}

Result<void, Error> KillSwitch::load_table(const std::string& body) {
  was_damaged_ |= table_.is_damaged();
  const auto done = table_.load(body);
  failure_ = done ? std::nullopt : std::optional(done.error());
  return done;
}

Result<void, Error> KillSwitch::load(Firewall firewall) {
  if (!tcp_servers_) {
    tcp_servers_ = io::exposed_tcp_ports();
    store_routing_table(directory_, routing_table_);
  }
  firewall.tcp_servers = *tcp_servers_;
  const std::string body = firewall.kill_switch_table();
  const std::uint64_t version = table_.version();
  if (auto done = load_table(body); !done) return done;
  // The file is best effort, because `up --block-only` builds the rules again during boot.
  const auto file = directory_ / kKillSwitchFile;
  if (table_.version() != version || io::is_missing(file))
    (void)io::write_file(file, bytes_of(table_.script(body)), {.mode = 0600});
  return {};
}

Result<void, Error> KillSwitch::unload() {
  tcp_servers_.reset();
  io::remove_file(directory_ / kKillSwitchFile);
  return load_table("");
}

Result<void, Error> KillSwitch::block(Purpose purpose, const config::Config& config,
                                      const config::GetEnvironment& get_environment,
                                      const JoinProgress& join) {
  const bool must_connect = purpose == Purpose::kConnect;
  // The table that a tunnel has left also covers the accepted subnets.
  if (!must_connect && routes_.blocking_table() == routing_table_ + 1 && is_intact()) return {};
  const auto network = runtime::read_host_network();
  if (!network) return Fail(network.error());
  // routes.native_ipv6 does not apply yet. The accepted subnets are still unknown, and one with
  // public IPv6 addresses would leak.
  Firewall firewall;
  firewall.scope = {.device = io::InterfaceIndex(1),  // loopback stands in for the tunnel
                    .uses_exit = true,
                    .local = {config.routes.local.begin(), config.routes.local.end()},
                    .trusted_interfaces = config.tun.trusted_interfaces};
  firewall.host = HostLayout::analyze({network->interfaces, network->addresses, network->routes},
                                      firewall.scope);
  firewall.udp_servers = config.routes.udp_servers;
  RecoveryTraffic& recovery = firewall.recovery;
  const auto proxy = tcp_transport::DialPlanner(config.network.proxy, get_environment).proxy();
  recovery.names =
      underlay_names(startup_hubs(config, join.options), proxy ? proxy->host_port : "");
  recovery.user = ::geteuid();
  // A service manager retries at once, so the exception must last through the next attempt.
  recovery.needs_time = join.failure ? *join.failure == Errc::kClock
                                     : join.options && table_.counters().contains(kTimeCounter);
  if (recovery.needs_time) recovery.names.merge(read_time_servers());

  const auto route = [&](HostRoutes::Block block) {
    routes_.plan_block(firewall.host, block);
    return routes_.apply();
  };
  // This comes first, so that it blocks even if nft hangs. An earlier route may block more.
  if (!must_connect && !routes_.blocking_table()) (void)route(HostRoutes::Block::kNewIpv4);
  if (auto done = load(firewall); !done) {
    (void)route(HostRoutes::Block::kAll);
    return done;
  }
  return route(must_connect ? HostRoutes::Block::kNothing : HostRoutes::Block::kNewIpv4);
}

Result<void, Error> KillSwitch::lift() {
  routes_.plan_block({}, HostRoutes::Block::kNothing);
  if (auto done = routes_.apply(); !done) return done;
  return unload();
}

std::optional<Error> KillSwitch::find_foreign() const {
  // Other users see routes but no firewall tables, and the system's node is not theirs.
  if (!io::has_capability(CAP_NET_ADMIN)) return std::nullopt;
  std::vector<std::string> commands;
  for (const std::string& name : nft_table_names()) {
    if (name.starts_with("ginnel_") && name.ends_with(kKillSwitchSuffix) && name != table_.name())
      commands.push_back("nft delete table inet " + name);
  }
  for (const io::Route& route : HostRoutes::blocking_routes()) {
    if (routes_.owns(route.table)) continue;
    const std::string ip = route.target.address.is_v4() ? "ip" : "ip -6";
    commands.push_back(ip + " route flush table " + std::to_string(route.table));
  }
  if (commands.empty()) return std::nullopt;
  return Error{Errc::kConflict,
               "the kill switch of another node or of a saved ruleset blocks internet access",
               "unless a node uses it: " + join_text(commands, "; ")};
}

Repair KillSwitch::take_repair() {
  const bool was_damaged = std::exchange(was_damaged_, false);
  if (failure_) return {"its rules differ from the configuration", failure_};
  return {was_damaged ? "its rules were changed" : ""};
}

Result<bool, Error> block_internet_if_configured(const store::StatePaths& paths,
                                                 const config::GetEnvironment& get_environment,
                                                 const JoinProgress& join) {
  const auto file = config::read_config_file(paths.config_file, get_environment);
  const config::Config config = file ? file->loaded.config : config::Config();
  const bool is_valid = file && file->loaded.problems.empty();
  const bool is_wanted = wants_kill_switch(paths.state, config, is_valid);
  // A file that only root can read may turn the kill switch on, so this must not report success.
  const bool is_unreadable = !file && file.error().code == Errc::kPermission;
  if (is_unreadable && !is_wanted && io::AsOwner::is_active()) return Fail(file.error());
  const bool is_turned_off = is_valid && !config.routes.kill_switch;
  if (!is_wanted && !(is_turned_off && KillSwitch(paths.state).is_blocking())) return false;
  if (!store::check_no_ephemeral_daemon(paths)) return false;
  (void)io::make_directory(paths.state, 0700);  // an ephemeral node may have none
  const auto lock = io::LockFile::acquire(paths.state / "lock");
  if (!lock && lock.error().code == Errc::kAlreadyRunning) return false;
  // A lock file that cannot be opened must not leave the host unprotected during boot.
  if (!lock && !is_wanted) return Fail(lock.error());
  KillSwitch kill_switch(paths.state);
  const auto purpose =
      join.options ? KillSwitch::Purpose::kConnect : KillSwitch::Purpose::kStayDown;
  const auto done =
      is_wanted ? kill_switch.block(purpose, config, get_environment, join) : kill_switch.lift();
  if (!done) return Fail(done.error());
  HostJournal::undo_leftovers(paths.state);  // a killed daemon's rules would block enrollment
  return is_wanted;
}

Result<setup::NodeSummary, Error> join_behind_kill_switch(
    const setup::JoinOptions& options, const config::GetEnvironment& get_environment) {
  if (!KillSwitch(options.paths.state).is_blocking()) return setup::join_node(options);
  // If this fails, the earlier table remains, which may suffice.
  (void)block_internet_if_configured(options.paths, get_environment, {&options});
  auto joined = setup::join_node(options);
  JoinProgress outcome;
  if (!joined) outcome = {&options, joined.error().code};
  (void)block_internet_if_configured(options.paths, get_environment, outcome);
  if (joined) return joined;
  Error error = joined.error();
  error.text += kKillSwitchNote;
  return Fail(std::move(error));
}

}  // namespace ginnel::daemon
