// Declarative command definitions, which drive parsing, help, suggestions and dispatch.
#pragma once
#include <ginnel/error.h>

#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/exit_code.h"
#include "cli/context.h"
#include "store/state_paths.h"

namespace ginnel::cli {

struct Flag {
  std::string_view name;           // "--listen"
  std::string_view value;          // "ADDR:PORT"; empty for a boolean flag
  std::string_view description;    // one line
  std::string_view default_value;  // for display only
  std::string_view env_var;        // equivalent environment variable
  bool repeatable = false;
  char letter = 0;  // short option, or 0
};

struct FlagGroup {
  std::string_view title;
  std::vector<Flag> flags;
};

// A parsed command line.
class Arguments {
 public:
  std::map<std::string, std::vector<std::string>, std::less<>> flags;  // by name, "--listen"
  std::vector<std::string> positional;
  std::size_t positional_before_dashes = 0;  // all of them if there is no "--"
  std::string command;                       // "config check"
  std::string dir;
  bool json = false;

  bool has(std::string_view flag) const { return flags.find(flag) != flags.end(); }
  // Returns the flag's last value, or else `fallback`.
  std::string get(std::string_view flag, const std::string& fallback = "") const;
  std::vector<std::string> all(std::string_view flag) const;
  // For a command with one optional argument.
  std::string first_or_empty() const { return positional.empty() ? "" : positional.front(); }
};

// An exit code, or an error for run() to print.
using Outcome = Result<int, Error>;

Outcome to_outcome(const auto& result) {
  if (!result) return Fail(result.error());
  return kExitOk;
}

struct Command {
  std::string_view name;      // "status", "config set"
  std::string_view synopsis;  // "PEER… DATA"
  std::string_view summary;   // one line, no trailing period
  std::vector<std::string_view> examples;
  std::vector<FlagGroup> groups;
  std::vector<int> exits;                      // exit codes besides kExitOk and kExitUsage
  std::optional<std::size_t> args_limit = {};  // replaces the maximum that the synopsis implies
  Outcome (*run)(Context&, const Arguments&) = nullptr;
  std::string_view argument_flag = {};  // flag that replaces one argument
  // Shown if one-time output, such as a token, could not be written.
  std::string_view lost_output_hint = {};
  // Additional help text, in full sentences.
  std::string_view notes = {};
  // Pairs of mutually exclusive flags, which may include --json.
  std::vector<std::pair<std::string_view, std::string_view>> conflicts = {};
  // Flags that select another action, to which no argument and no other flag but --yes applies.
  std::vector<std::string_view> standalone = {};

  // The number of arguments follows from the synopsis: [A] is optional, and A… may be repeated.
  std::size_t args_min() const;
  std::size_t args_max() const;
  // Those of all groups.
  std::vector<Flag> flags() const;
};

// A section of `ginnel help`.
struct CommandGroup {
  std::string_view title;
  std::vector<Command> commands;
};

std::span<const CommandGroup> command_groups();
std::span<const Command> all_commands();
const Command* find_command(std::string_view name);

// Builds an E_USAGE error whose hint points to the command's help.
Error usage(std::string_view command, std::string text);

// Rejects a command line of which a part would have no effect. Errors: kUsage.
Result<void, Error> check_combination(const Command& command, const Arguments& arguments);

// The value of --dir or GINNEL_DIR, or an empty string.
std::string chosen_directory(const Context& context, const Arguments& arguments);
store::StatePaths state_paths(const Context& context, const Arguments& arguments);
// The user's own daemon, or the system daemon if the user has no node.
std::filesystem::path control_socket_path(const Context& context, const Arguments& arguments);

// The commands of each source file. See command_groups().
std::vector<Command> setup_commands();
std::vector<Command> hub_moved_commands();
std::vector<Command> shutdown_commands();
std::vector<Command> status_commands();
std::vector<Command> master_commands();
std::vector<Command> lock_commands();
std::vector<Command> connectivity_commands();
std::vector<Command> policy_commands();
std::vector<Command> diagnostic_commands();
std::vector<Command> bugreport_commands();
std::vector<Command> messaging_commands();
std::vector<Command> pubsub_commands();
std::vector<Command> request_commands();
std::vector<Command> forward_commands();
std::vector<Command> file_commands();
std::vector<Command> revoke_commands();
std::vector<Command> admin_key_commands();
std::vector<Command> level_commands();
std::vector<Command> nodes_commands();
std::vector<Command> backup_commands();
std::vector<Command> node_key_commands();
std::vector<Command> route_commands();
std::vector<Command> wg_commands();
std::vector<Command> config_commands();
std::vector<Command> help_commands();
std::vector<Command> kv_commands();
std::vector<Command> metadata_commands();
std::vector<Command> gossip_commands();
std::vector<Command> cluster_commands();
std::vector<Command> cluster_key_commands();
Command audit_command();      // in status_commands()
Command map_command();        // in status_commands()
Command top_command();        // in status_commands()
Command ip_command();         // in status_commands()
Command nodes_set_command();  // in nodes_commands()

}  // namespace ginnel::cli
