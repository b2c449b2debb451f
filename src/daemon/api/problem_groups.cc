#include "daemon/api/problem_groups.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/problems.h"
#include "local_api/status/subjects.h"

namespace ginnel::daemon {
namespace {

// Per group. The rows have the rest.
constexpr std::size_t kGroupNodesMax = 5;
constexpr std::size_t kGroupReportsMax = 6;
// Each node words a problem from its own point of view, so a group needs few texts for each code.
// With only one, a member could replace the text of another.
constexpr std::size_t kReportsPerCodeMax = 2;
// Listings are cut off, and a peer can invent several errors. It can therefore fill only this many
// of a group's reports, and its further groups go last. Hubs are trusted.
constexpr std::size_t kPeerQuota = 2;

struct NodeProblem {
  const doc::NodeRow* row;
  const doc::ReportedProblem* problem;

  bool is_from_hub() const { return row->role == "hub"; }
  bool is_error() const { return problem->severity == Severity::kError; }
  bool is_about_reporter() const {
    return problem->subject == node_subject(row->name, is_from_hub());
  }
};

struct ProblemCause {
  doc::ProblemGroup group;
  std::set<const doc::NodeRow*> reporters;
  std::set<ProblemCode> confirmed_codes;  // those that a hub has reported

  void add(const NodeProblem& each) {
    if (needs_report(each)) {
      const doc::ReportedProblem& problem = *each.problem;
      group.reports.push_back({each.row->name, problem.code, problem.severity, problem.text});
    }
    if (each.is_from_hub()) confirmed_codes.insert(each.problem->code);
    if (reporters.insert(each.row).second && ++group.count <= kGroupNodesMax)
      group.nodes.push_back(each.row->name);
  }

  bool needs_report(const NodeProblem& each) const {
    std::size_t of_code = 0, of_node = 0;
    for (const auto& [node, code, severity, text] : group.reports) {
      if (code == each.problem->code && severity == each.problem->severity) {
        if (text == each.problem->text) return false;
        if (!each.is_from_hub() && (confirmed_codes.contains(code) || node == each.row->name))
          return false;
        ++of_code;
      }
      if (node == each.row->name) ++of_node;
    }
    if (!each.is_from_hub() && of_node >= kPeerQuota) return false;
    return of_code < kReportsPerCodeMax && group.reports.size() < kGroupReportsMax;
  }
};

bool is_error_report(const doc::ProblemGroup::Report& report) {
  return report.severity == Severity::kError;
}

std::vector<ProblemCause> find_causes(const std::vector<const doc::NodeRow*>& rows) {
  std::vector<NodeProblem> all;
  for (const doc::NodeRow* row : rows) {
    if (!row->health) continue;
    for (const doc::ReportedProblem& problem : *row->health) all.push_back({row, &problem});
  }
  std::ranges::stable_sort(all, std::greater(), [](const NodeProblem& each) {
    return std::pair(each.is_from_hub(), each.is_error());
  });
  // If other nodes blame a hub, the hub's own report belongs with theirs.
  std::set<std::string> shared_subjects;
  for (const NodeProblem& each : all) {
    if (!each.is_about_reporter()) shared_subjects.insert(each.problem->subject);
  }

  std::map<std::pair<std::string, std::string>, ProblemCause> causes;  // by subject, or by text
  for (const NodeProblem& each : all) {
    const auto& [code, severity, text, subject] = *each.problem;
    const bool is_shared = shared_subjects.contains(subject);
    const std::string own = std::string(severity_name(severity)) + " " + code.name() + " " + text;
    ProblemCause& cause = is_shared ? causes[{subject, ""}] : causes[{"", own}];
    if (is_shared) cause.group.subject = subject;
    cause.add(each);
  }
  std::vector<ProblemCause> out;
  for (auto& [key, cause] : causes) {
    std::ranges::stable_sort(cause.group.reports, std::greater(), is_error_report);
    out.push_back(std::move(cause));
  }
  return out;
}

}  // namespace

std::vector<doc::ProblemGroup> group_problems(const std::vector<const doc::NodeRow*>& rows) {
  std::vector<ProblemCause> causes = find_causes(rows);
  std::ranges::stable_sort(causes, std::greater(), [](const ProblemCause& cause) {
    return std::pair(is_error_report(cause.group.reports.front()), cause.group.count);
  });
  std::vector<doc::ProblemGroup> out, over_quota;
  std::map<const doc::NodeRow*, std::size_t> listed;
  for (ProblemCause& cause : causes) {
    bool is_within_quota = false;
    for (const doc::NodeRow* row : cause.reporters) {
      if (++listed[row] <= kPeerQuota || row->role == "hub") is_within_quota = true;
    }
    (is_within_quota ? out : over_quota).push_back(std::move(cause.group));
  }
  std::ranges::move(over_quota, std::back_inserter(out));
  return out;
}

}  // namespace ginnel::daemon
