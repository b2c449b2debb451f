#pragma once
#include <ginnel/node.h>

#include <string>

namespace ginnel::apps {

// Returns the peer's name, or `id` (in text form) if the name is unknown.
inline std::string peer_name(const Node& node, const std::string& id) {
  for (const PeerInfo& peer : node.diagnostics().peers().get().value_or(std::vector<PeerInfo>())) {
    if (peer.id.text() == id && !peer.name.empty()) return peer.name;
  }
  return id;
}

}  // namespace ginnel::apps
