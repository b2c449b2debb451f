// The `nodes set` command.
#include "cli/admin_call.h"
#include "cli/tag_args.h"

namespace ginnel::cli {
namespace {

std::string render_attributes(const Json& node) {
  const std::string all = render_node_tags(node);
  const std::string owner = string_at(node, "owner"), end = string_at(node, "end");
  return string_at(node, "name") + (all.empty() ? " has no tags" : " has tags " + all) +
         (owner.empty() ? "" : "; owner " + owner) + (end.empty() ? "" : "; access ends " + end) +
         "\n";
}

std::string render_renamed(const Json& node) {
  const std::string old_name = string_at(node, "former"), name = string_at(node, "name");
  if (old_name == name) return "approved the name " + name + " for " + string_at(node, "id") + "\n";
  std::string out = old_name + " was renamed to " + name + "\n";
  if (bool_at(node, "in_policy")) {
    return out + "warning: the policy refers to " + old_name +
           ", which no longer matches this node. Update it with `ginnel policy apply`\n";
  }
  if (number_at(node, "rules").value_or(0) == 0) return out;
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
  Json body = {{"peer", arguments.positional[0]}, {"set", *tags}, {"del", arguments.all("--del")}};
  if (auto added = add_tenure_flags(arguments, body); !added) return Fail(added.error());
  if (!arguments.has("--name"))
    return show_as_admin(context, arguments, "/v1/nodes/tag", body, render_attributes);
  body["name"] = arguments.get("--name");
  const auto renamed = call_as_admin(context, arguments, "/v1/nodes/rename", body);
  if (!renamed || !changes_attributes)
    return print_response(context, arguments, renamed, render_renamed);

  body["peer"] = string_at(*renamed, "id");
  auto changed = call_as_admin(context, arguments, "/v1/nodes/tag", body);
  if (!changed) {
    Error error = changed.error();
    error.text = "the node was renamed, but " + error.text;
    return Fail(std::move(error));
  }
  changed->update(*renamed);
  return print_response(context, arguments, changed, [](const Json& both) {
    return render_renamed(both) + render_attributes(both);
  });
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
      .exits = {1, 3, 4, 5, 6},
      .args_min = 1,
      .args_max = SIZE_MAX,
      .run = run_nodes_set,
      .notes =
          "Other tags are unchanged. The change applies network-wide immediately, even if the node "
          "is offline. A renamed node keeps its Id, addresses and connections, but rules that use "
          "its old name no longer match it. Member tags set with `ginnel tags` never affect ACLs."};
}

}  // namespace ginnel::cli
