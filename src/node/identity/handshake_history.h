// Persists WireGuard handshake timestamps (WireGuard paper, section 5.1). The last one sent
// prevents a lockout after a clock rollback. The highest one accepted per peer prevents replay
// across restarts. A crash may lose up to kStoreInterval of updates.
#pragma once
#include <map>
#include <optional>

#include "base/bytes.h"
#include "base/instant.h"
#include "crypto/keys.h"
#include "proto/wireguard/timestamp.h"

namespace ginnel::node {

// When full, evicts the oldest timestamp, whose session is the least likely to still exist.
inline constexpr std::size_t kHandshakeHistoryMax = 4096;

class HandshakeHistory {
 public:
  static constexpr Nanoseconds kStoreInterval = 10s;

  // Format: version u8, last timestamp sent 12, then per peer, sorted by key: session key 32,
  // highest timestamp 12. Returns nullopt if malformed.
  static std::optional<HandshakeHistory> parse(ConstBytes bytes);
  ByteVector write() const;

  const wireguard::Timestamp& last_sent() const { return last_sent_; }
  // Returns zero for an unknown key.
  wireguard::Timestamp max_accepted(const crypto::SessionPublic& key) const;

  void record_sent(Instant now, const wireguard::Timestamp& timestamp);
  void record_accepted(Instant now, const crypto::SessionPublic& key,
                       const wireguard::Timestamp& timestamp);

  void forget(Instant now, const crypto::SessionPublic& key) {
    if (max_accepted_.erase(key) > 0) mark_dirty(now);
  }

  // Returns true once when a write is due.
  bool take_due(Instant now);
  // Returns true once if there are unsaved changes. Call at shutdown.
  bool take_dirty();
  std::optional<Instant> next_timeout() const { return due_; }

 private:
  void mark_dirty(Instant now);

  wireguard::Timestamp last_sent_;
  std::map<crypto::SessionPublic, wireguard::Timestamp> max_accepted_;
  std::optional<Instant> due_;
  std::optional<Instant> stored_at_;
};

}  // namespace ginnel::node
