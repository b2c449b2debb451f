// nodes tag, nodes rename.
#include "cli/daemon.h"
#include "cli/tag_args.h"

namespace ginnel::cli {
namespace {

// An online node adopts its new name within a few round trips.
constexpr std::chrono::seconds kRenameTimeout{3};

Outcome run_nodes_tag(Context& context, const Arguments& arguments) {
  const auto tags = parse_tag_args(std::span(arguments.positional).subspan(1), "nodes tag");
  if (!tags) return Fail(tags.error());
  if (tags->empty() && !arguments.has("--del")) {
    return Fail(usage("nodes tag",
                      "specify KEY=VALUE or --del KEY; `ginnel nodes` shows the current tags"));
  }
  for (const std::string& key : arguments.all("--del")) {
    if (tags->contains(key))
      return Fail(usage("nodes tag", "the tag " + key + " cannot be both set and removed"));
  }
  const Json body = {
      {"peer", arguments.positional[0]}, {"set", *tags}, {"del", arguments.all("--del")}};
  return show(context, arguments, {"POST", "/v1/nodes/tag", dump(body)}, [](const Json& node) {
    const std::string all = render_node_tags(node);
    return string_at(node, "name") + (all.empty() ? " has no tags" : " has tags " + all) + "\n";
  });
}

// Fails with kTimeout while the registry still has the old name.
Result<void, Error> check_renamed(const Context& context, const Arguments& arguments,
                                  const std::string& id) {
  const auto response = call_daemon(context, arguments, {"GET", "/v1/nodes"});
  if (!response) return Fail(response.error());
  const Json all = Json::parse(*response, nullptr, false);
  for (const Json& node : child(all, "nodes")) {
    const bool has_old_name =
        string_at(node, "id") == id && string_at(node, "name") != arguments.positional[1];
    if (has_old_name) return Fail(Error{Errc::kTimeout, "", ""});
  }
  return {};
}

std::string render_renamed(const Json& node) {
  const std::string old_name = string_at(node, "former"), name = string_at(node, "name");
  std::string out = bool_at(node, "done")
                        ? old_name + " was renamed to " + name
                        : old_name + " will be renamed to " + name +
                              " once it is online and running this version or later";
  if (number_at(node, "rules").value_or(0) == 0) return out;
  return out + "\nwarning: ACL rules refer to " + old_name +
         ". They no longer match this node, and " +
         "will match any node that takes that name. Update them with `ginnel acl show` and `ginnel "
         "acl set`";
}

Outcome run_nodes_rename(Context& context, const Arguments& arguments) {
  const Json body = {{"peer", arguments.positional[0]}, {"name", arguments.positional[1]}};
  const auto response = call_daemon(context, arguments, {"POST", "/v1/nodes/rename", dump(body)});
  if (!response) return Fail(response.error());
  const Json node = Json::parse(*response, nullptr, false);
  const std::string id = string_at(node, "id");
  const auto done = retry_while(Errc::kTimeout, kRenameTimeout,
                                [&] { return check_renamed(context, arguments, id); });
  const Json out = {{"v", 1},
                    {"id", id},
                    {"former", string_at(node, "name")},
                    {"name", arguments.positional[1]},
                    {"done", done.has_value()},
                    {"rules", child(node, "rules")}};
  print_line(context, arguments, dump(out), render_renamed);
  return 0;
}

}  // namespace

std::vector<Command> node_attribute_commands() {
  return {
      {.name = "nodes tag",
       .synopsis = "PEER [KEY=VALUE…]",
       .summary = "Change a node's ACL tags (on a hub)",
       .examples = {"ginnel nodes tag bob role=db site=berlin", "ginnel nodes tag bob --del role"},
       .groups = {{"Tags", {{"--del", "KEY", "remove this tag", "", "", true}}}},
       .exits = {1, 3, 4, 5},
       .args_min = 1,
       .args_max = SIZE_MAX,
       .run = run_nodes_tag,
       .notes = "Other tags are unchanged. The change applies network-wide immediately, even if "
                "the node is offline. Member tags set with `ginnel tags set` never affect ACLs."},
      {.name = "nodes rename",
       .synopsis = "PEER NAME",
       .summary = "Rename a node (on a hub)",
       .examples = {"ginnel nodes rename bob db-1", "ginnel nodes rename bob db-1 --json"},
       .exits = {1, 3, 4, 5},
       .args_min = 2,
       .args_max = 2,
       .run = run_nodes_rename,
       .notes = "The node keeps its Id, addresses and connections, and its old name is released. "
                "ACL rules that use the old name, including those in ginnel.toml files, no longer "
                "match it. The hub must hold the network key."},
  };
}

}  // namespace ginnel::cli
