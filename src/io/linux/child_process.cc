#include "io/linux/child_process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "io/blocking.h"
#include "io/linux/as_owner.h"
#include "io/linux/privileges.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

struct ChildPipe {
  bool open() {
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC) != 0) return false;
    reader = Fd(ends[0]);
    writer = Fd(ends[1]);
    return true;
  }

  Fd reader;
  Fd writer;
};

template <class SystemCall>
auto retry_on_eintr(SystemCall call) {
  for (;;) {
    const auto result = call();
    if (result >= 0 || errno != EINTR) return result;
  }
}

std::vector<std::string> child_environment(const ChildProcess::Options& options) {
  std::vector<std::string> entries;
  for (char** next = environ; options.inherit_environment && *next != nullptr; ++next) {
    const std::string entry = *next;
    if (!options.environment.contains(entry.substr(0, entry.find('=')))) entries.push_back(entry);
  }
  for (const auto& [name, value] : options.environment) entries.push_back(name + "=" + value);
  return entries;
}

std::vector<char*> to_c_strings(const std::vector<std::string>& strings) {
  std::vector<char*> pointers;
  pointers.reserve(strings.size() + 1);
  for (const std::string& string : strings) pointers.push_back(const_cast<char*>(string.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

void die_with_parent(pid_t parent) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(1);  // the parent died before prctl() took effect
}

void await_close(ChildPipe& pipe) {
  pipe.writer.close();
  char byte = 0;
  retry_on_eintr([&] { return ::read(pipe.reader.get(), &byte, 1); });
}

void redirect_stream(int stream, const Fd& target) {
  ::dup2(target.get(), stream);
  ::fcntl(stream, F_SETFD, 0);  // dup2() leaves FD_CLOEXEC set if both descriptors are equal
}

// After exec(), the owner can trace the child, so it must not keep root's terminal or directory.
void detach_from_invoker() {
  const Fd terminal(::open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (terminal && ::ioctl(terminal.get(), TIOCNOTTY) != 0) ::_exit(127);
  if (::chdir("/") != 0) ::_exit(127);
}

[[noreturn]] void exec_or_report(char* const* argv, char* const* envp, const Fd& error_pipe) {
  sigset_t none;
  sigemptyset(&none);
  ::pthread_sigmask(SIG_SETMASK, &none, nullptr);
  ::execvpe(argv[0], argv, envp);
  const int error = errno;
  [[maybe_unused]] const ssize_t written = ::write(error_pipe.get(), &error, sizeof error);
  ::_exit(127);
}

}  // namespace

ExitStatus ExitStatus::from_wait_status(int status) {
  if (WIFEXITED(status)) return {.code = WEXITSTATUS(status)};
  return {.code = 128 + WTERMSIG(status), .signal = WTERMSIG(status)};
}

// Uses fork() because posix_spawn() cannot set PR_SET_PDEATHSIG.
Result<ChildProcess, Error> ChildProcess::spawn(const std::vector<std::string>& arguments,
                                                const Options& options) {
  assert_may_block("a child process");
  const auto failure = [&](int error) {
    return Fail(Error{Errc::kFile, arguments[0] + ": " + errno_text(error), ""});
  };
  const bool supervised = options.mode == Mode::kSupervised;
  const bool has_pipes = !supervised && options.mode != Mode::kForeground;
  ChildPipe exec_error, input, output, errors, barrier;
  if (options.on_stderr && !errors.open()) return failure(errno);
  if (options.before_exec && !barrier.open()) return failure(errno);
  if (has_pipes && (!input.open() || !output.open())) return failure(errno);
  if (!exec_error.open()) return failure(errno);
  const auto environment = child_environment(options);
  const auto argv = to_c_strings(arguments);
  const auto envp = to_c_strings(environment);
  const pid_t parent = ::getpid();

  ChildProcess child;
  child.has_group_ = has_pipes || (supervised && ::isatty(STDIN_FILENO) == 0);
  child.pid_ = ::fork();
  if (child.pid_ < 0) return failure(errno);
  if (child.pid_ == 0) {
    // The parent may have other threads, so this branch must not allocate or lock.
    if (child.has_group_) ::setpgid(0, 0);
    ::signal(SIGPIPE, SIG_DFL);
    if (!options.outlives_parent) die_with_parent(parent);
    if (barrier.reader) await_close(barrier);
    if (has_pipes) {
      redirect_stream(STDIN_FILENO, input.reader);
      redirect_stream(STDOUT_FILENO, output.writer);
    }
    if (errors.writer) redirect_stream(STDERR_FILENO, errors.writer);
    if (options.input) redirect_stream(STDIN_FILENO, *options.input);
    if (options.output) redirect_stream(STDOUT_FILENO, *options.output);
    if (options.mode == Mode::kCapture) {
      redirect_stream(STDERR_FILENO, output.writer);
      // Asio does not set FD_CLOEXEC, so a long-lived child would keep our listening ports open.
      ::close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
    }
    if (AsOwner::is_active()) detach_from_invoker();
    if (options.capability) raise_ambient_capability(*options.capability);
    exec_or_report(argv.data(), envp.data(), exec_error.writer);
  }

  if (options.before_exec) options.before_exec();
  barrier.writer.close();
  exec_error.writer.close();
  int error = 0;
  if (retry_on_eintr([&] { return ::read(exec_error.reader.get(), &error, sizeof error); }) > 0) {
    child.wait();
    return failure(error);
  }
  if (supervised && child.has_group_) child.start_watchdog();
  child.pidfd_ = Fd(static_cast<int>(::syscall(SYS_pidfd_open, child.pid_, 0)));
  child.stderr_ = std::move(errors.reader);
  child.on_stderr_ = options.on_stderr;
  child.input_ = std::move(input.writer);
  child.output_ = std::move(output.reader);
  return child;
}

Result<ChildProcess, Error> ChildProcess::fork(const std::function<int(Fd)>& body) {
  ChildProcess child;
  ChildPipe output;
  if (output.open()) child.pid_ = ::fork();
  if (child.pid_ < 0) {
    return Fail(Error{Errc::kInternal, "cannot create a process: " + errno_text(errno), ""});
  }
  if (child.pid_ == 0) {
    output.reader.close();
    ::_exit(body(std::move(output.writer)));
  }
  child.output_ = std::move(output.reader);
  return child;
}

// PR_SET_PDEATHSIG does not reach grandchildren, so a separate process kills the group if we die.
void ChildProcess::start_watchdog() {
  ChildPipe pipe;
  if (!pipe.open()) return;
  watchdog_pipe_ = std::move(pipe.writer);
  watchdog_ = ::fork();
  if (watchdog_ != 0) return;

  watchdog_pipe_.close();
  ::setsid();
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::close(stream);
  char byte = 0;
  if (retry_on_eintr([&] { return ::read(pipe.reader.get(), &byte, 1); }) == 0) signal(SIGKILL);
  ::_exit(0);
}

std::optional<std::string> ChildProcess::communicate(std::string_view input,
                                                     std::size_t output_bytes_max,
                                                     const std::function<bool()>& is_overdue) {
  const int timeout_ms = is_overdue ? 100 : -1;
  Fd writer = std::move(input_);
  Fd reader = std::move(output_);
  Fd errors = std::move(stderr_);
  if (writer) ::fcntl(writer.get(), F_SETFL, O_NONBLOCK);
  std::string output;
  std::array<char, 64 << 10> buffer;
  const auto read_from = [&](Fd& pipe) {
    const ssize_t size =
        retry_on_eintr([&] { return ::read(pipe.get(), buffer.data(), buffer.size()); });
    if (size <= 0) pipe.close();
    return std::string_view(buffer.data(), size > 0 ? static_cast<std::size_t>(size) : 0);
  };
  while (reader || errors) {
    if (is_overdue && is_overdue()) return std::nullopt;
    if (input.empty()) writer.close();
    // poll() checks in order, so all output of a child that has exited is visible in the same call.
    std::array<pollfd, 4> fds = {{{pidfd_.get(), POLLIN, 0},
                                  {writer.get(), POLLOUT, 0},
                                  {reader.get(), POLLIN, 0},
                                  {errors.get(), POLLIN, 0}}};
    const auto& [exited, writable, readable, has_errors] = fds;
    if (retry_on_eintr([&] { return ::poll(fds.data(), fds.size(), timeout_ms); }) < 0) break;
    if (writable.revents != 0) {
      const ssize_t written = ::write(writer.get(), input.data(), input.size());
      if (written > 0) input.remove_prefix(static_cast<std::size_t>(written));
      // EPIPE is not an error: the child need not read all of its input.
      if (written < 0 && errno != EAGAIN && errno != EINTR) writer.close();
    }
    if (has_errors.revents != 0) on_stderr_(read_from(errors));
    // A background process that the child started may keep the pipe open.
    if (readable.revents == 0 && exited.revents != 0) break;
    if (readable.revents != 0) output += read_from(reader);
    if (output.size() > output_bytes_max) return std::nullopt;
  }
  return output;
}

void ChildProcess::signal(int number) const { ::kill(has_group_ ? -pid_ : pid_, number); }

void ChildProcess::await_exit() const {
  siginfo_t info{};
  retry_on_eintr(
      [&] { return ::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOWAIT); });
}

ExitStatus ChildProcess::wait() {
  int status = 0;
  const bool reaped = retry_on_eintr([&] { return ::waitpid(pid_, &status, 0); }) == pid_;
  if (const pid_t watchdog = std::exchange(watchdog_, -1); watchdog > 0) {
    ::kill(watchdog, SIGKILL);
    retry_on_eintr([&] { return ::waitpid(watchdog, nullptr, 0); });
  }
  if (!reaped) return {.code = 1};  // the status is lost if SIGCHLD is ignored
  return ExitStatus::from_wait_status(status);
}

}  // namespace ginnel::io
