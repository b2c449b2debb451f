// Protocol constants from section 6.1 of the WireGuard paper (overridable for tests) and per-peer
// settings.
#pragma once
#include "base/instant.h"
#include "crypto/keys.h"
#include "proto/wireguard/timestamp.h"

namespace ginnel::wireguard {

struct Config {
  std::uint64_t rekey_after_messages = std::uint64_t{1} << 60;
  std::uint64_t reject_after_messages = ~std::uint64_t{0} - (std::uint64_t{1} << 13);
  Nanoseconds rekey_after_time = 120s;
  Nanoseconds reject_after_time = 180s;
  Nanoseconds rekey_attempt_time = 90s;
  Nanoseconds rekey_timeout = 5s;
  Nanoseconds rekey_jitter = 333ms;  // maximum added to rekey_timeout
  Nanoseconds keepalive_timeout = 10s;
  Nanoseconds cookie_lifetime = 120s;
  // Minimum interval between a peer's initiations (wireguard-go's HandshakeInitiationRate).
  Nanoseconds initiation_interval_min = 20ms;
  // Exceeding this rate of handshake messages with a valid mac1 puts the device under load for one
  // second. At about 0.16 ms each, the default is a sixth of a core.
  std::uint32_t handshakes_per_second_max = 1000;
  // Deadline for accept() on an unknown initiator and for make_permanent() on a provisional peer.
  Nanoseconds provisional_time = 5s;
  // The inner MTU: packets are never padded beyond it.
  std::size_t mtu_bytes = 1420;
  // A timestamp further in the future is attributed to a wrong clock and does not block older
  // timestamps. Otherwise its sender would be locked out until that date.
  Nanoseconds timestamp_ahead_max = 60s;
  // Persisted from the previous incarnation, so that a clock rollback does not lock us out.
  Timestamp last_timestamp_sent;

  // An initiator that receives a packet on a key pair this old rekeys before the pair expires.
  Nanoseconds last_minute_age() const {
    return reject_after_time - keepalive_timeout - rekey_timeout;
  }
  Nanoseconds new_handshake_timeout() const { return keepalive_timeout + rekey_timeout; }
  Nanoseconds wipe_after() const { return 3 * reject_after_time; }
};

// Handshake retransmission and passive keepalive policy.
enum class Timing : std::uint8_t {
  kStandard,  // as in WireGuard
  kGinnel,    // retry at max(250 ms, 2 RTT), 1 s, then every 2 s; replies need no keepalive
};

struct PeerConfig {
  crypto::PresharedKey preshared;  // zero if unused
  Timing timing = Timing::kStandard;
  Nanoseconds rtt{};                   // 0 if unknown; kGinnel only
  Nanoseconds persistent_keepalive{};  // 0 disables
  bool is_provisional = false;         // expires unless make_permanent() is called
  // Allows another peer to have the same key. An incoming initiation is attributed to the peer that
  // last performed a handshake with that key.
  bool shares_key = false;
  Timestamp last_accepted_timestamp;  // persisted for replay protection
};

}  // namespace ginnel::wireguard
