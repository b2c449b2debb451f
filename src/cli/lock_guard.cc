#include "cli/lock_guard.h"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <thread>

#include "io/system_error.h"
#include "local_api/http/error_document.h"

namespace ginnel::cli {
namespace {

// Overwrites the name and arguments, so that `pkill -9 -f ginnel` does not kill both processes.
void rename_to_supervisor() {
  constexpr std::string_view kTitle = "lock-supervisor";
  ::prctl(PR_SET_NAME, kTitle.data());
  std::ifstream file("/proc/self/cmdline");
  char* next = program_invocation_name;
  for (std::string argument; std::getline(file, argument, '\0') && argument == next;)
    next = std::fill_n(next, argument.size() + 1, '\0');
  const auto size = static_cast<std::size_t>(next - program_invocation_name);
  if (size > 0) kTitle.copy(program_invocation_name, size - 1);
}

// Returns the command's exit code, or writes an error document to `guard`.
int run_supervisor(const LockJob& job, const io::Fd& escrow, const io::Fd& guard) {
  rename_to_supervisor();
  const Outcome outcome = LockHolder::run(job, {.escrow = escrow.get(), .guard = guard.get()});
  if (outcome) return *outcome;
  const std::string document = local_api::error_document(outcome.error());
  [[maybe_unused]] const ssize_t written = ::write(guard.get(), document.data(), document.size());
  return kExitFailed;
}

io::ExitStatus await_supervisor(const io::ChildProcess& supervisor, const io::Subreaper& reaper,
                                const sigset_t& signals) {
  std::optional<io::ExitStatus> result;
  while (!result) {
    siginfo_t info{};
    const int number = ::sigwaitinfo(&signals, &info);
    // The terminal sends Ctrl-C to the command too.
    const bool is_keyboard = number == SIGINT && info.si_code == SI_KERNEL;
    if (number > 0 && number != SIGCHLD && !is_keyboard) supervisor.signal(number);
    reaper.reap([&](pid_t pid, io::ExitStatus status) {
      if (pid == supervisor.pid()) result = status;
    });
  }
  return *result;
}

// There is no grace period, because only the supervisor knew how much of the lease remains.
void kill_orphans(const io::Subreaper& reaper) {
  while (reaper.reap([](pid_t, io::ExitStatus) {})) {
    reaper.signal_descendants(SIGKILL);
    std::this_thread::sleep_for(kSupervisorTick);
  }
}

}  // namespace

Outcome run_under_lock(const LockJob& job) {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, ends) != 0)
    return Fail(io::system_error(errno, Errc::kInternal, "create a socket pair"));
  const io::Fd escrow(ends[0]);
  const io::Fd unread_end(ends[1]);
  const auto reaper = io::Subreaper::become();
  if (!reaper) return Fail(reaper.error());
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGCHLD}) sigaddset(&signals, number);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  auto supervisor =
      io::ChildProcess::fork([&](io::Fd guard) { return run_supervisor(job, escrow, guard); });
  if (!supervisor) return Fail(supervisor.error());
  const io::ExitStatus status = await_supervisor(*supervisor, *reaper, signals);
  if (status.signal != 0) {
    kill_orphans(*reaper);
    return Fail(Error{Errc::kNotMaster, "lock lost: its supervisor process was killed", ""});
  }
  if (auto error = local_api::parse_error_document(supervisor->communicate().value_or("")))
    return Fail(*std::move(error));
  return status.code;
}

}  // namespace ginnel::cli
