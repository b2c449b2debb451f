// Configuration of one KCP endpoint. Nothing is negotiated: only conv must match between the
// endpoints.
#pragma once
#include <chrono>
#include <cstdint>

#include "base/instant.h"
#include "proto/kcp/wire.h"

namespace ginnel::kcp {

using Milliseconds = std::chrono::milliseconds;

enum class Framing {
  kStream,   // byte stream without message boundaries
  kMessage,  // each send() yields one read()
};

// RTO backoff per timeout. Corresponds to nodelay 0, 1 and 2 in ikcp.c.
enum class Backoff {
  kDouble,      // rto += max(rto, estimate); the first timeout is 1/8 longer
  kHalf,        // rto += rto / 2
  kHalfOfBase,  // rto += estimate / 2
};

inline constexpr std::size_t kMtuMin = 50;  // as in ikcp_setmtu()
inline constexpr std::size_t kMtuMax = 65535;
inline constexpr std::uint32_t kWindowMax = 65535;         // wnd has 16 bits
inline constexpr std::size_t kReceiveBytesMin = 1u << 18;  // 127 fragments of 1500 bytes fit
inline constexpr Milliseconds kIntervalMin{10};            // as in ikcp_interval()
inline constexpr Milliseconds kIntervalMax{5000};
inline constexpr Milliseconds kRtoInitial{200};
inline constexpr Milliseconds kRtoMax{60000};
// ikcp_send rejects count >= IKCP_WND_RCV, so that any message fits the minimum receive window.
inline constexpr std::size_t kFragmentsMax = 127;

// Assumed until the peer advertises its window (IKCP_WND_RCV).
inline constexpr std::uint16_t kRemoteWindowInitial = 128;

// The first sequence numbers. Other implementations always start at 0.
struct InitialState {
  Sn snd_nxt;
  Sn rcv_nxt;
};

// Out-of-range values are clamped to the limits above.
struct Config {
  Conv conv;
  InitialState initial_state;
  Framing framing = Framing::kStream;
  std::size_t mtu_bytes = 1400;  // datagram size, including KCP headers
  std::uint32_t send_window_segments = 1024;
  std::uint32_t receive_window_segments = 1024;
  std::size_t send_bytes_max = 1u << 20;     // limit on unacknowledged bytes
  std::size_t receive_bytes_max = 1u << 20;  // the window closes at this size; see Receiver
  // Flush interval, and also the floor in rto = srtt + max(interval,
  // 4 * rttval), which keeps scheduling delays from causing spurious timeouts.
  Milliseconds interval{30};
  Milliseconds rto_min{50};
  Backoff backoff = Backoff::kHalf;
  std::uint32_t fast_resend = 2;        // fast retransmit threshold; 0 disables
  std::uint32_t fast_resend_limit = 5;  // no fast retransmit after this many sends
  bool congestion_window = false;       // false corresponds to nc = 1
  std::uint32_t dead_link = 20;         // sends of one segment that trigger kDeadLink
  Milliseconds probe_initial{500};      // delay before the first zero-window probe
  Milliseconds probe_limit{5000};       // cap on the probe interval, which grows 1.5x

  // The ikcp_create defaults: nodelay(0, 100, 0, 0) and windows of 32 and 128.
  static Config compatible(Conv conv);
  // Equivalent to ikcp_nodelay().
  Config& nodelay(int nodelay, int interval_ms, int resend, int nc);
  Config clamped() const;
};

}  // namespace ginnel::kcp
