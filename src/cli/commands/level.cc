// level.
#include "local_api/doc/level.h"
#include "base/printable.h"
#include "cli/admin_call.h"

namespace ginnel::cli {
namespace {

std::string render_unready(const doc::NetworkLevel& status) {
  if (!status.nodes || status.nodes->empty()) return "";
  std::string out = "not known to be ready for level " + std::to_string(status.newest) + ":\n";
  for (const doc::UnreadyNode& node : *status.nodes) {
    const std::string version = node.version.empty() ? "" : " (" + printable(node.version) + ")";
    out += "  " + node.name + ": " + node.state + version + "\n";
  }
  const auto is_hub = [](const doc::UnreadyNode& node) {
    return Id::parse(node.id).value_or(Id()).is_hub();
  };
  if (std::ranges::any_of(*status.nodes, is_hub))
    out += "Upgrade the hubs first: without them, the network may have no Master, locks or kv.\n";
  return out +
         "At that level, upgraded nodes refuse older ones, which return by upgrading.\n"
         "Two older nodes can still reach each other, under the last policy that they have.\n";
}

std::string render_bound_hubs(const doc::NetworkLevel& status) {
  if (status.hubs.empty()) return "";
  std::string out =
      "level 2 fixes these hubs' names and addresses; revoke any that you do not know:\n";
  for (const doc::BoundHub& hub : status.hubs)
    out += "  " + hub.name + "  " + hub.address + "  " + hub.id + "\n";
  return out;
}

std::string render_level(const doc::NetworkLevel& status) {
  const bool is_newest = status.level == status.newest;
  std::string out =
      "network level " + std::to_string(status.level) +
      (is_newest ? ", the newest\n"
                 : "; this release supports level " + std::to_string(status.newest) + "\n");
  if (!is_newest && status.nodes && status.nodes->empty())
    out += "every node is ready; `ginnel level --raise` finishes the upgrade\n";
  for (const doc::SkippedAddress& skipped : status.skipped)
    out += "warning: the fixed address " + skipped.address +
           " is not reserved, because a hub has leased it to " + skipped.holder + "\n";
  if (!status.skipped.empty())
    out += "If you do not recognize such a node, revoke it and repeat this command.\n";
  return out + render_bound_hubs(status) + render_unready(status);
}

Outcome show_network_level(Context& context, const Arguments& arguments) {
  return show<doc::NetworkLevel>(context, arguments, {"GET", "/v1/level"}, render_level);
}

Outcome run_level(Context& context, const Arguments& arguments) {
  if (!arguments.has("--raise")) {
    if (arguments.has("--force")) return Fail(usage("level", "--force needs --raise"));
    return show_network_level(context, arguments);
  }
  Outcome raised = show_as_admin<doc::NetworkLevel>(
      context, arguments, "/v1/level/raise", doc::RaiseLevelRequest{arguments.has("--force")},
      render_level);
  // An error has no space for the list of nodes.
  if (!raised && raised.error().code == Errc::kConflict && !arguments.json)
    (void)show_network_level(context, arguments);
  return raised;
}

}  // namespace

std::vector<Command> level_commands() {
  return {
      {.name = "level",
       .summary = "Show or raise the network level after an upgrade",
       .examples = {"ginnel level", "ginnel level --raise"},
       .groups =
           {{.title = "Admin",
             .flags = {{.name = "--raise", .description = "enable the formats of this release"},
                       {.name = "--force",
                        .description = "even if some nodes are too old or have not been seen"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound},
       .run = run_level,
       .notes = "The level says which formats the network may use: 1 for those of ginnel 0.3, "
                "2 for those of 0.4, and 3 for those of 0.5. Hubs and nodes with an admin key also "
                "list the nodes that are not ready. After a raise, nodes whose release does not "
                "know the level are refused until they are upgraded, so none can be rolled back "
                "to such a release."},
  };
}

}  // namespace ginnel::cli
