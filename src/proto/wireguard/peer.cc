#include "proto/wireguard/peer.h"

#include <algorithm>

#include "base/assert.h"

namespace ginnel::wireguard {
namespace {

constexpr Nanoseconds kFirstRetry = 250ms;
// The second retry is timed from the first initiation. Later ones do not back off, so that a node
// recovers quickly from a long outage.
constexpr Nanoseconds kSecondRetry = 1s;
constexpr Nanoseconds kRetryInterval = 2s;

}  // namespace

Peer::Peer(PeerHandle peer_handle, RemoteKeys remote, const PeerConfig& config,
           Nanoseconds cookie_lifetime)
    : handle(peer_handle),
      keys(std::move(remote)),
      timing(config.timing),
      rtt(config.rtt),
      persistent_keepalive(config.persistent_keepalive),
      is_provisional(config.is_provisional),
      cookies(keys.public_key, cookie_lifetime),
      activity(std::make_shared<Activity>(timing == Timing::kGinnel)),
      last_accepted_timestamp(config.last_accepted_timestamp) {}

KeyPair* Peer::sending_pair(Instant now) const {
  KeyPair* pair = pairs.current();
  return pair != nullptr && pair->can_send(now) ? pair : nullptr;
}

Nanoseconds Peer::handshake_spacing(const Config& device) const {
  if (timing == Timing::kStandard) return device.rekey_timeout;
  return attempt ? std::max(kFirstRetry, attempt->retry_delay_min) : kFirstRetry;
}

Instant Peer::next_initiation(const Config& device, Nanoseconds jitter) const {
  GINNEL_ASSERT(attempt != nullptr);
  GINNEL_ASSERT(last_handshake_sent.has_value());
  if (timing == Timing::kStandard) {
    return *last_handshake_sent + device.rekey_timeout + jitter;
  }
  const Instant earliest = response_deadline();
  if (attempt->sent <= 1) return earliest;
  if (attempt->sent == 2) return std::max(earliest, attempt->started + kSecondRetry);
  return std::max(earliest, *last_handshake_sent + kRetryInterval);
}

Instant Peer::response_deadline() const {
  return *last_handshake_sent + std::max({kFirstRetry, 2 * rtt, attempt->retry_delay_min});
}

}  // namespace ginnel::wireguard
