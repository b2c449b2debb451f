#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <iostream>

#include "cli/parse.h"
#include "cli/run.h"
#include "cli/standard_streams.h"
#include "daemon/tcp_switch/stack_driver.h"

namespace {

int interrupt_pipe[2] = {-1, -1};

// The first Ctrl-C asks the command to stop. The second exits immediately.
void on_interrupt(int) {
  const int saved = errno;
  [[maybe_unused]] const ssize_t written = write(interrupt_pipe[1], "x", 1);
  signal(SIGINT, SIG_DFL);
  errno = saved;
}

// `up` and `gossip` handle signals themselves. `join` can be killed at any time, because it stores
// its keys first and can be rerun.
bool needs_no_handler(const std::vector<std::string>& args) {
  const auto parsed = ginnel::cli::parse(args);
  if (!parsed || parsed->command == nullptr || parsed->help) return false;
  const std::string_view command = parsed->command->name;
  return command == "up" || command == "gossip" || command == "join";
}

}  // namespace

int main(int argc, char** argv) {
  ginnel::tcp_switch::run_stack_if_requested(argc, argv);
  ginnel::cli::open_missing_descriptors();
  const std::vector<std::string> args(argv + 1, argv + argc);
  signal(SIGPIPE, SIG_IGN);
  signal(SIGCHLD, SIG_DFL);  // an inherited SIG_IGN would discard the exit status of commands
  ginnel::cli::InputBuffer input(STDIN_FILENO);
  ginnel::cli::OutputBuffer output(STDOUT_FILENO);
  std::istream in(&input);
  in.exceptions(std::ios::badbit);  // distinguish read errors from EOF
  std::ostream out(&output);
  ginnel::cli::Context context{in, out, std::cerr};
  context.close_output = [&] { return output.finish(); };
  context.file_mask = umask(077);
  context.output_fd = STDOUT_FILENO;
  context.terminal = isatty(STDOUT_FILENO) == 1;
  context.can_prompt = isatty(STDERR_FILENO) == 1;
  context.root = geteuid() == 0;
  context.get_environment = [](const char* name) -> const char* { return std::getenv(name); };
  context.color = context.terminal && context.variable("NO_COLOR").empty() &&
                  context.variable("TERM") != "dumb";
  if (!needs_no_handler(args) && pipe2(interrupt_pipe, O_CLOEXEC) == 0) {
    context.interrupt_fd = interrupt_pipe[0];
    struct sigaction action{};
    action.sa_handler = on_interrupt;
    sigaction(SIGINT, &action, nullptr);
  }
  return ginnel::cli::run(context, args);
}
