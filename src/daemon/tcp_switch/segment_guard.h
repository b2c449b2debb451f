// Checks segments against the state of their connection. lwIP assumes that a peer follows the
// protocol, and fails assertions if it does not. Sans-I/O.
#pragma once
#include "daemon/tcp_switch/packet_filter.h"

struct tcp_pcb;

namespace ginnel::tcp_switch {

/// Returns true once `pcb` can safely receive `segment`, which may require discarding its
/// out-of-order queue. Otherwise sends any response that is due, and the caller drops the segment.
bool guard_segment(tcp_pcb& pcb, const TcpSegment& segment);

}  // namespace ginnel::tcp_switch
