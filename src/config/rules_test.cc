#include "config/rules.h"

#include <gtest/gtest.h>

#include "config/policy_file.h"
#include "config/reload.h"
#include "config/show.h"

namespace ginnel::config {
namespace {

const std::string kOneRule =
    "[[allow]]\nfrom = [\"role=ops\"]\nto = [\"*\"]\nwhat = [\"tcp/22\"]\n";

// An empty rule set allows everything, so a typo must not produce one.
TEST(Rules, MalformedRulesAreErrors) {
  for (const char* text : {"[[alow]]", "[allow]", "allow = []", "[[allow]]", "[[allow"}) {
    EXPECT_FALSE(load_policy(text)) << text;
    EXPECT_FALSE(load(text).problems.empty()) << text;
  }
  EXPECT_FALSE(load("allow = [{from = ['group:a'], to = ['*'], what = ['*']}]").problems.empty());
}

TEST(Rules, ReportsProblemPositions) {
  const auto problems =
      load("[[allow]]\nfrom = []\nto = [\"*\"]\nwhat = [\"icmp\", \"ssh\"]").problems;
  ASSERT_EQ(problems.size(), 2u);
  EXPECT_EQ(problems[0].position.line, 2u);
  EXPECT_TRUE(format_problem("f", problems[1]).starts_with("f:4:17: \"ssh\" in what must be"));
}

TEST(Rules, ReloadWithoutRestart) {
  LoadedConfig running = load(kOneRule);
  EXPECT_TRUE(apply_reload(running, load(kOneRule)).changed.empty());
  const ReloadPlan plan = apply_reload(running, load(kOneRule + kOneRule));
  EXPECT_EQ(plan.changed, std::vector<std::string>{"allow"});
  EXPECT_TRUE(plan.restart.empty());
  EXPECT_EQ(running.config.allow.size(), 2u);
  EXPECT_EQ(load(show(running.settings, {})).config.allow, running.config.allow);
}

TEST(SharedStateRules, MustBeAddressedToEveryone) {
  for (const std::string what : {"metadata/db/*", "metadata/", "lock/backup"}) {
    const std::string head = "[[allow]]\nfrom = ['alice']\nwhat = ['" + what + "']\n";
    EXPECT_EQ(load_policy(head + "to = ['*']")->rules.at(0).what.at(0).text(), what);
    EXPECT_FALSE(load_policy(head + "to = ['bob']"));
    EXPECT_FALSE(load(head + "to = ['*']").problems.empty());
  }
}

}  // namespace
}  // namespace ginnel::config
