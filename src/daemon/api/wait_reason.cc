#include "daemon/api/wait_reason.h"

#include "node/node.h"
#include "node/reporting/status_view.h"

namespace ginnel::daemon {

std::optional<std::string> wait_reason(const node::Node& node, Instant now, std::string_view peer) {
  const auto id = node.resolve(peer);
  // Ambiguous or invalid names fail immediately with their own error.
  if (!id && (id.error().code != Errc::kUnknownPeer || node.is_unresolvable(peer))) {
    return std::nullopt;
  }
  if (!id) return id.error().text + " yet";
  const auto info = node.status().peer_info(now, *id);
  if (!info || info->state != PeerState::kDown) return std::nullopt;
  return std::string(peer) + " is down";
}

std::string waiting_text(const std::string& reason, Nanoseconds remaining) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(remaining).count();
  return reason + "; waiting " + std::to_string(seconds) + " s";
}

}  // namespace ginnel::daemon
