#include "daemon/api/problem_groups.h"

#include <gtest/gtest.h>

#include "base/problem_ids.h"
#include "base/rng.h"
#include "daemon/api/node_selection.h"

namespace ginnel::daemon {
namespace {

constexpr const char* kOfficeSubject = "router gw (10.1.0.0/24)";

doc::NodeRow reporter(const std::string& name, std::vector<doc::ReportedProblem> problems,
                      const char* role = "peer") {
  return {.name = name, .role = role, .health = std::move(problems)};
}

std::vector<doc::ProblemGroup> groups_of(const std::vector<doc::NodeRow>& rows) {
  return select_nodes(rows, "/v1/nodes?limit=1").value().problems;
}

TEST(ProblemGroups, AnOutageIsListedOnceForAllPagesAndInTheWordsOfAHub) {
  std::vector<doc::NodeRow> rows;
  for (int i = 0; i < 100; ++i) {
    const std::string name = "a" + std::to_string(i);
    rows.push_back(reporter(
        name, {{HealthCode::kNoRouter, Severity::kError, "as seen by " + name, kOfficeSubject},
               {HealthCode::kNames, Severity::kWarning, "no resolver", kOfficeSubject}}));
  }
  rows.push_back(
      reporter("z", {{HealthCode::kNoRouter, Severity::kError, "offline", kOfficeSubject}}, "hub"));
  const auto groups = groups_of(rows);
  ASSERT_EQ(groups.size(), 1u);
  EXPECT_EQ(groups[0].subject, kOfficeSubject);
  EXPECT_EQ(groups[0].count, rows.size());
  ASSERT_EQ(groups[0].reports.size(), 2u);
  EXPECT_EQ(groups[0].reports[0].text, "offline");
  EXPECT_EQ(groups[0].reports[1].code, HealthCode::kNames);
}

TEST(ProblemGroups, EqualProblemsOfSeveralNodesAreListedOnce) {
  const auto groups =
      groups_of({reporter("a", {{Errc::kNoTun, Severity::kWarning, "no TUN", "node a"}}),
                 reporter("b", {{Errc::kNoTun, Severity::kWarning, "no TUN", "node b"}}),
                 reporter("c", {{HealthCode::kDisk, Severity::kError, "full", "node c"}})});
  ASSERT_EQ(groups.size(), 2u);
  EXPECT_EQ(groups[0].nodes, std::vector<std::string>{"c"});
  EXPECT_EQ(groups[1].nodes, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(groups[1].subject, "");
}

TEST(ProblemGroups, AMemberCanNeitherHideNorForgeTheReportOfAnother) {
  Rng rng = Rng::from_seed(1);
  const auto pick = [&](std::vector<std::string> options) {
    return options[rng.index(options.size())];
  };
  const auto pick_severity = [&] {
    return rng.index(2) == 0 ? Severity::kError : Severity::kWarning;
  };
  for (int round = 0; round < 2000; ++round) {
    const doc::ReportedProblem real{ProblemCode("E_REAL"), pick_severity(), "real",
                                    pick({kOfficeSubject, "node victim"})};
    std::vector<doc::ReportedProblem> invented;
    for (int i = 0; i < 8; ++i) {
      const std::string unique = std::to_string(i);
      invented.push_back({ProblemCode(pick({"E_REAL", "E_" + unique})), pick_severity(),
                          "invented " + pick({"", unique}),
                          pick({real.subject, "node mallory", unique})});
    }
    const auto groups = groups_of({reporter("mallory", invented), reporter("victim", {real})});
    std::optional<std::size_t> position;
    for (std::size_t i = 0; i < groups.size(); ++i) {
      for (const doc::ProblemGroup::Report& report : groups[i].reports) {
        ASSERT_EQ(report.node == "victim", report.text == "real") << round;
        if (report.node == "victim" && report.severity == real.severity) position = i;
      }
    }
    ASSERT_LE(position.value_or(groups.size() + 3), 2u) << round;
  }
}

}  // namespace
}  // namespace ginnel::daemon
