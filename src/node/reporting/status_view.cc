#include "node/reporting/status_view.h"

#include <algorithm>

#include "node/hub/registrar.h"
#include "node/paths/link/link_repair_manager.h"
#include "node/routing/wg_clients/wg_client_manager.h"

namespace ginnel::node {
namespace {

// Traffic within this window shows that a peer is online.
constexpr Nanoseconds kActivityWindow = 5s;
// An idle direct path carries at least two keepalives within this window.
constexpr Nanoseconds kKeepaliveWindow = 60s;

PeerState wg_client_state(Instant now, const Session& session) {
  return WgClientManager::is_online(now, session) ? PeerState::kOnline : PeerState::kDown;
}

std::vector<std::string> to_strings(const std::vector<Address>& addresses) {
  std::vector<std::string> out;
  for (const Address& address : addresses) out.push_back(address.text());
  return out;
}

}  // namespace

std::chrono::system_clock::time_point to_time_point(Wall wall) {
  return std::chrono::system_clock::time_point(
      std::chrono::duration_cast<std::chrono::system_clock::duration>(Nanoseconds(wall.ns)));
}

PathInfo StatusView::path_of(Instant now, const Session& session) const {
  PathInfo out = paths_.info(now, session);
  transports_.describe(session, out);
  const bool is_measured = PathManager::has_agent(session) || session.is_to_hub();
  if (out.kind != PathKind::kNone && !is_measured) fill_from_link_report(session, out);
  return out;
}

// Peers measure their hub link more often than the hub does, so use their reports.
void StatusView::fill_from_link_report(const Session& session, PathInfo& out) const {
  const RegisteredNode* entry =
      registrar_ && session.id ? registrar_->find_registered(*session.id) : nullptr;
  if (!entry) return;
  const auto link = std::ranges::find(entry->links, self_.id, &wire::LinkReport::peer);
  if (link == entry->links.end() || link->rtt_us == 0) return;
  out.rtt = std::chrono::microseconds(link->rtt_us);
  out.loss = link->loss_per_65536 / 65536.0;
}

void StatusView::fill_traffic(Instant now, const Session& session, PeerInfo& out) const {
  out.path = path_of(now, session);
  out.repair = LinkRepairManager::info(now, session);
  // Link repair averages over packets, so its estimate does not decay on a quiet path.
  if (out.repair.is_on && now - session.repair->last_loss > path::PathMonitor::kLossWindow)
    out.repair.loss = std::min(out.repair.loss, out.path.loss.value_or(0));
  out.rx_bytes = session.rx_total();
  out.tx_bytes = session.tx_total();
  out.losses.ip_packets += session.traffic->tx_dropped.load() + session.traffic->rx_dropped.load();
  if (const auto last_received = session.last_activity())
    out.last_seen = to_time_point(wall(now) + (*last_received - now));
}

std::vector<Attempt> StatusView::path_attempts(Instant now, const Id& id) const {
  const Session* session = find(id);
  std::vector<Attempt> out;
  if (session) out = paths_.attempts(now, *session);
  if (session) transports_.describe(now, *session, out);
  // Hole punching depends on the NAT's type, which a single port of a hub cannot reveal.
  if (session && session->is_relayed()) {
    for (const Endpoint& port : local_endpoints_.nat().closed_probe_ports()) {
      out.push_back(
          {.local = "",
           .remote = port.text(),
           .kind = "stun",
           .result = std::string(path::attempt_result_name(path::AttemptResult::kNoResponse)),
           .reason = std::string(path::reason_code(path::Reason::kProbePortClosed)),
           .fix = std::string(path::reason_hint(path::Reason::kProbePortClosed)),
           .at = to_time_point(wall(now))});
    }
  }
  const Peer* peer = directory_.find(id);
  if (peer && state_of(now, *peer, session) != PeerState::kDown) return out;
  // The peer is down, so the selected path is stale.
  for (Attempt& attempt : out) {
    if (attempt.result != path::attempt_result_name(path::AttemptResult::kSelected)) continue;
    attempt.result = path::attempt_result_name(path::AttemptResult::kNoResponse);
    attempt.reason = path::reason_code(path::Reason::kPeerSilent);
    attempt.fix = path::reason_hint(path::Reason::kPeerSilent);
    attempt.remedy = path::reason_remedy(path::Reason::kPeerSilent);
  }
  for (const HubStatus& hub : hub_client_.statuses()) {
    if (!hub.diagnosis) continue;
    out.push_back(
        {.local = "",
         .remote = hub.name.empty() ? hub.endpoint : hub.name,
         .kind = std::string(path_kind_name(PathKind::kRelayUdp)),
         .result = std::string(path::attempt_result_name(path::AttemptResult::kNoResponse)),
         .reason = std::string(code_name(hub.diagnosis->code)),
         .fix = hub.diagnosis->hint,
         .at = to_time_point(wall(now)),
         .remedy = hub.diagnosis->remedy,
         .remedy_arguments = hub.diagnosis->remedy_arguments});
  }
  return out;
}

std::vector<PathCost> StatusView::path_comparison(Instant now, const Id& id) const {
  const Session* session = find(id);
  const Peer* peer = directory_.find(id);
  if (!session || !peer || state_of(now, *peer, session) == PeerState::kDown) return {};
  return paths_.comparison(now, *session);
}

std::string StatusView::path_pinned_by(const Id& id) const {
  const Session* session = find(id);
  if (!session || !session->has_direct_path() || !session->uses_path(kSocket)) return "";
  if (config_.prefer == path::Preference::kDirect) return "self";
  return path_explanation(id).verdict == path::Verdict::kPinned ? "peer" : "";
}

path::Explanation StatusView::path_explanation(const Id& id) const {
  const Session* session = find(id);
  if (!session) return {};
  const bool is_by_agent = PathManager::has_agent(*session) && !session->uses_path(kTcp);
  return is_by_agent ? PathManager::explanation(*session) : transports_.explanation(*session);
}

PeerState StatusView::state_of(Instant now, const Peer& peer, const Session* session) const {
  const std::optional<Instant> last_received = session ? session->last_activity() : std::nullopt;
  const bool rejected = session && session->rejection();  // rejections are not activity
  const bool is_active = last_received && now - *last_received < kActivityWindow && !rejected;
  const bool is_online_hub = session && session->is_to_online_hub();
  const bool is_registered = registrar_ && registrar_->is_registered(peer.record.id);
  if (is_active || is_online_hub || peer.is_online() || is_registered) return PeerState::kOnline;
  // Without a hub there is no liveness information, so assume that an idle direct peer is online. A
  // dead direct path is dropped on the next send; a relay is lost with its hub.
  const bool has_path = session && session->has_key_pair && !rejected;
  const PathKind kind = has_path ? path_of(now, *session).kind : PathKind::kNone;
  const bool idle = kind != PathKind::kNone && !is_relay_path(session->route->path);
  // If a hub is available, its view takes precedence, unless the peer has answered since then.
  const bool has_hub = config_.hub || hub_client_.has_online_hub();
  const bool has_lost_only_hubs = !config_.hub && !peer.record.id.is_hub() &&
                                  last_received > now - kKeepaliveWindow &&
                                  peer.last_seen < *last_received - 1s;
  if (idle && (!has_hub || has_lost_only_hubs)) return PeerState::kOnline;
  const bool is_connecting = session && !session->has_key_pair && !has_hub;
  return is_connecting ? PeerState::kConnecting : PeerState::kDown;
}

std::optional<PeerInfo> StatusView::peer_info(Instant now, const Id& id) const {
  const Peer* peer = directory_.find(id);
  if (!peer) return std::nullopt;
  PeerInfo out;
  out.id = id;
  out.name = peer->record.name;
  out.addresses = to_strings(peer->record.addresses);
  out.losses = sessions_.losses(id);
  out.former_ids = peer->record.former_ids;
  const Session* session = find(id);
  if (session) fill_traffic(now, *session, out);
  out.state = state_of(now, *peer, session);
  const bool reported_by_hub = out.state == PeerState::kOnline && !out.last_seen;
  if (reported_by_hub) out.last_seen = to_time_point(wall(now));
  if (peer->last_seen) {
    const auto seen = to_time_point(wall(now) + (*peer->last_seen - now));
    out.last_seen = std::max(out.last_seen.value_or(seen), seen);
  }
  // Hide the stale path.
  if (out.state == PeerState::kDown && out.path.kind != PathKind::kNone) {
    out.path = {.reason = std::string(path::reason_code(path::Reason::kPeerSilent))};
  }
  return out;
}

std::vector<PeerActivity> StatusView::activity(Instant now, const std::set<Id>& peers) const {
  std::vector<PeerActivity> out;
  const auto add = [&out](PeerActivity entry, const Session* session) {
    if (session) {
      entry.rx_bytes = session->rx_total();
      entry.tx_bytes = session->tx_total();
    }
    out.push_back(std::move(entry));
  };
  for (const Id& id : peers) {
    const Peer* peer = directory_.find(id);
    if (!peer || !admission_->is_allowed(id)) continue;
    const Session* session = find(id);
    add({.id = id, .state = state_of(now, *peer, session)}, session);
  }
  for (const auto& [handle, session] : sessions_.wg_clients())
    add({.name = session->wg_client->name, .state = wg_client_state(now, *session)}, session);
  return out;
}

std::vector<HubStatus> StatusView::hubs() const {
  std::vector<HubStatus> out;
  if (config_.hub) {
    HubStatus self{.id = self_.id, .name = self_.name, .state = PeerState::kOnline};
    self.endpoint = config_.hub->public_host_port();
    out.push_back(std::move(self));
  }
  for (HubStatus& hub : hub_client_.statuses()) out.push_back(std::move(hub));
  for (HubStatus& hub : out) transports_.describe(hub);
  return out;
}

StatusSnapshot StatusView::snapshot_without_peers(Instant now) const {
  StatusSnapshot out;
  out.network = config_.network_name;
  out.id = self_.id;
  out.name = self_.name;
  out.addresses = to_strings(self_.addresses);
  out.session_key = device_.public_key().base64();
  out.uses_shared_secret = trust_.authority().uses_shared_secret();
  out.hubs = hubs();
  out.nat = local_endpoints_.nat_class();
  out.udp = udp_state(now);
  return out;
}

StatusSnapshot StatusView::snapshot(Instant now) const {
  StatusSnapshot out = snapshot_without_peers(now);
  for (const auto& [id, peer] : directory_.peers()) {
    if (!admission_->is_allowed(id)) continue;
    if (auto info = peer_info(now, id)) out.peers.push_back(*std::move(info));
  }
  std::ranges::move(wg_clients(now), std::back_inserter(out.peers));
  return out;
}

std::vector<PeerInfo> StatusView::wg_clients(Instant now) const {
  std::vector<PeerInfo> out;
  for (const auto& [handle, session] : sessions_.wg_clients())
    out.push_back(local_client_info(now, *session));
  for (const auto& [name, client] : names_->clients().all()) {
    const Peer* via = directory_.find(client.gateway);
    if (via && admission_->is_allowed(client.gateway))
      out.push_back(remote_client_info(now, client, *via));
  }
  return out;
}

PeerInfo StatusView::remote_client_info(Instant now, const WgClientList::Client& client,
                                        const Peer& via) const {
  PeerInfo out;
  out.name = client.name;
  out.addresses = to_strings(client.addresses);
  const std::optional<bool> is_online = names_->is_reported_online(client);
  if (is_online != false) out.state = state_of(now, via, find(client.gateway));
  // PeerState has no value for a state that is unknown.
  if (!is_online && out.state == PeerState::kOnline) out.state = PeerState::kConnecting;
  if (out.state == PeerState::kOnline) out.path.kind = PathKind::kRelayUdp;
  out.path.via = via.record.name;
  return out;
}

PeerInfo StatusView::local_client_info(Instant now, const Session& session) const {
  PeerInfo out;
  out.name = session.wg_client->name;
  for (const Prefix& prefix : session.wg_client->allowed) {
    if (prefix.is_host()) out.addresses.push_back(prefix.address.text());
  }
  fill_traffic(now, session, out);
  out.state = wg_client_state(now, session);
  return out;
}

// If all hubs are silent, blocked UDP is indistinguishable from a hub outage.
std::string_view StatusView::udp_state(Instant now) const {
  // A rejection is also a response. Without any, earlier traffic from the hubs proves nothing.
  bool hub_responds = false, hub_is_silent = false;
  for (const HubStatus& hub : hub_client_.statuses()) {
    const bool is_silent = hub.diagnosis && hub.diagnosis->code == Errc::kHubUnreachable;
    const bool rejects = hub.diagnosis && !is_silent && hub.diagnosis->code != Errc::kHubName;
    hub_responds |= hub.state == PeerState::kOnline || rejects;
    hub_is_silent |= is_silent;
  }
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->is_to_hub() && !hub_responds) continue;
    const auto last_received = session->last_activity();
    if (last_received && now - *last_received < kActivityWindow && session->uses_path(kSocket))
      return "ok";
  }
  for (const auto& [handle, hub] : sessions_.hubs()) {
    const auto reason = hub->is_to_online_hub() ? transports_.reason_for_tcp(*hub) : std::nullopt;
    if (reason) return reason == path::Reason::kUdpSlow ? "slow" : "blocked";
  }
  if (local_endpoints_.nat().udp_blocked()) return "silent";
  if (!hub_responds) return hub_is_silent ? "silent" : "unknown";
  return local_endpoints_.nat().mapped().empty() ? "unknown" : "ok";
}

std::vector<wire::LinkReport> StatusView::links(Instant now) const {
  std::vector<const Session*> live;
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->has_key_pair && session->is_ready() && session->route)
      live.push_back(session.get());
  }
  const auto importance = [](const Session* session) {
    return std::pair(session->is_to_hub(), session->last_activity().value_or(Instant{}));
  };
  std::ranges::stable_sort(live, std::ranges::greater{}, importance);
  if (live.size() > wire::kLinksMax) live.resize(wire::kLinksMax);
  std::vector<wire::LinkReport> out;
  for (const Session* session : live) {
    const PathInfo path = path_of(now, *session);
    const auto rtt = std::chrono::duration_cast<std::chrono::microseconds>(path.rtt.value_or(0ns));
    const auto rtt_us = std::clamp<std::int64_t>(rtt.count(), 0, 0xffff'ffff);
    const double loss = std::min(path.loss.value_or(0) * 65536, 65535.0);
    out.push_back({.peer = *session->id,
                   .path = path.kind,
                   .rtt_us = static_cast<std::uint32_t>(rtt_us),
                   .loss_per_65536 = static_cast<std::uint16_t>(loss)});
  }
  return out;
}

}  // namespace ginnel::node
