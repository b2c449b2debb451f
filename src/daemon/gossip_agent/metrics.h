// The member's metrics in the Prometheus text format.
#pragma once
#include <string>

#include "gossip/member_engine.h"

namespace ginnel::gossip {

std::string metrics_text(MemberEngine& engine);

}  // namespace ginnel::gossip
