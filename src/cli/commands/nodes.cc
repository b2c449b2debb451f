// nodes, nodes readmit.
#include <fnmatch.h>

#include <algorithm>

#include "cli/admin_call.h"
#include "cli/render_nodes.h"
#include "cli/tag_args.h"

namespace ginnel::cli {
namespace {

constexpr std::string_view kNodeStates[] = {"online",   "offline",     "expired", "ended",
                                            "orphaned", "unconfirmed", "revoked", "left"};

struct NodeFilter {
  std::string name;                 // a shell pattern; empty matches all
  std::vector<std::string> states;  // any of them
  swim::serf::Tags tags;            // all of them
  std::string owner;                // empty matches all

  bool matches(const doc::NodeRow& node) const {
    if (!name.empty() && ::fnmatch(name.c_str(), node.name.c_str(), 0) != 0) return false;
    if (!states.empty() && std::ranges::count(states, node.state) == 0) return false;
    const std::string node_owner = node.tenure.owner.empty() ? "none" : node.tenure.owner;
    if (!owner.empty() && node_owner != owner) return false;
    return std::ranges::includes(node.tags, tags);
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
  auto list = fetch<doc::Nodes>(context, arguments, {"GET", "/v1/nodes"});
  if (!list) return Fail(list.error());
  std::erase_if(list->nodes, [&](const doc::NodeRow& node) { return !filter->matches(node); });
  const auto is_hidden = [](const doc::NodeRow& node) { return node.ephemeral && node.stopped; };
  const std::size_t hidden = arguments.has("--all") ? 0 : std::erase_if(list->nodes, is_hidden);
  list->hidden = hidden;
  const std::string footer = std::to_string(hidden) + " stopped ephemeral " +
                             (hidden == 1 ? "node is" : "nodes are") + " listed only with --all\n";
  const auto render = [&](const doc::Nodes& shown) {
    return render_nodes(shown, style_of(context)) + (hidden > 0 ? footer : "");
  };
  return to_outcome(print_response<doc::Nodes>(context, arguments, doc::encode(*list), render));
}

Outcome run_nodes_readmit(Context& context, const Arguments& arguments) {
  return show_as_admin<doc::Nodes>(
      context, arguments, "/v1/nodes/readmit", doc::PeerRequest{arguments.positional[0]},
      [&](const doc::Nodes& shown) { return render_nodes(shown, style_of(context)); });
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
