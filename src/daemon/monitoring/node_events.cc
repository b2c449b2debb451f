#include "daemon/monitoring/node_events.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "base/hub_errors.h"
#include "base/join_text.h"
#include "base/problems.h"
#include "base/rfc3339.h"
#include "local_api/status/documents.h"

namespace ginnel::daemon {
namespace {

using Document = NodeEvents::Document;

Document make_event(std::string_view event, std::string_view severity, std::string_view code,
                    std::string text, NodeEvents::Time at, doc::Object details = {}) {
  return {rfc3339(at),       std::string(event), std::string(severity),
          std::string(code), std::move(text),    std::move(details)};
}

doc::NodeRef peer_ref(const PeerInfo& peer) { return {peer.id, peer.name}; }

doc::Object path_ref(const PathInfo& path) {
  return {{"kind", path.kind},
          {"via", doc::or_null(path.via)},
          {"endpoint", doc::or_null(path.endpoint)}};
}

bool is_relayed(const PathInfo& path) {
  return path.kind == PathKind::kRelayUdp || path.kind == PathKind::kRelayTcp;
}

std::string describe_path(const PathInfo& path) {
  std::string out(path_kind_name(path.kind));
  const std::string& where = is_relayed(path) ? path.via : path.endpoint;
  return where.empty() ? out : out + " " + where;
}

// Compares relayed paths by hub and direct paths by endpoint. The kind is ignored because an
// endpoint may be reclassified as LAN shortly after it is selected.
bool is_same_path(const PathInfo& a, const PathInfo& b) {
  if (is_relayed(a) != is_relayed(b)) return false;
  return is_relayed(a) ? a.via == b.via : a.endpoint == b.endpoint;
}

Document path_event(const PeerInfo& peer, const PathInfo& before, NodeEvents::Time at,
                    path::Verdict cause) {
  // Same kind but a new address: the peer or its NAT mapping moved.
  const bool roamed = before.kind == peer.path.kind && !is_relayed(before);
  std::string text = peer.name + (roamed ? " roamed: " : ": ") + describe_path(before) + " -> " +
                     describe_path(peer.path);
  std::string reason = is_relayed(peer.path) ? peer.path.reason : "";
  if (is_relayed(before) && !is_relayed(peer.path)) reason = "R_OK";
  if (is_relayed(before) && cause != path::Verdict::kBest)
    text += "; " + std::string(path::verdict_text(cause));
  return make_event(
      roamed ? "roamed" : "path_changed", "info", reason, text, at,
      {{"peer", peer_ref(peer)}, {"from", path_ref(before)}, {"to", path_ref(peer.path)}});
}

Document state_event(const PeerInfo& peer, const PathInfo& before, NodeEvents::Time at) {
  const bool online = peer.state == PeerState::kOnline;
  std::string text = peer.name + (online ? " is online" : " is down");
  const PathInfo& path = online ? peer.path : before;
  if (path.kind != PathKind::kNone)
    text += (online ? " via " : ", last via ") + describe_path(path);
  // Only relayed paths carry a reason.
  return make_event(online ? "peer_online" : "peer_down", online ? "info" : "warning",
                    online && is_relayed(path) ? path.reason : "", std::move(text), at,
                    {{"peer", peer_ref(peer)}, {"path", path_ref(path)}});
}

// 0.0123 -> "1.2%"
std::string percent_text(double ratio) {
  const auto tenths = std::lround(ratio * 1000);
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + "%";
}

// Empty if the link carried only messages, which have their own retransmission.
std::string repair_summary(const RepairInfo& repair) {
  if (repair.repaired == 0) return "";
  return ": " + std::to_string(repair.repaired) + " recovered with " +
         percent_text(repair.overhead) + " overhead";
}

Document repair_event(const PeerInfo& peer, NodeEvents::Time at) {
  const RepairInfo& repair = peer.repair;
  const std::string text =
      repair.is_on
          ? percent_text(repair.loss) + " of packets to " + peer.name +
                " were lost on the link or in a full queue; link repair enabled"
          : "packets to " + peer.name + " are no longer retransmitted" + repair_summary(repair);
  return make_event(repair.is_on ? "repair_on" : "repair_off", "info", "", text, at,
                    {{"peer", peer_ref(peer)}});
}

std::string_view event_for_code(const ProblemCode& code) {
  if (code == Errc::kNameClash) return "name_clash";
  constexpr std::array kRejections = {Errc::kDenied,  Errc::kWrongNetwork,      Errc::kCertificate,
                                      Errc::kRevoked, Errc::kDuplicateIdentity, Errc::kVersion};
  return std::ranges::count(kRejections, code) > 0 ? "refused" : "notice";
}

}  // namespace

bool NodeEvents::is_state_change(const Id& peer, PeerState state) const {
  if (peer.is_nil() || state == PeerState::kConnecting) return false;
  const auto known = peers_.find(peer);
  return state != (known == peers_.end() ? PeerState::kDown : known->second.state);
}

NodeEvents::Documents NodeEvents::update_peer(const PeerInfo& peer, Time at, path::Verdict cause) {
  if (peer.id.is_nil()) return {};  // WireGuard clients share the nil Id
  const auto known = peers_.find(peer.id);
  const bool is_new = known == peers_.end();
  const PeerSnapshot before = is_new ? PeerSnapshot{} : known->second;
  PeerSnapshot current{peer.state, peer.path, peer.repair.is_on};
  if (current.state == PeerState::kConnecting) current.state = before.state;  // not a change yet
  Documents out;
  if (is_state_change(peer.id, peer.state)) out.push_back(state_event(peer, before.path, at));
  const bool had_path = before.path.kind != PathKind::kNone;
  const bool has_path = peer.path.kind != PathKind::kNone;
  if (had_path && has_path && !is_same_path(before.path, peer.path)) {
    out.push_back(path_event(peer, before.path, at, cause));
  }
  if (current.repair_enabled != before.repair_enabled) out.push_back(repair_event(peer, at));
  // Keep the last path across sessions, so that reconnecting is not reported as a path change.
  if (!has_path) current.path = before.path;
  if (!is_new) {
    known->second = std::move(current);
  } else if (peers_.size() < kPeersMax) {
    peers_.emplace(peer.id, std::move(current));
  }
  return out;
}

std::optional<Document> NodeEvents::update_hub(const PeerInfo& hub, bool online, Time at,
                                               const std::optional<Error>& rejection) {
  const std::string name = hub.name.empty() ? hub.id.text() : hub.name;
  const Error reason = rejection ? *rejection : make_hub_error(Errc::kHubUnreachable, name);
  if (online) {
    lost_hubs_.erase(hub.id);
  } else if (lost_hubs_.size() < kPeersMax && !lost_hubs_.emplace(hub.id, reason.text).second) {
    return std::nullopt;
  }
  Document out = online
                     ? make_event("hub_attached", "info", "", "registered with hub " + name, at)
                     : make_event("hub_lost", "warning", code_name(reason.code), reason.text, at);
  out.details.push_back({"hub", peer_ref(hub)});
  return out;
}

std::optional<Document> NodeEvents::update_addresses(const std::vector<Address>& addresses,
                                                     Time at) {
  std::vector<Address> sorted = addresses;
  std::ranges::sort(sorted);
  const bool first = !addresses_;
  if (!first && *addresses_ == sorted) return std::nullopt;
  addresses_ = sorted;
  if (first) return std::nullopt;
  std::vector<std::string> texts;
  for (const Address& address : sorted) texts.push_back(address.text());
  const std::string list = join_text(texts, ", ");
  return make_event(
      "addresses_changed", "info", "",
      list.empty() ? "this host no longer has an address" : "local addresses changed to " + list,
      at, {{"addresses", texts}});
}

Document NodeEvents::resumed(Nanoseconds suspended, Time at) {
  const double seconds = std::chrono::duration<double>(suspended).count();
  return make_event("resumed", "info", "",
                    "resumed after " + std::to_string(static_cast<long>(seconds)) +
                        " s of suspend; reprobing all paths",
                    at, {{"slept", seconds}});
}

std::optional<Document> NodeEvents::from_notice(const node::Notice& notice, Time at) const {
  const bool is_known =
      std::ranges::any_of(lost_hubs_, [&](const auto& hub) { return hub.second == notice.text; });
  if (is_known) return std::nullopt;
  const auto severity = notice.level == node::Notice::Level::kInfo      ? "info"
                        : notice.level == node::Notice::Level::kWarning ? "warning"
                                                                        : "error";
  return make_event(event_for_code(notice.code), severity, notice.code.name(), notice.text, at);
}

Document NodeEvents::plain(std::string_view event, std::string text, Time at) {
  return make_event(event, "info", "", std::move(text), at);
}

}  // namespace ginnel::daemon
