#include "cli/help/help.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <sstream>

#include "base/problems.h"
#include "cli/parse.h"
#include "cli/render/table.h"
#include "config/schema.h"

namespace ginnel::cli {
namespace {

using testing::HasSubstr;
using testing::Not;

void expect_fits_80_columns(const std::string& text) {
  std::istringstream in(text);
  for (std::string line; std::getline(in, line);) {
    EXPECT_LE(display_width(line), 80u) << line;
    EXPECT_FALSE(line.ends_with(' ')) << line;
  }
}

TEST(Help, EveryCommandHasCompleteHelp) {
  for (const Command& command : all_commands()) {
    const std::string text = command_help(command);
    expect_fits_80_columns(text);
    EXPECT_TRUE(text.starts_with(std::string(command.summary) + "\n\n  $ ginnel ") ||
                text.find("\n\n  $ ") == command.summary.size())
        << command.name;
    EXPECT_GE(command.examples.size(), 1u) << command.name;
    EXPECT_LE(command.examples.size(), 3u) << command.name;
    EXPECT_THAT(text, HasSubstr("\nExit: 0 ok, "));
    EXPECT_THAT(text, HasSubstr("($GINNEL_DIR)"));
    EXPECT_THAT(command.summary, Not(testing::EndsWith(".")));
  }
}
// Splits into arguments, stopping at the first shell operator.
std::vector<std::string> split_example(std::string_view command) {
  std::istringstream in{std::string(command)};
  std::vector<std::string> out;
  for (std::string arg; in >> arg;) {
    const auto shell = arg.find_first_of("|&<>;)");
    if (shell > 0) out.push_back(arg.substr(0, shell));
    if (shell != std::string::npos) break;
  }
  return out;
}
// Users copy the examples, so the parser must accept each of them.
TEST(Help, ExamplesParse) {
  for (const Command& command : all_commands()) {
    for (const std::string_view example : command.examples) {
      constexpr std::string_view kProgram = "ginnel ";
      bool uses_command = false;
      for (auto at = example.find(kProgram); at != example.npos;
           at = example.find(kProgram, at + 1)) {
        const auto parsed = parse(split_example(example.substr(at + kProgram.size())));
        ASSERT_TRUE(parsed) << example << ": " << parsed.error().text;
        uses_command = uses_command || parsed->command == &command;
      }
      EXPECT_TRUE(uses_command) << example;
    }
  }
}
TEST(Help, ListsAllExitCodes) {
  for (const Command& command : all_commands()) {
    const std::string text = command_help(command);
    std::string line = text.substr(text.rfind("Exit:"));
    std::ranges::replace(line, '\n', ' ');
    for (const int exit : command.exits)
      EXPECT_THAT(line, HasSubstr(" " + std::to_string(exit) + " ")) << command.name;
  }
}
TEST(Help, PingHelpMatchesSnapshot) {
  EXPECT_EQ(command_help(*find_command("ping")),
            "Ping a peer and show the path used\n\n"
            "  $ ginnel ping bob\n"
            "  $ ginnel ping bob -c 3\n"
            "  $ ginnel ping bob --until-direct\n\n"
            "Usage: ginnel ping [FLAG…] PEER\n\n"
            "Ping:\n"
            "  -c, --count N              stop after N pings [4; unlimited on a terminal]\n"
            "  -i, --interval S           seconds between pings [1]\n"
            "      --size BYTES           padding per ping, up to 1440 [56]\n"
            "      --until-direct         stop at the first reply over a direct path\n\n"
            "Global flags:\n"
            "      --dir DIR              directory for the node's config, state and socket\n"
            "                             ($GINNEL_DIR)\n"
            "      --json                 output JSON\n"
            "  -h, --help                 show this help\n\n"
            "Exit: 0 ok, 1 failed, 2 usage, 3 daemon not running, 4 permission denied, 5 no\n"
            "such peer or key, 6 unreachable or timed out\n");
}
TEST(Help, OverviewFitsOneScreenAndNamesEveryTopLevelCommand) {
  expect_fits_80_columns(overview());
  EXPECT_LE(std::ranges::count(overview(), '\n'), 24);
  for (const Command& command : all_commands()) {
    const std::string name(command.name.substr(0, command.name.find(' ')));
    EXPECT_THAT(overview(), testing::ContainsRegex(" " + name + "[ \n]"));
  }
}
TEST(Help, FullListHasEveryCommand) {
  EXPECT_LT(all_commands().size(), 89u) << "extend a command instead of adding one";
  const std::string list = help_on("all").value();
  expect_fits_80_columns(list);
  for (const Command& command : all_commands())
    EXPECT_THAT(list, HasSubstr("\n  " + std::string(command.name) + " "));
}
TEST(Help, CoversAllErrorCodes) {
  for (int i = 0; i <= static_cast<int>(Errc::kInternal); ++i) {
    const std::string name(code_name(static_cast<Errc>(i)));
    const auto text = help_on(name);
    ASSERT_TRUE(text) << name;
    EXPECT_TRUE(text->starts_with(name + " (exit "));
    expect_fits_80_columns(*text);
  }
}
TEST(Help, CoversAllDoctorCodes) {
  for (const std::string_view code : problem_code_names()) {
    if (ProblemCode(code).errc()) continue;
    const auto text = help_on(code);
    ASSERT_TRUE(text) << code;
    EXPECT_TRUE(text->starts_with(std::string(code) + " (doctor): "));
    expect_fits_80_columns(*text);
  }
  EXPECT_EQ(nearest_topic("E_RPFILTER"), "E_RP_FILTER");
}
TEST(Help, CoversAllPathReasons) {
  for (const std::string_view code : reason_codes()) {
    const auto text = help_on(code);
    ASSERT_TRUE(text) << code;
    EXPECT_TRUE(text->starts_with(std::string(code) + " (path reason): "));
    expect_fits_80_columns(*text);
  }
  EXPECT_THAT(*help_on("R_PATH_DIED"), HasSubstr("retried every two seconds."));
  EXPECT_EQ(nearest_topic("R_PATH_DEAD"), "R_PATH_DIED");
}
TEST(Help, CoversAllTopics) {
  for (const std::string_view topic : topics()) {
    ASSERT_TRUE(help_on(topic)) << topic;
    expect_fits_80_columns(*help_on(topic));
  }
  EXPECT_THAT(*help_on("config"), HasSubstr("ginnel config check"));
  EXPECT_THAT(*help_on("config"), HasSubstr("  punch.probes_per_second\n"));
  EXPECT_THAT(*help_on("wg"), HasSubstr("ginnel wg export NAME"));
}
TEST(Help, CoversAllConfigKeys) {
  expect_fits_80_columns(*help_on("config"));
  for (const auto keys : {config::keys(), config::wireguard_peer_keys()}) {
    for (const config::Key& key : keys) {
      const auto text = help_on(key.path);
      ASSERT_TRUE(text) << key.path;
      const std::string heading = "  " + std::string(key.path) + "\n      ";
      EXPECT_TRUE(text->starts_with(heading)) << *text;
      EXPECT_FALSE(text->starts_with(heading + "Default:")) << key.path << " has no description";
      EXPECT_THAT(*help_on("config"), HasSubstr(heading));
    }
  }
  EXPECT_EQ(nearest_topic("node.nmae"), "node.name");
}
TEST(Help, SuggestsNearestTopic) {
  EXPECT_FALSE(help_on("E_HUB_UNREACHEABLE"));
  EXPECT_EQ(nearest_topic("E_HUB_UNREACHEABLE"), "E_HUB_UNREACHABLE");
}
TEST(Help, AllDocumentedFlagsParse) {
  for (const Command& command : all_commands()) {
    for (const FlagGroup& group : command.groups) {
      for (const Flag& flag : group.flags) {
        std::istringstream name{std::string(command.name)};
        std::vector<std::string> args;
        for (std::string arg; name >> arg;) args.push_back(arg);
        const std::size_t replaced = flag.name == command.argument_flag ? 1 : 0;
        for (std::size_t i = replaced; i < command.args_min(); ++i) args.push_back("word");
        args.emplace_back(flag.name);
        if (!flag.value.empty()) args.emplace_back("value");
        EXPECT_TRUE(parse(args).value().arguments.has(flag.name)) << command.name << flag.name;
      }
    }
  }
}

}  // namespace
}  // namespace ginnel::cli
