#include "daemon/web_ui/metrics.h"

#include "local_api/http/page.h"
#include "local_api/server/metrics_text.h"

namespace ginnel::web_ui {
namespace {

using local_api::MetricsText;
template <class Row>
using ByName = std::map<std::string, const Row*>;

std::string id_label(const Id& id) { return id.is_nil() ? "" : id.text(); }

// Prometheus rejects duplicate label sets, so this takes the first name that is present and unique.
template <class Row>
void add_row(ByName<Row>& rows, const Row& row, std::initializer_list<std::string> names) {
  for (const std::string& name : names) {
    if (!name.empty() && rows.emplace(name, &row).second) return;
  }
}

// The values in `always` are exported even when zero.
void add_counts(MetricsText& out, std::string_view label, std::map<std::string, std::size_t> counts,
                std::initializer_list<const char*> always) {
  for (const char* value : always) counts.try_emplace(value);
  for (const auto& [value, count] : counts) out.add(count, {{label, value}});
}

void add_self(MetricsText& out, const doc::Status& status, const Counters& counters) {
  const doc::Self& self = status.self;
  const std::string id = id_label(self.id);
  out.family("node_info", "Identity of this node; always 1.");
  out.add(1, {{"network", status.network},
              {"name", self.name},
              {"id", counters.ephemeral_ids.contains(id) ? std::string() : id},
              {"role", self.role},
              {"version", self.version}});
  out.family("uptime_seconds", "Time since the node started.").add(self.uptime.value_or(0));
  out.family("longest_turn_seconds", "Longest recent turn of the control thread.");
  out.add(std::chrono::duration<double>(counters.longest_turn).count());

  ProblemCounts problems;
  for (const doc::Problem& problem : status.health)
    ++problems[{problem.code.name(), std::string(severity_name(problem.severity)),
                problem.subject}];
  out.family("health_problems", "Health problems reported by `ginnel status`.");
  for (const auto& [kind, count] : problems) {
    out.add(count, {{"code", kind.code}, {"severity", kind.severity}, {"subject", kind.subject}});
  }
}

void add_node_health(MetricsText& out, const ProblemsByNode& nodes) {
  out.family("node_healthy", "On a hub, 1 if the node reports no problem.");
  for (const auto& [name, problems] : nodes) out.add(problems.empty(), {{"node", name}});
  out.family("node_problems", "On a hub, the health problems that each node reports.");
  for (const auto& [name, problems] : nodes) {
    for (const auto& [kind, count] : problems)
      out.add(count, {{"node", name},
                      {"code", kind.code},
                      {"severity", kind.severity},
                      {"subject", kind.subject}});
  }
}

void add_hubs(MetricsText& out, const doc::Status& status) {
  ByName<doc::Hub> hubs;
  for (const doc::Hub& hub : status.hubs)
    add_row(hubs, hub, {hub.name, id_label(hub.id), hub.endpoint});
  out.family("hub_up", "1 if the hub is reachable.");
  for (const auto& [name, hub] : hubs) out.add(hub->state == PeerState::kOnline, {{"hub", name}});
}

void add_uplinks(MetricsText& out, const doc::Status& status) {
  ByName<doc::Uplink> uplinks;
  for (const doc::Uplink& uplink : status.uplinks) {
    if (uplink.state != "unused") add_row(uplinks, uplink, {uplink.name});
  }
  out.family("uplink_up", "0 if the uplink does not respond to probes.");
  for (const auto& [name, uplink] : uplinks) out.add(uplink->state != "down", {{"uplink", name}});
  out.family("uplink_selected", "1 if the uplink carries the traffic.");
  for (const auto& [name, uplink] : uplinks) out.add(uplink->selected, {{"uplink", name}});
  out.family("uplink_rtt_seconds", "Round-trip time to a hub through the uplink.");
  for (const auto& [name, uplink] : uplinks) {
    if (uplink->rtt) out.add(to_seconds(*uplink->rtt), {{"uplink", name}});
  }
  out.family("uplink_loss_ratio", "Loss ratio of the uplink's probes.");
  for (const auto& [name, uplink] : uplinks) {
    if (uplink->loss) out.add(*uplink->loss, {{"uplink", name}});
  }
  out.family("uplink_metered", "1 if the uplink is metered.");
  for (const auto& [name, uplink] : uplinks) out.add(uplink->metered, {{"uplink", name}});
  out.family("uplink_received_bytes_total", "Bytes that the interface received, for any program.");
  for (const auto& [name, uplink] : uplinks) {
    if (uplink->rx_bytes) out.add(*uplink->rx_bytes, {{"uplink", name}});
  }
  out.family("uplink_sent_bytes_total", "Bytes that the interface sent, for any program.");
  for (const auto& [name, uplink] : uplinks) {
    if (uplink->tx_bytes) out.add(*uplink->tx_bytes, {{"uplink", name}});
  }
}

void add_master(MetricsText& out, const doc::Status& status) {
  out.family("master_present", "1 if a Master is known.").add(status.master.has_value());
  out.family("master_info", "The current Master; always 1.");
  if (status.master) out.add(1, {{"hub", status.master->node.name}});
  out.family("master_outage", "Why there is no Master; always 1.");
  for (const doc::Problem& problem : status.health) {
    if (problem.code == Errc::kNoQuorum) out.add(1, {{"cause", problem.cause}});
  }
}

void add_peers(MetricsText& out, const doc::Status& status, const ByName<doc::Peer>& named) {
  doc::Omitted all = status.omitted.value_or(doc::Omitted());
  for (const doc::Peer& peer : status.peers) {
    ++all.states[std::string(peer_state_name(peer.state))];
    ++all.paths[std::string(path_kind_name(peer.path.kind))];
  }
  out.family("peers", "Nodes and WireGuard clients, by state.");
  add_counts(out, "state", all.states, {"online", "connecting", "down"});
  out.family("paths", "Peers by path type.");
  add_counts(out, "path", all.paths,
             {"none", "lan", "direct", "punched", "direct-tcp", "relay-udp", "relay-tcp"});
  out.family("peer_up", "1 if the peer is online.");
  for (const auto& [name, peer] : named)
    out.add(peer->state == PeerState::kOnline, {{"peer", name}});
}

void add_peer_metrics(MetricsText& out, ByName<doc::Peer> peers) {
  // The traffic of a remote WireGuard client is attributed to its gateway.
  std::erase_if(peers, [](const auto& peer) {
    return peer.second->id.is_nil() && !peer.second->path.via.empty();
  });
  out.family("peer_rtt_seconds", "Round-trip time of the path.");
  for (const auto& [name, peer] : peers) {
    if (peer->path.rtt) out.add(to_seconds(*peer->path.rtt), {{"peer", name}});
  }
  out.family("peer_mtu_bytes", "Path MTU.");
  for (const auto& [name, peer] : peers) {
    if (peer->path.mtu > 0) out.add(peer->path.mtu, {{"peer", name}});
  }
  out.family("peer_received_bytes_total", "Bytes from the peer, after decryption.");
  for (const auto& [name, peer] : peers) out.add(peer->rx_bytes, {{"peer", name}});
  out.family("peer_sent_bytes_total", "Bytes to the peer, before encryption.");
  for (const auto& [name, peer] : peers) out.add(peer->tx_bytes, {{"peer", name}});
  out.family("peer_repaired_packets_total", "Lost packets recovered by link repair.");
  for (const auto& [name, peer] : peers) out.add(peer->repair.repaired, {{"peer", name}});
  out.family("peer_repair_overhead_ratio", "Link repair overhead per byte sent.");
  for (const auto& [name, peer] : peers) out.add(peer->repair.overhead, {{"peer", name}});
}

// Limited to peers with a path, to avoid N * N series across N nodes.
void add_paths(MetricsText& out, ByName<doc::Peer> peers) {
  std::erase_if(peers, [](const auto& peer) { return peer.second->path.kind == PathKind::kNone; });
  add_peer_metrics(out, peers);
  out.family("peer_path_info", "Path type and relay; always 1.");
  for (const auto& [name, peer] : peers) {
    const PathInfo& path = peer->path;
    out.add(1, {{"peer", name}, {"path", path_kind_name(path.kind)}, {"via", path.via}});
  }
  out.family("peer_loss_ratio", "Packet loss ratio before link repair.");
  for (const auto& [name, peer] : peers) {
    const auto loss = peer->repair.is_on ? peer->repair.loss : peer->path.loss;
    if (loss) out.add(*loss, {{"peer", name}});
  }
  out.family("peer_repair_active", "1 if link repair is active toward the peer.");
  for (const auto& [name, peer] : peers) out.add(peer->repair.is_on, {{"peer", name}});
}

void add_losses(MetricsText& out, const ByName<doc::Peer>& peers) {
  out.family("peer_losses_total", "Messages and packets discarded, by peer and kind.");
  for (const auto& [name, peer] : peers) {
    for (const auto& [kind, count] : doc::nonzero_counts(peer->losses))
      out.add(count, {{"peer", name}, {"kind", kind}});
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

ProblemsByNode ProblemSeries::admit(Instant now, const ProblemsByNode& reported) {
  if (now >= period_end_) {
    exported_.clear();
    period_end_ = now + kPeriod;
  }
  const std::string other = "(other)";
  ProblemsByNode out;
  for (const bool is_healthy : {false, true}) {
    for (const auto& [name, problems] : reported) {
      if (problems.empty() != is_healthy) continue;
      const std::string& label = out.size() < local_api::kPageRows ? name : other;
      ProblemCounts& counts = out[label];
      for (const auto& [kind, count] : problems)
        counts[admit_kind(label, kind) ? kind
                                       : ProblemKind{other, kind.severity, "node " + label}] +=
            count;
    }
  }
  return out;
}

bool ProblemSeries::admit_kind(const std::string& node, const ProblemKind& kind) {
  std::set<ProblemKind>& kinds = exported_[node];
  if (kinds.size() < kKindsMax) kinds.insert(kind);
  return kinds.contains(kind);
}

std::string metrics_text(const doc::Status& status, const doc::Members& members,
                         const Counters& counters) {
  ByName<doc::Peer> peers;
  for (const doc::Peer& peer : status.peers) {
    const std::string id = id_label(peer.id);
    if (!counters.ephemeral_ids.contains(id)) add_row(peers, peer, {peer.name, id});
  }
  MetricsText out("ginnel_");
  add_self(out, status, counters);
  add_node_health(out, counters.health);
  add_hubs(out, status);
  add_uplinks(out, status);
  if (counters.certificate_expiry) add_master(out, status);
  add_peers(out, status, peers);
  add_paths(out, peers);
  add_losses(out, peers);
  out.family("members", "Gossip cluster members, by state.");
  auto states = members.omitted.value_or(doc::Omitted()).states;
  for (const doc::Member& member : members.members) ++states[member.state];
  add_counts(out, "state", states, {"alive", "suspect", "failed", "left"});
  add_counters(out, counters);
  return out.text();
}

}  // namespace ginnel::web_ui
