// Process-level setup for a Daemon: resource limits, logging and systemd notification.
#include "daemon/run_daemon.h"

#include <spdlog/spdlog.h>

#include "daemon/daemon.h"
#include "daemon/heap_trim.h"
#include "daemon/host_network/nftables.h"
#include "daemon/log/log.h"
#include "daemon/routing/kill_switch.h"
#include "daemon/systemd/systemd.h"
#include "io/clock.h"
#include "io/linux/descriptor_limit.h"
#include "local_api/http/error_document.h"

namespace ginnel::daemon {
namespace {

const char* read_environment(const char* name) { return getenv(name); }

Result<Daemon::Exit, Error> load_and_run(const DaemonOptions& options, bool is_restart) {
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
  const Daemon::Exit exit = daemon.run();
  if (exit == Daemon::Exit::kStop) systemd::notify("STOPPING=1");
  return exit;
}

// A daemon that stops while nft hangs or fails leaves only the kill switch's IPv4 route, and
// nothing would repair it. One more attempt either loads the table, or blocks everything with
// routes.
void complete_kill_switch(const DaemonOptions& options) {
  constexpr Nanoseconds kTimeout = 2s;  // fits what `down` and systemd allow for a stop
  const KillSwitch kill_switch(options.paths.state);
  if (!kill_switch.is_blocking() || kill_switch.is_intact()) return;
  set_nft_deadline(io::now() + kTimeout);
  if (const auto done = block_internet_if_configured(options.paths, read_environment); !done)
    spdlog::error("cannot apply routes.kill_switch: {}", done.error().text);
  set_nft_deadline(std::nullopt);
}

}  // namespace

Result<void, Error> run_daemon(const DaemonOptions& options) {
  const setup::JoinOptions* const join = options.ephemeral ? &*options.ephemeral : nullptr;
  // This comes first, since any later step may fail, hang or crash. The daemon retries a failure.
  (void)block_internet_if_configured(options.paths, read_environment, {join});
  const auto run = [&](bool is_restart) {
    auto exit = load_and_run(options, is_restart);
    set_nft_deadline(std::nullopt);  // the daemon's deadline ends with its cleanup
    return exit;
  };
  auto done = run(false);
  while (done && *done == Daemon::Exit::kRestart) done = run(true);
  if (done) {
    complete_kill_switch(options);
    return {};
  }
  Error error = done.error();
  const auto blocked =
      block_internet_if_configured(options.paths, read_environment, {join, error.code});
  if (!blocked) error.text += "; cannot apply routes.kill_switch: " + blocked.error().text;
  if (blocked && *blocked) error.text += kKillSwitchNote;
  systemd::notify(("STATUS=" + local_api::error_document(error)).c_str());  // for `ginnel up`
  return Fail(std::move(error));
}

}  // namespace ginnel::daemon
