// Starts a child process, exchanges data with it and collects its exit status.
//
//   auto child = ChildProcess::spawn({"wc", "-c"}, {.mode = ChildProcess::Mode::kFilter});
//   const auto output = child->communicate(input);
//   const ExitStatus status = child->wait();
//
// An instance is not thread-safe, but several threads may call spawn() concurrently.
#pragma once
#include <ginnel/error.h>
#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "io/fd.h"

namespace ginnel::io {

using Environment = std::map<std::string, std::string>;

struct ExitStatus {
  int code = 0;    ///< As a shell reports it: 128 + N after signal N.
  int signal = 0;  ///< 0 after a normal exit.

  static ExitStatus from_wait_status(int status);
};

/// The destructor does not reap the child; call wait() unless it is meant to outlive this process.
class ChildProcess {
 public:
  enum class Mode : std::uint8_t {
    /// The child inherits the standard streams and is killed when the spawning thread dies. Unless
    /// stdin is a terminal, it gets its own process group, which is signaled and killed as a whole.
    kSupervised,
    /// Like kSupervised, but the child always stays in the caller's process group.
    kForeground,
    /// stdin and stdout are connected to communicate(); stderr is inherited. The child leads
    /// its own process group, and is killed when the spawning thread dies.
    kFilter,
    /// Like kFilter, with stderr merged into stdout.
    kCapture,
  };
  struct Options {
    Mode mode = Mode::kSupervised;
    Environment environment;  ///< Overrides inherited variables.
    bool inherit_environment = true;
    /// Runs in the parent after fork(). The child waits for it.
    std::function<void()> before_exec{};
    /// A CAP_* number that the child inherits if the caller has it, even as a file capability.
    std::optional<int> capability{};
    /// With kFilter, receives stderr during communicate(), instead of it being inherited.
    std::function<void(std::string_view)> on_stderr{};
    /// If set, becomes the child's stdin.
    const Fd* input = nullptr;
    /// If set, becomes the child's stdout. With kCapture, communicate() then returns only stderr.
    const Fd* output = nullptr;
    /// With kFilter or kCapture, the child keeps running when the spawning thread dies.
    bool outlives_parent = false;
  };

  /// Executes `arguments[0]`, searching PATH, with no signals blocked and SIGPIPE at its default.
  /// Errors: kFile.
  static Result<ChildProcess, Error> spawn(const std::vector<std::string>& arguments,
                                           const Options& options);
  /// Runs `body` in a copy of this process, which exits with the returned code. communicate() reads
  /// what it writes to `output`. The caller must be single-threaded. Errors: kInternal.
  static Result<ChildProcess, Error> fork(const std::function<int(Fd output)>& body);

  /// Writes `input` while reading the output until EOF or exit, then closes both pipes. Returns
  /// nullopt if the output exceeds the limit. A caller that passes input must ignore SIGPIPE.
  /// Also returns nullopt once `is_overdue`, which is called at least ten times per second.
  std::optional<std::string> communicate(std::string_view input = {},
                                         std::size_t output_bytes_max = SIZE_MAX,
                                         const std::function<bool()>& is_overdue = {});
  /// Must not be called after wait().
  void signal(int number) const;
  /// Blocks until the child exits, without reaping it, so that pid() cannot be reused yet.
  void await_exit() const;
  /// Blocks until the child exits, and reaps it.
  ExitStatus wait();

  pid_t pid() const { return pid_; }
  /// Becomes readable when a spawned child exits.
  int fd() const { return pidfd_.get(); }

 private:
  ChildProcess() = default;
  void start_watchdog();

  pid_t pid_ = -1;
  bool has_group_ = false;
  Fd pidfd_;
  Fd input_;
  Fd output_;
  Fd stderr_;
  std::function<void(std::string_view)> on_stderr_;
  pid_t watchdog_ = -1;
  Fd watchdog_pipe_;  // closing it makes the watchdog kill the process group
};

}  // namespace ginnel::io
