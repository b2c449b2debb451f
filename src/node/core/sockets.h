// Path ids of a node's UDP sockets.
#pragma once
#include "base/core.h"

namespace ginnel::node {

// All traffic uses kSocket so that it shares one NAT mapping. The probe socket is a hub's second
// STUN port; peers use it only to test NAT filtering (see nat_discovery.h).
inline constexpr PathId kProbeSocket{1};
// Sends from the fresh port of a trial. What that receives counts as received on kSocket.
inline constexpr PathId kTrialSocket{8};
// Drivers store it among the punched sockets, under this key.
inline constexpr Endpoint kTrialSocketKey{};

}  // namespace ginnel::node
