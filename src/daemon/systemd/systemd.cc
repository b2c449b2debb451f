#include "daemon/systemd/systemd.h"

#include <spdlog/sinks/systemd_sink.h>
#include <systemd/sd-daemon.h>

#include "io/blocking.h"

namespace ginnel::systemd {

void notify(const char* state) {
  io::assert_may_block("sd_notify");
  sd_notify(0, state);
}

std::shared_ptr<spdlog::sinks::sink> journal_sink() {
  return std::make_shared<spdlog::sinks::systemd_sink_mt>("ginnel");
}

}  // namespace ginnel::systemd
