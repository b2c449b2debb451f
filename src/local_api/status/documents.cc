#include "local_api/status/documents.h"

#include <algorithm>

#include "base/hub_errors.h"
#include "base/problem_ids.h"
#include "config/ports.h"
#include "local_api/status/subjects.h"
#include "node/paths/hub_client/hub_diagnosis.h"

namespace ginnel {
namespace {

std::string hint_for(const ProblemCode& code) {
  const std::optional<Errc> errc = code.errc();
  if (errc && find_hub_error(*errc)) return command_hint(make_hub_error(*errc, ""));
  return "ginnel help " + code.name();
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

// A hub that stays silent is at fault, as far as this node can tell. One that rejects it is not.
// A failed lookup or handshake can affect every node, but often has a local cause. It gets a
// subject of its own, so that its alert does not stand in for a later outage of the hub.
doc::Problem hub_problem(const node::HubStatus& hub) {
  const Error& error = *hub.diagnosis;
  const std::string id = hub.id.is_nil() ? hub.endpoint : hub.id.text();
  const std::string name = hub.name.empty() ? id : hub.name;
  const auto subject = [&](const char* aspect) {
    return name.empty() ? "" : aspect + node_subject(name, true);
  };
  const auto problem = [&](Severity severity, std::string about) {
    return health_problem(error.code, error, std::move(about), severity);
  };
  switch (error.code) {
    case Errc::kHubUnreachable: return problem(Severity::kWarning, subject(""));
    case Errc::kHubName: return problem(Severity::kError, subject("the DNS name of "));
    case Errc::kHandshake: return problem(Severity::kError, subject("the handshake with "));
    default: return problem(Severity::kError, "");
  }
}

std::vector<doc::Problem> health_problems(const node::StatusSnapshot& status,
                                          const DaemonInfo& info) {
  std::vector<doc::Problem> out;
  for (const node::HubStatus& hub : status.hubs) {
    if (hub.diagnosis && !is_premature(*hub.diagnosis, info)) out.push_back(hub_problem(hub));
  }
  const auto warn = [&](const ProblemCode& code, const Error& problem) {
    out.push_back(health_problem(code, problem));
  };
  if (info.lacks_public_address)
    warn(HealthCode::kHubPublic, config::missing_public_address_error());
  if (auto problem = info.tun_error) {
    problem->text = "no TUN device, using userspace networking: " + problem->text;
    if (command_hint(*problem).empty()) problem->hint = hint_for(Errc::kNoTun);
    warn(Errc::kNoTun, *problem);
  }
  for (const Error& problem : uplink_problems(status, info)) warn(HealthCode::kUplink, problem);
  // A hub's rejection is more recent than the end date that this node has stored.
  const bool is_rejected = std::ranges::any_of(status.hubs, [](const node::HubStatus& hub) {
    return hub.diagnosis && hub.diagnosis->code == Errc::kRevoked;
  });
  for (const Error& problem : info.conflicts) {
    if (problem.code != Errc::kRevoked || !is_rejected) warn(problem.code, problem);
  }
  for (const Error& problem : info.route_problems) warn(problem.code, problem);
  for (const Error& problem : info.forwarding_problems) warn(HealthCode::kForwarding, problem);
  if (info.names_error) warn(HealthCode::kNames, *info.names_error);
  out.insert(out.end(), info.shared_problems.begin(), info.shared_problems.end());
  for (const node::Notice& notice : info.warnings) {
    const bool error = notice.level == node::Notice::Level::kError;
    const std::string text = with_command_hint(notice.text, notice.remedy, notice.remedy_arguments);
    out.push_back(
        {notice.code, error ? Severity::kError : Severity::kWarning, text, hint_for(notice.code)});
  }
  for (doc::Problem& problem : out) {
    if (problem.subject.empty()) problem.subject = node_subject(status.name, info.hub);
  }
  return out;
}

std::vector<doc::Uplink> uplink_rows(const DaemonInfo& info) {
  std::vector<doc::Uplink> out;
  for (const path::UplinkStatus& status : info.uplinks) {
    const char* role = status.is_selected ? "active" : "standby";
    out.push_back({.name = status.uplink.name,
                   .state = status.is_alive.value_or(true) ? role : "down",
                   .selected = status.is_selected,
                   .metered = status.uplink.is_metered,
                   .rtt = status.rtt,
                   .loss = status.loss,
                   .reason = status.reason});
    for (const Address& address : status.uplink.addresses)
      out.back().addresses.push_back(address.text());
  }
  for (const auto& [name, reason] : info.unused_uplinks)
    out.push_back({.name = name, .state = "unused", .reason = reason});
  for (doc::Uplink& row : out) {
    const auto counters = info.interface_counters.find(row.name);
    if (counters == info.interface_counters.end()) continue;
    row.rx_bytes = counters->second.rx_bytes;
    row.tx_bytes = counters->second.tx_bytes;
  }
  return out;
}

std::string peer_search_text(const doc::Peer& peer) {
  std::string out = peer.name + " " + (peer.id.is_nil() ? "" : peer.id.text());
  for (const std::string& address : peer.addresses) out += " " + address;
  out.append(" ").append(peer_state_name(peer.state));
  return out.append(" ").append(path_kind_name(peer.path.kind));
}

// Ignores background traffic, so that the order of idle peers is stable.
auto traffic_rank(const doc::Peer& peer) {
  const double rate = *peer.rx_rate + *peer.tx_rate;
  return std::tuple(peer.id.is_hub(), rate < RateHistory::kIdleRate ? 0 : rate,
                    peer.path.kind != PathKind::kNone, peer.state == PeerState::kOnline);
}

}  // namespace

doc::Peers peer_rows(std::vector<PeerInfo> peers, const TrafficRates& rates,
                     const local_api::Page& page) {
  doc::Peers out;
  for (PeerInfo& peer : peers) {
    const TrafficRate rate = rates.rate_for(peer);
    out.peers.push_back({std::move(peer), rate.rx, rate.tx});
  }
  std::ranges::stable_sort(out.peers, {}, &doc::Peer::name);
  if (page.is_by_traffic) std::ranges::stable_sort(out.peers, std::greater(), traffic_rank);
  for (const doc::Peer& peer : page.select(out.peers, peer_search_text)) {
    doc::Omitted& omitted = doc::Omitted::add(out.omitted, peer_state_name(peer.state));
    const std::string kind(path_kind_name(peer.path.kind));
    ++omitted.paths[kind];
    const bool is_idle = peer.id.is_nil() || peer.path.reason == "R_IDLE";
    if (kind.starts_with("relay") && !is_idle) ++omitted.relayed;
    omitted.rx_rate += *peer.rx_rate;
    omitted.tx_rate += *peer.tx_rate;
  }
  return out;
}

std::vector<doc::Hub> hub_rows(const std::vector<node::HubStatus>& hubs) {
  std::vector<doc::Hub> out;
  for (const node::HubStatus& hub : hubs) out.push_back({hub});
  std::ranges::stable_sort(out, {}, &doc::Hub::name);
  return out;
}

doc::Status status_document(node::StatusSnapshot status, const DaemonInfo& info,
                            const local_api::Page& page) {
  doc::Status out;
  out.network = status.network;
  out.self = {.id = status.id,
              .name = status.name,
              .addresses = status.addresses,
              .listen = {"udp://" + info.listen},
              .port_mapping = info.port_mapping,
              .page = info.web_ui_url,
              .version = info.version,
              .uptime = info.uptime_seconds,
              .mtu = info.tun ? info.mtu : 0,
              .role = info.hub ? "hub" : "peer",
              .udp = std::string(status.udp)};
  out.self.nat.mapping = stun::mapping_name(status.nat.mapping);
  out.self.nat.filtering = stun::filtering_name(status.nat.filtering);
  out.uplinks = uplink_rows(info);
  out.hubs = hub_rows(status.hubs);
  doc::Peers rows = peer_rows(std::move(status.peers), *info.rates, page);
  out.peers = std::move(rows.peers);
  out.omitted = std::move(rows.omitted);
  out.health = health_problems(status, info);
  return out;
}

}  // namespace ginnel
