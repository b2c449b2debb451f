// The supervisor process of `ginnel lock` (see lock_guard.h): acquires the lock, runs the command,
// and releases the lock once no descendant remains.
//
// When the command exits, the lock is lost or the guard dies, all descendants get SIGTERM and then
// SIGKILL, before another node can acquire the lock. SIGINT, SIGTERM and SIGHUP are forwarded.
#pragma once
#include <ginnel/node.h>

#include <ctime>
#include <filesystem>
#include <functional>
#include <optional>

#include "base/instant.h"
#include "cli/command.h"
#include "io/linux/signals.h"
#include "io/linux/subreaper.h"

namespace ginnel::api {
class DaemonClient;
}

namespace ginnel::cli {

// Delay between SIGTERM and SIGKILL. The Master waits longer than this after a lease has expired.
inline constexpr Nanoseconds kKillGracePeriod = 2s;
// The interval between checks of the lease, and between rounds of SIGKILL.
inline constexpr Nanoseconds kSupervisorTick = 100ms;

struct LockJob {
  std::filesystem::path socket;
  std::string name;
  bool should_wait = true;
  bool allow_provisional = false;
  Nanoseconds timeout{};
  std::vector<std::string> command;
  std::function<void(std::string_view)> on_note;  // receives progress notes while waiting
};

class LockHolder {
 public:
  struct Descriptors {
    int escrow = -1;  // a Unix socket whose other end the guard keeps open
    int guard = -1;   // the write end of a pipe that the guard reads
  };

  /// Needs a process of its own. Returns the command's exit code. Errors: kWouldBlock, kTimeout,
  /// kNoQuorum, kCancelled, kFile, kInternal (the command was not started), kNotMaster (the lock
  /// was lost), and those of Node::attach().
  static Outcome run(const LockJob& job, Descriptors fds);

 private:
  LockHolder(const LockJob& job, Descriptors fds, io::Subreaper reaper, io::Signals signals,
             timer_t wakeup, std::unique_ptr<api::DaemonClient> backend);

  Result<void, Error> acquire();
  void request_lock(Nanoseconds timeout);
  void explain_wait(const std::string& prefix);
  Outcome supervise();
  void arm_wakeup() const;
  void wait();
  bool check_lease();
  void handle_signal(int number);
  void end_descendants();

  const LockJob& job_;
  Descriptors fds_;  // `guard` is -1 once the guard has died
  const io::Subreaper reaper_;
  io::Signals signals_;
  const timer_t wakeup_;
  std::string wait_reason_;  // the last one printed
  Instant held_at_;          // when the lease was last seen to be valid
  bool has_started_ = false;
  std::optional<Error> error_;      // why the lock was not acquired, or was lost
  std::optional<Instant> kill_at_;  // set once SIGTERM has been sent
  std::optional<Lock> lock_;
  api::DaemonClient& backend_;  // owned by node_
  Node node_;                   // last, because closing it runs callbacks
};

}  // namespace ginnel::cli
