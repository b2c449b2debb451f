// nodes, nodes readmit.
#include <algorithm>

#include "cli/admin_call.h"
#include "cli/paging.h"
#include "cli/render/render_nodes.h"
#include "cli/tag_args.h"
#include "local_api/http/page.h"

namespace ginnel::cli {
namespace {

constexpr std::string_view kNodeStates[] = {"online",  "offline",  "expired",
                                            "ended",   "orphaned", "unconfirmed",
                                            "revoked", "left",     "unknown"};

Result<std::string, Error> nodes_target(const Arguments& arguments) {
  const auto tags = parse_tag_args(arguments.all("--tag"), "nodes");
  if (!tags) return Fail(tags.error());
  std::string out = "/v1/nodes";
  for (const auto& [key, value] : *tags) local_api::add_query(out, "tag", key + "=" + value);
  for (const std::string& state : arguments.all("--state")) {
    if (std::ranges::count(kNodeStates, state) == 0)
      return Fail(usage("nodes", "--state " + state + ": unknown state"));
    local_api::add_query(out, "state", state);
  }
  for (const std::string key : {"name", "owner"}) {
    const std::string value = arguments.get("--" + key);
    if (!value.empty()) local_api::add_query(out, key, value);
  }
  if (!arguments.has("--all")) local_api::add_query(out, "hide", "stopped");
  return paged_target(arguments, out);
}

Outcome run_nodes(Context& context, const Arguments& arguments) {
  const auto target = nodes_target(arguments);
  if (!target) return Fail(target.error());
  return show<doc::Nodes>(context, arguments, {"GET", *target}, [&](const doc::Nodes& list) {
    const std::size_t hidden = list.hidden.value_or(0);
    const std::string footer = std::to_string(hidden) + " stopped ephemeral " +
                               (hidden == 1 ? "node is" : "nodes are") +
                               " listed only with --all\n";
    return render_nodes(list, style_of(context)) + (hidden > 0 ? footer : "");
  });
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
                    "ginnel nodes --search unhealthy"},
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
                              .description = "include ephemeral nodes that have stopped"}}},
                  page_flags()},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound},
       .run = run_nodes,
       .notes = "Works on hubs and on nodes with an admin key. To modify a node, see `ginnel nodes "
                "set`, `ginnel nodes readmit` and `ginnel revoke`."},
      {.name = "nodes readmit",
       .synopsis = "PEER",
       .summary = "Confirm an expired or unconfirmed node (admin)",
       .examples = {"ginnel nodes readmit laptop", "ginnel nodes readmit laptop --json"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable},
       .run = run_nodes_readmit,
       .notes = "Works before and after the certificate expires. The node reconnects without a "
                "token, and keeps its Id, name, addresses and tags."},
      nodes_set_command(),
  };
}

}  // namespace ginnel::cli
