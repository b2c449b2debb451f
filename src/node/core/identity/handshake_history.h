// Persists WireGuard handshake timestamps (WireGuard paper, section 5.1). The last one sent
// prevents a lockout after a clock rollback. The highest one accepted per peer prevents replay
// across restarts. A crash may lose up to kStoreInterval of updates, and those being committed.
//
// Every entry changes with each rekey, so rows per peer would dirty the whole database. Changes are
// instead appended to a journal, which a snapshot replaces once it has grown as large as one.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/instant.h"
#include "crypto/keys.h"
#include "proto/wireguard/timestamp.h"

namespace ginnel::node {

// When full, evicts the oldest timestamp, whose session is the least likely to still exist.
inline constexpr std::size_t kHandshakeHistoryMax = 65'536;
// The name of the snapshot's row, with which those of the journal start.
inline constexpr const char* kHandshakeRowPrefix = "handshakes";

class HandshakeHistory {
 public:
  using Rows = std::map<std::string, ByteVector>;  // by name
  static constexpr Nanoseconds kStoreInterval = 10s;

  HandshakeHistory() = default;
  explicit HandshakeHistory(const Rows& rows);

  // Applies a snapshot or a row of the journal. Returns false if it is malformed.
  bool read(ConstBytes bytes);
  // Returns the rows to store, and to delete if they are empty.
  Rows take_unsaved();

  const wireguard::Timestamp& last_sent() const { return last_sent_; }
  // Returns zero for an unknown key.
  wireguard::Timestamp max_accepted(const crypto::SessionPublic& key) const;

  void record_sent(Instant now, const wireguard::Timestamp& timestamp);
  void record_accepted(Instant now, const crypto::SessionPublic& key,
                       const wireguard::Timestamp& timestamp);

  void forget(Instant now, const crypto::SessionPublic& key) { record_accepted(now, key, {}); }

  // Returns true once when a write is due.
  bool take_due(Instant now);
  // Returns true once if there are unsaved changes. Call at shutdown.
  bool take_dirty() { return std::exchange(due_, std::nullopt).has_value(); }
  std::optional<Instant> next_timeout() const { return due_; }

 private:
  void set(const crypto::SessionPublic& key, const wireguard::Timestamp& timestamp);
  void mark_dirty(Instant now);

  wireguard::Timestamp last_sent_;
  std::map<crypto::SessionPublic, wireguard::Timestamp> max_accepted_;
  std::set<crypto::SessionPublic> unsaved_;
  std::vector<std::string> journal_;  // the names of its rows
  std::size_t journal_capacity_ = 0;  // entries until the next snapshot
  std::optional<Instant> due_;
  std::optional<Instant> stored_at_;
};

}  // namespace ginnel::node
