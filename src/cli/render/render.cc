#include "cli/render/render.h"

#include <algorithm>
#include <cmath>
#include <cstdio>

#include "base/join_text.h"
#include "base/problems.h"
#include "cli/paging.h"
#include "cli/render/humanize.h"
#include "cli/render/table.h"

namespace ginnel::cli {

std::string colored(const std::string& text, const Style& style, const char* code) {
  return style.color ? std::string("\x1b[") + code + "m" + text + "\x1b[0m" : text;
}

std::string state_text(std::string_view state, const Style& style) {
  const char* code = state == "online" ? "32" : state == "down" ? "31" : "33";
  return colored(or_dash(std::string(state)), style, code);
}

std::string rtt_text(std::optional<Nanoseconds> rtt) {
  return rtt ? milliseconds_text(to_seconds(*rtt)) : "-";
}

std::string rate_cell(std::optional<double> rate, const Style& style) {
  if (!rate) return "-";
  return style.terminal ? rate_text(*rate) : std::to_string(static_cast<std::int64_t>(*rate));
}

std::string age_cell(std::optional<Wall> time, const Style& style) {
  return time ? age_text(to_seconds(style.now - *time)) : "-";
}

// "on +8%" means 8% overhead.
std::string repair_text(const RepairInfo& repair) {
  if (repair.pacing != Pacing::kNone) return "paced";
  if (!repair.is_on) return "off";
  return "on +" + std::to_string(std::lround(repair.overhead * 100)) + "%";
}

// Returns the loss rate from link repair, which counts every packet, or else from pings.
std::optional<double> loss_of(const PeerInfo& peer) {
  if (peer.repair.is_on || peer.repair.is_recommended) return peer.repair.loss;
  return peer.path.loss;
}

std::string loss_text(const PeerInfo& peer) {
  const auto loss = loss_of(peer);
  return loss ? percent_text(*loss) : "-";
}

namespace {

std::string id_cell(const Id& id) { return id.is_nil() ? "-" : id.text(); }

std::string first_address(const PeerInfo& peer) {
  return peer.addresses.empty() ? "-" : peer.addresses.front();
}

std::string udp_family(std::string_view endpoint) {
  return endpoint.starts_with('[') ? "udp6" : "udp4";
}

std::string time_since(std::optional<std::chrono::system_clock::time_point> time,
                       const Style& style) {
  return time ? age_cell(Wall{Nanoseconds(time->time_since_epoch()).count()}, style) : "-";
}

std::string network_line(const doc::Status& status) {
  const doc::Self& self = status.self;
  const auto online = std::ranges::count(status.hubs, PeerState::kOnline, &doc::Hub::state);
  std::string out = or_dash(status.network);
  if (!self.version.empty()) out += " · ginnel " + self.version;
  if (self.uptime) {
    const std::string age = age_text(*self.uptime);
    out += " · up " + (age == "now" ? std::to_string(static_cast<int>(*self.uptime)) + "s" : age);
  }
  out += " · hubs " + std::to_string(online) + "/" + std::to_string(status.hubs.size());
  if (status.master) {
    out += " (master " + status.master->node.name;
    for (const doc::Witness& witness : status.witnesses.value_or(std::vector<doc::Witness>())) {
      if (witness.role == "witness") out += ", witness " + witness.node.name;
    }
    out += ")";
  } else if (status.provisional) {
    out += " (no master, " + status.provisional->name + " is provisional)";
  }
  if (!self.udp.empty() && self.udp != "unknown") out += " · UDP " + self.udp;
  out += " · NAT " + nat_text(self.nat.mapping, self.nat.filtering);
  if (self.mtu > 0) out += " · MTU " + std::to_string(self.mtu);
  return out + "\n";
}

std::string self_line(const doc::Self& self) {
  std::string out = "me   " + self.name + "  " + id_cell(self.id);
  for (const std::string& address : self.addresses) out += "  " + address;
  for (const std::string& url : self.listen) out += "  udp/" + url.substr(url.rfind(':') + 1);
  if (!self.port_mapping.external.empty()) out += ", forwarded from " + self.port_mapping.external;
  if (!self.page.empty()) out += "  " + self.page;
  return out + "\n";
}

// A single uplink in use needs no mention, unless its bytes are billed.
std::string uplink_lines(const std::vector<doc::Uplink>& uplinks) {
  std::string out;
  for (const doc::Uplink& uplink : uplinks) {
    if (uplinks.size() == 1 && uplink.selected && !uplink.metered) break;
    out += "uplink " + uplink.name + "  " + uplink.state;
    if (uplink.metered) out += "  metered";
    if (uplink.rtt) out += "  " + rtt_text(uplink.rtt);
    if (uplink.tx_bytes && uplink.rx_bytes)
      out +=
          "  sent " + volume_text(*uplink.tx_bytes) + ", received " + volume_text(*uplink.rx_bytes);
    if (!uplink.reason.empty()) out += "  " + uplink.reason;
    out += "\n";
  }
  return out;
}

std::string peer_relay_line(const doc::PeerRelay& relay) {
  const std::string limit = relay.rate
                                ? "limit " + rate_text(static_cast<double>(*relay.rate)) + "bit/s"
                                : "no rate limit";
  return "peer relay for " + std::to_string(relay.clients) +
         (relay.clients == 1 ? " node, " : " nodes, ") + limit + "\n";
}

std::string kv_lines(const doc::KvSummary& kv) {
  std::string out = kv.survives_hub_loss
                        ? "kv   etcd · survives the loss of any hub"
                        : "kv   SQLite on " + kv.hub + " · does not survive the loss of that hub";
  if (!kv.problem.empty()) out += "\n     " + kv.problem;
  if (!kv.hint.empty()) out += "\n     -> " + kv.hint;
  return out + "\n";
}

std::string exit_line(const doc::Exit& exit) {
  return "exit " + or_dash(exit.via) + "  " + exit.state +
         (exit.kill_switch ? "  kill switch on\n" : "\n");
}

std::string userspace_lines(const doc::Why& report) {
  const std::string name = report.peer.name;
  std::string out;
  if (report.userspace.peer) {
    out += name +
           " has no TUN device, so it accepts only TCP, on the ports that it serves\n  -> on " +
           name + ": ginnel help ports.serve\n";
  }
  if (report.ports && report.ports->embedded) {
    out += name +
           " is a program without an IP stack, so it accepts only TCP from members, on the ports "
           "on which it listens\n"
           "  it refuses UDP, the system's ping, WireGuard clients and hosts behind routers\n"
           "  -> for such TCP clients, run on a member: ginnel forward ADDRESS:PORT " +
           name + ":PORT\n";
  }
  if (report.userspace.self) {
    out +=
        "this node has no TUN device, so programs must use the proxy or `ginnel nc`\n  -> ginnel "
        "help proxy.listen\n";
  }
  return out;
}

// Where the kernel sends packets for an address, and the advertised route that covers it.
std::string route_lines(const doc::RouteLookup& lookup) {
  std::string out =
      lookup.address + (lookup.device.empty() ? " has no route" : " is routed to " + lookup.device);
  if (!lookup.device.empty() && !lookup.tunneled) out += ", outside the tunnel";
  const doc::Route route = lookup.advertised.value_or(doc::Route());
  if (route.range.empty()) return out + "\nno node advertises a route to it\n";
  return out + "\nroute " + route.range + " via " + route.via + ": " + route.state +
         (route.note.empty() ? "" : " (" + route.note + ")") + "\n";
}

// Empty unless the hub has moved.
std::string move_line(const doc::Hub& hub) {
  if (hub.moved_from.empty()) return "";
  return hub.name + " moved from " + hub.moved_from + " to " + or_dash(hub.endpoint) + "\n";
}

std::string peer_table(std::span<const doc::Peer> peers, const Style& style) {
  Table table(
      {"NAME", "ADDRESS", "STATE", "PATH", "RTT", "LOSS", "REPAIR", "RX/s", "TX/s", "SEEN"});
  for (const doc::Peer& peer : peers) {
    table.add({or_dash(peer.name), first_address(peer),
               state_text(peer_state_name(peer.state), style), path_text(peer.path),
               rtt_text(peer.path.rtt), loss_text(peer), repair_text(peer.repair),
               rate_cell(peer.rx_rate, style), rate_cell(peer.tx_rate, style),
               time_since(peer.last_seen, style)});
  }
  return table.text();
}

}  // namespace

std::string path_text(const PathInfo& path) {
  const std::string kind(path_kind_name(path.kind));
  const std::string suffix = path.reason.empty() ? "" : " (" + reason_text(path.reason) + ")";
  if (path.kind == PathKind::kNone) return "-" + suffix;
  if (kind.starts_with("relay-")) return "relay " + path.via + " " + kind.substr(6) + suffix;
  if (kind == "direct-tcp") return kind + " " + path.endpoint + suffix;
  return path.endpoint.empty() ? kind
                               : kind + " " + udp_family(path.endpoint) + " " + path.endpoint;
}

std::string render_health(const std::vector<doc::Problem>& health, const Style& style) {
  std::string out;
  for (const doc::Problem& entry : health) {
    const bool error = entry.severity == Severity::kError;
    out += colored("!", style, error ? "31" : "33") + " " + entry.text;
    if (!entry.fix.empty()) out += "  -> " + entry.fix;
    out += "\n";
  }
  return out;
}

std::string reported_problems(const std::string& name,
                              const std::optional<std::vector<doc::ReportedProblem>>& health,
                              const Style& style) {
  if (!health) return "";
  std::vector<doc::Problem> entries;
  for (const auto& [code, severity, text, subject] : *health)
    entries.push_back(
        {.severity = severity, .text = name + ": " + text + " [" + code.name() + "]"});
  return render_health(entries, style);
}

static constexpr const char* kPartialPeersNote =
    "large network: only the peers in use are listed; `ginnel members` lists all\n";

std::string render_status(const doc::Status& status, const Style& style) {
  std::string out = network_line(status) + self_line(status.self);
  if (status.exit) out += exit_line(*status.exit);
  out += uplink_lines(status.uplinks);
  if (status.kv) out += kv_lines(*status.kv);
  if (const auto& policy = status.pending_policy) {
    out += "policy " + policy->id + " reverts in " + std::to_string(policy->trial_left / 1s) +
           " s unless an admin confirms it\n";
  }
  if (status.self.relay) out += peer_relay_line(*status.self.relay);
  for (const doc::Hub& hub : status.hubs) out += move_line(hub);
  out += peer_table(status.peers, style) + page_footer(status.peers.size(), status.omitted) +
         (status.partial ? kPartialPeersNote : "");
  if (status.needs_resolver)
    out += "/etc/hosts has only the peers in use; other names need systemd-resolved\n";
  return out + render_health(status.health, style);
}

std::string render_peer(const doc::Peer& peer, const Style& style) {
  return peer_table({&peer, 1}, style);
}

std::string render_peers(const doc::Peers& peers, const Style& style) {
  Table table({"NAME", "ID", "ADDRESS", "STATE", "PATH", "RTT", "SEEN"});
  for (const doc::Peer& peer : peers.peers) {
    table.add({or_dash(peer.name), id_cell(peer.id), first_address(peer),
               state_text(peer_state_name(peer.state), style), path_text(peer.path),
               rtt_text(peer.path.rtt), time_since(peer.last_seen, style)});
  }
  return table.text() + page_footer(peers.peers.size(), peers.omitted) +
         (peers.partial ? kPartialPeersNote : "");
}

namespace {

std::string hub_endpoint_text(const doc::Hub& hub) {
  if (!hub.via.empty()) return "via " + hub.via;
  return or_dash(hub.endpoint) + (hub.moved_from.empty() ? "" : ", moved from " + hub.moved_from);
}

}  // namespace

std::string render_hubs(const doc::Hubs& hubs, const Style& style) {
  Table table({"NAME", "ID", "STATE", "ROLE", "RTT", "ENDPOINT"});
  for (const doc::Hub& hub : hubs.hubs) {
    table.add({or_dash(hub.name), id_cell(hub.id), state_text(peer_state_name(hub.state), style),
               or_dash(hub.role), rtt_text(hub.rtt), hub_endpoint_text(hub)});
  }
  for (const doc::Witness& witness : hubs.witnesses.value_or(std::vector<doc::Witness>())) {
    table.add({or_dash(witness.node.name), id_cell(witness.node.id),
               state_text(peer_state_name(witness.state), style), witness.role, "-", "-"});
  }
  std::string out = table.text();
  for (const std::string& full : hubs.full_disks) out += "! " + full + "\n";
  return out;
}

namespace {

// "offline, last seen 2m ago; reported by hub-a"
std::string offline_text(const doc::Why::Offline& offline, const Style& style) {
  const std::string since = time_since(offline.since, style);
  const std::string seen = !offline.since   ? "offline since before this node started"
                           : since == "now" ? "just went offline"
                                            : "offline, last seen " + since + " ago";
  return seen + (offline.reported_by.empty() ? "; no hub is online to confirm"
                                             : "; reported by " + offline.reported_by);
}

std::string pacing_reason(Pacing pacing) {
  switch (pacing) {
    case Pacing::kProbing: return "a precaution against loss on a high-RTT path";
    case Pacing::kSaturated: return "this node saturates the path, so bursts would be dropped";
    case Pacing::kHubRate: return "the relay has a rate limit";
    case Pacing::kNone: break;
  }
  return "";
}

// Summarizes loss and link repair. Empty if repair is idle.
std::string repair_line(const RepairInfo& repair) {
  constexpr double kBulkOverheadMax = 0.25;  // in excess of the loss rate
  if (repair.is_recommended) {
    return "repair: " + percent_text(repair.loss) +
           " of recent outgoing packets were lost on the link or in a full queue; link.repair is "
           "off\n"
           "  -> to enable it: ginnel config set link.repair auto; ginnel down; ginnel up\n";
  }
  if (repair.pacing != Pacing::kNone) {
    return "repair: off, but outgoing packets are paced, small ones first: " +
           pacing_reason(repair.pacing) + "\n";
  }
  if (!repair.is_on) return "";
  std::string out = "repair: " + percent_text(repair.loss) +
                    " of recent outgoing packets were lost and retransmitted";
  if (repair.repaired > 0) out += "; " + std::to_string(repair.repaired) + " IP packets recovered";
  if (repair.overhead > 0) {
    out += ", with " + percent_text(repair.overhead) + " overhead";
    if (repair.overhead > repair.loss + kBulkOverheadMax) out += " (small packets are duplicated)";
  }
  if (repair.rate > 0) out += "; peak throughput " + rate_text(repair.rate * 8) + "bit/s";
  if (repair.loss < kNegligibleLoss)
    out +=
        "\n"
        "  repair stops a minute after about 15000 loss-free packets";
  return out +
         "\n"
         "  for the reverse direction, run `ginnel why` on the peer\n";
}

// Describes the loss measured by pings. Used when link repair is not measuring loss.
std::string ping_loss_line(const doc::Why& report) {
  const double loss = report.path.loss.value_or(0);
  const RepairInfo& repair = report.repair;
  if (loss < kNegligibleLoss || repair.is_on || repair.is_recommended) return "";
  const bool is_outage =
      1 - loss < (1 - kOutageLoss) * (1 - kOutageLoss);  // ping loss is round-trip
  return "loss: " + percent_text(loss) +
         " of recent pings (up to 64, over a few minutes) were lost in either direction, on the "
         "link or in a full queue\n" +
         (is_outage
              ? "  one-way loss above 40% is treated as an outage and does not trigger repair\n"
              : "");
}

std::string selection_lines(const doc::Why::Selection& selection) {
  return "selection: " + selection.reason + "\n" +
         (selection.last_change.empty() ? "" : "last change: " + selection.last_change + "\n");
}

std::string policy_line(const doc::Why& report) {
  if (report.pinned_by.empty() || report.away) return "";
  const std::string name = report.pinned_by == "self" ? "this node" : report.peer.name;
  return "policy: the path stays direct because " + name + " has paths.prefer = \"direct\"\n";
}

// Older drops, which are unlikely to explain a current problem, appear only with --json.
std::string drop_lines(const std::vector<doc::DropCount>& drops, const Style& style) {
  constexpr std::chrono::minutes kRecent{10};
  std::string out;
  for (const doc::DropCount& drop : drops) {
    if (style.now - drop.at > kRecent) continue;
    out += "  " + std::to_string(drop.packets) + " " + drop.reason + " (" +
           age_cell(drop.at, style) + "): " + drop.text + "\n";
  }
  return out.empty() ? out : "\npackets that this node dropped, for all peers:\n" + out;
}

std::string losses_line(const Losses& losses) {
  std::string out;
  for (const auto& [key, count] : doc::nonzero_counts(losses))
    out += (out.empty() ? "" : ", ") + std::to_string(count) + " " + key;
  return out.empty() ? out : "discarded for this peer: " + out + "\n";
}

std::string comparison_table(const std::vector<node::PathCost>& paths) {
  if (paths.size() < 2) return "";
  Table table({"PATH", "RTT", "LOSS", "COST", "AGE", "STATE"});
  bool is_idle = true;
  for (const node::PathCost& path : paths) {
    const char* const unused = path.carries_less ? "lower throughput" : "-";
    const std::string age = age_text(to_seconds(path.age));
    if (age == "now") is_idle = false;
    table.add({path.via.empty() ? "direct" : "via " + path.via, rtt_text(path.rtt),
               percent_text(path.loss), rtt_text(path.cost), age,
               path.is_selected ? "in use" : unused});
  }
  return "\n" + table.text() +
         (is_idle ? "  -> paths are measured only while there is traffic; run `ginnel ping`\n"
                  : "");
}

std::string denial_lines(const std::vector<doc::Denial>& denials, const Style& style) {
  std::string out;
  for (const doc::Denial& denial : denials)
    out += "denied (" + age_cell(denial.at, style) + "): " + denial.text + "\n";
  return out;
}

std::string access_lines(const std::optional<doc::Access>& access) {
  if (!access) return "";
  if (access->rules.empty()) return "access: no rule lets this node open a connection to it\n";
  std::string out;
  for (const doc::Access::Rule& rule : access->rules) {
    out += std::string("access: ") + (rule.local ? "local" : "network") + " rule " +
           std::to_string(rule.number) + " allows " + join_text(rule.what, ", ") + "\n";
  }
  return out;
}

std::string client_lines(const doc::Why& report) {
  const doc::WhyClient& client = *report.client;
  const char* state = client.online       ? "online"
                      : client.unreported ? "state known only to its gateway"
                                          : "offline";
  std::string out = client.name + "  " + or_dash(client.address) + "  WireGuard client of " +
                    client.gateway + ", " + state + "\n";
  if (report.away || (report.hub && report.hub->state != PeerState::kOnline))
    out += "its gateway " + client.gateway + " is down\n";
  for (const doc::Route& route : client.routes) {
    out += "its route " + route.range + " via " + route.via +
           (route.note.empty() ? "" : ": " + route.note) + "\n";
  }
  if (client.stale_export) out += render_stale_export(*client.stale_export);
  return out + access_lines(report.access) +
         "note: it can use the ordinary servers of hosts; Ginnel's own listeners and embedded "
         "nodes "
         "refuse it, because it has no Id\n"
         "  -> to let it reach one of those, run on a member: ginnel forward ADDRESS:PORT "
         "NODE:PORT\n";
}

std::string copies_lines(const doc::Why::Copies& copies) {
  const std::string line = (copies.active ? "copies: " : "no copies: ") + copies.text + "\n";
  if (copies.sent + copies.skipped + copies.came_first == 0) return line;
  return line + "  " + std::to_string(copies.sent) + " sent, " + std::to_string(copies.came_first) +
         " received before their originals, " + std::to_string(copies.skipped) +
         " skipped as transfers or for uplinks.copy_rate\n";
}

std::string path_report(const doc::Why& report, const Style& style) {
  const doc::PeerName& peer = report.peer;
  std::string out = report.name ? render_name_lookup(*report.name) : "";
  if (report.client) out += client_lines(report);
  // For a client, the rest describes its gateway.
  const std::string access = report.client ? "" : access_lines(report.access);
  if (report.route) out += route_lines(*report.route);
  if (!out.empty() && peer.id.is_nil()) return out + access + denial_lines(report.refused, style);
  out += peer.name + "  " + or_dash(peer.address) + "  " + path_text(report.path) + "\n";
  if (report.hub) out += move_line(*report.hub);
  out += ping_loss_line(report) + repair_line(report.repair) + userspace_lines(report);
  if (report.copies) out += copies_lines(*report.copies);
  if (report.selection) out += selection_lines(*report.selection);
  out += policy_line(report) + losses_line(report.losses);
  out += reported_problems(peer.name, report.health, style);
  if (const auto rate = report.relay_rate) {
    out += "limit: the relay limits this node to " + rate_text(static_cast<double>(*rate)) +
           "bit/s across all relayed peers (hub.relay_rate or relay.rate)\n";
  }
  out += access + denial_lines(report.refused, style);
  if (report.away) out += offline_text(*report.away, style) + "\n";
  if (report.hub && report.hub->state != PeerState::kOnline) {
    out +=
        "this hub is not responding\n"
        "  -> run `ginnel doctor` to find the cause\n";
  }
  if ((report.away || report.hub) && report.attempts.empty()) return out;
  Table table({"KIND", "LOCAL", "REMOTE", "RESULT", "REASON", "AT"});
  std::vector<std::string> fixes;  // in order, without duplicates
  for (const Attempt& attempt : report.attempts) {
    table.add({or_dash(attempt.kind), or_dash(attempt.local), or_dash(attempt.remote),
               or_dash(attempt.result), attempt.reason.empty() ? "-" : reason_text(attempt.reason),
               time_since(attempt.at, style)});
    if (!attempt.fix.empty() && std::ranges::find(fixes, attempt.fix) == fixes.end())
      fixes.push_back(attempt.fix);
  }
  out += table.text();
  for (const std::string& fix : fixes) out += "  -> " + fix + "\n";
  return out + comparison_table(report.comparison);
}

}  // namespace

std::string render_name_lookup(const doc::NameLookup& lookup) {
  std::string out = "name: " + lookup.name;
  if (!lookup.alias_of.empty()) out += ", an alias of " + lookup.alias_of + ",";
  out +=
      lookup.addresses.empty() ? " does not resolve" : " is " + join_text(lookup.addresses, ", ");
  if (!lookup.resolvers.empty()) out += " (split DNS at " + join_text(lookup.resolvers, ", ") + ")";
  return out + "\n";
}

std::string render_stale_export(const doc::StaleExport& client) {
  std::vector<std::string> changes, tunnel;
  if (!client.missing.empty()) changes.push_back("add " + join_text(client.missing, ", "));
  if (!client.obsolete.empty()) changes.push_back("remove " + join_text(client.obsolete, ", "));
  if (!client.dns.empty()) changes.push_back("set DNS = " + join_text(client.dns, ", "));
  if (client.mtu) changes.push_back("set MTU = " + std::to_string(*client.mtu));
  if (!client.endpoint.empty()) tunnel.push_back("set Endpoint = " + client.endpoint);
  if (!client.public_key.empty()) tunnel.push_back("set PublicKey = " + client.public_key);
  const auto line = [&](const char* need, const std::vector<std::string>& list) {
    if (list.empty()) return std::string();
    return printable(client.name + need + " a new export to " + join_text(list, " and to ") +
                     ": ginnel wg export " + client.name + " --keep-key") +
           "\n";
  };
  if (client.unverified) return line(" may need", tunnel) + line(" needs", changes);
  changes.insert(changes.begin(), tunnel.begin(), tunnel.end());
  return line(" needs", changes);
}

std::string render_why(const doc::Why& report, const Style& style) {
  return path_report(report, style) + drop_lines(report.drops, style);
}

std::string render_pong(const doc::Pong& line) {
  const doc::PeerName& peer = line.peer;
  if (!line.rtt) return "no reply from " + peer.name + " (seq " + std::to_string(line.seq) + ")";
  const std::string kind(path_kind_name(line.path.kind));
  const std::string where =
      kind.starts_with("relay-") ? kind + " " + line.path.via : path_text(line.path);
  char ms[32];
  std::snprintf(ms, sizeof ms, "%.1f", to_seconds(*line.rtt) * 1000);
  return "pong from " + peer.name + " (" + or_dash(peer.address) + ") via " + where + " in " + ms +
         " ms";
}

}  // namespace ginnel::cli
