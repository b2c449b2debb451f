// Why the control thread dropped a packet. Forwarding threads use dataplane::Drop.
#pragma once
#include <cstdint>

namespace ginnel::node {

enum class DropReason : std::uint8_t {
  kNotIp,
  kNoRoute,
  kNotReady,     // the session is not authenticated yet, or is stopped
  kWrongSource,  // the inner source address does not belong to the peer
  kAclDenied,
  kRelay,
  kUnauthorized,    // the sender's role does not permit the frame
  kRequestLimit,    // too many expensive control messages; see WorkMeter
  kSessionQueue,    // too many packets await a handshake or path
  kCongestion,      // AQM or overflow in a managed path's queue
  kReplyQueueFull,  // see Outputs::send()
  kMalformed,       // see Outputs::parsed()
  kUnknownType,     // of a datagram
  kUnknownSession,
  kControlBacklog,  // too much control traffic is queued for a peer
  kTableFull,
  kFragment,      // reassembly timed out or exceeded a limit
  kStreamPacket,  // see Channels::Drop
  kStun,          // see stun::Drop
  kPathProbe,     // see path::Drop
  kTooBig,
  kOverload,  // see Backlog
  kCount,
};

}  // namespace ginnel::node
