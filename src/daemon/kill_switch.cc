#include "daemon/kill_switch.h"

#include "daemon/route_manager.h"
#include "io/file.h"
#include "runtime/engine/host_network.h"
#include "runtime/ephemeral_lock.h"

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

}  // namespace

Result<void, Error> block_internet(const std::filesystem::path& state_directory,
                                   const config::Config& config) {
  const auto network = runtime::read_host_network();
  if (!network) return Fail(network.error());
  Firewall exceptions;
  exceptions.scope.local = {config.routes.local.begin(), config.routes.local.end()};
  exceptions.scope.trusted_interfaces = config.tun.trusted_interfaces;
  for (const config::HubAddress& hub : config.network.hubs) {
    if (!hub.endpoint()) exceptions.recovery.names.insert(hub.host);
  }
  return engage_kill_switch(state_directory,
                            {network->interfaces, network->addresses, network->routes},
                            std::move(exceptions));
}

Result<bool, Error> block_internet_if_configured(const store::StatePaths& paths,
                                                 const runtime::GetEnvironment& get_environment) {
  if (!wants_kill_switch(paths, get_environment)) return false;
  if (!runtime::check_no_ephemeral_daemon(paths)) return false;
  (void)io::make_directory(paths.state, 0700);  // an ephemeral node may have none
  const auto lock = io::LockFile::acquire(paths.state / "lock");
  if (!lock && lock.error().code == Errc::kAlreadyRunning) return false;
  if (!lock) return Fail(lock.error());
  const auto file = runtime::read_config_file(paths.config_file, get_environment);
  const config::Config config = file ? file->loaded.config : config::Config();
  if (auto done = block_internet(paths.state, config); !done) return Fail(done.error());
  return true;
}

}  // namespace ginnel::daemon
