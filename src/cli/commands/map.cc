// The `map` command.
#include <algorithm>
#include <map>
#include <set>

#include "cli/daemon.h"
#include "cli/render/humanize.h"
#include "cli/render/render.h"
#include "cli/render/table.h"

namespace ginnel::cli {
namespace {

std::map<Id, std::string> node_names_by_id(const doc::LinkMap& map) {
  std::map<Id, std::string> out;
  for (const auto& [node, is_hub] : map.nodes) {
    out[node.id] = node.name.empty() ? node.id.text() : node.name;
  }
  return out;
}

std::string render_map(const doc::LinkMap& map) {
  const auto names = node_names_by_id(map);
  Table table({"NODE", "NODE", "PATH", "RTT", "LOSS"});
  std::map<Id, std::string> isolated = names;
  for (const doc::LinkMap::Link& link : map.links) {
    isolated.erase(link.from);
    isolated.erase(link.to);
    const auto [first, second] = std::minmax(names.at(link.from), names.at(link.to));
    table.add({first, second, std::string(path_kind_name(link.path)), rtt_text(link.rtt),
               percent_text(link.loss)});
  }
  table.sort();
  std::string out = table.text();
  std::multiset<std::string> sorted;
  for (const auto& [id, name] : isolated) sorted.insert(name);
  for (const std::string& name : sorted) out += name + " has no links\n";
  if (map.has_more) out += "… list truncated by the hub\n";
  return out;
}

std::string dot_quoted(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    out += c;
  }
  return out + "\"";
}

// Direct paths are solid, relayed ones dashed.
std::string render_dot(const doc::LinkMap& map) {
  const auto names = node_names_by_id(map);
  std::string out = "graph ginnel {\n  node [shape=ellipse]\n";
  for (const auto& [node, is_hub] : map.nodes) {
    out += "  " + dot_quoted(names.at(node.id)) + (is_hub ? " [shape=box]" : "") + "\n";
  }
  for (const doc::LinkMap::Link& link : map.links) {
    const bool relayed = path_kind_name(link.path).starts_with("relay");
    out += "  " + dot_quoted(names.at(link.from)) + " -- " + dot_quoted(names.at(link.to)) +
           " [label=" + dot_quoted(rtt_text(link.rtt)) + (relayed ? ", style=dashed" : "") + "]\n";
  }
  return out + "}\n";
}

Outcome run_map(Context& context, const Arguments& arguments) {
  return show<doc::LinkMap>(context, arguments, {"GET", "/v1/map"},
                            arguments.has("--dot") ? render_dot : render_map);
}

}  // namespace

Command map_command() {
  return {
      .name = "map",
      .summary = "Show the links between all nodes",
      .examples = {"ginnel map", "ginnel map --dot | dot -Tsvg > map.svg"},
      .groups =
          {{.title = "Output",
            .flags = {{.name = "--dot",
                       .description =
                           "output a Graphviz graph (hubs as boxes, relayed paths dashed)"}}}},
      .exits = {kExitFailed, kExitNotRunning, kExitPermission},
      .run = run_map,
      .notes = "The data comes from a hub. Nodes report their links every 30 s and on each change.",
      .conflicts = {{"--dot", "--json"}}};
}

}  // namespace ginnel::cli
