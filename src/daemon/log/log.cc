#include "daemon/log/log.h"

#include <spdlog/details/null_mutex.h>
#include <spdlog/formatter.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "base/assert.h"
#include "base/printable.h"
#include "base/rfc3339.h"
#include "daemon/log/queued_sink.h"
#include "daemon/systemd/systemd.h"
#include "local_api/doc/events.h"

namespace ginnel::daemon {
namespace {

using config::LogFormat;
using config::LogLevel;

spdlog::level::level_enum to_spdlog_level(LogLevel level) {
  switch (level) {
    case LogLevel::kTrace: return spdlog::level::trace;
    case LogLevel::kDebug: return spdlog::level::debug;
    case LogLevel::kInfo: return spdlog::level::info;
    case LogLevel::kWarn: return spdlog::level::warn;
    case LogLevel::kError: return spdlog::level::err;
  }
  return spdlog::level::info;
}

// systemd.exec(5): JOURNAL_STREAM is "DEVICE:INODE" of the connection to the journal. It is
// compared with standard error, which may have been redirected since.
bool stderr_is_the_journal() {
  const char* stream = std::getenv("JOURNAL_STREAM");
  struct stat own{};
  if (stream == nullptr || ::fstat(STDERR_FILENO, &own) != 0) return false;
  return stream == std::to_string(own.st_dev) + ":" + std::to_string(own.st_ino);
}

doc::LogLine to_log_line(const spdlog::details::log_msg& message) {
  const auto level = spdlog::level::to_string_view(message.level);
  return {rfc3339(message.time),
          {level.data(), level.size()},
          {message.payload.data(), message.payload.size()}};
}

class LineFormatter : public spdlog::formatter {
 public:
  explicit LineFormatter(bool is_json) : is_json_(is_json) {}

  // Text is `TIME LEVEL TEXT`, escaped so that untrusted text cannot inject lines.
  void format(const spdlog::details::log_msg& message, spdlog::memory_buf_t& out) override {
    const auto [time, level, text] = to_log_line(message);
    const std::string line =
        is_json_ ? json_log_line(time, level, text) : time + " " + level + " " + printable(text);
    out.append(line.data(), line.data() + line.size());
    out.push_back('\n');
  }
  std::unique_ptr<spdlog::formatter> clone() const override {
    return std::make_unique<LineFormatter>(is_json_);
  }

 private:
  bool is_json_;
};

// Needs no mutex because LineRing is thread-safe.
class RingSink : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
 public:
  explicit RingSink(const local_api::LineRing& ring) : ring_(ring) {}

 private:
  void sink_it_(const spdlog::details::log_msg& message) override {
    const auto [time, level, text] = to_log_line(message);
    ring_.add(json_log_line(time, level, text));
  }
  void flush_() override {}

  local_api::LineRing ring_;
};

// Bypasses stdio. A thread that is blocked in fwrite() holds a lock for which exit() would wait.
class StderrSink : public spdlog::sinks::base_sink<std::mutex> {
  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    for (std::string_view rest(line.data(), line.size()); !rest.empty();) {
      const ssize_t size = ::write(STDERR_FILENO, rest.data(), rest.size());
      if (size < 0 && errno == EINTR) continue;
      if (size <= 0) return;
      rest.remove_prefix(static_cast<std::size_t>(size));
    }
  }
  void flush_() override {}
};

spdlog::sink_ptr make_output_sink(LogFormat format) {
  if (format == LogFormat::kAuto && stderr_is_the_journal()) format = LogFormat::kJournald;
  if (format == LogFormat::kJournald) {
    if (auto sink = systemd::journal_sink()) return sink;
  }
  auto sink = std::make_shared<StderrSink>();
  sink->set_formatter(std::make_unique<LineFormatter>(format == LogFormat::kJson));
  return sink;
}

}  // namespace

void open_log(const config::Config::Log& log, const local_api::LineRing* ring) {
  auto logger = std::make_shared<spdlog::logger>(
      "ginnel", std::make_shared<QueuedSink>(make_output_sink(log.format)));
  if (ring) logger->sinks().push_back(std::make_shared<RingSink>(*ring));
  spdlog::set_default_logger(std::move(logger));
  set_log_level(log.level);
}

void set_log_level(LogLevel level) { spdlog::set_level(to_spdlog_level(level)); }

LogThread::LogThread()
    : sink_(std::dynamic_pointer_cast<QueuedSink>(spdlog::default_logger()->sinks().front())) {
  GINNEL_ASSERT(sink_);
  sink_->start();
}

LogThread::~LogThread() { sink_->stop(); }

std::string json_log_line(std::string_view time, std::string_view level, std::string_view text) {
  return doc::encode_output(doc::LogLine{std::string(time), std::string(level), std::string(text)});
}

}  // namespace ginnel::daemon
