// A program that turns bytes into bytes: it reads them from standard input and writes the result to
// standard output. Its standard error is copied to ours.
//
//   Filter filter({"wc", "-c"}, {{"GINNEL_FROM_NAME", "alice"}});
//   auto out = filter.run(input);       // in a thread of its own
//
// Several threads may run filters concurrently. Each Filter runs only once.
#pragma once
#include <ginnel/error.h>

#include <sys/types.h>

#include <atomic>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "io/linux/child_process.h"

namespace ginnel::cli {

class Filter {
 public:
  // Maximum reply size. A program that exceeds it is terminated.
  static constexpr std::size_t kOutputMax = (std::size_t{16} << 20) - 1;
  static constexpr std::size_t kErrorOutputMax = 1024;

  // `variables` are added to our environment.
  Filter(std::vector<std::string> args, io::Environment variables)
      : args_(std::move(args)), variables_(std::move(variables)) {}

  // Blocks, and returns the output if the program exits with 0. It need not read its input. Errors:
  // kFile (cannot start), kTooLarge, kReplyFailed (nonzero exit or signal).
  Result<std::string, Error> run(std::string_view input);
  // Sends SIGTERM, now or as soon as the program has started. Thread-safe.
  void stop();

  // After run(): the exit status as a shell reports it, and the end of standard error.
  int exit_status() const { return exit_status_; }
  const std::string& error_output() const { return error_output_; }

 private:
  void copy_error_output(std::string_view text);

  const std::vector<std::string> args_;
  const io::Environment variables_;
  std::atomic<pid_t> pid_ = -1;  // -1 when not running
  std::atomic<bool> is_stopped_ = false;
  int exit_status_ = 127;  // if the program cannot be started
  std::string error_output_;
};

}  // namespace ginnel::cli
