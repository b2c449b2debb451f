#include "io/linux/subreaper.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <filesystem>

#include "io/system_error.h"

namespace ginnel::io {
namespace {

// Returns 0 unless `text` starts with a number.
pid_t leading_pid(std::string_view text) {
  pid_t pid = 0;
  std::from_chars(text.data(), text.data() + text.size(), pid);
  return pid;
}

Fd open_in_proc(pid_t pid, const char* file) {
  return Fd(::open(("/proc/" + std::to_string(pid) + "/" + file).c_str(), O_RDONLY | O_CLOEXEC));
}

// Returns 0 if the process is gone. The format is "PID (NAME) S PPID ...", with an arbitrary NAME.
pid_t parent_pid(pid_t pid) {
  std::array<char, 128> buffer;
  const ssize_t size = ::read(open_in_proc(pid, "stat").get(), buffer.data(), buffer.size());
  const std::string_view text(buffer.data(), size > 0 ? static_cast<std::size_t>(size) : 0);
  const std::size_t name_end = text.rfind(')');
  if (name_end == text.npos) return 0;
  return leading_pid(text.substr(std::min(text.size(), name_end + 4)));
}

}  // namespace

Result<Subreaper, Error> Subreaper::become() {
  std::error_code error;
  const auto self = std::filesystem::read_symlink("/proc/self", error);
  if (error) return Fail(system_error(error.value(), Errc::kInternal, "read /proc/self"));
  if (::prctl(PR_SET_CHILD_SUBREAPER, 1UL) != 0)
    return Fail(system_error(errno, Errc::kInternal, "become a subreaper"));
  ::signal(SIGCHLD, SIG_DFL);  // an inherited SIG_IGN would discard exit statuses
  return Subreaper(leading_pid(self.native()));
}

bool Subreaper::is_descendant(pid_t pid) const {
  while (pid != 0) {
    pid = parent_pid(pid);
    if (pid == self_) return true;
  }
  return false;
}

// The descriptor identifies the process, so a PID that is reused after the check is not signaled.
void Subreaper::signal_if_descendant(pid_t pid, int number) const {
  const Fd process = open_in_proc(pid, "");
  if (is_descendant(pid)) ::syscall(SYS_pidfd_send_signal, process.get(), number, nullptr, 0);
}

// SIGKILL is sent during the scan, to catch up with a process that keeps forking. Other signals are
// sent after it, to spare the processes that their handlers start.
void Subreaper::signal_descendants(int number) const {
  std::vector<pid_t> found;
  std::error_code error;
  for (std::filesystem::directory_iterator it("/proc", error), end; it != end;
       it.increment(error)) {
    const pid_t pid = leading_pid(it->path().filename().native());
    if (!is_descendant(pid)) continue;
    if (number == SIGKILL) {
      signal_if_descendant(pid, number);
    } else {
      found.push_back(pid);
    }
  }
  for (const pid_t pid : found) signal_if_descendant(pid, number);
}

bool Subreaper::reap(const std::function<void(pid_t, ExitStatus)>& on_exit) const {
  for (;;) {
    int status = 0;
    const pid_t pid = ::waitpid(-1, &status, WNOHANG | __WALL);
    if (pid <= 0) return pid == 0;
    on_exit(pid, ExitStatus::from_wait_status(status));
  }
}

}  // namespace ginnel::io
