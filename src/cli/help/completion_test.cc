#include "cli/help/completion.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "cli/command.h"

namespace ginnel::cli {
namespace {

using testing::HasSubstr;

// Returns the script's output, or nullopt if the shell is not installed.
std::optional<std::string> run_in(const std::string& shell, const std::string& script) {
  const std::string program = shell.substr(0, shell.find(' '));
  if (std::system(("command -v " + program + " >/dev/null").c_str()) != 0) return std::nullopt;
  const auto path =
      std::filesystem::temp_directory_path() / ("ginnel-completion-" + std::to_string(getpid()));
  std::ofstream(path) << script;
  FILE* pipe = popen((shell + " " + path.string() + " 2>&1").c_str(), "r");
  std::string out;
  char buffer[512];
  while (pipe && fgets(buffer, sizeof buffer, pipe)) out += buffer;
  if (pipe) out += "exit " + std::to_string(pclose(pipe));
  std::filesystem::remove(path);
  return out;
}

// Completes the last word of `line`.
std::optional<std::string> bash_completions(const std::string& line) {
  return run_in("bash", *completion_script("bash") + "COMP_WORDS=(" + line +
                            ")\nCOMP_CWORD=$((${#COMP_WORDS[@]} - 1))\n_ginnel\n"
                            "echo \"${COMPREPLY[*]}\"\n");
}

TEST(Completion, BashCompletesCommands) {
  const auto out = bash_completions("ginnel sta");
  if (!out) GTEST_SKIP() << "no bash";
  EXPECT_EQ(*out, "status\nexit 0");
}
TEST(Completion, BashCompletesSubcommands) {
  const auto out = bash_completions("ginnel config ch");
  if (!out) GTEST_SKIP() << "no bash";
  EXPECT_EQ(*out, "check\nexit 0");
}
TEST(Completion, BashCompletesFlagsAfterArguments) {
  const auto out = bash_completions("ginnel --dir somewhere ping bob --unt");
  if (!out) GTEST_SKIP() << "no bash";
  EXPECT_EQ(*out, "--until-direct\nexit 0");
}
TEST(Completion, CoversAllCommandsAndFlags) {
  for (const char* shell : {"bash", "zsh", "fish"}) {
    const auto script = completion_script(shell);
    ASSERT_TRUE(script);
    for (const Command& command : all_commands()) {
      EXPECT_THAT(*script, HasSubstr(std::string(command.name.substr(command.name.rfind(' ') + 1))))
          << shell;
      for (const FlagGroup& group : command.groups) {
        for (const Flag& flag : group.flags) {
          EXPECT_THAT(*script, HasSubstr(std::string(flag.name.substr(2)))) << shell;
        }
      }
    }
  }
}
TEST(Completion, ScriptsAreSyntacticallyValid) {
  for (const char* shell : {"bash", "zsh", "fish"}) {
    const auto read = run_in(shell + std::string(" -n"), *completion_script(shell));
    if (!read) continue;  // shell not installed
    EXPECT_EQ(*read, "exit 0") << shell;
  }
}
TEST(Completion, RejectsUnknownShell) { EXPECT_FALSE(completion_script("tcsh")); }

}  // namespace
}  // namespace ginnel::cli
