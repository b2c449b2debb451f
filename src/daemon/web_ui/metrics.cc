#include "daemon/web_ui/metrics.h"

#include <array>

#include "runtime/api_server/metrics_text.h"
#include "runtime/local_api/json_util.h"
#include "runtime/local_api/page.h"

namespace ginnel::web_ui {
namespace {

using local_api::MetricsText;
using nlohmann::json;
using EntriesByName = std::map<std::string, const json*>;

// Prometheus rejects duplicate label sets, so fall back to the Id or endpoint if a name is missing
// or not unique.
EntriesByName by_name(const json& entries, const std::set<std::string>& excluded_ids = {}) {
  EntriesByName out;
  for (const json& entry : entries) {
    if (excluded_ids.contains(string_at(entry, "id"))) continue;
    for (const char* key : {"name", "id", "endpoint"}) {
      const std::string name = string_at(entry, key);
      if (!name.empty() && out.emplace(name, &entry).second) break;
    }
  }
  return out;
}

std::string state_of(const json& entry) { return string_at(entry, "state"); }
std::string path_of(const json& peer) { return string_at(child(peer, "path"), "kind", "none"); }

// Counts entries by label, including those that the document has `omitted`. Values in `always` are
// exported even when zero.
void add_counts(MetricsText& out, const json& entries, const json& omitted, std::string_view label,
                std::string (*value_of)(const json&), std::initializer_list<const char*> always) {
  std::map<std::string, std::size_t> counts;
  for (const char* value : always) counts[value] = 0;
  for (const auto& [value, count] : omitted.items()) counts[value] = count.get<std::size_t>();
  for (const json& entry : entries) ++counts[value_of(entry)];
  for (const auto& [value, count] : counts) out.add(count, {{label, value}});
}

void add_self(MetricsText& out, const json& status, const Counters& counters) {
  const json& self = child(status, "self");
  const std::string id = string_at(self, "id");
  out.family("node_info", "Identity of this node; always 1.");
  out.add(1, {{"network", string_at(status, "network")},
              {"name", string_at(self, "name")},
              {"id", counters.ephemeral_ids.contains(id) ? std::string() : id},
              {"role", string_at(self, "role")},
              {"version", string_at(self, "version")}});
  out.family("uptime_seconds", "Time since the node started.");
  out.add(number_at(self, "uptime").value_or(0));
  ProblemCounts problems;
  for (const json& entry : child(status, "health")) {
    ++problems[{string_at(entry, "code"), string_at(entry, "severity")}];
  }
  out.family("health_problems", "Health problems reported by `ginnel status`.");
  for (const auto& [kind, count] : problems) {
    out.add(count, {{"code", kind.first}, {"severity", kind.second}});
  }
}

// Gives series of their own to a page of nodes, the unhealthy ones first, and merges the others.
std::map<std::string, ProblemCounts> bounded(const std::map<std::string, ProblemCounts>& nodes) {
  constexpr std::size_t kOtherKindsMax = 64;  // the nodes choose the codes
  std::map<std::string, ProblemCounts> out;
  for (const bool is_healthy : {false, true}) {
    for (const auto& [name, problems] : nodes) {
      if (problems.empty() != is_healthy) continue;
      ProblemCounts& counts = out[out.size() < local_api::kPageRows ? name : "(other)"];
      for (const auto& [kind, count] : problems) {
        if (counts.size() < kOtherKindsMax || counts.contains(kind)) counts[kind] += count;
      }
    }
  }
  return out;
}

void add_node_health(MetricsText& out, const std::map<std::string, ProblemCounts>& nodes) {
  out.family("node_healthy", "On a hub, 1 if the node reports no problem.");
  for (const auto& [name, problems] : nodes) out.add(problems.empty(), {{"node", name}});
  out.family("node_problems", "On a hub, the health problems that each node reports.");
  for (const auto& [name, problems] : nodes) {
    for (const auto& [kind, count] : problems)
      out.add(count, {{"node", name}, {"code", kind.first}, {"severity", kind.second}});
  }
}

void add_hubs(MetricsText& out, const json& hubs) {
  out.family("hub_up", "1 if the hub is reachable.");
  for (const auto& [name, hub] : by_name(hubs))
    out.add(state_of(*hub) == "online", {{"hub", name}});
}

void add_uplinks(MetricsText& out, EntriesByName uplinks) {
  std::erase_if(uplinks, [](const auto& uplink) { return state_of(*uplink.second) == "unused"; });
  out.family("uplink_up", "0 if the uplink does not respond to probes.");
  for (const auto& [name, uplink] : uplinks)
    out.add(state_of(*uplink) != "down", {{"uplink", name}});
  out.family("uplink_selected", "1 if the uplink carries the traffic.");
  for (const auto& [name, uplink] : uplinks)
    out.add(bool_at(*uplink, "selected"), {{"uplink", name}});
  const auto add_numbers = [&](std::string_view key) {
    for (const auto& [name, uplink] : uplinks) {
      if (const auto value = number_at(*uplink, key)) out.add(*value, {{"uplink", name}});
    }
  };
  out.family("uplink_rtt_seconds", "Round-trip time to a hub through the uplink.");
  add_numbers("rtt");
  out.family("uplink_loss_ratio", "Loss ratio of the uplink's probes.");
  add_numbers("loss");
}

void add_master(MetricsText& out, const json& status) {
  const json& master = child(status, "master");
  out.family("master_present", "1 if a Master is known.").add(master.is_object());
  out.family("master_info", "The current Master; always 1.");
  if (master.is_object()) out.add(1, {{"hub", string_at(master, "name")}});
  out.family("master_outage", "Why there is no Master; always 1.");
  for (const json& entry : child(status, "health")) {
    if (string_at(entry, "code") == "E_NO_QUORUM")
      out.add(1, {{"cause", string_at(entry, "cause")}});
  }
}

void add_peers(MetricsText& out, const json& status, const EntriesByName& named) {
  const json& peers = child(status, "peers");
  const json& omitted = child(status, "omitted");
  out.family("peers", "Nodes and WireGuard clients, by state.");
  add_counts(out, peers, child(omitted, "states"), "state", state_of,
             {"online", "connecting", "down"});
  out.family("paths", "Peers by path type.");
  add_counts(out, peers, child(omitted, "paths"), "path", path_of,
             {"none", "lan", "direct", "punched", "direct-tcp", "relay-udp", "relay-tcp"});
  out.family("peer_up", "1 if the peer is online.");
  for (const auto& [name, peer] : named) {
    out.add(state_of(*peer) == "online", {{"peer", name}});
  }
}

// Maps a numeric field of a `status` peer to a metric.
struct PeerMetric {
  std::string_view name;
  std::string_view object;  // empty for a top-level field
  std::string_view key;
  std::string_view help;
};
constexpr auto kPeerMetrics = std::to_array<PeerMetric>({
    {"peer_rtt_seconds", "", "rtt", "Round-trip time of the path."},
    {"peer_mtu_bytes", "path", "mtu", "Path MTU."},
    {"peer_received_bytes_total", "", "rx_bytes", "Bytes from the peer, after decryption."},
    {"peer_sent_bytes_total", "", "tx_bytes", "Bytes to the peer, before encryption."},
    {"peer_repaired_packets_total", "repair", "repaired", "Lost packets recovered by link repair."},
    {"peer_repair_overhead_ratio", "repair", "overhead", "Link repair overhead per byte sent."},
});

void add_peer_metrics(MetricsText& out, const EntriesByName& peers) {
  for (const PeerMetric& metric : kPeerMetrics) {
    out.family(metric.name, metric.help);
    for (const auto& [name, peer] : peers) {
      // Skip remote WireGuard clients, whose traffic is attributed to their gateway.
      if (string_at(*peer, "id").empty() && !string_at(child(*peer, "path"), "via").empty())
        continue;
      const json& object = metric.object.empty() ? *peer : child(*peer, metric.object);
      if (const auto value = number_at(object, metric.key)) out.add(*value, {{"peer", name}});
    }
  }
}

bool is_repaired(const json& peer) { return string_at(child(peer, "repair"), "mode") == "on"; }

// Limited to peers with a path, to avoid N * N series across N nodes.
void add_paths(MetricsText& out, EntriesByName peers) {
  std::erase_if(peers, [](const auto& peer) { return path_of(*peer.second) == "none"; });
  add_peer_metrics(out, peers);
  out.family("peer_path_info", "Path type and relay; always 1.");
  for (const auto& [name, peer] : peers) {
    const std::string via = string_at(child(*peer, "path"), "via");
    out.add(1, {{"peer", name}, {"path", path_of(*peer)}, {"via", via}});
  }
  out.family("peer_loss_ratio", "Packet loss ratio before link repair.");
  for (const auto& [name, peer] : peers) {
    const auto loss = number_at(is_repaired(*peer) ? child(*peer, "repair") : *peer, "loss");
    if (loss) out.add(*loss, {{"peer", name}});
  }
  out.family("peer_repair_active", "1 if link repair is active toward the peer.");
  for (const auto& [name, peer] : peers) out.add(is_repaired(*peer), {{"peer", name}});
}

void add_losses(MetricsText& out, const EntriesByName& peers) {
  out.family("peer_losses_total", "Messages and packets discarded, by peer and kind.");
  for (const auto& [name, peer] : peers) {
    for (const auto& [kind, count] : child(*peer, "losses").items()) {
      if (!count.is_number() || count == 0) continue;
      out.add(count.get<double>(), {{"peer", name}, {"kind", kind}});
    }
  }
}

void add_counters(MetricsText& out, const Counters& counters) {
  out.family("dropped_packets_total", "Packets that this node dropped, by reason.");
  for (const auto& [reason, count] : counters.drops) out.add(count, {{"reason", reason}});
  out.family("relayed_bytes_total", "Bytes that this node relayed for others.");
  out.add(counters.relayed_bytes);
  out.family("handshakes_total", "WireGuard handshakes, by result.");
  out.add(counters.handshakes, {{"result", "completed"}});
  out.add(counters.handshakes_failed, {{"result", "failed"}});
  if (!counters.certificate_expiry) return;
  out.family("certificate_expiry_timestamp_seconds", "Expiry time of the node's certificate.");
  out.add((*counters.certificate_expiry - Wall{}) / 1s);
}

}  // namespace

std::string metrics_text(std::string_view status_text, std::string_view members_text,
                         const Counters& counters) {
  const json status = json::parse(status_text, nullptr, false);
  const json members = json::parse(members_text, nullptr, false);
  const EntriesByName peers = by_name(child(status, "peers"), counters.ephemeral_ids);
  MetricsText out("ginnel_");
  add_self(out, status, counters);
  add_node_health(out, bounded(counters.health));
  add_hubs(out, child(status, "hubs"));
  add_uplinks(out, by_name(child(status, "uplinks")));
  if (counters.certificate_expiry) add_master(out, status);
  add_peers(out, status, peers);
  add_paths(out, peers);
  add_losses(out, peers);
  out.family("members", "Gossip cluster members, by state.");
  add_counts(out, child(members, "members"), child(child(members, "omitted"), "states"), "state",
             state_of, {"alive", "suspect", "failed", "left"});
  add_counters(out, counters);
  return out.text();
}

}  // namespace ginnel::web_ui
