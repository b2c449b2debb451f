// The member's counters in the text format of Prometheus.
#pragma once
#include <string>

#include "runtime/gossip/member_engine.h"

namespace ginnel::gossip {

std::string metrics_text(MemberEngine& engine);

}  // namespace ginnel::gossip
