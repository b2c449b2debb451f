// The supervisor process of `ginnel lock` (see lock_guard.h): acquires the lock, runs the command,
// and releases the lock once no descendant remains.
//
// When the command exits, the lock is lost or the guard dies, all descendants get SIGTERM and then
// SIGKILL, before another node can acquire the lock. SIGINT, SIGTERM and SIGHUP are forwarded.
#pragma once
#include <ctime>
#include <filesystem>
#include <functional>
#include <optional>

#include "base/instant.h"
#include "cli/command.h"
#include "io/signals.h"
#include "io/subreaper.h"
#include "runtime/local_api/http_client.h"

namespace ginnel::cli {

// Delay between SIGTERM and SIGKILL. The Master waits longer than this after a lease has expired.
inline constexpr Nanoseconds kKillGracePeriod = 2s;
// The interval between checks of the lease, and between rounds of SIGKILL.
inline constexpr Nanoseconds kSupervisorTick = 100ms;

struct LockJob {
  std::filesystem::path socket;
  std::string request;  // the body of POST /v1/lock
  std::vector<std::string> command;
  std::function<void(std::string_view)> on_note;  // receives progress notes while waiting
};

class LockHolder {
 public:
  struct Descriptors {
    int daemon = -1;  // a new connection
    int guard = -1;   // the write end of a pipe that the guard reads
  };

  /// Needs a process of its own. Returns the command's exit code. Errors: kWouldBlock, kTimeout,
  /// kNoQuorum, kCancelled, kFile, kInternal (the command was not started), kNotMaster (the lock
  /// was lost).
  static Outcome run(const LockJob& job, Descriptors fds);

 private:
  LockHolder(const LockJob& job, Descriptors fds, io::Subreaper reaper, io::Signals signals,
             timer_t wakeup)
      : job_(job), fds_(fds), reaper_(reaper), signals_(std::move(signals)), wakeup_(wakeup) {}

  Result<void, Error> acquire();
  Outcome supervise();
  void release() const;
  void arm_wakeup() const;
  void wait();
  void receive();
  void handle_line(std::string_view line);
  void handle_signal(int number);
  void end_descendants();

  const LockJob& job_;
  Descriptors fds_;  // `guard` is -1 once the guard has died
  const io::Subreaper reaper_;
  io::Signals signals_;
  const timer_t wakeup_;
  local_api::ResponseReader reader_;
  std::string lock_id_;  // assigned by the daemon
  io::Environment environment_;
  Instant valid_until_;
  bool has_started_ = false;
  std::optional<Error> error_;      // why the lock was not acquired, or was lost
  std::optional<Instant> kill_at_;  // set once SIGTERM has been sent
};

}  // namespace ginnel::cli
