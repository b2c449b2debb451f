// The command is the first positional argument, plus the second for groups such as "config". The
// rest goes to a CLI11 parser built from the command's definition.
#include "cli/parse.h"

#include <algorithm>
#include <CLI/CLI.hpp>
#include <deque>

#include "config/suggest.h"

namespace ginnel::cli {
namespace {

Error usage_error(std::string text, std::string hint) {
  return {Errc::kUsage, std::move(text), std::move(hint)};
}

bool is_command_group(std::string_view arg) {
  return std::ranges::any_of(all_commands(), [&](const Command& command) {
    return command.name.size() > arg.size() && command.name.starts_with(arg) &&
           command.name[arg.size()] == ' ';
  });
}

// Returns the index of the next positional argument, or size() if there is none.
std::size_t next_positional(const std::vector<std::string>& args, std::size_t index) {
  while (index < args.size() && args[index].starts_with('-') && args[index].size() > 1) {
    if (args[index] == "--") return args.size();
    index += args[index] == "--dir" ? 2 : 1;
  }
  return std::min(index, args.size());
}

std::string did_you_mean(std::string_view arg, std::span<const std::string_view> known) {
  const std::string_view suggestion = config::closest_match(arg, known);
  return suggestion.empty() ? "" : ", did you mean \"" + std::string(suggestion) + "\"?";
}

Error unknown_command(const std::string& name) {
  std::vector<std::string_view> known;
  for (const Command& command : all_commands()) known.push_back(command.name);
  const std::size_t space = name.find(' ');
  return usage_error(name + ": unknown command" + did_you_mean(name, known),
                     space == name.npos ? "ginnel help" : "ginnel help " + name.substr(0, space));
}

struct CommandMatch {
  const Command* command = nullptr;
  std::vector<std::string> rest;  // arguments without the command
};

Result<CommandMatch, Error> match_command(const std::vector<std::string>& args) {
  CommandMatch out{nullptr, args};
  const std::size_t first = next_positional(args, 0);
  if (first == args.size()) return out;
  std::string name = args[first];
  std::size_t second = args.size();
  // `nodes` is both a command and a group.
  const std::size_t next = next_positional(args, first + 1);
  const bool has_second = next < args.size() && find_command(name + " " + args[next]);
  if (is_command_group(name) && (has_second || !find_command(name))) {
    second = next;
    if (second == args.size()) {
      const bool help = std::ranges::any_of(
          args, [](const std::string& w) { return w == "-h" || w == "--help"; });
      if (help) return CommandMatch{find_command("help"), {name}};
      return Fail(usage_error(name + ": missing subcommand", "ginnel help " + name));
    }
    name += " " + args[second];
  }
  out.command = find_command(name);
  if (out.command == nullptr) return Fail(unknown_command(name));
  if (second < args.size()) out.rest.erase(out.rest.begin() + static_cast<std::ptrdiff_t>(second));
  out.rest.erase(out.rest.begin() + static_cast<std::ptrdiff_t>(first));
  return out;
}

constexpr Flag kDirFlag{.name = "--dir", .value = "DIR"};

struct Slot {
  Flag flag;
  CLI::Option* option;
  std::vector<std::string> values{};
};

std::string option_names(const Flag& flag) {
  return (flag.letter == 0 ? "" : "-" + std::string(1, flag.letter) + ",") + std::string(flag.name);
}

Error unknown_flag(const Command& command, const std::string& arg) {
  std::vector<std::string_view> known = {"--dir", "--json", "--help"};
  for (const Flag& flag : command.flags()) known.push_back(flag.name);
  const std::string name = arg.substr(0, arg.find('='));
  return usage(command.name, "unknown flag " + name + did_you_mean(name, known));
}

class CommandParser {
 public:
  explicit CommandParser(const Command& command) : command_(command) {
    app_.allow_extras();
    app_.set_help_flag();
    app_.add_flag("-h,--help", help_)->disable_flag_override();
    app_.add_flag("--json", json_)->disable_flag_override();
    add(kDirFlag);
    for (const Flag& flag : command.flags()) add(flag);
  }

  Result<Parsed, Error> run(std::vector<std::string> args) {
    std::vector<std::string> tail = split_at_dashes(args);
    // CLI11 would take the value of "--name=" from the next argument.
    for (const Slot& slot : slots_) {
      if (std::ranges::count(args, std::string(slot.flag.name) + "=") > 0)
        return Fail(flag_value_error(slot.flag.name));
    }
    std::ranges::reverse(args);  // CLI11 expects reverse order
    try {
      app_.parse(args);
    } catch (const CLI::ArgumentMismatch& error) {
      return Fail(flag_value_error(error.what()));
    } catch (const CLI::ParseError& error) {
      return Fail(usage(command_.name, one_line(error.what())));
    }
    return collect(std::move(tail));
  }

 private:
  void add(const Flag& flag) {
    Slot& slot = slots_.emplace_back(Slot{flag, nullptr});
    if (flag.value.empty()) {
      slot.option = app_.add_flag(option_names(flag))->disable_flag_override();
      return;
    }
    slot.option = app_.add_option(option_names(flag), slot.values);
    slot.option->expected(1)->allow_extra_args(false);
    slot.option->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
  }

  // Rewrites CLI11's error for a missing or unexpected value ("--count: 1 required TEXT missing").
  Error flag_value_error(std::string_view message) const {
    message.remove_prefix(message.find_first_not_of('-'));
    const std::string name = "--" + std::string(message.substr(0, message.find_first_of(": ")));
    for (const Slot& slot : slots_) {
      if (slot.flag.name != name || slot.flag.value.empty()) continue;
      return usage(command_.name,
                   name + " requires a value: " + name + " " + std::string(slot.flag.value));
    }
    return usage(command_.name, name + " takes no value");
  }

  // Everything after "--" is positional.
  static std::vector<std::string> split_at_dashes(std::vector<std::string>& args) {
    const auto dashes = std::ranges::find(args, "--");
    if (dashes == args.end()) return {};
    std::vector<std::string> tail(dashes + 1, args.end());
    args.erase(dashes, args.end());
    return tail;
  }

  Result<Parsed, Error> collect(std::vector<std::string> tail) {
    Parsed out{&command_, help_, {}};
    out.arguments.command = command_.name;
    out.arguments.json = json_;
    for (const std::string& arg : app_.remaining()) {
      if (arg.starts_with('-') && arg.size() > 1) return Fail(unknown_flag(command_, arg));
      out.arguments.positional.push_back(arg);
    }
    out.arguments.positional_before_dashes = out.arguments.positional.size();
    std::ranges::move(tail, std::back_inserter(out.arguments.positional));
    for (const Slot& slot : slots_) {
      if (slot.option->count() == 0) continue;
      if (slot.values.size() > 1 && !slot.flag.repeatable) {
        return Fail(
            usage(command_.name, std::string(slot.flag.name) + " was specified more than once"));
      }
      // An empty value is usually an unset shell variable, and must not select the default.
      if (std::ranges::count(slot.option->results(), std::string()) > 0 && !slot.flag.value.empty())
        return Fail(flag_value_error(slot.flag.name));
      if (slot.flag.name == kDirFlag.name) {
        out.arguments.dir = slot.option->results().front();
      } else {
        out.arguments.flags[std::string(slot.flag.name)] = slot.values;
      }
    }
    if (!help_) {
      if (auto counted = check_count(out.arguments); !counted) return Fail(counted.error());
    }
    return out;
  }

  Result<void, Error> check_count(const Arguments& arguments) const {
    const std::string expected =
        command_.synopsis.empty() ? "no arguments" : std::string(command_.synopsis);
    const std::size_t omitted = arguments.has(command_.argument_flag) ? 1 : 0;
    const bool is_standalone =
        std::ranges::any_of(command_.standalone, std::bind_front(&Arguments::has, &arguments));
    if (!is_standalone && arguments.positional.size() + omitted < command_.args_min())
      return Fail(usage(command_.name, "missing arguments; expected " + expected));
    const std::size_t args_max = command_.args_max() - omitted;
    if (arguments.positional.size() <= args_max) return {};
    return Fail(usage(command_.name, "unexpected argument \"" + arguments.positional[args_max] +
                                         "\"; expected " + expected));
  }

  static std::string one_line(std::string text) {
    std::ranges::replace(text, '\n', ' ');
    return text;
  }

  const Command& command_;
  CLI::App app_;
  bool help_ = false;
  bool json_ = false;
  std::deque<Slot> slots_;  // CLI11 keeps references to its elements
};

}  // namespace

Result<Parsed, Error> parse(const std::vector<std::string>& args) {
  auto found = match_command(args);
  if (!found) return Fail(found.error());
  if (found->command != nullptr) return CommandParser(*found->command).run(std::move(found->rest));
  Parsed out;
  for (const std::string& arg : args) {
    if (arg == "-h" || arg == "--help") {
      out.help = true;
    } else if (arg == "--dir" && &arg == &args.back()) {
      return Fail(usage_error("--dir requires a directory", "ginnel help directories"));
    } else if (arg == "--version") {
      out.command = find_command("version");
    } else if (arg == "--json") {
      out.arguments.json = true;
    } else if (arg.starts_with("-") && arg != "--dir" && !arg.starts_with("--dir=")) {
      return Fail(usage_error("unknown flag " + arg, "ginnel help"));
    }
  }
  return out;
}

bool wants_json(const std::vector<std::string>& args) {
  const auto end = std::ranges::find(args, "--");
  return std::find(args.begin(), end, "--json") != end;
}

}  // namespace ginnel::cli
