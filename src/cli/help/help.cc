#include "cli/help/help.h"

#include <algorithm>
#include <array>

#include "base/join_text.h"
#include "base/problems.h"
#include "cli/render/table.h"
#include "config/schema.h"
#include "config/suggest.h"

namespace ginnel::cli {
namespace {

constexpr std::size_t kColumns = 80;
constexpr std::size_t kSummaryColumn = 18;

struct Exit {
  int code;
  std::string_view meaning;
};
constexpr std::array kExits = {
    Exit{kExitOk, "ok"},
    Exit{kExitFailed, "failed"},
    Exit{kExitUsage, "usage"},
    Exit{kExitNotRunning, "daemon not running"},
    Exit{kExitPermission, "permission denied"},
    Exit{kExitNotFound, "no such peer or key"},
    Exit{kExitUnreachable, "unreachable or timed out"},
    Exit{kExitConfig, "config invalid"},
    Exit{kExitDegraded, "degraded"},
    Exit{kExitNoQuorum, "no quorum or not Master"},
    Exit{kExitOutcomeUnknown, "outcome unknown"},
    Exit{kExitInterrupted, "interrupted"},
};

std::string exits_line(const Command& command) {
  std::string text = "Exit:";
  for (const auto& [code, meaning] : exit_codes(command)) {
    text += (code == kExitOk ? " " : ", ") + std::to_string(code) + " " + std::string(meaning);
  }
  return wrapped(text, "") + "\n";
}

// Pads to a display column, counting multibyte characters once.
void pad(std::string& line, std::size_t column) {
  const std::size_t width = display_width(line);
  if (width < column) line.append(column - width, ' ');
}

std::string flag_text(const Flag& flag) {
  std::string left = flag.letter == 0 ? "    " : "-" + std::string(1, flag.letter) + ", ";
  left += flag.name;
  if (!flag.value.empty()) left += " " + std::string(flag.value);
  std::string right(flag.description);
  if (!flag.default_value.empty()) right += " [" + std::string(flag.default_value) + "]";
  if (!flag.env_var.empty()) right += " ($" + std::string(flag.env_var) + ")";
  constexpr std::size_t kColumn = 29;
  left.insert(0, "  ");
  const std::string indent(kColumn, ' ');
  if (display_width(left) + 1 > kColumn) return left + "\n" + wrapped(right, indent) + "\n";
  pad(left, kColumn);
  return left + wrapped(right, indent).substr(kColumn) + "\n";
}

constexpr std::array kGlobalFlags = {
    Flag{.name = "--dir",
         .value = "DIR",
         .description = "directory for the node's config, state and socket",
         .env_var = "GINNEL_DIR"},
    Flag{.name = "--json", .description = "output JSON"},
    Flag{.name = "--help", .description = "show this help", .letter = 'h'},
};

constexpr std::array kEverydayCommands = {"init",   "invite", "join", "up",    "down",
                                          "status", "ping",   "why",  "doctor"};

std::string summary_line(const Command& command) {
  std::string line = "  " + std::string(command.name) + " ";
  pad(line, kSummaryColumn);
  return line + std::string(command.summary) + "\n";
}

// The first word of each command that is not yet in `listed`.
std::string other_command_names(const CommandGroup& group, std::vector<std::string_view>& listed) {
  std::string names;
  for (const Command& command : group.commands) {
    const std::string_view name = command.name.substr(0, command.name.find(' '));
    if (std::ranges::count(listed, name) > 0) continue;
    listed.push_back(name);
    names.append(names.empty() ? "" : " ").append(name);
  }
  return names;
}

std::string full_command_list() {
  std::string out;
  for (const CommandGroup& group : command_groups()) {
    out += std::string(group.title) + ":\n";
    for (const Command& command : group.commands) out += summary_line(command);
    out += "\n";
  }
  out += "Commands marked (admin) need an admin key on this node.\n";
  return out + wrapped("Help topics: " + join_text(topics(), ", "), "") + "\n";
}

std::string subcommand_help(std::string_view parent) {
  std::string out;
  for (const Command& command : all_commands()) {
    if (!command.name.starts_with(parent) || command.name.substr(parent.size()).substr(0, 1) != " ")
      continue;
    std::string line =
        "  ginnel " + std::string(command.name) + " " + std::string(command.synopsis);
    constexpr std::size_t kColumn = 32;
    const std::size_t column = std::max(display_width(line) + 2, kColumn);
    pad(line, column);
    out += line + wrapped(command.summary, std::string(column, ' ')).substr(column) + "\n";
  }
  return out;
}

}  // namespace

std::string wrapped(std::string_view text, std::string_view indent) {
  std::string out;
  while (!text.empty()) {
    const std::size_t width = kColumns - indent.size();
    std::size_t size = text.size();
    if (size > width) {
      size = text.rfind(' ', width);
      if (size == std::string_view::npos) size = std::min(text.find(' '), text.size());
    }
    out += (out.empty() ? "" : "\n") + std::string(indent) + std::string(text.substr(0, size));
    text.remove_prefix(std::min(size + 1, text.size()));
  }
  return out;
}

std::span<const Flag> common_flags() { return kGlobalFlags; }

std::vector<std::pair<int, std::string_view>> exit_codes(const Command& command) {
  std::vector<std::pair<int, std::string_view>> out;
  for (const auto& [code, meaning] : kExits) {
    if (code == kExitOk || code == kExitUsage || std::ranges::count(command.exits, code) > 0)
      out.emplace_back(code, meaning);
  }
  return out;
}

std::string command_help(const Command& command) {
  std::string out = wrapped(std::string(command.summary), "") + "\n\n";
  for (const std::string_view example : command.examples)
    out += "  $ " + std::string(example) + "\n";
  if (!command.notes.empty()) out += "\n" + wrapped(command.notes, "") + "\n";
  out += "\nUsage: ginnel " + std::string(command.name);
  if (!command.groups.empty()) out += " [FLAG…]";
  if (!command.synopsis.empty()) out += " " + std::string(command.synopsis);
  out += "\n";
  for (const FlagGroup& group : command.groups) {
    out += "\n" + std::string(group.title) + ":\n";
    for (const Flag& flag : group.flags) out += flag_text(flag);
  }
  out += "\nGlobal flags:\n";
  for (const Flag& flag : kGlobalFlags) out += flag_text(flag);
  return out + "\n" + exits_line(command);
}

std::string overview() {
  std::string out = "Usage: ginnel COMMAND [FLAG…] [ARG…]\n\nCommon commands:\n";
  for (const char* name : kEverydayCommands) out += summary_line(*find_command(name));
  out += "More commands:\n";
  std::vector<std::string_view> listed(kEverydayCommands.begin(), kEverydayCommands.end());
  listed.emplace_back("help");  // named in the last line of the overview
  for (const CommandGroup& group : command_groups()) {
    std::string line = "  " + std::string(group.title);
    pad(line, kSummaryColumn);
    out += line + other_command_names(group, listed) + "\n";
  }
  return out + "\nSee `ginnel help COMMAND`, `ginnel help E_CODE` or `ginnel help all`.\n";
}

std::optional<std::string> help_on(std::string_view topic) {
  if (topic == "all") return full_command_list();
  if (const Command* command = find_command(topic)) return command_help(*command);
  if (std::string text = topic_help(topic); !text.empty()) {
    const std::string subcommands = subcommand_help(topic);
    return subcommands.empty() ? text : subcommands + "\n" + text;
  }
  if (std::string text = subcommand_help(topic); !text.empty()) return text;
  if (std::string text = error_help(topic); !text.empty()) return text;
  if (std::string text = key_help(topic); !text.empty()) return text;
  return std::nullopt;
}

std::vector<std::string_view> documented_codes() {
  std::vector<std::string_view> codes = problem_code_names();
  for (const std::string_view code : reason_codes()) codes.push_back(code);
  return codes;
}

std::string nearest_topic(std::string_view topic) {
  std::vector<std::string_view> known(topics().begin(), topics().end());
  for (const Command& command : all_commands()) known.push_back(command.name);
  for (const std::string_view code : documented_codes()) known.push_back(code);
  known.insert(known.end(), config::key_paths().begin(), config::key_paths().end());
  return std::string(config::closest_match(topic, known));
}

}  // namespace ginnel::cli
