#include "daemon/kill_switch.h"

#include "base/host_port.h"
#include "daemon/host_network/time_servers.h"
#include "daemon/route_manager.h"
#include "io/file.h"
#include "proto/wire/token.h"
#include "runtime/engine/host_network.h"
#include "runtime/ephemeral_lock.h"
#include "runtime/tcp_transport/dial_planner.h"

namespace ginnel::daemon {
namespace {

bool wants_kill_switch(const store::StatePaths& paths,
                       const runtime::GetEnvironment& get_environment) {
  const auto file = runtime::read_config_file(paths.config_file, get_environment);
  if (file && file->loaded.config.tun.enable == config::TunEnable::kNo) return false;
  if (file && file->loaded.config.routes.kill_switch &&
      will_use_exit(file->loaded.config, paths.state))
    return true;
  const bool is_valid = file && file->loaded.problems.empty();
  return !is_valid && HostJournal::had_kill_switch(paths.state);
}

std::set<std::string> startup_names(const config::Config& config,
                                    const runtime::GetEnvironment& get_environment,
                                    const runtime::JoinOptions* join) {
  std::set<std::string> out{"ipv4only.arpa"};  // RFC 7050
  const auto add = [&](const std::string& text) {
    const auto parsed = HostPort::parse(text);
    if (parsed && !parsed->address()) out.insert(parsed->host);
  };
  for (const config::HubAddress& hub : config.network.hubs) {
    if (!hub.endpoint()) out.insert(hub.host);
  }
  const tcp_transport::DialPlanner planner(config.network.proxy, get_environment);
  if (planner.proxy()) add(planner.proxy()->host_port);
  if (!join || !join->token) return out;
  if (const auto token = wire::parse_token(*join->token)) {
    for (const wire::TokenHub& hub : token->hubs) std::ranges::for_each(hub.endpoints, add);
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
  RecoveryTraffic& recovery = exceptions.recovery;
  recovery.names = startup_names(config, get_environment, join.options);
  // A service manager retries at once, so the exception must last through the next attempt.
  recovery.needs_time = join.failure ? *join.failure == Errc::kClock
                                     : join.options && kill_switch_allows_time(state_directory);
  if (recovery.needs_time) recovery.names.merge(read_time_servers());
  return engage_kill_switch(state_directory,
                            {network->interfaces, network->addresses, network->routes},
                            std::move(exceptions));
}

Result<bool, Error> block_internet_if_configured(const store::StatePaths& paths,
                                                 const runtime::GetEnvironment& get_environment,
                                                 const JoinProgress& join) {
  if (!wants_kill_switch(paths, get_environment)) return false;
  if (!runtime::check_no_ephemeral_daemon(paths)) return false;
  (void)io::make_directory(paths.state, 0700);  // an ephemeral node may have none
  const auto lock = io::LockFile::acquire(paths.state / "lock");
  if (!lock && lock.error().code == Errc::kAlreadyRunning) return false;
  if (!lock) return Fail(lock.error());
  const auto file = runtime::read_config_file(paths.config_file, get_environment);
  const config::Config config = file ? file->loaded.config : config::Config();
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
