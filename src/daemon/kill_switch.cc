#include "daemon/kill_switch.h"

#include "daemon/host_network/time_servers.h"
#include "daemon/route_manager.h"
#include "io/file.h"
#include "proto/wire/token.h"
#include "runtime/engine/host_network.h"
#include "runtime/ephemeral_lock.h"
#include "runtime/tcp_transport/dial_planner.h"

namespace ginnel::daemon {
namespace {

bool wants_kill_switch(const std::filesystem::path& state_directory, const config::Config& config,
                       bool is_valid) {
  if (config.tun.enable == config::TunEnable::kNo) return false;
  if (config.routes.kill_switch && will_use_exit(config, state_directory)) return true;
  std::error_code ignored;
  return !is_valid && exists(state_directory / kKillSwitchFile, ignored);
}

std::vector<runtime::HubSource> startup_hubs(const config::Config& config,
                                             const runtime::JoinOptions* join) {
  auto out = runtime::hub_sources(config, store::Enrollment());
  if (!join || !join->token) return out;
  if (const auto token = wire::parse_token(*join->token)) {
    for (const wire::TokenHub& hub : token->hubs) out.push_back({std::nullopt, "", hub.endpoints});
  }
  return out;
}

}  // namespace

Result<void, Error> block_internet(const std::filesystem::path& state_directory,
                                   const config::Config& config,
                                   const runtime::GetEnvironment& get_environment,
                                   const JoinProgress& join) {
  const auto network = runtime::read_host_network();
  if (!network) return Fail(network.error());
  Firewall exceptions;
  exceptions.scope.local = {config.routes.local.begin(), config.routes.local.end()};
  exceptions.scope.trusted_interfaces = config.tun.trusted_interfaces;
  exceptions.udp_servers = config.routes.udp_servers;
  RecoveryTraffic& recovery = exceptions.recovery;
  const auto proxy = tcp_transport::DialPlanner(config.network.proxy, get_environment).proxy();
  recovery.names =
      underlay_names(startup_hubs(config, join.options), proxy ? proxy->host_port : "");
  // A service manager retries at once, so the exception must last through the next attempt.
  recovery.needs_time = join.failure ? *join.failure == Errc::kClock
                                     : join.options && kill_switch_allows_time(state_directory);
  if (recovery.needs_time) recovery.names.merge(read_time_servers());
  return engage_kill_switch(state_directory,
                            {network->interfaces, network->addresses, network->routes},
                            std::move(exceptions), join.options || join.is_running);
}

Result<bool, Error> block_internet_if_configured(const store::StatePaths& paths,
                                                 const runtime::GetEnvironment& get_environment,
                                                 const JoinProgress& join) {
  const auto file = runtime::read_config_file(paths.config_file, get_environment);
  const config::Config config = file ? file->loaded.config : config::Config();
  if (!wants_kill_switch(paths.state, config, file && file->loaded.problems.empty())) return false;
  if (!runtime::check_no_ephemeral_daemon(paths)) return false;
  (void)io::make_directory(paths.state, 0700);  // an ephemeral node may have none
  const auto lock = io::LockFile::acquire(paths.state / "lock");
  if (!lock && lock.error().code == Errc::kAlreadyRunning) return false;
  if (!lock) return Fail(lock.error());
  if (auto done = block_internet(paths.state, config, get_environment, join); !done)
    return Fail(done.error());
  return true;
}

Result<runtime::NodeSummary, Error> join_behind_kill_switch(
    const runtime::JoinOptions& options, const runtime::GetEnvironment& get_environment) {
  if (!HostJournal::is_blocking(options.paths.state)) return runtime::join_node(options);
  // If this fails, the earlier table remains, which may suffice.
  (void)block_internet_if_configured(options.paths, get_environment, {&options});
  auto joined = runtime::join_node(options);
  JoinProgress outcome;
  if (!joined) outcome = {&options, joined.error().code};
  (void)block_internet_if_configured(options.paths, get_environment, outcome);
  if (joined) return joined;
  Error error = joined.error();
  error.text += kKillSwitchNote;
  return Fail(std::move(error));
}

}  // namespace ginnel::daemon
