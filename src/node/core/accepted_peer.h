// What an accepted HELLO means for the state that the subsystems keep about its sender.
#pragma once

namespace ginnel::node {

// All are false for a retransmission.
struct AcceptedPeer {
  bool is_new = false;      // first HELLO on this session, or from this incarnation
  bool is_reset = false;    // the KCP streams start again, so the peer has none of our state
  bool needs_sync = false;  // control messages may have been missed
};

}  // namespace ginnel::node
