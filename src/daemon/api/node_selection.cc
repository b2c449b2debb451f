#include "daemon/api/node_selection.h"

#include <fnmatch.h>

#include "daemon/api/problem_groups.h"
#include "local_api/http/page.h"

namespace ginnel::daemon {
namespace {

// Further groups are only counted. A search narrows them down.
constexpr std::size_t kProblemGroupsMax = 50;

bool is_unhealthy(const doc::NodeRow& row) { return row.health && !row.health->empty(); }

std::string node_search_text(const doc::NodeRow& row) {
  std::string out = row.name + " " + row.id + " " + row.address + " " + row.state + " " + row.role +
                    " " + row.version + " " + row.tenure.owner;
  for (const auto& [key, value] : row.tags) out += " " + key + "=" + value;
  if (!is_unhealthy(row)) return out;
  for (const doc::ReportedProblem& problem : *row.health)
    out += " " + problem.code.name() + " " + problem.subject;
  return out + " unhealthy";
}

class NodeFilter {
 public:
  explicit NodeFilter(std::string_view target)
      : names_(local_api::query_values(target, "name")),
        states_(local_api::query_values(target, "state")),
        owners_(local_api::query_values(target, "owner")),
        tags_(local_api::query_values(target, "tag")),
        hidden_(local_api::query_values(target, "hide")) {}

  bool matches(const doc::NodeRow& row) const {
    if (!names_.empty() && ::fnmatch(names_.back().c_str(), row.name.c_str(), 0) != 0) return false;
    if (!states_.empty() && std::ranges::count(states_, row.state) == 0) return false;
    const std::string owner = row.tenure.owner.empty() ? "none" : row.tenure.owner;
    if (!owners_.empty() && owners_.back() != owner) return false;
    return std::ranges::all_of(tags_, [&](const std::string& wanted) {
      return std::ranges::any_of(
          row.tags, [&](const auto& tag) { return tag.first + "=" + tag.second == wanted; });
    });
  }
  bool hides(const doc::NodeRow& row) const {
    if (row.ephemeral && row.stopped && std::ranges::count(hidden_, "stopped") > 0) return true;
    return std::ranges::count(hidden_, row.state) > 0;
  }

 private:
  std::vector<std::string> names_, states_, owners_, tags_, hidden_;
};

}  // namespace

Result<doc::Nodes, Error> select_nodes(std::vector<doc::NodeRow> rows, std::string_view target) {
  const auto page = local_api::Page::parse(target);
  if (!page) return Fail(page.error());
  const NodeFilter filter(target);
  std::erase_if(rows, [&](const doc::NodeRow& row) { return !filter.matches(row); });
  doc::Nodes out;
  out.hidden = std::erase_if(rows, [&](const doc::NodeRow& row) { return filter.hides(row); });
  std::ranges::stable_sort(rows, {},
                           [](const doc::NodeRow& row) { return std::tie(row.name, row.since); });
  const std::vector<doc::NodeRow> other_pages = page->select(rows, node_search_text);
  std::vector<const doc::NodeRow*> matches;
  for (const doc::NodeRow& row : rows) matches.push_back(&row);
  for (const doc::NodeRow& row : other_pages) {
    matches.push_back(&row);
    doc::Omitted& omitted = doc::Omitted::add(out.omitted, row.state);
    if (is_unhealthy(row)) ++omitted.unhealthy;
  }
  out.problems = group_problems(matches);
  if (out.problems.size() > kProblemGroupsMax) {
    out.omitted_problems = out.problems.size() - kProblemGroupsMax;
    out.problems.resize(kProblemGroupsMax);
  }
  out.nodes = std::move(rows);
  return out;
}

}  // namespace ginnel::daemon
