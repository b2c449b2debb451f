// The `nodes set` command.
#include "cli/admin_call.h"
#include "cli/render/render_nodes.h"
#include "cli/tag_args.h"

namespace ginnel::cli {
namespace {

struct RenamedAndTagged {
  doc::Renamed renamed;
  std::map<std::string, std::string> tags;
  doc::Tenure tenure;
  GINNEL_FIELDS((renamed, flatten), tags, (tenure, flatten))
};

std::string render_attributes(const doc::NodeAttributes& node) {
  const std::string all = render_tags(node.tags);
  const auto& [owner, end] = node.tenure;
  return node.name + (all.empty() ? " has no tags" : " has tags " + all) +
         (owner.empty() ? "" : "; owner " + owner) + (end.empty() ? "" : "; access ends " + end) +
         "\n";
}

std::string render_renamed(const doc::Renamed& node) {
  const std::string old_name = node.former, name = node.name;
  if (old_name == name) return "approved the name " + name + " for " + node.id + "\n";
  std::string out = old_name + " was renamed to " + name + "\n";
  if (node.in_policy) {
    return out + "warning: the policy refers to " + old_name +
           ", which no longer matches this node. Update it with `ginnel policy apply`\n";
  }
  if (node.rules == 0) return out;
  return out + "warning: rules in ginnel.toml refer to " + old_name +
         ", and will match any node that takes that name\n";
}

Outcome run_nodes_set(Context& context, const Arguments& arguments) {
  const auto tags = parse_tag_args(std::span(arguments.positional).subspan(1), "nodes set");
  if (!tags) return Fail(tags.error());
  const bool changes_attributes = !tags->empty() || arguments.has("--del") ||
                                  arguments.has("--owner") || arguments.has("--until");
  if (!changes_attributes && !arguments.has("--name"))
    return Fail(usage("nodes set",
                      "specify KEY=VALUE, --del, --name, --owner or --until; `ginnel nodes` shows "
                      "the current values"));
  for (const std::string& key : arguments.all("--del")) {
    if (tags->contains(key))
      return Fail(usage("nodes set", "the tag " + key + " cannot be both set and removed"));
  }
  const auto tenure = tenure_flags(arguments);
  if (!tenure) return Fail(tenure.error());
  doc::TagRequest request{.peer = arguments.positional[0],
                          .set = *tags,
                          .del = arguments.all("--del"),
                          .tenure = *tenure};
  if (!arguments.has("--name"))
    return show_as_admin<doc::NodeAttributes>(context, arguments, "/v1/nodes/tag", request,
                                              render_attributes);
  AdminClient admin(context, arguments);
  const auto response =
      admin.post("/v1/nodes/rename", doc::RenameRequest{request.peer, arguments.get("--name")});
  if (!changes_attributes)
    return show_response<doc::Renamed>(context, arguments, response, render_renamed);

  const auto renamed = doc::decode_response<doc::Renamed>(response);
  if (!renamed) return Fail(renamed.error());
  request.peer = renamed->id;
  const auto changed =
      doc::decode_response<doc::NodeAttributes>(admin.post("/v1/nodes/tag", request));
  if (!changed) {
    Error error = changed.error();
    error.text = "the node was renamed, but " + error.text;
    return Fail(std::move(error));
  }
  const std::string both = doc::encode(RenamedAndTagged{*renamed, changed->tags, changed->tenure});
  const auto render = [](const RenamedAndTagged& node) {
    return render_renamed(node.renamed) +
           render_attributes({.name = node.renamed.name, .tags = node.tags, .tenure = node.tenure});
  };
  return show_response<RenamedAndTagged>(context, arguments, both, render);
}

}  // namespace

Command nodes_set_command() {
  return {
      .name = "nodes set",
      .synopsis = "PEER [KEY=VALUE…]",
      .summary = "Change a node's ACL tags, name, owner or end date (admin)",
      .examples = {"ginnel nodes set bob role=db --del site", "ginnel nodes set bob --name db-1",
                   "ginnel nodes set bob --owner alice --until 90d"},
      .groups = {{.title = "Changes",
                  .flags = {{.name = "--del",
                             .value = "KEY",
                             .description = "remove this tag",
                             .repeatable = true},
                            {.name = "--name",
                             .value = "NAME",
                             .description = "rename it, or approve its name for the policy"},
                            kOwnerFlag,
                            kUntilFlag}}},
      .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable},
      .run = run_nodes_set,
      .notes =
          "Other tags are unchanged. The change applies network-wide immediately, even if the node "
          "is offline. A renamed node keeps its Id, addresses and connections, but rules that use "
          "its old name no longer match it. Member tags set with `ginnel tags` never affect ACLs."};
}

}  // namespace ginnel::cli
