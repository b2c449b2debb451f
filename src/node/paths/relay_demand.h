// Tells the relay component which sessions need peer relays.
#pragma once
#include "node/core/component.h"

namespace ginnel::node {

// Returns true while the session's path selection has a use for relayed paths.
inline bool wants_relays(Instant now, const Session& session) {
  return session.path.agent && session.is_ready() &&
         session.path.agent->comparator().wants_relays(now);
}

}  // namespace ginnel::node
