// Process-level setup for a Daemon: resource limits, logging and systemd notification.
#include "daemon/run_daemon.h"

#include <cstring>

#include <spdlog/spdlog.h>

#include "daemon/daemon.h"
#include "daemon/heap_trim.h"
#include "daemon/host_network/nftables.h"
#include "daemon/log/log.h"
#include "daemon/routing/kill_switch.h"
#include "daemon/routing/stopped_host.h"
#include "daemon/systemd/systemd.h"
#include "io/clock.h"
#include "io/linux/descriptor_limit.h"
#include "io/linux/privileges.h"
#include "local_api/http/error_document.h"

namespace ginnel::daemon {
namespace {

const char* read_environment(const char* name) { return getenv(name); }

Result<StopMode, Error> load_and_run(const DaemonOptions& options, bool is_restart) {
  auto prepared = options.ephemeral
                      ? setup::join_ephemeral_with_socket(*options.ephemeral, read_environment)
                      : runtime::load_startup_state(options.paths, read_environment);
  if (!prepared) return Fail(prepared.error());
  io::raise_descriptor_limit();
  configure_heap();
  const local_api::LineRing log;
  open_log(prepared->config.loaded.config.log, &log);
  Daemon daemon(*std::move(prepared), options.paths.socket, log);
  if (auto opened = daemon.open(); !opened) return Fail(opened.error());
  if (options.on_ready && !is_restart) options.on_ready();
  systemd::notify("READY=1");
  const StopMode mode = daemon.run();
  if (mode != StopMode::kRestart) systemd::notify("STOPPING=1");
  return mode;
}

// A daemon that stops while nft hangs or fails can leave the host's protection incomplete, and
// nothing would repair it. One more attempt either loads the tables, or blocks with routes.
Result<void, Error> finish_stop(const DaemonOptions& options, StopMode mode) {
  const auto& paths = options.paths;
  if (mode == StopMode::kCleanUp) return clean_up_host(paths.state);
  const KillSwitch kill_switch(paths.state);
  // An ephemeral node has left the network, and its device is gone.
  if (options.ephemeral) (void)remove_tunnel(paths.state);
  if (unblock_command(paths.state).empty()) return {};
  if (mode == StopMode::kReleaseExit && !kill_switch.was_configured())
    return release_exit(paths, read_environment, Unblock::kUnlessKillSwitch);
  if (kill_switch.is_intact()) return {};
  if (const auto done = complete_protection(paths, read_environment); !done)
    return Fail(done.error());
  return {};
}

// /proc/PID/environ shows the memory of the original variables, so unsetenv() is not enough.
void wipe_secret_variables() {
  for (const char* name :
       {"GINNEL_TOKEN", "GINNEL_PASSPHRASE", "GINNEL_ROOT_PASSPHRASE", "GINNEL_NEW_PASSPHRASE"}) {
    char* const value = getenv(name);
    unsetenv(name);
    if (value != nullptr) explicit_bzero(value, std::strlen(value));
  }
}

}  // namespace

Result<void, Error> run_daemon(const DaemonOptions& options) {
  wipe_secret_variables();
  const setup::JoinOptions* const join = options.ephemeral ? &*options.ephemeral : nullptr;
  // This comes first, since any later step may fail, hang or crash. The daemon retries a failure.
  (void)complete_protection(options.paths, read_environment, {join});
  const auto run = [&](bool is_restart) {
    auto exit = load_and_run(options, is_restart);
    set_nft_deadline(std::nullopt);  // the daemon's deadline ends with its cleanup
    return exit;
  };
  auto done = run(false);
  while (done && *done == StopMode::kRestart) done = run(true);
  if (done) {
    constexpr Nanoseconds kTimeout = 3s;  // fits what `down` and systemd allow for a stop
    set_nft_deadline(io::now() + kTimeout);
    if (const auto finished = finish_stop(options, *done); !finished)
      spdlog::error("cannot update the host's firewall and routes: {}", finished.error().text);
    set_nft_deadline(std::nullopt);
    return {};
  }
  Error error = done.error();
  if (options.ephemeral && error.code != Errc::kAlreadyRunning)
    (void)remove_tunnel(options.paths.state);
  const auto blocked = protect_host(options.paths, read_environment, {join, error.code});
  if (!blocked && io::has_capability(CAP_NET_ADMIN))
    error.text += "; cannot keep the tunnel's traffic off the LAN: " + blocked.error().text;
  if (blocked && *blocked) error.text += blocked_note(options.paths.state);
  systemd::notify(("STATUS=" + local_api::error_document(error)).c_str());  // for `ginnel up`
  return Fail(std::move(error));
}

}  // namespace ginnel::daemon
