#include "daemon/node_events.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "base/causes.h"
#include "base/rfc3339.h"
#include "daemon/documents.h"

namespace ginnel::runtime {
namespace {

using Document = NodeEvents::Document;

// {"v":1,"time","event","severity","code","text"}. Each kind of event adds its own fields.
Document head(std::string_view event, std::string_view severity, std::string_view code,
              std::string text, NodeEvents::Time at) {
  return {{"v", 1},
          {"time", rfc3339(at)},
          {"event", event},
          {"severity", severity},
          {"code", code.empty() ? Document() : Document(code)},
          {"text", std::move(text)}};
}

Document name_of(const PeerInfo& peer) {
  return {{"id", peer.id.is_nil() ? Document() : Document(peer.id.text())}, {"name", peer.name}};
}

Document way_of(const PathInfo& path) {
  const auto text = [](const std::string& value) {
    return value.empty() ? Document() : Document(value);
  };
  return {{"kind", path_kind_name(path.kind)},
          {"via", text(path.via)},
          {"endpoint", text(path.endpoint)}};
}

bool is_relayed(const PathInfo& path) {
  return path.kind == PathKind::kRelayUdp || path.kind == PathKind::kRelayTcp;
}

std::string way_text(const PathInfo& path) {
  std::string out(path_kind_name(path.kind));
  const std::string& where = is_relayed(path) ? path.via : path.endpoint;
  return where.empty() ? out : out + " " + where;
}

// For a relayed path the hub's name is compared, because the endpoint is only the hub's address.
// For other paths the endpoint is compared and not the kind: whether an address is lan or direct
// may become known a moment later.
bool is_same_way(const PathInfo& a, const PathInfo& b) {
  if (is_relayed(a) != is_relayed(b)) return false;
  return is_relayed(a) ? a.via == b.via : a.endpoint == b.endpoint;
}

Document path_event(const PeerInfo& peer, const PathInfo& before, NodeEvents::Time at) {
  // The path has the same kind and another address. So the peer or its NAT has moved.
  const bool roamed = before.kind == peer.path.kind && !is_relayed(before);
  const std::string text =
      peer.name + (roamed ? " roamed: " : ": ") + way_text(before) + " -> " + way_text(peer.path);
  const std::string reason = is_relayed(peer.path) ? peer.path.reason : "";
  Document out = head(roamed ? "roamed" : "path_changed", "info", reason, text, at);
  out["peer"] = name_of(peer);
  out["from"] = way_of(before);
  out["to"] = way_of(peer.path);
  return out;
}

Document state_event(const PeerInfo& peer, const PathInfo& before, NodeEvents::Time at) {
  const bool online = peer.state == PeerState::kOnline;
  std::string text = peer.name + (online ? " is online" : " is down");
  const PathInfo& path = online ? peer.path : before;
  if (path.kind != PathKind::kNone) text += (online ? " via " : ", last via ") + way_text(path);
  // Only a path that is not direct needs a reason.
  Document out = head(online ? "peer_online" : "peer_down", online ? "info" : "warning",
                      online && is_relayed(path) ? path.reason : "", std::move(text), at);
  out["peer"] = name_of(peer);
  out["path"] = way_of(path);
  return out;
}

// 0.0123 -> "1.2%"
std::string percent_text(double share) {
  const auto tenths = std::lround(share * 1000);
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + "%";
}

// Empty for messages alone: they repair themselves.
std::string outcome_of(const RepairInfo& repair) {
  if (repair.repaired == 0) return "";
  return ": " + std::to_string(repair.repaired) + " were saved, for " +
         percent_text(repair.overhead) + " more bytes";
}

Document repair_event(const PeerInfo& peer, NodeEvents::Time at) {
  const RepairInfo& repair = peer.repair;
  const char* const off = repair.is_paused ? " are not sent again while `ginnel bench` measures"
                                           : " are no longer sent again";
  const std::string text =
      repair.is_on
          ? percent_text(repair.loss) + " of the packets to " + peer.name +
                " were lost, on the link or in a full queue: they are sent again from now on"
          : "packets to " + peer.name + off + outcome_of(repair);
  Document out = head(repair.is_on ? "repair_on" : "repair_off", "info", "", text, at);
  out["peer"] = name_of(peer);
  return out;
}

std::string_view event_of(const std::string& code) {
  if (code == "E_NAME_CLASH") return "name_clash";
  constexpr std::array kRefusals = {Errc::kDenied,  Errc::kWrongNetwork, Errc::kCertificate,
                                    Errc::kRevoked, Errc::kTwoMachines,  Errc::kVersion};
  const auto is_code = [&](Errc refusal) { return code_name(refusal) == code; };
  if (std::ranges::any_of(kRefusals, is_code)) return "refused";
  return "notice";
}

}  // namespace

bool NodeEvents::is_news(const Id& peer, PeerState state) const {
  if (peer.is_nil() || state == PeerState::kConnecting) return false;
  const auto known = seen_.find(peer);
  return state != (known == seen_.end() ? PeerState::kDown : known->second.state);
}

NodeEvents::Documents NodeEvents::note_peer(const PeerInfo& peer, Time at) {
  if (peer.id.is_nil()) return {};  // stock WireGuard peers share the nil Id
  const auto known = seen_.find(peer.id);
  const bool is_new = known == seen_.end();
  const Seen before = is_new ? Seen{} : known->second;
  Seen now{peer.state, peer.path, peer.repair.is_on};
  if (now.state == PeerState::kConnecting) now.state = before.state;  // its state is still open
  Documents out;
  if (is_news(peer.id, peer.state)) out.push_back(state_event(peer, before.path, at));
  const bool had_way = before.path.kind != PathKind::kNone;
  const bool has_way = peer.path.kind != PathKind::kNone;
  if (had_way && has_way && !is_same_way(before.path, peer.path)) {
    out.push_back(path_event(peer, before.path, at));
  }
  if (now.is_repaired != before.is_repaired) out.push_back(repair_event(peer, at));
  // The start or end of a session is not a change of path. So the last path is kept for the next
  // comparison.
  if (!has_way) now.path = before.path;
  if (!is_new) {
    known->second = std::move(now);
  } else if (seen_.size() < kPeersMax) {
    seen_.emplace(peer.id, std::move(now));
  }
  return out;
}

std::optional<Document> NodeEvents::note_hub(const PeerInfo& hub, bool online, Time at,
                                             const std::optional<Error>& refused) {
  const std::string name = hub.name.empty() ? hub.id.text() : hub.name;
  const Error why = refused ? *refused : explain(Errc::kHubUnreachable, name);
  if (online) {
    lost_hubs_.erase(hub.id);
  } else if (lost_hubs_.size() < kPeersMax && !lost_hubs_.emplace(hub.id, why.text).second) {
    return std::nullopt;
  }
  Document out = online ? head("hub_attached", "info", "", "attached to hub " + name, at)
                        : head("hub_lost", "warning", code_name(why.code), why.text, at);
  out["hub"] = name_of(hub);
  return out;
}

std::optional<Document> NodeEvents::note_addresses(const std::vector<Address>& addresses, Time at) {
  std::vector<Address> sorted = addresses;
  std::ranges::sort(sorted);
  const bool first = !addresses_;
  if (!first && *addresses_ == sorted) return std::nullopt;
  addresses_ = sorted;
  if (first) return std::nullopt;
  std::string list;
  Document texts = Document::array();
  for (const Address& address : sorted) {
    texts.push_back(address.text());
    list += (list.empty() ? "" : ", ") + address.text();
  }
  Document out = head(
      "addresses_changed", "info", "",
      list.empty() ? "this host has no address any more" : "this host's addresses are now " + list,
      at);
  out["addresses"] = std::move(texts);
  return out;
}

Document NodeEvents::resumed(Nanoseconds span, Time at) {
  const double seconds = std::chrono::duration<double>(span).count();
  Document out = head("resumed", "info", "",
                      "the machine slept for " + std::to_string(static_cast<long>(seconds)) +
                          " s; every path is probed again",
                      at);
  out["slept"] = seconds;
  return out;
}

std::optional<Document> NodeEvents::note_notice(const node::Notice& notice, Time at) const {
  const bool is_known =
      std::ranges::any_of(lost_hubs_, [&](const auto& hub) { return hub.second == notice.text; });
  if (is_known) return std::nullopt;
  const auto severity = notice.level == node::Notice::Level::kInfo      ? "info"
                        : notice.level == node::Notice::Level::kWarning ? "warning"
                                                                        : "error";
  return head(event_of(notice.code), severity, notice.code, notice.text, at);
}

Document NodeEvents::plain(std::string_view event, std::string text, Time at) {
  return head(event, "info", "", std::move(text), at);
}

}  // namespace ginnel::runtime
