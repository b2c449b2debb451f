// For components that find that peer table entries were rejected but would now be accepted.
#pragma once
#include "node/core/component.h"

namespace ginnel::node {

// Makes every hub send its whole table again.
inline void reset_peer_tables(SessionTable& sessions) {
  for (const auto& [handle, hub] : sessions.hubs()) hub->hub.link->table().reset_position();
}

}  // namespace ginnel::node
