#include "daemon/patience.h"

namespace ginnel::runtime {

std::optional<std::string> why_it_lasts(const node::Node& node, Instant now,
                                        std::string_view peer) {
  const auto id = node.resolve(peer);
  // For an ambiguous name, or one that is not allowed, the call fails at once with its own error.
  if (!id && (id.error().code != Errc::kUnknownPeer || node.stays_unknown(peer))) {
    return std::nullopt;
  }
  if (!id) return id.error().text + " yet";
  const auto info = node.look().peer_info(now, *id);
  if (!info || info->state != PeerState::kDown) return std::nullopt;
  return std::string(peer) + " is down";
}

std::string nobody_takes(const node::NotServedYet& waiting) {
  return "no program on " + waiting.peer_text + " takes channel " + waiting.channel +
         " yet; waiting";
}

std::string waiting_text(const std::string& why, Nanoseconds left) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(left).count();
  return why + "; waiting " + std::to_string(seconds) + " s";
}

}  // namespace ginnel::runtime
