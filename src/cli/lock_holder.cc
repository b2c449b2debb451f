#include "cli/lock_holder.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>

#include "cli/document.h"
#include "io/clock.h"
#include "io/system_error.h"
#include "runtime/local_api/client.h"

namespace ginnel::cli {
namespace {

Error lease_lost_error() {
  return {Errc::kNotMaster, "lock lost: the daemon stopped renewing it", "ginnel status"};
}

// A blocked signal is delivered to a signalfd even if nohup(1) has set it to be ignored.
bool is_ignored_hangup(int number) {
  struct sigaction action{};
  return number == SIGHUP && ::sigaction(SIGHUP, nullptr, &action) == 0 &&
         action.sa_handler == SIG_IGN;
}

}  // namespace

Outcome LockHolder::run(const LockJob& job, Descriptors fds) {
  const auto reaper = io::Subreaper::become();
  if (!reaper) return Fail(reaper.error());
  auto signals = io::Signals::block({SIGINT, SIGTERM, SIGHUP, SIGCHLD, SIGCONT});
  if (!signals) return Fail(signals.error());
  // This timer sends SIGCONT, so stopping this process does not suspend supervision.
  sigevent event{};
  event.sigev_notify = SIGEV_SIGNAL;
  event.sigev_signo = SIGCONT;
  timer_t wakeup{};
  if (::timer_create(CLOCK_BOOTTIME, &event, &wakeup) != 0)
    return Fail(io::system_error(errno, Errc::kInternal, "create a timer"));

  LockHolder holder(job, fds, *reaper, *std::move(signals), wakeup);
  if (auto acquired = holder.acquire(); !acquired) return Fail(acquired.error());
  Outcome outcome = holder.supervise();
  if (holder.error_) return Fail(*holder.error_);
  holder.release();
  return outcome;
}

// A grant that expired while this process was stopped does not count.
Result<void, Error> LockHolder::acquire() {
  const std::string request = local_api::format_request({"POST", "/v1/lock", job_.request}, true);
  (void)::send(fds_.daemon, request.data(), request.size(), MSG_NOSIGNAL);
  while (valid_until_ <= io::now()) {
    wait();
    if (fds_.guard < 0) handle_signal(SIGTERM);
    if (error_) return Fail(*error_);
  }
  return {};
}

// The command stays in the caller's process group, so the terminal and job control work as usual.
// The supervisor leaves it, so that a signal to the group cannot kill both it and the guard.
Outcome LockHolder::supervise() {
  arm_wakeup();
  const auto command =
      io::ChildProcess::spawn(job_.command, {.mode = io::ChildProcess::Mode::kForeground,
                                             .environment = environment_,
                                             .before_exec = [] { ::setsid(); }});
  if (!command) return Fail(command.error());
  has_started_ = true;
  std::optional<int> code;
  const auto on_exit = [&](pid_t pid, io::ExitStatus status) {
    if (pid == command->pid() && !code) code = status.code;
  };
  while (reaper_.reap(on_exit)) {
    if (code || error_ || fds_.guard < 0) end_descendants();
    arm_wakeup();
    wait();
    if (!error_ && valid_until_ <= io::now()) error_ = lease_lost_error();
  }
  return code.value_or(1);
}

// If the daemon is gone, the lease expires on its own.
void LockHolder::release() const {
  auto client = local_api::Client::connect(job_.socket);
  if (client) (void)client->call({"POST", "/v1/unlock", R"({"lock":)" + lock_id_ + "}"});
}

// Postpones the timer, so that it fires only if this process is stopped or starved: a SIGSTOP would
// discard a SIGCONT that is already pending.
void LockHolder::arm_wakeup() const {
  const timespec period{0, static_cast<long>(5 * kSupervisorTick.count())};
  const itimerspec setting{period, period};
  ::timer_settime(wakeup_, 0, &setting, nullptr);
}

void LockHolder::wait() {
  std::array<pollfd, 3> fds = {
      {{fds_.guard, 0, 0}, {error_ ? -1 : fds_.daemon, POLLIN, 0}, {signals_.fd(), POLLIN, 0}}};
  ::poll(fds.data(), fds.size(), has_started_ ? static_cast<int>(kSupervisorTick / 1ms) : -1);
  if (fds[0].revents != 0) fds_.guard = -1;
  receive();
  while (const auto number = signals_.next()) handle_signal(*number);
}

// Reads all pending renewals, so that the lease is checked against the latest one.
void LockHolder::receive() {
  std::array<char, 4096> bytes;
  while (!error_) {
    const ssize_t size = ::recv(fds_.daemon, bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (size < 0 && errno == EAGAIN) return;
    if (size <= 0) {
      error_ = has_started_ ? lease_lost_error()
                            : Error{Errc::kNotRunning, "the daemon exited", "ginnel up"};
      return;
    }
    reader_.feed({bytes.data(), static_cast<std::size_t>(size)});
    while (const auto line = reader_.next()) handle_line(*line);
    for (const std::string& note : reader_.take_notes()) job_.on_note(note);
    if (reader_.error()) error_ = *reader_.error();
  }
}

void LockHolder::handle_line(std::string_view line) {
  const Json document = parse_document(line);
  if (string_at(document, "state") != "held") {
    const Json& error = child(document, "error");
    error_ = Error{Errc::kNotMaster, string_at(error, "text"), string_at(error, "hint")};
    return;
  }
  valid_until_ = Instant{document.value("until", std::int64_t{0})};
  lock_id_ = child(document, "lock").dump();
  const Json& fence = child(document, "fence");
  environment_ = {{"GINNEL_LOCK", string_at(document, "name")},
                  {"GINNEL_FENCE", fence.is_null() ? "" : fence.dump()}};
}

void LockHolder::handle_signal(int number) {
  if (number == SIGCHLD || number == SIGCONT) return;
  if (has_started_) return reaper_.signal_descendants(number);
  if (!is_ignored_hangup(number)) error_ = Error{Errc::kCancelled, "interrupted", ""};
}

// If the lease expired a while ago, as after a suspend, less or none of the grace period remains.
void LockHolder::end_descendants() {
  const Instant now = io::now();
  const bool is_first = !kill_at_;
  if (is_first) kill_at_ = std::min(now, valid_until_) + kKillGracePeriod;
  if (*kill_at_ <= now) {
    reaper_.signal_descendants(SIGKILL);
  } else if (is_first) {
    reaper_.signal_descendants(SIGTERM);
  }
}

}  // namespace ginnel::cli
