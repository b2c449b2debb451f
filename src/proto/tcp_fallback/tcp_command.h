// Commands to, and events from, the driver that owns the TCP connections. A connection is
// identified by its remote endpoint and carries datagrams with path kTcp.
#pragma once
#include <ginnel/error.h>

#include "base/core.h"
#include "base/hub_errors.h"
#include "proto/path/reason.h"

namespace ginnel::tcp_fallback {

// Start racing TCP after this long without a UDP response.
inline constexpr Nanoseconds kTcpRaceDelay = 300ms;
// The driver closes a connection this long after it opens or after the last kRenewLease.
inline constexpr Nanoseconds kLease = 30s;

struct TcpCommand {
  enum class Kind : std::uint8_t {
    kDialHub,     // tries plain TCP, TLS and a proxy
    kDialPeer,    // plain TCP from our listening port
    kRenewLease,  // the remote end is an authenticated member
    kClose,
  };
  Kind kind = Kind::kRenewLease;
  Endpoint to;
  std::uint32_t owner = 0;  // kRenewLease: only an owner's latest connection is kept
};

struct TcpEvent {
  enum class Kind : std::uint8_t {
    kOpen,    // connected, or already open
    kClosed,  // a dial method failed or the connection closed
  };
  Kind kind = Kind::kClosed;
  Endpoint to;
  path::Reason reason = path::Reason::kOk;
};

// Adds the dial failure to a hub-unreachable error if it is informative.
inline void append_dial_failure(path::Reason reason, Error& unreachable) {
  if (reason < path::Reason::kTcpForeign) return;
  unreachable.text += "; " + std::string(path::reason_text(reason));
  // A remedy has no words yet, so the general advice takes its place.
  const std::string advice =
      unreachable.hint.empty() ? make_hub_error(Errc::kHubUnreachable, "").hint : unreachable.hint;
  unreachable.set_hint(std::string(path::reason_hint(reason)) + "; or " + advice);
}

}  // namespace ginnel::tcp_fallback
