// The process around a Daemon: its limits, its log, and what systemd is told.
#include <sys/resource.h>
#include <systemd/sd-daemon.h>

#include "runtime/daemon/daemon.h"
#include "runtime/daemon/spare_memory.h"
#include "runtime/log/log.h"
#include "runtime/setup.h"

namespace ginnel::runtime {
namespace {

// A process may usually have 1024 descriptors. Streams and callers need more (stream_api.h,
// control/server.h).
void allow_descriptors() {
  constexpr rlim_t kWanted = 4096;
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= kWanted) return;
  limit.rlim_cur = std::min(limit.rlim_max, kWanted);
  (void)setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace

Result<void, Error> run_daemon(const DaemonOptions& options) {
  auto prepared =
      prepare(options.places, [](const char* name) -> const char* { return getenv(name); });
  if (!prepared) return Fail(prepared.error());
  allow_descriptors();
  limit_spare_memory();
  const control_api::LineRing log;
  open_log(prepared->config.loaded.config.log, &log);
  Daemon daemon(*std::move(prepared), options.places.socket, log);
  if (auto opened = daemon.open(); !opened) return opened;
  if (options.on_ready) options.on_ready();
  sd_notify(0, "READY=1");  // to systemd, if it started us
  daemon.run();
  sd_notify(0, "STOPPING=1");
  return {};
}

}  // namespace ginnel::runtime
