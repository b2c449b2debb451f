#include "daemon/systemd/systemd.h"

#include <spdlog/sinks/systemd_sink.h>
#include <systemd/sd-daemon.h>

#include <utility>

#include "io/blocking.h"

namespace ginnel::systemd {

void notify(const char* state) {
  io::assert_may_block("sd_notify");
  sd_notify(0, state);
}

void store_descriptor(const io::Fd& descriptor) {
  notify("FDSTOREREMOVE=1\nFDNAME=stored");
  const int number = descriptor.get();
  sd_pid_notify_with_fds(0, 0, "FDSTORE=1\nFDNAME=stored", &number, 1);
}

io::Fd take_stored_descriptor() {
  static int count = sd_listen_fds(0);
  return std::exchange(count, 0) > 0 ? io::Fd(SD_LISTEN_FDS_START) : io::Fd();
}

std::shared_ptr<spdlog::sinks::sink> journal_sink() {
  return std::make_shared<spdlog::sinks::systemd_sink_mt>("ginnel");
}

}  // namespace ginnel::systemd
