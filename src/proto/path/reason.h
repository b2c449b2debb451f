// Path diagnoses shown by `status` and `why`. The codes are a stable interface for scripts.
#pragma once
#include <ginnel/error.h>

#include <cstdint>
#include <string_view>

namespace ginnel::path {

enum class Reason : std::uint8_t {
  kOk,               // R_OK: direct
  kIdle,             // R_IDLE: no recent traffic
  kProbing,          // R_PROBING
  kNoCandidates,     // R_NO_CANDIDATES: no usable remote address
  kNoResponse,       // R_NO_ANSWER: probes timed out
  kPeerSilent,       // R_PEER_SILENT: no reply to CALL_ME_MAYBE
  kSymmetricBoth,    // R_SYMMETRIC_BOTH
  kSymmetricNat,     // R_SYMMETRIC_NAT: symmetric versus port-restricted
  kUdpBlocked,       // R_UDP_BLOCKED
  kPunchDisabled,    // R_PUNCH_DISABLED
  kPeerNoPunch,      // R_PEER_PUNCH_DISABLED
  kDropsData,        // R_DROPS_DATA: only small packets pass
  kPathDied,         // R_PATH_DIED: a validated path timed out
  kBudget,           // R_BUDGET: probe budget exhausted
  kRelayBetter,      // R_RELAY_BETTER: lower cost than the direct path
  kRelayOff,         // R_RELAY_OFF: the hub relays only signaling
  kNoPath,           // R_NO_PATH: neither a relay nor a direct path
  kProbePortClosed,  // R_PROBE_PORT_CLOSED: a hub responds only on its main port
  kUdpSlow,          // R_UDP_SLOW: TCP throughput is much higher
  kTcpOff,           // R_TCP_OFF: the session is not ready
  kTcpNotNeeded,     // R_TCP_NOT_NEEDED: UDP works
  kTcpNoBetter,      // R_TCP_NO_BETTER
  // TCP connection failures, from least to most specific.
  kTcpClosed,         // R_TCP_CLOSED
  kTcpNoResponse,     // R_TCP_NO_ANSWER
  kTcpRefused,        // R_TCP_REFUSED
  kTcpForeign,        // R_TCP_FOREIGN: not a Ginnel server
  kProxyUnreachable,  // R_PROXY_UNREACHABLE
  kProxyRefused,      // R_PROXY_REFUSED
  kProxyLogin,        // R_PROXY_LOGIN
  kCount,
};

std::string_view reason_code(Reason reason);  // "R_NO_ANSWER"
std::string_view reason_text(Reason reason);  // no trailing period
// A reason has a hint or a remedy, or neither if no action is needed.
std::string_view reason_hint(Reason reason);
Remedy reason_remedy(Reason reason);

}  // namespace ginnel::path
