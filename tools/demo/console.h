// Runs the demo's commands and prints the transcript. Command output is shown verbatim.
#pragma once
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "tools/demo/process.h"

namespace ginnel::demo {

// The node's state directory is `name`, relative to the demo's directory.
struct DemoNode {
  std::string name;
  std::string netns;  // inherited if empty
  std::string etc;    // optional directory of /etc overrides
};

using Args = std::vector<std::string>;

// The path of the ginnel program, which is built into the same directory as the demo.
std::string ginnel_path();

// Quotes `arg` for a shell if necessary.
std::string shell_quoted(std::string_view arg);

class Console {
 public:
  struct Terminal {
    std::ostream& out;
    bool color = false;
  };
  struct Context {
    std::string directory;  // working directory for all commands
    int interrupt_fd = -1;  // cancels the demo when readable
  };
  Console(Terminal terminal, Context context) : terminal_(terminal), context_(std::move(context)) {}

  void heading(std::string_view text);
  void print(std::string_view text);

  // Echoes and runs `ginnel --dir NAME ARGS`, streaming and returning its output. A timeout or
  // nonzero exit is reported and returned as an error.
  Result<std::string, Error> ginnel(const DemoNode& node, const Args& args);
  // Like ginnel(), for any program.
  Result<std::string, Error> run_program(const DemoNode& node, const Args& args);
  // Echoes and starts any program. The caller reads its output.
  Result<Process, Error> start_program(const DemoNode& node, const Args& args);
  // Runs `ginnel ARGS > FILE`.
  Result<void, Error> ginnel_to_file(const DemoNode& node, const Args& args,
                                     const std::string& file);
  // Feeds `input` to the command, displayed as `SOURCE | ginnel ARGS`.
  Result<std::string, Error> ginnel_with_input(const DemoNode& node, const Args& args,
                                               std::string_view source, const std::string& input);
  // Runs `ginnel ARGS &`, optionally redirected to `log`.
  Result<Process, Error> background(const DemoNode& node, const Args& args,
                                    const std::string& log = "");
  // Waits for a background command and streams its output, like ginnel().
  Result<std::string, Error> foreground(Process& process, std::string_view step);
  // Runs a command without printing anything or recording failures.
  Result<std::string, Error> capture(const DemoNode& node, const Args& args);

  // Prints and records a failed step.
  Error report_failure(std::string_view step, const Error& error);
  const std::vector<std::string>& failures() const { return failures_; }
  Deadline deadline_after(std::chrono::milliseconds timeout) const;

 private:
  Command command(const DemoNode& node, const Args& args) const;
  void show_command(const Args& args, std::string_view tail, std::string_view source = "");

  Terminal terminal_;
  Context context_;
  std::vector<std::string> failures_;
};

// Only ends a command that hangs. The slowest one sends the program, which has 290 MB if sanitized.
inline constexpr std::chrono::seconds kCommandTimeout{300};

}  // namespace ginnel::demo
