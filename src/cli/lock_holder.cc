#include "cli/lock_holder.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstring>

#include "api/daemon_client/daemon_client.h"
#include "io/clock.h"
#include "io/system_error.h"
#include "local_api/doc/election.h"
#include "local_api/http/client.h"

namespace ginnel::cli {
namespace {

// When the reason for a wait is first looked up, and the limit to which the interval doubles.
constexpr Nanoseconds kLockNoteDelay = 500ms;
constexpr Nanoseconds kLockNoteIntervalMax = 60s;
constexpr Nanoseconds kLockStatusTimeout = 1s;

Error lease_lost_error() {
  return {Errc::kNotMaster, "lock lost: the daemon stopped renewing it", "ginnel status"};
}

// A blocked signal is delivered to a signalfd even if nohup(1) has set it to be ignored.
bool is_ignored_hangup(int number) {
  struct sigaction action{};
  return number == SIGHUP && ::sigaction(SIGHUP, nullptr, &action) == 0 &&
         action.sa_handler == SIG_IGN;
}

// A descriptor in an unread message stays open as long as the receiving socket does. The guard
// therefore keeps the connection, and with it the lock, even while it is stopped.
Result<void, Error> share_with_guard(int escrow, const io::Fd& connection) {
  const int fd = connection.get();
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof fd)> control{};
  msghdr message{};
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  auto* header = reinterpret_cast<cmsghdr*>(control.data());
  header->cmsg_level = SOL_SOCKET;
  header->cmsg_type = SCM_RIGHTS;
  header->cmsg_len = CMSG_LEN(sizeof fd);
  std::memcpy(CMSG_DATA(header), &fd, sizeof fd);
  if (::sendmsg(escrow, &message, MSG_NOSIGNAL) >= 0) return {};
  return Fail(io::system_error(errno, Errc::kInternal, "share the connection to the daemon"));
}

// Returns an empty string if the reason is unknown.
std::string lock_wait_reason(const LockJob& job) {
  auto client = local_api::Client::connect(job.socket);
  if (!client) return "";
  client->set_timeout(kLockStatusTimeout);
  const auto master = doc::decode_response<doc::Master>(client->call({"GET", "/v1/master"}));
  if (!master) return "";
  if (master->state != "online") return "no Master is elected";
  const auto list = doc::decode_response<doc::Locks>(client->call({"GET", "/v1/locks"}));
  if (!list) return "";
  for (const doc::LockRow& lock : list->locks) {
    if (lock.name != job.name) continue;
    return lock.holder ? lock.holder->name + " holds it"
                       : "the new Master is still in its grace period";
  }
  return "";
}

}  // namespace

LockHolder::LockHolder(const LockJob& job, Descriptors fds, io::Subreaper reaper,
                       io::Signals signals, timer_t wakeup,
                       std::unique_ptr<api::DaemonClient> backend)
    : job_(job),
      fds_(fds),
      reaper_(reaper),
      signals_(std::move(signals)),
      wakeup_(wakeup),
      backend_(*backend),
      node_(std::move(backend)) {}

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

  auto backend = api::DaemonClient::attach(job.socket, Loop::kExternal);
  if (!backend) return Fail(backend.error());
  LockHolder holder(job, fds, *reaper, *std::move(signals), wakeup, *std::move(backend));
  const auto acquired = holder.acquire();
  Outcome outcome = acquired ? holder.supervise() : Fail(acquired.error());
  if (holder.error_) outcome = Fail(*holder.error_);
  holder.lock_.reset();
  return outcome;
}

Result<void, Error> LockHolder::acquire() {
  const Instant start = io::now();
  Instant explain_at = start + kLockNoteDelay;
  request_lock(job_.timeout);
  while (!error_ && !check_lease()) {
    const Nanoseconds waited = io::now() - start;
    if (lock_) {  // the grant expired while this process was stopped
      lock_.reset();
      request_lock(job_.timeout - waited);
    } else if (!job_.should_wait && waited > job_.timeout) {  // that call has no timeout
      error_ = Error{Errc::kTimeout, "lock " + job_.name + " was not granted in time", ""};
    } else if (explain_at <= io::now()) {
      explain_wait("waiting for lock ");
      explain_at = io::now() + std::min(waited, kLockNoteIntervalMax);
    }
    wait();
    if (fds_.guard < 0) handle_signal(SIGTERM);
  }
  if (!error_) return share_with_guard(fds_.escrow, backend_.duplicate_connection());
  if (error_->code == Errc::kWouldBlock || error_->code == Errc::kTimeout)
    explain_wait("cannot acquire lock ");
  return Fail(*error_);
}

void LockHolder::request_lock(Nanoseconds timeout) {
  const auto on_lost = [this](const Error& reason) {
    if (has_started_)
      error_ = reason.code == Errc::kNotRunning ? lease_lost_error()
                                                : Error{Errc::kNotMaster, reason.text, reason};
  };
  const auto done = [this](Result<Lock, Error> lock) {
    if (lock) {
      lock_ = *std::move(lock);
    } else {
      error_ = lock.error();
    }
  };
  if (job_.allow_provisional) {
    // Node does not offer this, because a public Lock promises a single holder and a fencing token.
    using Kind = broker::Call::Kind;
    const Kind kind = job_.should_wait ? Kind::kProvisionalLock : Kind::kProvisionalTryLock;
    backend_.client().lock({.kind = kind, .channel = job_.name, .timeout = timeout}, done, on_lost);
  } else {
    // A timeout of zero would not wait at all.
    const Nanoseconds wait = job_.should_wait ? std::max(timeout, 1ns) : 0ns;
    node_.lock(job_.name, wait, {.on_lost = on_lost}).then(done);
  }
}

void LockHolder::explain_wait(const std::string& prefix) {
  const std::string reason = lock_wait_reason(job_);
  if (!reason.empty() && std::exchange(wait_reason_, reason) != reason)
    job_.on_note(prefix + job_.name + ": " + reason);
}

// The command stays in the caller's process group, so the terminal and job control work as usual.
// The supervisor leaves it, so that a signal to the group cannot kill both it and the guard.
Outcome LockHolder::supervise() {
  arm_wakeup();
  const std::uint64_t fence = lock_->fence();
  const io::Environment environment = {{"GINNEL_LOCK", job_.name},
                                       {"GINNEL_FENCE", fence == 0 ? "" : std::to_string(fence)}};
  const auto command =
      io::ChildProcess::spawn(job_.command, {.mode = io::ChildProcess::Mode::kForeground,
                                             .environment = environment,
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
    if (!error_ && !check_lease()) error_ = lease_lost_error();
  }
  return code.value_or(1);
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
      {{fds_.guard, 0, 0}, {node_.fd(), POLLIN, 0}, {signals_.fd(), POLLIN, 0}}};
  ::poll(fds.data(), fds.size(), static_cast<int>(kSupervisorTick / 1ms));
  if (fds[0].revents != 0) fds_.guard = -1;
  (void)node_.poll();
  while (const auto number = signals_.next()) handle_signal(*number);
}

// Reads the clock first, so that held_at_ never lies beyond the end of the lease.
bool LockHolder::check_lease() {
  const Instant now = io::now();
  if (!lock_ || !lock_->is_held()) return false;
  held_at_ = now;
  return true;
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
  if (is_first) kill_at_ = held_at_ + kKillGracePeriod;
  if (*kill_at_ <= now) {
    reaper_.signal_descendants(SIGKILL);
  } else if (is_first) {
    reaper_.signal_descendants(SIGTERM);
  }
}

}  // namespace ginnel::cli
