// Ejects the listeners that keep failing calls to kAnyAlias, per node and channel. A listener that
// fails at once always has the fewest unanswered calls, so it would attract most of them.
//
// Source: Envoy's outlier detection, with its defaults for consecutive errors.
#pragma once
#include "node/messaging/message_receiver.h"

namespace ginnel::node {

class OutlierDetector {
 public:
  static constexpr std::uint32_t kConsecutiveFailuresMax = 5;
  // Multiplied by the number of recent ejections.
  static constexpr Nanoseconds kEjectionTime = 30s;
  static constexpr Nanoseconds kEjectionTimeMax = 300s;
  // At this limit, all listeners start with a clean record again.
  static constexpr std::size_t kListenersMax = 4096;

  bool is_ejected(Instant now, const Flow& listener) const {
    const auto it = listeners_.find(listener);
    return it != listeners_.end() && now < it->second.ejected_until;
  }

  // `all` are the channel's listeners, and `key_of` converts them. The last one is never ejected.
  // Deviation: one timeout is enough, since each costs a caller all of its time.
  void handle_failure(Instant now, const Flow& listener, Errc code, const auto& all,
                      const auto& key_of) {
    if (listeners_.size() == kListenersMax && !listeners_.contains(listener)) listeners_.clear();
    Health& health = listeners_[listener];
    if (++health.failures < kConsecutiveFailuresMax && code != Errc::kTimeout) return;
    const auto is_alternative = [&](const Flow& other) {
      return other != listener && !is_ejected(now, other);
    };
    if (is_ejected(now, listener) || std::ranges::none_of(all, is_alternative, key_of)) return;
    if (now >= health.ejected_until + kEjectionTimeMax) health.ejections = 0;
    health.ejected_until = now + std::min(++health.ejections * kEjectionTime, kEjectionTimeMax);
  }

  // An answer shows that a timeout was an exception, but does not excuse a series of failures.
  void handle_answer(Instant now, const Flow& listener) {
    const auto it = listeners_.find(listener);
    if (it == listeners_.end()) return;
    Health& health = it->second;
    if (now >= health.ejected_until) {
      health.failures = 0;
    } else if (health.failures < kConsecutiveFailuresMax) {
      listeners_.erase(it);
    }
  }

 private:
  struct Health {
    std::uint32_t failures = 0;  // since the last answer
    std::uint32_t ejections = 0;
    Instant ejected_until;
  };
  std::map<Flow, Health> listeners_;
};

}  // namespace ginnel::node
