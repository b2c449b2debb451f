#include "cli/render.h"

#include <algorithm>
#include <cmath>
#include <cstdio>

#include "base/rfc3339.h"
#include "cli/humanize.h"
#include "cli/table.h"

namespace ginnel::cli {

std::string colored(const std::string& text, const Style& style, const char* code) {
  return style.color ? std::string("\x1b[") + code + "m" + text + "\x1b[0m" : text;
}

std::string state_text(const Json& row, const Style& style) {
  const std::string state = or_dash(string_at(row, "state"));
  return colored(state, style, state == "online" ? "32" : state == "down" ? "31" : "33");
}

std::string rtt_text(const Json& row) {
  const auto rtt = number_at(row, "rtt");
  return rtt ? milliseconds_text(*rtt) : "-";
}

std::string rate_cell(const Json& row, std::string_view key, const Style& style) {
  const auto rate = number_at(row, key);
  if (!rate) return "-";
  return style.terminal ? rate_text(*rate) : std::to_string(static_cast<std::int64_t>(*rate));
}

// "on +8%" means 8% overhead.
std::string repair_text(const Json& row) {
  const Json& repair = child(row, "repair");
  const std::string mode = string_at(repair, "mode");
  const auto overhead = number_at(repair, "overhead");
  if (!string_at(repair, "paced").empty()) return "paced";
  if (mode.empty() || mode == "off" || !overhead) return or_dash(mode);
  return mode + " +" + std::to_string(std::lround(*overhead * 100)) + "%";
}

// Returns the loss rate from link repair, which counts every packet, or else from pings.
std::optional<double> loss_of(const Json& peer) {
  const Json& repair = child(peer, "repair");
  const bool is_counted = string_at(repair, "mode") == "on" || child(repair, "wanted") == true;
  return number_at(is_counted ? repair : peer, "loss");
}

std::string loss_text(const Json& peer) {
  const auto loss = loss_of(peer);
  return loss ? percent_text(*loss) : "-";
}

namespace {

std::string first_address(const Json& row) {
  const Json& addresses = child(row, "addresses");
  return addresses.is_array() && !addresses.empty() && addresses[0].is_string()
             ? addresses[0].get<std::string>()
             : "-";
}

std::string udp_family(std::string_view endpoint) {
  return endpoint.starts_with('[') ? "udp6" : "udp4";
}

// The age of the timestamp at `key`, or "-" if it is missing.
std::string age_at(const Json& row, std::string_view key, const Style& style) {
  const auto time = parse_rfc3339(string_at(row, key));
  return time ? age_text(std::chrono::duration<double>(style.now - *time).count()) : "-";
}

std::string network_line(const Json& status) {
  const Json& self = child(status, "self");
  const Json& nat = child(self, "nat");
  const Json& hubs = child(status, "hubs");
  const Json& master = child(status, "master");
  const auto online = std::ranges::count_if(
      hubs, [](const Json& hub) { return string_at(hub, "state") == "online"; });
  std::string out = or_dash(string_at(status, "network"));
  if (const auto version = string_at(self, "version"); !version.empty())
    out += " · ginnel " + version;
  if (const auto uptime = number_at(self, "uptime")) {
    const std::string age = age_text(*uptime);
    out += " · up " + (age == "now" ? std::to_string(static_cast<int>(*uptime)) + "s" : age);
  }
  out += " · hubs " + std::to_string(online) + "/" + std::to_string(hubs.size());
  if (master.is_object()) {
    out += " (master " + string_at(master, "name");
    for (const Json& witness : child(status, "witnesses")) {
      if (string_at(witness, "role") == "witness") out += ", witness " + string_at(witness, "name");
    }
    out += ")";
  } else if (const Json& other = child(status, "provisional"); other.is_object()) {
    out += " (no master, " + string_at(other, "name") + " is provisional)";
  }
  const std::string udp = string_at(self, "udp");
  if (!udp.empty() && udp != "unknown") out += " · UDP " + udp;
  out += " · NAT " + nat_text(string_at(nat, "mapping"), string_at(nat, "filtering"));
  if (const auto mtu = number_at(self, "mtu"))
    out += " · MTU " + std::to_string(static_cast<int>(*mtu));
  return out + "\n";
}

std::string self_line(const Json& self) {
  std::string out = "me   " + string_at(self, "name") + "  " + string_at(self, "id");
  for (const Json& address : child(self, "addresses"))
    if (address.is_string()) out += "  " + address.get<std::string>();
  for (const Json& listen : child(self, "listen")) {
    if (!listen.is_string()) continue;
    const std::string text = listen.get<std::string>();  // "udp://[::]:7700"
    out += "  udp/" + text.substr(text.rfind(':') + 1);
  }
  const std::string external = string_at(child(self, "port_mapping"), "external");
  if (!external.empty()) out += ", forwarded from " + external;
  if (const auto page = string_at(self, "page"); !page.empty()) out += "  " + page;
  return out + "\n";
}

// A single uplink in use needs no mention.
std::string uplink_lines(const Json& uplinks) {
  std::string out;
  for (const Json& uplink : uplinks) {
    if (uplinks.size() == 1 && bool_at(uplink, "selected")) break;
    out += "uplink " + string_at(uplink, "name") + "  " + string_at(uplink, "state");
    if (const auto rtt = number_at(uplink, "rtt")) out += "  " + milliseconds_text(*rtt);
    if (const auto reason = string_at(uplink, "reason"); !reason.empty()) out += "  " + reason;
    out += "\n";
  }
  return out;
}

std::string peer_relay_line(const Json& service) {
  if (!service.is_object()) return "";
  const auto clients = static_cast<int>(number_at(service, "clients").value_or(0));
  const auto rate = number_at(service, "rate");
  return "peer relay for " + std::to_string(clients) + (clients == 1 ? " node, " : " nodes, ") +
         (rate ? "limit " + rate_text(*rate) + "bit/s\n" : "no rate limit\n");
}

std::string kv_lines(const Json& kv) {
  if (!kv.is_object()) return "";
  std::string out =
      bool_at(kv, "survives_hub_loss")
          ? "kv   etcd · survives the loss of any hub"
          : "kv   SQLite on " + string_at(kv, "hub") + " · does not survive the loss of that hub";
  if (const auto problem = string_at(kv, "problem"); !problem.empty()) out += "\n     " + problem;
  if (const auto hint = string_at(kv, "hint"); !hint.empty()) out += "\n     -> " + hint;
  return out + "\n";
}

std::string exit_line(const Json& exit) {
  if (!exit.is_object()) return "";
  return "exit " + or_dash(string_at(exit, "via")) + "  " + string_at(exit, "state") +
         (bool_at(exit, "kill_switch") ? "  kill switch on\n" : "\n");
}

// Where the kernel sends packets for an address, and the advertised route that covers it.
std::string userspace_lines(const Json& report) {
  const std::string name = string_at(child(report, "peer"), "name");
  std::string out;
  if (bool_at(child(report, "userspace"), "peer")) {
    out += name +
           " has no TUN device, so it accepts only TCP, on the ports that it serves\n  -> on " +
           name + ": ginnel help ports.serve\n";
  }
  if (bool_at(child(report, "userspace"), "self")) {
    out +=
        "this node has no TUN device, so programs must use the proxy or `ginnel nc`\n  -> ginnel "
        "help proxy.listen\n";
  }
  return out;
}

std::string route_lines(const Json& route) {
  if (!route.is_object()) return "";
  const std::string interface = string_at(route, "interface"), note = string_at(route, "note");
  std::string out = string_at(route, "address") +
                    (interface.empty() ? " has no route" : " is routed to " + interface);
  if (!interface.empty() && !bool_at(route, "tunneled")) out += ", outside the tunnel";
  if (string_at(route, "range").empty()) return out + "\nno node advertises a route to it\n";
  return out + "\nroute " + string_at(route, "range") + " via " + string_at(route, "via") + ": " +
         string_at(route, "state") + (note.empty() ? "" : " (" + note + ")") + "\n";
}

// Empty unless the hub has moved.
std::string move_line(const Json& hub) {
  const std::string before = string_at(hub, "moved_from");
  if (before.empty()) return "";
  return string_at(hub, "name") + " moved from " + before + " to " +
         or_dash(string_at(hub, "endpoint")) + "\n";
}

Table peer_table() {
  return Table(
      {"NAME", "ADDRESS", "STATE", "PATH", "RTT", "LOSS", "REPAIR", "RX/s", "TX/s", "SEEN"});
}

void add_peer(Table& table, const Json& peer, const Style& style) {
  table.add({or_dash(string_at(peer, "name")), first_address(peer), state_text(peer, style),
             path_text(child(peer, "path")), rtt_text(peer), loss_text(peer), repair_text(peer),
             rate_cell(peer, "rx_rate", style), rate_cell(peer, "tx_rate", style),
             age_at(peer, "last_seen", style)});
}

}  // namespace

std::string path_text(const Json& path) {
  const std::string kind = string_at(path, "kind");
  const std::string endpoint = string_at(path, "endpoint");
  const std::string reason = string_at(path, "reason");
  const std::string suffix = reason.empty() ? "" : " (" + reason_text(reason) + ")";
  if (kind.empty() || kind == "none") return "-" + suffix;
  if (kind.starts_with("relay-"))
    return "relay " + string_at(path, "via") + " " + kind.substr(6) + suffix;
  if (kind == "direct-tcp") return kind + " " + endpoint + suffix;
  return endpoint.empty() ? kind : kind + " " + udp_family(endpoint) + " " + endpoint;
}

std::string render_health(const Json& health, const Style& style) {
  std::string out;
  for (const Json& entry : health) {
    const std::string fix = string_at(entry, "fix");
    const bool error = string_at(entry, "severity") == "error";
    out += colored("!", style, error ? "31" : "33") + " " + string_at(entry, "text");
    if (!fix.empty()) out += "  -> " + fix;
    out += "\n";
  }
  return out;
}

std::string render_status(const Json& status, const Style& style) {
  std::string out =
      network_line(status) + self_line(child(status, "self")) + exit_line(child(status, "exit"));
  out += uplink_lines(child(status, "uplinks"));
  out += kv_lines(child(status, "kv"));
  const Json& policy = child(status, "pending_policy");
  if (const auto seconds = number_at(policy, "trial_left"))
    out += "policy " + string_at(policy, "id") + " reverts in " +
           std::to_string(static_cast<int>(*seconds)) + " s unless an admin confirms it\n";
  out += peer_relay_line(child(child(status, "self"), "relay"));
  for (const Json& hub : child(status, "hubs")) out += move_line(hub);
  Table table = peer_table();
  for (const Json& peer : child(status, "peers")) add_peer(table, peer, style);
  return out + table.text() + render_health(child(status, "health"), style);
}

std::string render_peer(const Json& peer, const Style& style) {
  Table table = peer_table();
  add_peer(table, peer, style);
  return table.text();
}

std::string render_peers(const Json& peers, const Style& style) {
  Table table({"NAME", "ID", "ADDRESS", "STATE", "PATH", "RTT", "SEEN"});
  for (const Json& peer : child(peers, "peers")) {
    table.add({or_dash(string_at(peer, "name")), or_dash(string_at(peer, "id")),
               first_address(peer), state_text(peer, style), path_text(child(peer, "path")),
               rtt_text(peer), age_at(peer, "last_seen", style)});
  }
  return table.text();
}

namespace {

std::string hub_endpoint_text(const Json& hub) {
  const std::string via = string_at(hub, "via");
  if (!via.empty()) return "via " + via;
  const std::string before = string_at(hub, "moved_from");
  return or_dash(string_at(hub, "endpoint")) + (before.empty() ? "" : ", moved from " + before);
}

}  // namespace

std::string render_hubs(const Json& hubs, const Style& style) {
  Table table({"NAME", "ID", "STATE", "ROLE", "RTT", "ENDPOINT"});
  for (const char* kind : {"hubs", "witnesses"}) {
    for (const Json& hub : child(hubs, kind)) {
      table.add({or_dash(string_at(hub, "name")), or_dash(string_at(hub, "id")),
                 state_text(hub, style), or_dash(string_at(hub, "role")), rtt_text(hub),
                 hub_endpoint_text(hub)});
    }
  }
  std::string out = table.text();
  for (const Json& full : child(hubs, "full_disks")) {
    if (full.is_string()) out += "! " + full.get<std::string>() + "\n";
  }
  return out;
}

namespace {

std::string expiry_text(const Json& node) {
  constexpr std::size_t kDateLength = 10;  // "2026-12-20"
  if (string_at(node, "state") == "revoked" || !string_at(node, "revoked").empty()) return "-";
  return bool_at(node, "ephemeral") ? "ephemeral"
                                    : or_dash(string_at(node, "until").substr(0, kDateLength));
}

std::string health_text(const Json& health) {
  if (!health.is_array()) return "-";
  if (health.empty()) return "ok";
  return string_at(health.front(), "severity");  // errors come first
}

std::string reported_problems(const std::string& name, const Json& health, const Style& style) {
  Json entries = Json::array();
  for (const Json& problem : health) {
    entries.push_back({{"severity", string_at(problem, "severity")},
                       {"text", name + ": " + string_at(problem, "text") + " [" +
                                    string_at(problem, "code") + "]"}});
  }
  return render_health(entries, style);
}

void add_tenure_columns(Table& table, const Json& rows) {
  for (const auto& [title, key] : {std::pair("OWNER", "owner"), std::pair("UNTIL", "end")}) {
    std::vector<std::string> cells;
    for (const Json& row : rows) cells.push_back(string_at(row, key));
    table.add_optional_column(title, cells);
  }
}

// The enrollment token's ID, as in `invite --list`, and its admin key, or a client's gateway.
std::string enrolled_by(const Json& node) {
  const std::string by = string_at(node, "let_in_by");
  const std::string token = string_at(node, "token");
  if (const std::string creator = string_at(node, "creator"); !creator.empty())
    return by + ", created by " + creator;
  if (token.empty()) return or_dash(by);
  return "token " + token + (by.empty() ? "" : " by " + by);
}

}  // namespace

std::string render_node_tags(const Json& node) {
  std::string out;
  const Json& tags = child(node, "tags");
  for (const auto& tag : tags.items()) {
    out += (out.empty() ? "" : ",") + tag.key() + "=" + string_at(tags, tag.key());
  }
  return out;
}

std::string render_nodes(const Json& nodes, const Style& style) {
  Table table({"NAME", "ID", "ADDRESS", "STATE", "LAST SEEN", "VERSION", "HEALTH", "EXPIRES",
               "ENROLLED VIA", "TAGS"});
  std::string problems;
  for (const Json& node : child(nodes, "nodes")) {
    problems += reported_problems(string_at(node, "name"), child(node, "health"), style);
    table.add({or_dash(string_at(node, "name")), or_dash(string_at(node, "id")),
               or_dash(string_at(node, "address")), state_text(node, style),
               age_at(node, "last_seen", style), or_dash(string_at(node, "version")),
               health_text(child(node, "health")), expiry_text(node), enrolled_by(node),
               or_dash(render_node_tags(node))});
  }
  add_tenure_columns(table, child(nodes, "nodes"));
  return table.text() + problems;
}

std::string render_invites(const Json& invites, const Style&) {
  Table table({"ID", "STATE", "FOR", "NAME", "REDEEMED", "EXPIRES"});
  for (const Json& invite : child(invites, "invites")) {
    const auto count = [&](const char* key) {
      return std::to_string(static_cast<std::int64_t>(number_at(invite, key).value_or(0)));
    };
    const std::string extra = bool_at(invite, "ephemeral")             ? " (ephemeral)"
                              : !string_at(invite, "replaces").empty() ? " (replacement)"
                                                                       : "";
    const bool is_overused = number_at(invite, "redeemed") > number_at(invite, "uses");
    table.add({string_at(invite, "id"), string_at(invite, "state"),
               string_at(invite, "role") + extra, or_dash(string_at(invite, "name")),
               count("redeemed") + " of " + count("uses") + (is_overused ? " (overused)" : ""),
               string_at(invite, "expires")});
  }
  add_tenure_columns(table, child(invites, "invites"));
  return table.text();
}

namespace {

// "offline, last seen 2m ago; reported by hub-a"
std::string offline_text(const Json& offline, const Style& style) {
  const std::string since = age_at(offline, "since", style);
  const std::string hub = string_at(offline, "said_by");
  const std::string seen = string_at(offline, "since").empty()
                               ? "offline since before this node started"
                           : since == "now" ? "just went offline"
                                            : "offline, last seen " + since + " ago";
  return seen + (hub.empty() ? "; no hub is online to confirm" : "; reported by " + hub);
}

std::string pacing_line(const std::string& state) {
  const std::map<std::string, std::string> reasons = {
      {"probing", "probing a high-RTT path for loss"},
      {"saturated", "this node saturates the path, so bursts would be dropped"},
      {"hub_rate", "the relay has a rate limit"}};
  const auto reason = reasons.find(state);
  return "repair: off, but outgoing packets are paced, small ones first: " +
         (reason == reasons.end() ? state : reason->second) + "\n";
}

// Summarizes loss and link repair. Empty if repair is idle.
std::string repair_line(const Json& repair) {
  constexpr double kBulkOverheadMax = 0.25;  // in excess of the loss rate
  const auto field = [&](std::string_view key) { return number_at(repair, key).value_or(0); };
  if (child(repair, "wanted") == true) {
    return "repair: " + percent_text(field("loss")) +
           " of recent outgoing packets were lost on the link or in a full queue; link.repair is "
           "off\n"
           "  -> to enable it: ginnel config set link.repair auto; ginnel down; ginnel up\n";
  }
  if (const std::string pacing = string_at(repair, "paced"); !pacing.empty())
    return pacing_line(pacing);
  if (string_at(repair, "mode") != "on") return "";
  std::string out = "repair: " + percent_text(field("loss")) +
                    " of recent outgoing packets were lost and retransmitted";
  if (field("repaired") > 0)
    out += "; " + std::to_string(static_cast<std::int64_t>(field("repaired"))) +
           " IP packets recovered";
  if (field("overhead") > 0) {
    out += ", with " + percent_text(field("overhead")) + " overhead";
    if (field("overhead") > field("loss") + kBulkOverheadMax)
      out += " (small packets are duplicated)";
  }
  if (field("rate") > 0) out += "; peak throughput " + rate_text(field("rate")) + "bit/s";
  if (field("loss") < kNegligibleLoss)
    out +=
        "\n"
        "  repair stops a minute after about 15000 loss-free packets";
  return out +
         "\n"
         "  for the reverse direction, run `ginnel why` on the peer\n";
}

// Describes the loss measured by pings. Used when link repair is not measuring loss.
std::string ping_loss_line(const Json& report) {
  const double loss = number_at(report, "loss").value_or(0);
  const Json& repair = child(report, "repair");
  if (loss < kNegligibleLoss || string_at(repair, "mode") == "on" ||
      child(repair, "wanted") == true)
    return "";
  const bool is_outage =
      1 - loss < (1 - kOutageLoss) * (1 - kOutageLoss);  // ping loss is round-trip
  return "loss: " + percent_text(loss) +
         " of recent pings (up to 64, over a few minutes) were lost in either direction, on the "
         "link or in a full queue\n" +
         (is_outage
              ? "  one-way loss above 40% is treated as an outage and does not trigger repair\n"
              : "");
}

std::string selection_lines(const Json& selection) {
  if (!selection.is_object()) return "";
  const std::string change = string_at(selection, "last_change");
  return "selection: " + string_at(selection, "reason") + "\n" +
         (change.empty() ? "" : "last change: " + change + "\n");
}

std::string policy_line(const Json& report) {
  const std::string end = string_at(report, "pinned_by");
  if (end.empty() || child(report, "away").is_object()) return "";
  const std::string name = end == "self" ? "this node" : string_at(child(report, "peer"), "name");
  return "policy: the path stays direct because " + name + " has paths.prefer = \"direct\"\n";
}

// Older drops, which are unlikely to explain a current problem, appear only with --json.
std::string drop_lines(const Json& drops, const Style& style) {
  constexpr std::chrono::minutes kRecent{10};
  std::string out;
  for (const Json& drop : drops) {
    const auto time = parse_rfc3339(string_at(drop, "at"));
    if (!time || style.now - *time > kRecent) continue;
    out += "  " + dump_compact(child(drop, "packets")) + " " + string_at(drop, "reason") + " (" +
           age_at(drop, "at", style) + "): " + string_at(drop, "text") + "\n";
  }
  return out.empty() ? out : "\npackets that this node dropped, for all peers:\n" + out;
}

std::string losses_line(const Json& losses) {
  std::string out;
  for (const auto& loss : losses.items()) {
    if (loss.value() == 0) continue;
    out += (out.empty() ? "" : ", ") + dump_compact(loss.value()) + " " + loss.key();
  }
  return out.empty() ? out : "discarded for this peer: " + out + "\n";
}

std::string comparison_table(const Json& paths) {
  if (paths.size() < 2) return "";
  Table table({"PATH", "RTT", "LOSS", "COST", "AGE", "STATE"});
  bool is_idle = true;
  for (const Json& path : paths) {
    const std::string via = string_at(path, "via");
    const char* const unused = child(path, "carries_less") == true ? "lower throughput" : "-";
    const std::string age = age_text(number_at(path, "age").value_or(0));
    if (age == "now") is_idle = false;
    table.add({via.empty() ? "direct" : "via " + via, rtt_text(path), loss_text(path),
               milliseconds_text(number_at(path, "cost").value_or(0)), age,
               child(path, "selected") == true ? "in use" : unused});
  }
  return "\n" + table.text() +
         (is_idle ? "  -> paths are measured only while there is traffic; run `ginnel ping`\n"
                  : "");
}

std::string path_report(const Json& report, const Style& style) {
  const Json& peer = child(report, "peer");
  std::string out = route_lines(child(report, "route"));
  if (!out.empty() && !peer.is_object()) return out;
  out += string_at(peer, "name") + "  " + or_dash(string_at(peer, "address")) + "  " +
         path_text(child(report, "path")) + "\n" + move_line(child(report, "hub")) +
         ping_loss_line(report) + repair_line(child(report, "repair")) + userspace_lines(report) +
         selection_lines(child(report, "selection")) + policy_line(report) +
         losses_line(child(report, "losses")) +
         reported_problems(string_at(peer, "name"), child(report, "health"), style);
  if (const auto rate = number_at(report, "relay_rate")) {
    out += "limit: the relay limits this node to " + rate_text(*rate) +
           "bit/s across all relayed peers (hub.relay_rate or relay.rate)\n";
  }
  for (const Json& denial : child(report, "refused")) {
    out += "denied (" + age_at(denial, "at", style) + "): " + string_at(denial, "text") + "\n";
  }
  const Json& offline = child(report, "away");
  if (offline.is_object()) out += offline_text(offline, style) + "\n";
  const Json& hub = child(report, "hub");
  if (hub.is_object() && string_at(hub, "state") != "online") {
    out +=
        "this hub is not responding\n"
        "  -> run `ginnel doctor` to find the cause\n";
  }
  if ((offline.is_object() || hub.is_object()) && child(report, "attempts").empty()) return out;
  Table table({"KIND", "LOCAL", "REMOTE", "RESULT", "REASON", "AT"});
  std::vector<std::string> fixes;  // in order, without duplicates
  for (const Json& attempt : child(report, "attempts")) {
    const std::string reason = string_at(attempt, "reason");
    table.add({or_dash(string_at(attempt, "kind")), or_dash(string_at(attempt, "local")),
               or_dash(string_at(attempt, "remote")), or_dash(string_at(attempt, "result")),
               reason.empty() ? "-" : reason_text(reason), age_at(attempt, "at", style)});
    const std::string fix = string_at(attempt, "fix");
    if (!fix.empty() && std::ranges::find(fixes, fix) == fixes.end()) fixes.push_back(fix);
  }
  out += table.text();
  for (const std::string& fix : fixes) out += "  -> " + fix + "\n";
  return out + comparison_table(child(report, "comparison"));
}

}  // namespace

std::string render_why(const Json& report, const Style& style) {
  return path_report(report, style) + drop_lines(child(report, "drops"), style);
}

std::string render_pong(const Json& line) {
  const Json& peer = child(line, "peer");
  const std::string name = string_at(peer, "name");
  const auto rtt = number_at(line, "rtt");
  if (!rtt) {
    const auto seq = number_at(line, "seq").value_or(0);
    return "no reply from " + name + " (seq " + std::to_string(static_cast<int>(seq)) + ")";
  }
  const Json& path = child(line, "path");
  const std::string kind = string_at(path, "kind");
  const std::string where =
      kind.starts_with("relay-") ? kind + " " + string_at(path, "via") : path_text(path);
  char ms[32];
  std::snprintf(ms, sizeof ms, "%.1f", *rtt * 1000);
  return "pong from " + name + " (" + or_dash(string_at(peer, "address")) + ") via " + where +
         " in " + ms + " ms";
}

}  // namespace ginnel::cli
