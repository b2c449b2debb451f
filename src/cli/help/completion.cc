#include "cli/help/completion.h"

#include <map>
#include <set>
#include <vector>

#include "base/join_text.h"
#include "cli/command.h"

namespace ginnel::cli {
namespace {

struct Candidate {
  std::string word;
  std::string description;
};

// Completions by prefix: "" maps to commands, "config" to its subcommands, "ping" to its flags.
using CandidateMap = std::map<std::string, std::vector<Candidate>>;

constexpr std::string_view kCommandGroupDescription = "command group";

void add_flags(const Command& command, std::vector<Candidate>& out) {
  for (const Flag& flag : command.flags())
    out.push_back({std::string(flag.name), std::string(flag.description)});
  out.push_back({"--dir", "node directory"});
  out.push_back({"--json", "output JSON"});
  out.push_back({"--help", "show help"});
}

CandidateMap all_candidates() {
  CandidateMap out;
  std::set<std::string> parents;
  for (const Command& command : all_commands()) {
    const std::string name(command.name);
    const std::size_t space = name.find(' ');
    if (space == std::string::npos) {
      out[""].push_back({name, std::string(command.summary)});
    } else {
      const std::string parent = name.substr(0, space);
      if (parents.insert(parent).second) {
        // `nodes` is both a command and a group.
        std::erase_if(out[""],
                      [&](const Candidate& candidate) { return candidate.word == parent; });
        out[""].push_back({parent, std::string(kCommandGroupDescription)});
      }
      out[parent].push_back({name.substr(space + 1), std::string(command.summary)});
    }
    add_flags(command, out[name]);
  }
  return out;
}

// Flags that consume the next argument, which must not be mistaken for a command.
std::set<std::string> flags_with_value() {
  std::set<std::string> out = {"--dir"};
  for (const Command& command : all_commands()) {
    for (const Flag& flag : command.flags()) {
      if (flag.value.empty()) continue;
      out.insert(std::string(flag.name));
      if (flag.letter != 0) out.insert("-" + std::string(1, flag.letter));
    }
  }
  return out;
}

std::string shell_quoted(std::string_view text) {
  std::string out = "'";
  for (const char c : text) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

std::string command_group_pattern(const CandidateMap& candidates) {
  std::set<std::string> parents;
  for (const Candidate& first : candidates.at("")) {
    if (first.description == kCommandGroupDescription) parents.insert(first.word);
  }
  return join_text(parents, "|");
}

// A loop, shared by bash and zsh, that finds the command before the cursor.
std::string command_finder(const CandidateMap& candidates, std::string_view words,
                           std::string_view cursor, std::string_view first) {
  const std::string at = "${" + std::string(words) + "[i]}";
  return "  local cmd='' i\n  for ((i = " + std::string(first) + "; i < " + std::string(cursor) +
         "; i++)); do\n    case \"" + at + "\" in\n      " + join_text(flags_with_value(), "|") +
         ") ((i++)) ;;\n      -*) ;;\n      *)\n        cmd=\"${cmd:+$cmd }" + at +
         "\"\n        case \"$cmd\" in " + command_group_pattern(candidates) +
         ") ;; *) break ;; esac ;;\n    esac\n  done\n";
}

std::string bash_script() {
  const CandidateMap candidates = all_candidates();
  std::string out =
      "# bash completion for ginnel: source <(ginnel completion bash)\n"
      "_ginnel() {\n"
      "  local word=\"${COMP_WORDS[COMP_CWORD]}\" words=''\n" +
      command_finder(candidates, "COMP_WORDS", "COMP_CWORD", "1") + "  case \"$cmd\" in\n";
  for (const auto& [command, next] : candidates) {
    out += "    " + shell_quoted(command) + ") words='";
    for (const Candidate& candidate : next) out += candidate.word + " ";
    out.back() = '\'';
    out += " ;;\n";
  }
  return out +
         "  esac\n"
         "  COMPREPLY=($(compgen -W \"$words\" -- \"$word\"))\n"
         "}\n"
         "complete -o default -F _ginnel ginnel\n";
}

std::string zsh_script() {
  const CandidateMap candidates = all_candidates();
  std::string out =
      "#compdef ginnel\n"
      "# zsh completion for ginnel: source <(ginnel completion zsh)\n"
      "_ginnel() {\n"
      "  local -a choices\n" +
      command_finder(candidates, "words", "CURRENT", "2") + "  case \"$cmd\" in\n";
  for (const auto& [command, next] : candidates) {
    out += "    " + shell_quoted(command) + ")\n      choices=(\n";
    for (const Candidate& candidate : next) {
      out += "        " + shell_quoted(candidate.word + ":" + candidate.description) + "\n";
    }
    out += "      ) ;;\n";
  }
  return out +
         "  esac\n"
         "  _describe ginnel choices || _files\n"
         "}\n"
         "compdef _ginnel ginnel\n";
}

std::string fish_flag(const std::string& condition, const Flag& flag) {
  std::string out = "complete -c ginnel -n " + shell_quoted(condition) + " -l " +
                    std::string(flag.name.substr(2));
  if (flag.letter != 0) out += " -s " + std::string(1, flag.letter);
  if (!flag.value.empty()) out += " -r";
  return out + " -d " + shell_quoted(flag.description) + "\n";
}

std::string fish_script() {
  std::string out =
      "# fish completion for ginnel: ginnel completion fish | source\n"
      "complete -c ginnel -n __fish_use_subcommand -f\n"
      "complete -c ginnel -l dir -r -d 'node directory'\n"
      "complete -c ginnel -l json -d 'output JSON'\n"
      "complete -c ginnel -l help -s h -d 'show help'\n";
  const CandidateMap candidates = all_candidates();
  for (const Candidate& first : candidates.at("")) {
    out += "complete -c ginnel -n __fish_use_subcommand -f -a " + first.word + " -d " +
           shell_quoted(first.description) + "\n";
  }
  for (const Command& command : all_commands()) {
    const std::string name(command.name);
    const std::size_t space = name.find(' ');
    std::string condition = "__fish_seen_subcommand_from " + name.substr(0, space);
    if (space != std::string::npos) {
      const std::string second = name.substr(space + 1);
      out += "complete -c ginnel -n " + shell_quoted(condition) + " -f -a " + second + " -d " +
             shell_quoted(command.summary) + "\n";
      condition += "; and __fish_seen_subcommand_from " + second;
    }
    for (const Flag& flag : command.flags()) out += fish_flag(condition, flag);
  }
  return out;
}

}  // namespace

std::optional<std::string> completion_script(std::string_view shell) {
  if (shell == "bash") return bash_script();
  if (shell == "zsh") return zsh_script();
  if (shell == "fish") return fish_script();
  return std::nullopt;
}

}  // namespace ginnel::cli
