// Floods signed records over sessions with a hub at either end. Peers also send to their hubs, so a
// restored or partitioned hub catches up. Each session holds only a cursor into the record list, so
// slow peers cost no extra memory.
#pragma once
#include "node/core/component.h"

namespace ginnel::node {

template <class Key>
class RecordDistributor : Component {
 public:
  // Sending pauses while this much is outstanding on a session's control stream.
  static constexpr std::size_t kBacklogBytesMax = std::size_t{64} << 10;
  static constexpr Nanoseconds kRetryInterval = 100ms;

  explicit RecordDistributor(const NodeContext& context) : Component(context) {}

  // Queues a new record for all sessions except `from`, which may be null.
  void publish(const Key& key, const Session* from) {
    std::erase_if(order_, [&](const auto& entry) { return entry.second == key; });
    order_.emplace(++last_, key);
    for (const auto& [handle, session] : sessions_.all()) {
      if (session.get() != from && is_eligible(*session)) next_.try_emplace(handle, last_);
    }
  }
  void send_all_to(const Session& session) {
    if (!order_.empty() && is_eligible(session)) next_[session.handle] = 0;
  }
  // `serialize` returns an empty message for a deleted record.
  template <class Serialize>
  void pump(Instant now, wire::ControlType type, const Serialize& serialize) {
    for (auto it = next_.begin(); it != next_.end();) {
      Session* session = find(it->first);
      const bool is_done = !session || send(*session, it->second, type, serialize);
      it = is_done ? next_.erase(it) : std::next(it);
    }
    retry_ = next_.empty() ? std::nullopt : std::optional(now + kRetryInterval);
  }
  bool has_sent_all_to(const Session& session) const { return !next_.contains(session.handle); }
  // When to call pump() again.
  std::optional<Instant> next_timeout() const { return retry_; }

 private:
  bool is_eligible(const Session& session) const {
    return session.id && session.has_streams() && (config_.hub || session.id->is_hub()) &&
           session.hello.was_ever_accepted();
  }
  template <class Serialize>
  bool send(Session& session, std::uint64_t& next, wire::ControlType type,
            const Serialize& serialize) {
    if (!is_eligible(session)) return true;
    for (auto it = order_.lower_bound(next); it != order_.end();) {
      next = it->first;
      if (SessionTable::control_outstanding(session) >= kBacklogBytesMax) return false;
      const ByteVector message = serialize(it->second);
      if (!message.empty() && !sessions_.send_control(session, type, message)) return false;
      it = message.empty() ? order_.erase(it) : std::next(it);
    }
    return true;
  }

  std::uint64_t last_ = 0;
  std::map<std::uint64_t, Key> order_;
  std::map<wireguard::PeerHandle, std::uint64_t> next_;  // cursors of lagging sessions
  std::optional<Instant> retry_;
};

// A sender that exceeds this rate of invalid records is temporarily ignored. Valid records are not
// limited, because they are never resent.
inline constexpr TokenBucket kInvalidRecordLimit{32, 1s};

}  // namespace ginnel::node
