// Configures spdlog from the [log] section of ginnel.toml. Logs go to stderr or the journal, never
// stdout.
#pragma once
#include <memory>
#include <string>
#include <string_view>

#include "config/config.h"
#include "local_api/server/line_ring.h"

namespace ginnel::daemon {

// Call once at startup. Format "auto" selects the journal if stderr is connected to it. If `ring`
// is set, each line is also added to it for `ginnel log`.
void open_log(const config::Config::Log& log, const local_api::LineRing* ring = nullptr);
void set_log_level(config::LogLevel level);

class QueuedSink;

// While this exists, a thread writes the log that open_log() has opened, and logging never blocks.
class LogThread {
 public:
  LogThread();
  ~LogThread();
  LogThread(const LogThread&) = delete;

 private:
  std::shared_ptr<QueuedSink> sink_;  // shared with the logger
};

// Formats {"v":1,"time","level","text"}, without a newline.
std::string json_log_line(std::string_view time, std::string_view level, std::string_view text);

}  // namespace ginnel::daemon
