// The parent forks and waits on a pipe. The child starts a new session, runs the daemon, and writes
// either "ready" or an error document to the pipe.
#include "cli/background.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <string>

#include "daemon/run_daemon.h"
#include "io/file.h"
#include "io/linux/child_process.h"
#include "local_api/http/error_document.h"
#include "setup/setup.h"
#include "store/enrollment.h"

namespace ginnel::cli {
namespace {

constexpr std::string_view kReady = "ready";
constexpr off_t kLogBytesMax = off_t{10} << 20;

void write_text(int fd, std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = ::write(fd, text.data(), text.size());
    if (written <= 0) return;
    text.remove_prefix(static_cast<std::size_t>(written));
  }
}

// Redirects stdin and stdout to /dev/null, and stderr to the log file.
void detach(const store::StatePaths& paths) {
  const int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
  ::dup2(null, STDIN_FILENO);
  ::dup2(null, STDOUT_FILENO);
  ::dup2(null, STDERR_FILENO);
  if (!store::check_state_version(paths.state)) return;
  const auto log = paths.state / "daemon.log";
  struct stat info{};
  const bool full = ::stat(log.c_str(), &info) == 0 && info.st_size > kLogBytesMax;
  const io::Fd file = io::open_or_create(log, O_WRONLY | O_APPEND | (full ? O_TRUNC : 0), 0600);
  if (file) ::dup2(file.get(), STDERR_FILENO);
}

int run_child(daemon::DaemonOptions options, io::Fd pipe) {
  ::setsid();
  ::signal(SIGHUP, SIG_IGN);
  // Inherited descriptors would keep the caller's file locks and pipes open.
  const auto kept = static_cast<unsigned>(pipe.get());
  ::close_range(STDERR_FILENO + 1, kept - 1, 0);
  ::close_range(kept + 1, ~0U, 0);
  if (options.ephemeral) (void)io::make_directory(options.paths.state, 0700);  // for the log
  detach(options.paths);
  options.on_ready = [&pipe] {
    write_text(pipe.get(), kReady);
    pipe.close();
  };
  const auto result = daemon::run_daemon(options);
  if (!result) write_text(pipe.get(), local_api::error_document(result.error()));
  return result ? 0 : exit_code(result.error().code);
}

}  // namespace

Result<void, Error> run_in_background(const daemon::DaemonOptions& options) {
  auto process =
      io::ChildProcess::fork([&](io::Fd pipe) { return run_child(options, std::move(pipe)); });
  if (!process) return Fail(process.error());
  const std::string report = process->communicate().value_or("");
  if (report == kReady) return {};
  process->wait();
  const Error died{
      Errc::kInternal, "up: the daemon exited during startup",
      "ginnel up --foreground, or read " + (options.paths.state / "daemon.log").string()};
  return Fail(local_api::parse_error_document(report).value_or(died));
}

}  // namespace ginnel::cli
