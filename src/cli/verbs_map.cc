// map.
#include <algorithm>
#include <map>

#include "cli/daemon.h"
#include "cli/human.h"
#include "cli/table.h"

namespace ginnel::cli {
namespace {

std::map<std::string, std::string> names_in(const Json& map) {
  std::map<std::string, std::string> out;
  for (const Json& node : child(map, "nodes")) {
    const std::string id = text_at(node, "id"), name = text_at(node, "name");
    out[id] = name.empty() ? id : name;
  }
  return out;
}

std::string rtt_of(const Json& link) {
  const auto rtt = number_at(link, "rtt");
  return rtt ? milliseconds_text(*rtt) : "-";
}

std::string render_map(const Json& map) {
  const auto names = names_in(map);
  std::vector<std::vector<std::string>> rows;
  std::map<std::string, std::string> alone = names;
  for (const Json& link : child(map, "links")) {
    const std::string from = text_at(link, "from"), to = text_at(link, "to");
    alone.erase(from);
    alone.erase(to);
    const auto [first, second] = std::minmax(names.at(from), names.at(to));
    rows.push_back({first, second, text_at(link, "path"), rtt_of(link),
                    percent_text(number_at(link, "loss").value_or(0))});
  }
  std::ranges::sort(rows);
  Table table({"NODE", "NODE", "PATH", "RTT", "LOSS"});
  for (auto& row : rows) table.add(std::move(row));
  std::string out = table.text();
  for (const auto& [id, name] : alone) out += name + " has no link\n";
  if (flag_at(map, "has_more")) out += "… and more links than a hub tells at once\n";
  return out;
}

std::string in_quotes(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    out += c;
  }
  return out + "\"";
}

// Direct paths are solid, relayed ones dashed.
std::string dot_of(const Json& map) {
  const auto names = names_in(map);
  std::string out = "graph ginnel {\n  node [shape=ellipse]\n";
  for (const Json& node : child(map, "nodes")) {
    out += "  " + in_quotes(names.at(text_at(node, "id"))) +
           (flag_at(node, "hub") ? " [shape=box]" : "") + "\n";
  }
  for (const Json& link : child(map, "links")) {
    const bool relayed = text_at(link, "path").starts_with("relay");
    out += "  " + in_quotes(names.at(text_at(link, "from"))) + " -- " +
           in_quotes(names.at(text_at(link, "to"))) + " [label=" + in_quotes(rtt_of(link)) +
           (relayed ? ", style=dashed" : "") + "]\n";
  }
  return out + "}\n";
}

Outcome run_map(Context& context, const Arguments& arguments) {
  return show(context, arguments, {"GET", "/v1/map"}, arguments.has("--dot") ? dot_of : render_map);
}

}  // namespace

Verb map_verb() {
  return {
      "map",
      "",
      "Who is linked with whom in the network, and by which path",
      {"ginnel map", "ginnel map --dot | dot -Tsvg > map.svg"},
      {{"Output", {{"--dot", "", "a graph for Graphviz: hubs are boxes, relayed paths dashed"}}}},
      {1, 3, 4},
      0,
      0,
      run_map,
      {},
      {},
      "Each node reports its links to its hubs each 30 s, and when they change; `map` asks a hub."};
}

}  // namespace ginnel::cli
