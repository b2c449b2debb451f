// nodes, nodes readmit.
#include <fnmatch.h>

#include <algorithm>

#include "cli/admin_call.h"
#include "cli/render.h"
#include "cli/tag_args.h"

namespace ginnel::cli {
namespace {

constexpr std::string_view kNodeStates[] = {"online",      "offline", "expired", "ended",
                                            "unconfirmed", "revoked", "left"};

struct NodeFilter {
  std::string name;                 // a shell pattern; empty matches all
  std::vector<std::string> states;  // any of them
  swim::serf::Tags tags;            // all of them
  std::string owner;                // empty matches all

  bool matches(const Json& node) const {
    const auto has_tag = [&](const auto& tag) {
      return child(child(node, "tags"), tag.first) == Json(tag.second);
    };
    return (name.empty() || ::fnmatch(name.c_str(), string_at(node, "name").c_str(), 0) == 0) &&
           (states.empty() || std::ranges::count(states, string_at(node, "state")) > 0) &&
           (owner.empty() || string_at(node, "owner", "none") == owner) &&
           std::ranges::all_of(tags, has_tag);
  }
};

Result<NodeFilter, Error> parse_node_filter(const Arguments& arguments) {
  auto tags = parse_tag_args(arguments.all("--tag"), "nodes");
  if (!tags) return Fail(tags.error());
  for (const std::string& state : arguments.all("--state")) {
    if (std::ranges::count(kNodeStates, state) == 0)
      return Fail(usage("nodes", "--state " + state + ": unknown state"));
  }
  return NodeFilter{arguments.get("--name"), arguments.all("--state"), *std::move(tags),
                    arguments.get("--owner")};
}

Outcome run_nodes(Context& context, const Arguments& arguments) {
  const auto filter = parse_node_filter(arguments);
  if (!filter) return Fail(filter.error());
  const auto response = call_daemon(context, arguments, {"GET", "/v1/nodes"});
  if (!response) return Fail(response.error());
  const Json all = parse_document(*response);
  Json out = {{"v", 1}, {"nodes", Json::array()}};
  std::size_t hidden = 0;
  for (const Json& node : child(all, "nodes")) {
    if (!filter->matches(node)) continue;
    if (bool_at(node, "ephemeral") && bool_at(node, "stopped") && !arguments.has("--all")) {
      ++hidden;
    } else {
      out["nodes"].push_back(node);
    }
  }
  out["hidden"] = hidden;
  const std::string footer = std::to_string(hidden) + " stopped ephemeral " +
                             (hidden == 1 ? "node is" : "nodes are") + " listed only with --all\n";
  return print_response(context, arguments, out, [&](const Json& json) {
    return render_nodes(json, style_of(context)) + (hidden > 0 ? footer : "");
  });
}

Outcome run_nodes_readmit(Context& context, const Arguments& arguments) {
  return show_as_admin(context, arguments, "/v1/nodes/readmit", {{"peer", arguments.positional[0]}},
                       [&](const Json& json) { return render_nodes(json, style_of(context)); });
}

}  // namespace

std::vector<Command> nodes_commands() {
  return {
      {.name = "nodes",
       .summary = "List all nodes, including offline and revoked",
       .examples = {"ginnel nodes", "ginnel nodes --state offline --tag role=web",
                    "ginnel nodes --all"},
       .groups = {{.title = "Filters",
                   .flags = {{.name = "--name",
                              .value = "PATTERN",
                              .description = "only names that match, such as 'ci-*'"},
                             {.name = "--state",
                              .value = "STATE",
                              .description =
                                  "online, offline, expired, ended, unconfirmed, revoked or left",
                              .repeatable = true},
                             {.name = "--tag",
                              .value = "K=V",
                              .description = "only nodes with this ACL tag",
                              .repeatable = true},
                             {.name = "--owner",
                              .value = "NAME",
                              .description = "only nodes with this owner, or none"},
                             {.name = "--all",
                              .description = "include ephemeral nodes that have stopped"}}}},
       .exits = {1, 3, 4, 5},
       .run = run_nodes,
       .notes = "Works on hubs and on nodes with an admin key. To modify a node, see `ginnel nodes "
                "set`, `ginnel nodes readmit` and `ginnel revoke`."},
      {.name = "nodes readmit",
       .synopsis = "PEER",
       .summary = "Confirm an expired or unconfirmed node (admin)",
       .examples = {"ginnel nodes readmit laptop", "ginnel nodes readmit laptop --json"},
       .exits = {1, 3, 4, 5, 6},
       .args_min = 1,
       .args_max = 1,
       .run = run_nodes_readmit,
       .notes = "Works before and after the certificate expires. The node reconnects without a "
                "token, and keeps its Id, name, addresses and tags."},
  };
}

}  // namespace ginnel::cli
