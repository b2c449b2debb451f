#include "cli/render/render_nodes.h"

#include "base/join_text.h"
#include "base/rfc3339.h"
#include "cli/paging.h"
#include "cli/render/table.h"

namespace ginnel::cli {
namespace {

std::string expiry_text(const doc::NodeRow& node) {
  constexpr std::size_t kDateLength = 10;  // "2026-12-20"
  if (node.state == "revoked" || !node.revoked.empty()) return "-";
  return node.ephemeral ? "ephemeral" : or_dash(node.until.substr(0, kDateLength));
}

std::string health_text(const doc::NodeRow& node) {
  if (!node.health) return "-";
  if (node.health->empty()) return "ok";
  return std::string(severity_name(node.health->front().severity));  // errors come first
}

std::string render_problem_group(const doc::ProblemGroup& group, const Style& style) {
  if (group.reports.empty()) return "";
  std::string nodes = join_text(group.nodes, ", ");
  if (group.count > group.nodes.size())
    nodes += " and " + std::to_string(group.count - group.nodes.size()) + " more";
  const doc::ProblemGroup::Report& worst = group.reports.front();
  const auto heading = [&](const std::string& text) {
    return render_health({{.severity = worst.severity, .text = text}}, style);
  };
  if (group.subject.empty())
    return heading(nodes + ": " + worst.text + " [" + worst.code.name() + "]");
  std::string out = heading(nodes + (group.count == 1 ? " reports" : " report") +
                            " a problem with " + group.subject);
  for (const auto& [node, code, severity, text] : group.reports)
    out += "    " + node + ": " + text + " [" + code.name() + "]\n";
  return out;
}

std::string render_problem_groups(const doc::Nodes& list, const Style& style) {
  std::string out;
  for (const doc::ProblemGroup& group : list.problems) out += render_problem_group(group, style);
  if (list.omitted_problems == 0) return out;
  return out + std::to_string(list.omitted_problems) + " more; narrow them down with --search\n";
}

void add_tenure_columns(Table& table, const auto& rows) {
  std::vector<std::string> owners;
  std::vector<std::string> ends;
  for (const auto& row : rows) {
    owners.push_back(row.tenure.owner);
    ends.push_back(row.tenure.end);
  }
  table.add_optional_column("OWNER", owners);
  table.add_optional_column("UNTIL", ends);
}

// The enrollment token's ID, as in `invite --list`, and its admin key, or a client's gateway.
std::string enrollment_text(const doc::NodeRow& node) {
  if (!node.creator.empty()) return node.enrolled_by + ", created by " + node.creator;
  if (node.token.empty()) return or_dash(node.enrolled_by);
  return "token " + node.token + (node.enrolled_by.empty() ? "" : " by " + node.enrolled_by);
}

std::string invited_role_text(const doc::Invite& invite) {
  if (invite.ephemeral) return invite.role + " (ephemeral)";
  return invite.role + (invite.replaces.empty() ? "" : " (replacement)");
}

}  // namespace

std::string render_tags(const std::map<std::string, std::string>& tags) {
  std::string out;
  for (const auto& [key, value] : tags) out += (out.empty() ? "" : ",") + key + "=" + value;
  return out;
}

std::string render_nodes(const doc::Nodes& list, const Style& style) {
  Table table({"NAME", "ID", "ADDRESS", "STATE", "LAST SEEN", "VERSION", "HEALTH", "EXPIRES",
               "ENROLLED VIA", "TAGS"});
  for (const doc::NodeRow& node : list.nodes) {
    table.add({or_dash(node.name), or_dash(node.id), or_dash(node.address),
               state_text(node.state, style), age_cell(parse_rfc3339(node.last_seen), style),
               or_dash(node.version), health_text(node), expiry_text(node), enrollment_text(node),
               or_dash(render_tags(node.tags))});
  }
  add_tenure_columns(table, list.nodes);
  return table.text() + page_footer(list.nodes.size(), list.omitted) +
         render_problem_groups(list, style);
}

std::string render_invites(const doc::Invites& list) {
  Table table({"ID", "STATE", "FOR", "NAME", "REDEEMED", "EXPIRES"});
  for (const doc::Invite& invite : list.invites) {
    std::string redeemed = std::to_string(invite.redeemed) + " of " + std::to_string(invite.uses);
    if (invite.redeemed > invite.uses) redeemed += " (overused)";
    table.add({invite.id, invite.state, invited_role_text(invite), or_dash(invite.name), redeemed,
               invite.expires});
  }
  add_tenure_columns(table, list.invites);
  return table.text();
}

}  // namespace ginnel::cli
