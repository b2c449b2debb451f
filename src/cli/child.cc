#include "cli/child.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "io/system_error.h"

namespace ginnel::cli {
namespace {

Error cannot_start(const std::string& word, int number) {
  return {Errc::kFile, word + ": " + io::errno_text(number), ""};
}

struct Start {
  std::vector<char*> words;
  bool has_group = false;
  pid_t parent = -1;
  int failed = -1;  // where to write the errno, if the command cannot be started
};

// Runs in the new process.
[[noreturn]] void become(const Start& start) {
  if (start.has_group) ::setpgid(0, 0);
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != start.parent) ::_exit(1);  // it was killed before that
  sigset_t none;
  sigemptyset(&none);
  ::pthread_sigmask(SIG_SETMASK, &none, nullptr);
  ::signal(SIGPIPE, SIG_DFL);
  ::execvp(start.words[0], start.words.data());
  const int number = errno;
  [[maybe_unused]] const ssize_t written = ::write(start.failed, &number, sizeof number);
  ::_exit(127);
}

// Runs in a process of its own, without our standard streams, until `life` has a byte or ends.
[[noreturn]] void guard(pid_t group, int life) {
  ::setsid();
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::close(stream);
  char byte = 0;
  ssize_t size = 0;
  while ((size = ::read(life, &byte, 1)) < 0 && errno == EINTR) {
  }
  if (size == 0) ::kill(-group, SIGKILL);
  ::_exit(0);
}

}  // namespace

Result<Child, Error> Child::start(const std::vector<std::string>& words,
                                  const Variables& variables) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return Fail(cannot_start(words[0], errno));
  const io::Fd read(ends[0]);
  io::Fd write(ends[1]);
  Start start{.words = {},
              .has_group = ::isatty(STDIN_FILENO) == 0,
              .parent = ::getpid(),
              .failed = write.get()};
  for (const std::string& word : words) start.words.push_back(const_cast<char*>(word.c_str()));
  start.words.push_back(nullptr);
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the forked child has one thread
  for (const auto& [name, value] : variables) ::setenv(name.c_str(), value.c_str(), 1);
  const pid_t pid = ::fork();
  if (pid == 0) become(start);
  if (pid < 0) return Fail(cannot_start(words[0], errno));
  if (start.has_group) ::setpgid(pid, pid);  // whoever of the two is first
  write.close();
  Child out(pid, start.has_group, io::Fd(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0))));
  int number = 0;
  if (::read(read.get(), &number, sizeof number) == sizeof number) {
    out.wait();
    return Fail(cannot_start(words[0], number));
  }
  if (start.has_group) out.post_guard();
  return out;
}

void Child::post_guard() {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return;
  const io::Fd read(ends[0]);
  life_ = io::Fd(ends[1]);
  guard_ = ::fork();
  if (guard_ != 0) return;
  life_.close();
  guard(pid_, read.get());
}

void Child::signal(int number) const { ::kill(has_group_ ? -pid_ : pid_, number); }

int Child::wait() {
  int status = 0;
  while (::waitpid(pid_, &status, 0) < 0 && errno == EINTR) {
  }
  if (guard_ > 0) {
    [[maybe_unused]] const ssize_t written = ::write(life_.get(), "", 1);
    life_.close();
    while (::waitpid(std::exchange(guard_, -1), nullptr, 0) < 0 && errno == EINTR) {
    }
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

}  // namespace ginnel::cli
