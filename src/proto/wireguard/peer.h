// Per-peer state, internal to Device.
#pragma once
#include <list>

#include "base/timers.h"
#include "proto/wireguard/config.h"
#include "proto/wireguard/cookie.h"
#include "proto/wireguard/key_pairs.h"

namespace ginnel::wireguard {

enum class PeerTimer {
  kRetransmit,   // send the next initiation
  kWipe,         // erase all keys after wipe_after()
  kProvisional,  // remove a provisional peer
  kCount,
};

struct PendingInitiation {
  InitiatorHandshake handshake;
  ReceiverIndex index;
  Instant sent_at;
};

// Lasts until a session is established or rekey_attempt_time elapses.
struct HandshakeAttempt {
  Instant started;           // first try, even if there was no route
  std::uint32_t sent = 0;    // initiations
  bool has_started = false;  // `started` is set

  // Each retry invalidates the previous initiation at the responder, so retries must be more than
  // an RTT apart. Those of the last rekey_timeout are kept to measure the RTT from late responses.
  std::list<PendingInitiation> superseded{};
  std::optional<Nanoseconds> last_rtt_sample{};
  Nanoseconds retry_delay_min{};  // at most rekey_timeout
};

// A key pair negotiated from an unexpected address. Stored outside `pairs` so that it cannot
// displace the real peer's.
struct QuarantinedKeyPair {
  std::unique_ptr<KeyPair> pair;
  Route from;
  Timestamp timestamp;
};

struct Peer {
  Peer(PeerHandle handle, RemoteKeys keys, const PeerConfig& config, Nanoseconds cookie_lifetime);

  // Returns the current pair if it can send, otherwise null.
  KeyPair* sending_pair(Instant now) const;
  // Minimum delay between a handshake message and the next initiation.
  Nanoseconds handshake_spacing(const Config& device) const;
  // Returns the next retransmission time. `jitter` is in [0, rekey_jitter].
  Instant next_initiation(const Config& device, Nanoseconds jitter) const;
  // When a Ginnel peer should have responded to the last initiation. Requires an attempt.
  Instant response_deadline() const;

  const PeerHandle handle;
  RemoteKeys keys;  // changes on key rotation
  const Timing timing;
  Nanoseconds rtt;
  Nanoseconds persistent_keepalive;
  bool is_provisional;
  bool is_flushing = false;       // queued in Device::flushing_
  std::optional<Route> route;     // endpoint chosen by the caller
  std::optional<Route> reported;  // source of the last Authenticated event
  CookieJar cookies;

  KeyPairs pairs;
  std::shared_ptr<Activity> activity;              // shared with every pair: see KeyPair::Init
  std::optional<ReceiverIndex> last_minute_tried;  // the pair that had its last-minute rekey

  std::unique_ptr<HandshakeAttempt> attempt;       // kRetransmit runs while set
  std::unique_ptr<PendingInitiation> outstanding;  // set only during an attempt
  std::optional<Instant> last_handshake_sent;      // initiation or response
  std::optional<Instant> last_failure;

  Nanoseconds pin_window{};  // see Device::pin_endpoint()
  std::optional<PathId> pin_path;
  std::unique_ptr<QuarantinedKeyPair> quarantined;

  bool key_confirmed = true;  // false from key rotation until the next handshake
  Timestamp last_accepted_timestamp;
  std::optional<Instant> initiation_accepted;

  Timers<PeerTimer> timers;
  Nanoseconds new_handshake_jitter{};
  Instant persistent_since;      // when the persistent keepalive was armed
  std::list<ByteVector> staged;  // plaintexts awaiting a session
};

}  // namespace ginnel::wireguard
