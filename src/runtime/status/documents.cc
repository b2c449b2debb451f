#include "runtime/status/documents.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/hub_errors.h"
#include "base/rfc3339.h"
#include "node/hub_client/hub_diagnosis.h"
#include "runtime/config/ports.h"
#include "runtime/local_api/json_util.h"

namespace ginnel {
namespace {

using nlohmann::json;

std::string hint_for(const std::string& code) {
  for (const HubErrorInfo& cause : hub_errors()) {
    if (code_name(cause.code) == code) return std::string(cause.hint);
  }
  return "ginnel help " + code;
}

// Unlike a rejection, a missing response means nothing until the hub has had time to send it.
bool is_premature(const Error& diagnosis, const DaemonInfo& info) {
  const std::chrono::duration<double> uptime(info.uptime_seconds);
  return uptime < node::HubDiagnosisTracker::kReportDelay &&
         (diagnosis.code == Errc::kHubUnreachable || diagnosis.code == Errc::kHandshake);
}

// Without any hub, a failed uplink cannot be told from an outage of the hubs.
std::vector<Error> uplink_problems(const node::StatusSnapshot& status, const DaemonInfo& info) {
  const bool has_hub =
      std::ranges::count(status.hubs, PeerState::kOnline, &node::HubStatus::state) > 0;
  std::vector<Error> out;
  for (const path::UplinkStatus& at : info.uplinks) {
    if (!has_hub || at.is_selected || at.is_alive.value_or(true)) continue;
    out.push_back({Errc::kHubUnreachable, "uplink " + at.uplink.name + " is down: " + at.reason,
                   "check its router and firewall, or add it to uplinks.exclude"});
  }
  if (has_hub || !info.uplinks.empty()) return out;
  for (const auto& [name, reason] : info.unused_uplinks) {
    out.push_back({Errc::kHubUnreachable, "no usable uplink is left (" + name + ": " + reason + ")",
                   "connect another interface, or change the setting"});
  }
  return out;
}

json health_json(const node::StatusSnapshot& status, const DaemonInfo& info) {
  json out = json::array();
  for (const node::HubStatus& hub : status.hubs) {
    if (!hub.diagnosis || is_premature(*hub.diagnosis, info)) continue;
    const bool unreachable = hub.diagnosis->code == Errc::kHubUnreachable;
    out.push_back({{"code", code_name(hub.diagnosis->code)},
                   {"severity", unreachable ? "warning" : "error"},
                   {"text", hub.diagnosis->text},
                   {"fix", hub.diagnosis->hint}});
  }
  const auto warn = [&](std::string_view code, const Error& problem) {
    out.push_back(
        {{"code", code}, {"severity", "warning"}, {"text", problem.text}, {"fix", problem.hint}});
  };
  if (info.lacks_public_address) warn("E_HUB_PUBLIC", config::missing_public_address_error());
  if (info.tun_error) {
    out.push_back(
        {{"code", "E_NO_TUN"},
         {"severity", "warning"},
         {"text", (info.userspace ? "no TUN device, using userspace networking: "
                                  : "no TUN device, messages only: ") +
                      info.tun_error->text},
         {"fix", info.tun_error->hint.empty() ? hint_for("E_NO_TUN") : info.tun_error->hint}});
  }
  for (const Error& problem : uplink_problems(status, info)) warn("E_UPLINK", problem);
  // A hub's rejection is more recent than the end date that this node has stored.
  const bool is_rejected = std::ranges::any_of(status.hubs, [](const node::HubStatus& hub) {
    return hub.diagnosis && hub.diagnosis->code == Errc::kRevoked;
  });
  for (const Error& problem : info.conflicts) {
    if (problem.code != Errc::kRevoked || !is_rejected) warn(code_name(problem.code), problem);
  }
  for (const Error& problem : info.route_problems) warn(code_name(problem.code), problem);
  for (const Error& problem : info.forwarding_problems) warn("E_FORWARDING", problem);
  if (info.names_error) warn("E_NAMES", *info.names_error);
  for (const Error& problem : info.full_disks) warn("E_DISK", problem);
  for (const node::Notice& notice : info.warnings) {
    const bool error = notice.level == node::Notice::Level::kError;
    out.push_back({{"code", notice.code},
                   {"severity", error ? "error" : "warning"},
                   {"text", notice.text},
                   {"fix", hint_for(notice.code)}});
  }
  return out;
}

json uplink_json(const path::UplinkStatus& status, std::string_view state) {
  json addresses = json::array();
  for (const Address& address : status.uplink.addresses) addresses.push_back(address.text());
  return {{"name", status.uplink.name},
          {"state", state},
          {"selected", status.is_selected},
          {"addresses", std::move(addresses)},
          {"rtt", status.rtt ? json(std::chrono::duration<double>(*status.rtt).count()) : json()},
          {"loss", status.loss ? json(*status.loss) : json()},
          {"reason", status.reason}};
}

json uplinks_json(const DaemonInfo& info) {
  json out = json::array();
  for (const path::UplinkStatus& status : info.uplinks) {
    const char* role = status.is_selected ? "active" : "standby";
    out.push_back(uplink_json(status, status.is_alive.value_or(true) ? role : "down"));
  }
  for (const auto& [name, reason] : info.unused_uplinks) {
    path::UplinkStatus status;
    status.uplink.name = name;
    status.reason = reason;
    out.push_back(uplink_json(status, "unused"));
  }
  return out;
}

}  // namespace

json text_or_null(const std::string& text) { return text.empty() ? json() : json(text); }

json seconds_or_null(const std::optional<Nanoseconds>& time) {
  return time ? json(std::chrono::duration<double>(*time).count()) : json();
}

bool is_direct(PathKind kind) {
  return kind == PathKind::kLan || kind == PathKind::kDirect || kind == PathKind::kPunched;
}

json path_json(const PathInfo& path) {
  return {{"kind", path_kind_name(path.kind)},
          {"via", text_or_null(path.via)},
          {"endpoint", text_or_null(path.endpoint)},
          {"reason", text_or_null(is_direct(path.kind) ? "" : path.reason)},  // why relayed
          {"mtu", path.mtu == 0 ? json() : json(path.mtu)}};
}

json repair_json(const RepairInfo& repair) {
  return {{"mode", repair.is_on ? "on" : "off"},
          {"wanted", repair.is_recommended},
          {"overhead", repair.overhead},
          {"loss", repair.loss},
          {"repaired", repair.repaired},
          {"rate", repair.rate * 8},
          {"paced", repair.pacing == Pacing::kNone ? json() : json(pacing_name(repair.pacing))}};
}

json losses_json(const Losses& losses) {
  return {{"messages_not_sent", losses.messages_not_sent},
          {"messages_unknown", losses.messages_unknown},
          {"lane_packets", losses.kcp_packets},
          {"ip_packets", losses.ip_packets},
          {"frames", losses.frames}};
}

json peer_json(const PeerInfo& peer, const TrafficRate& rate) {
  json out{{"id", peer.id.is_nil() ? json() : json(peer.id.text())},
           {"name", peer.name},
           {"addresses", peer.addresses},
           {"state", peer_state_name(peer.state)},
           {"path", path_json(peer.path)},
           {"rtt", seconds_or_null(peer.path.rtt)},
           {"loss", peer.path.loss ? json(*peer.path.loss) : json()},
           {"repair", repair_json(peer.repair)},
           {"rx_bytes", peer.rx_bytes},
           {"tx_bytes", peer.tx_bytes},
           {"rx_rate", rate.rx},
           {"tx_rate", rate.tx},
           {"losses", losses_json(peer.losses)},
           {"last_seen", peer.last_seen ? json(rfc3339(*peer.last_seen)) : json()}};
  for (const Id& id : peer.former_ids) out["former_ids"].push_back(id.text());
  return out;
}

json hub_json(const node::HubStatus& hub) {
  return {{"id", hub.id.is_nil() ? json() : json(hub.id.text())},
          {"name", text_or_null(hub.name)},
          {"state", peer_state_name(hub.state)},
          {"rtt", seconds_or_null(hub.rtt)},
          {"endpoint", text_or_null(hub.endpoint)},
          {"via", text_or_null(hub.via)},
          {"moved_from", text_or_null(hub.moved_from)},
          {"role", nullptr}};
}

json offline_json(const PeerInfo& peer, const std::vector<node::HubStatus>& hubs) {
  const auto hub = std::ranges::find(hubs, PeerState::kOnline, &node::HubStatus::state);
  return {{"since", peer.last_seen ? json(rfc3339(*peer.last_seen)) : json()},
          {"said_by", hub == hubs.end() ? json() : text_or_null(hub->name)}};
}

json attempt_json(const Attempt& attempt) {
  return {{"local", text_or_null(attempt.local)},
          {"remote", attempt.remote},
          {"kind", attempt.kind},
          {"result", attempt.result},
          {"reason", text_or_null(attempt.reason)},
          {"fix", text_or_null(attempt.fix)},
          {"at", rfc3339(attempt.at)}};
}

json comparison_json(const std::vector<node::PathCost>& paths) {
  json out = json::array();
  for (const node::PathCost& path : paths) {
    out.push_back({{"via", text_or_null(path.via)},
                   {"rtt", seconds_or_null(path.rtt)},
                   {"loss", path.loss},
                   {"cost", seconds_or_null(path.cost)},
                   {"age", seconds_or_null(path.age)},
                   {"selected", path.is_selected},
                   {"carries_less", path.carries_less}});
  }
  return out;
}

json status_json(const node::StatusSnapshot& status, const DaemonInfo& info) {
  json hubs = json::array();
  for (const auto& hub : status.hubs) hubs.push_back(hub_json(hub));
  json peers = json::array();
  for (const auto& peer : status.peers)
    peers.push_back(peer_json(peer, info.rates->rate_for(peer)));
  return {{"v", 1},
          {"network", status.network},
          {"self",
           {{"id", status.id.text()},
            {"name", status.name},
            {"addresses", status.addresses},
            {"listen", json::array({"udp://" + info.listen})},
            {"nat",
             {{"mapping", stun::mapping_name(status.nat.mapping)},
              {"filtering", stun::filtering_name(status.nat.filtering)}}},
            {"port_mapping", info.port_mapping.document<json>()},
            {"page", text_or_null(info.web_ui_url)},
            {"version", info.version},
            {"uptime", info.uptime_seconds},
            {"mtu", info.tun ? json(info.mtu) : json()},
            {"role", info.hub ? "hub" : "peer"},
            {"udp", status.udp}}},
          {"uplinks", uplinks_json(info)},
          {"hubs", sorted_by(std::move(hubs), "name")},
          {"master", nullptr},
          {"peers", sorted_by(std::move(peers), "name")},
          {"health", health_json(status, info)}};
}

}  // namespace ginnel
