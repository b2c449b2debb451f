// Process-level setup for a Daemon: resource limits, logging and systemd notification.
#include "daemon/run_daemon.h"

#include "daemon/daemon.h"
#include "daemon/heap_trim.h"
#include "daemon/log/log.h"
#include "daemon/systemd/systemd.h"
#include "io/descriptor_limit.h"

namespace ginnel::daemon {

Result<void, Error> run_daemon(const DaemonOptions& options) {
  const auto environment = [](const char* name) -> const char* { return getenv(name); };
  auto prepared = options.ephemeral
                      ? runtime::join_ephemeral_with_socket(*options.ephemeral, environment)
                      : runtime::load_startup_state(options.paths, environment);
  if (!prepared) return Fail(prepared.error());
  io::raise_descriptor_limit();
  configure_heap();
  const local_api::LineRing log;
  open_log(prepared->config.loaded.config.log, &log);
  Daemon daemon(*std::move(prepared), options.paths.socket, log);
  if (auto opened = daemon.open(); !opened) return opened;
  if (options.on_ready) options.on_ready();
  systemd::notify("READY=1");
  daemon.run();
  systemd::notify("STOPPING=1");
  return {};
}

}  // namespace ginnel::daemon
