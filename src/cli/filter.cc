#include "cli/filter.h"

#include <signal.h>

#include <cstdio>

namespace ginnel::cli {

Result<std::string, Error> Filter::run(std::string_view input) {
  auto process = io::ChildProcess::spawn(
      args_, {.mode = io::ChildProcess::Mode::kFilter,
              .environment = variables_,
              .on_stderr = [this](std::string_view text) { copy_error_output(text); }});
  if (!process) return Fail(process.error());
  pid_ = process->pid();
  if (is_stopped_) stop();
  auto output = process->communicate(input, kOutputMax);
  if (!output) stop();
  process->await_exit();
  pid_ = -1;  // clear first, because the PID can be reused after wait()
  const io::ExitStatus status = process->wait();
  exit_status_ = status.code;
  if (!output) return Fail(Error{Errc::kTooLarge, args_[0] + " printed more than 16 MiB", ""});
  if (status.code == 0) return *std::move(output);
  const std::string cause = status.signal == 0 ? "exit " + std::to_string(status.code)
                                               : "signal " + std::to_string(status.signal);
  return Fail(Error{Errc::kReplyFailed, args_[0] + ": " + cause, ""});
}

void Filter::copy_error_output(std::string_view text) {
  (void)std::fwrite(text.data(), 1, text.size(), stderr);
  error_output_ += text;
  if (error_output_.size() > kErrorOutputMax)
    error_output_.erase(0, error_output_.size() - kErrorOutputMax);
}

void Filter::stop() {
  is_stopped_ = true;
  if (const pid_t pid = pid_; pid > 0) ::kill(-pid, SIGTERM);
}

}  // namespace ginnel::cli
