// nodes tag, nodes rename.
#include "cli/admin_call.h"
#include "cli/tag_args.h"

namespace ginnel::cli {
namespace {

Outcome run_nodes_tag(Context& context, const Arguments& arguments) {
  const auto tags = parse_tag_args(std::span(arguments.positional).subspan(1), "nodes tag");
  if (!tags) return Fail(tags.error());
  if (tags->empty() && !arguments.has("--del") && !arguments.has("--owner") &&
      !arguments.has("--until")) {
    return Fail(usage(
        "nodes tag",
        "specify KEY=VALUE, --del, --owner or --until; `ginnel nodes` shows the current tags"));
  }
  for (const std::string& key : arguments.all("--del")) {
    if (tags->contains(key))
      return Fail(usage("nodes tag", "the tag " + key + " cannot be both set and removed"));
  }
  Json body = {{"peer", arguments.positional[0]}, {"set", *tags}, {"del", arguments.all("--del")}};
  if (auto added = add_tenure_flags(arguments, body); !added) return Fail(added.error());
  return show_as_admin(context, arguments, "/v1/nodes/tag", body, [](const Json& node) {
    const std::string all = render_node_tags(node);
    const std::string owner = string_at(node, "owner"), end = string_at(node, "end");
    return string_at(node, "name") + (all.empty() ? " has no tags" : " has tags " + all) +
           (owner.empty() ? "" : "; owner " + owner) + (end.empty() ? "" : "; access ends " + end) +
           "\n";
  });
}

std::string render_renamed(const Json& node) {
  const std::string old_name = string_at(node, "former"), name = string_at(node, "name");
  std::string out = old_name + " was renamed to " + name + "\n";
  if (bool_at(node, "in_policy")) {
    return out + "warning: the policy refers to " + old_name +
           ", which no longer matches this node. Update it with `ginnel policy apply`\n";
  }
  if (number_at(node, "rules").value_or(0) == 0) return out;
  return out + "warning: rules in ginnel.toml refer to " + old_name +
         ", and will match any node that takes that name\n";
}

Outcome run_nodes_rename(Context& context, const Arguments& arguments) {
  const Json body = {{"peer", arguments.positional[0]}, {"name", arguments.positional[1]}};
  return show_as_admin(context, arguments, "/v1/nodes/rename", body, render_renamed);
}

}  // namespace

std::vector<Command> node_attribute_commands() {
  return {
      {.name = "nodes tag",
       .synopsis = "PEER [KEY=VALUE…]",
       .summary = "Change a node's ACL tags, owner or end date (admin)",
       .examples = {"ginnel nodes tag bob role=db site=berlin", "ginnel nodes tag bob --del role",
                    "ginnel nodes tag bob --owner alice --until 90d"},
       .groups = {{"Tags", {{"--del", "KEY", "remove this tag", "", "", true}}},
                  {"Ownership", {kOwnerFlag, kUntilFlag}}},
       .exits = {1, 3, 4, 5, 6},
       .args_min = 1,
       .args_max = SIZE_MAX,
       .run = run_nodes_tag,
       .notes = "Other tags are unchanged. The change applies network-wide immediately, even if "
                "the node is offline. Member tags set with `ginnel tags` never affect ACLs."},
      {.name = "nodes rename",
       .synopsis = "PEER NAME",
       .summary = "Rename a node (admin)",
       .examples = {"ginnel nodes rename bob db-1", "ginnel nodes rename bob db-1 --json"},
       .exits = {1, 3, 4, 5, 6},
       .args_min = 2,
       .args_max = 2,
       .run = run_nodes_rename,
       .notes = "The node keeps its Id, addresses and connections, and its old name is released. "
                "ACL rules that use the old name, including those in ginnel.toml files, no longer "
                "match it."},
  };
}

}  // namespace ginnel::cli
