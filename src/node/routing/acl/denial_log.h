// Recent ACL denials, for `ginnel why`. Bounded and rate limited, so that a port scan fills neither
// memory nor the log.
#pragma once
#include <list>
#include <optional>
#include <string>
#include <utility>

#include "base/token_bucket.h"

namespace ginnel::node {

class DenialLog {
 public:
  struct Entry {
    std::string peer;  // remote name or address
    std::string text;
    Instant last;
    std::optional<Instant> last_logged{};
  };
  // The oldest entry is evicted at these limits.
  static constexpr std::size_t kEntriesMax = 256;
  static constexpr std::size_t kEntriesPerPeerMax = 8;
  // Minimum interval between identical log lines.
  static constexpr Nanoseconds kRepeatInterval = 60s;

  // Returns true if the denial should be logged.
  bool record(Instant now, const std::string& peer, const std::string& text) {
    const auto existing = std::ranges::find(entries_, text, &Entry::text);
    if (existing == entries_.end()) {
      evict_for(peer);
      entries_.push_back({peer, text, now});
    } else {
      entries_.splice(entries_.end(), entries_, existing);
    }
    Entry& entry = entries_.back();
    entry.last = now;
    const bool is_repeat = entry.last_logged && now - *entry.last_logged < kRepeatInterval;
    if (is_repeat || !peer_limiter_.allows(now, peer) ||
        !kGlobalLimit.try_consume(now, bucket_state_)) {
      if (suppressed_++ == 0) summary_at_ = now + kRepeatInterval;
      return false;
    }
    entry.last_logged = now;
    return peer_limiter_.try_consume(now, peer);
  }
  // Returns the number of denials that were not logged, or 0 before summary_at().
  std::uint64_t take_suppressed(Instant now) {
    if (!summary_at_ || now < *summary_at_) return 0;
    summary_at_.reset();
    return std::exchange(suppressed_, 0);
  }
  std::optional<Instant> summary_at() const { return summary_at_; }
  // Oldest first.
  const std::list<Entry>& entries() const { return entries_; }

 private:
  static constexpr TokenBucket kGlobalLimit{128, 1s};

  void evict_for(const std::string& peer) {
    const auto count = static_cast<std::size_t>(std::ranges::count(entries_, peer, &Entry::peer));
    if (count >= kEntriesPerPeerMax)
      entries_.erase(std::ranges::find(entries_, peer, &Entry::peer));
    if (entries_.size() >= kEntriesMax) entries_.pop_front();
  }

  std::list<Entry> entries_;
  KeyedTokenBucket<std::string> peer_limiter_{{32, 10s}};
  Instant bucket_state_;
  std::uint64_t suppressed_ = 0;
  std::optional<Instant> summary_at_;
};

}  // namespace ginnel::node
