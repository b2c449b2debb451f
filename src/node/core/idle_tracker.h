// Tracks whether a node is in use, and derives the pace of its background traffic from that.
//
// A node is active after it starts, carries application traffic, or sees its connectivity change.
// Otherwise it becomes idle: it sends fewer heartbeats, and backs off exponentially from whatever
// does not respond. A hub is never idle.
#pragma once
#include <algorithm>
#include <optional>
#include <utility>

#include "node/core/config.h"

namespace ginnel::node {

class IdleTracker {
 public:
  struct Profile {
    Nanoseconds idle_after, heartbeat, backoff_max;
  };
  static constexpr Profile kDefault{60s, 10s, 60s};
  static constexpr Profile kMetered{15s, 75s, 10min};
  static constexpr Nanoseconds kBackoffMin = 4s;

  // `config` must outlive the tracker, which follows changes of its settings.
  IdleTracker(const Config& config, Instant now)
      : config_(config), profile_(&wanted_profile()), last_use_(now) {
    if (!config.hub) next_ = now + profile_->idle_after;
  }

  // Whether the node's traffic currently takes a metered uplink. A change makes the node active.
  bool is_metered() const { return config_.metered || is_uplink_metered_; }
  void set_uplink_metered(bool is_metered) { is_uplink_metered_ = is_metered; }

  void record_use(Instant now) {
    if (now <= last_use_) return;
    last_use_ = now;
    if (is_idle()) next_ = std::min(*next_, now);
  }
  // Makes an idle node retry soon, without making it active.
  void restart_backoff(Instant now) {
    if (!is_idle()) return;
    restarts_backoff_ = true;
    next_ = std::min(*next_, now);
  }
  // Returns true if the results below have changed.
  bool handle_timeout(Instant now) {
    if (has_stale_profile()) {
      profile_ = &wanted_profile();
      next_ = last_use_ = now;
    }
    if (!next_ || now < *next_) return false;
    const bool is_active = now < last_use_ + profile_->idle_after;
    const Nanoseconds doubled = std::exchange(restarts_backoff_, false) ? 0ns : 2 * backoff_;
    const Nanoseconds delay =
        is_active ? 0ns : std::clamp(doubled, kBackoffMin, profile_->backoff_max);
    next_ = is_active ? last_use_ + profile_->idle_after : now + 2 * delay;
    return std::exchange(backoff_, delay) != delay;
  }
  std::optional<Instant> next_timeout() const { return has_stale_profile() ? Instant{} : next_; }

  Instant last_use() const { return last_use_; }
  bool is_idle() const { return backoff_ > 0ns; }
  // Lower bounds on intervals, which are all zero while the node is active.
  Nanoseconds heartbeat() const { return is_idle() ? profile_->heartbeat : 0ns; }
  Nanoseconds gossip_sync() const { return 3 * heartbeat(); }
  // Between attempts to reach a hub or peer that does not respond.
  Nanoseconds backoff() const { return backoff_; }
  // Between attempts that only look for another way to it, or for a diagnosis.
  Nanoseconds discovery_backoff() const { return 10 * backoff_; }

 private:
  const Profile& wanted_profile() const { return is_metered() ? kMetered : kDefault; }
  bool has_stale_profile() const { return next_ && profile_ != &wanted_profile(); }

  const Config& config_;
  bool is_uplink_metered_ = false;  // the selected one
  const Profile* profile_;
  Instant last_use_;
  std::optional<Instant> next_;
  Nanoseconds backoff_{};
  bool restarts_backoff_ = false;
};

}  // namespace ginnel::node
