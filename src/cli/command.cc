#include "cli/command.h"

#include <algorithm>
#include <iterator>
#include <sstream>

namespace ginnel::cli {
namespace {

std::vector<Command> concatenate(std::initializer_list<std::vector<Command>> lists) {
  std::vector<Command> out;
  for (const auto& list : lists) out.insert(out.end(), list.begin(), list.end());
  return out;
}

std::vector<std::string> argument_names(std::string_view synopsis) {
  std::istringstream words{std::string(synopsis)};
  std::vector<std::string> out(std::istream_iterator<std::string>(words), {});
  std::erase(out, "--");
  return out;
}

}  // namespace

std::size_t Command::args_min() const {
  const auto is_required = [](const std::string& word) { return !word.starts_with('['); };
  return static_cast<std::size_t>(std::ranges::count_if(argument_names(synopsis), is_required));
}

std::size_t Command::args_max() const {
  const bool repeats = synopsis.find("…") != synopsis.npos;
  return args_limit.value_or(repeats ? SIZE_MAX : argument_names(synopsis).size());
}

std::vector<Flag> Command::flags() const {
  std::vector<Flag> out;
  for (const FlagGroup& group : groups) std::ranges::copy(group.flags, std::back_inserter(out));
  return out;
}

std::string Arguments::get(std::string_view flag, const std::string& fallback) const {
  const auto found = flags.find(flag);
  return found == flags.end() || found->second.empty() ? fallback : found->second.back();
}

std::vector<std::string> Arguments::all(std::string_view flag) const {
  const auto found = flags.find(flag);
  return found == flags.end() ? std::vector<std::string>{} : found->second;
}

std::span<const CommandGroup> command_groups() {
  static const std::vector<CommandGroup> kGroups = {
      {"Setup", concatenate({setup_commands(), hub_moved_commands(), shutdown_commands(),
                             level_commands()})},
      {"Status", status_commands()},
      {"Election", concatenate({master_commands(), lock_commands()})},
      {"Connectivity", concatenate({connectivity_commands(), policy_commands()})},
      {"Diagnostics", concatenate({diagnostic_commands(), bugreport_commands()})},
      {"Messaging", concatenate({messaging_commands(), pubsub_commands(), request_commands(),
                                 forward_commands(), file_commands()})},
      {"Administration", concatenate({revoke_commands(), admin_key_commands(), nodes_commands(),
                                      backup_commands(), node_key_commands(), route_commands(),
                                      wg_commands(), config_commands(), help_commands()})},
      {"Stores", concatenate({kv_commands(), metadata_commands()})},
      {"Gossip", concatenate({gossip_commands(), cluster_commands(), cluster_key_commands()})}};
  return kGroups;
}

std::span<const Command> all_commands() {
  static const std::vector<Command> kCommands = [] {
    std::vector<Command> out;
    for (const CommandGroup& group : command_groups())
      std::ranges::copy(group.commands, std::back_inserter(out));
    return out;
  }();
  return kCommands;
}

const Command* find_command(std::string_view name) {
  const auto found = std::ranges::find(all_commands(), name, &Command::name);
  return found == all_commands().end() ? nullptr : &*found;
}

Error usage(std::string_view command, std::string text) {
  return {Errc::kUsage, std::string(command) + ": " + std::move(text),
          "ginnel " + std::string(command) + " --help"};
}

Result<void, Error> check_combination(const Command& command, const Arguments& arguments) {
  const auto has = [&](std::string_view flag) {
    return flag == "--json" ? arguments.json : arguments.has(flag);
  };
  const auto conflict = [&](std::string_view a, std::string_view b) {
    return Fail(usage(command.name, std::string(a) + " cannot be combined with " + std::string(b)));
  };
  for (const auto& [a, b] : command.conflicts) {
    if (has(a) && has(b)) return conflict(a, b);
  }
  for (const std::string_view flag : command.standalone) {
    if (!has(flag)) continue;
    if (!arguments.positional.empty()) return conflict(flag, arguments.positional.front());
    for (const auto& other : arguments.flags) {
      // Any action may need a confirmation.
      if (other.first != flag && other.first != "--yes") return conflict(flag, other.first);
    }
  }
  // Without the separator, CMD would lose the flags that ginnel also has, such as --json.
  if (command.synopsis.ends_with("-- CMD…") && arguments.positional_before_dashes > 1)
    return Fail(usage(command.name, "expected " + std::string(command.synopsis)));
  return {};
}

std::string chosen_directory(const Context& context, const Arguments& arguments) {
  return arguments.dir.empty() ? context.variable("GINNEL_DIR") : arguments.dir;
}

store::StatePaths state_paths(const Context& context, const Arguments& arguments) {
  return store::resolve_state_paths(
      {chosen_directory(context, arguments), context.root, context.get_environment});
}

std::filesystem::path control_socket_path(const Context& context, const Arguments& arguments) {
  return store::daemon_socket(
      {chosen_directory(context, arguments), context.root, context.get_environment});
}

}  // namespace ginnel::cli
