// Path MTU discovery with padded probes, searching downward from the interface MTU. While large
// packets are in use, the result is reconfirmed and larger sizes are retried periodically.
//
// An outage loses probes of every size, and must not lower the MTU. Lost probes therefore lower a
// confirmed size only after one of the minimum size has gotten through.
//
//   interface -> 1480 -> 1400 -> 1280 -> 576 -> lost: inconclusive, assume 1280
//                                         | acked
//                                         v
//                                       1240 -> … -> 576
#pragma once
#include <algorithm>
#include <array>
#include <optional>

#include "base/instant.h"

namespace ginnel::path {

// The size that an unknown path is assumed to carry: IPv6 requires it of every link (RFC 8200
// section 5), and nearly every IPv4 path carries it.
inline constexpr std::size_t kMtuAssumedBytes = 1280;
// RFC 791 section 3.1: every host accepts this size, and no path in real use carries less.
inline constexpr std::size_t kMtuMinBytes = 576;

// The size of the inner packet that fits into an IP packet of `mtu_bytes`. WireGuard pads to 16
// bytes, so the result fills the packet exactly.
constexpr std::size_t inner_bytes(std::size_t mtu_bytes, std::size_t overhead_bytes) {
  return (std::max(mtu_bytes, kMtuMinBytes) - overhead_bytes) / 16 * 16;
}

class MtuSearch {
 public:
  static constexpr int kTries = 3;                      // per size, to tolerate random loss
  static constexpr Nanoseconds kProbeInterval = 100ms;  // but at least 2 RTT
  // After losing a probe of the confirmed size, retry this many times faster. A lossy link drops
  // two in a row about once a minute, so more evidence is needed.
  static constexpr int kFastRetryFactor = 4;
  static constexpr int kConfirmedSizeTries = 1 + 4 * kFastRetryFactor;
  static constexpr int kTriesUntilSuspect = 1 + kFastRetryFactor;
  // How often to reconfirm the MTU. This plus the retry time bounds how long an MTU reduction goes
  // undetected.
  static constexpr Nanoseconds kConfirmInterval = 2s;
  static constexpr Nanoseconds kSearchInterval = 10s;

  // `mtu_bytes` is the interface MTU.
  explicit MtuSearch(std::size_t mtu_bytes)
      : max_size_(std::max(mtu_bytes, kMtuMinBytes)), size_(max_size_) {}

  void start(Instant now) {
    searched_at_ = now;
    start_step(now, max_size_);
  }
  void stop() { next_.reset(); }
  // Call when the path carries a large packet. Restarts probing if the result is stale. `stretch`
  // multiplies the routine intervals.
  void on_used(Instant now, double stretch = 1) {
    if (!reconfirm_at_ || running()) return;
    const double postponed = is_doubted_ ? 0 : stretch - 1;
    if (now - searched_at_ >= kSearchInterval * stretch) {
      start(now);
    } else if (now - *reconfirm_at_ >= kConfirmInterval * postponed) {
      start_step(now, size_);
    }
  }
  // Reports a loss that may be due to size, so that the next confirmation is not postponed.
  void doubt() { is_doubted_ = true; }
  bool is_doubted() const { return is_doubted_; }
  // Marks the result as stale, so that the next use of the path reconfirms it.
  void expire(Instant now) {
    if (reconfirm_at_) reconfirm_at_ = now;
    doubt();
  }
  bool running() const { return next_.has_value(); }
  // Returns true once a search has completed.
  bool is_settled() const { return reconfirm_at_.has_value(); }
  std::optional<Instant> next() const { return next_; }

  // Returns the size to probe if a probe is due.
  std::optional<std::size_t> poll_due(Instant now, std::optional<Nanoseconds> rtt) {
    if (!next_ || *next_ > now) return std::nullopt;
    const Nanoseconds wait = std::max(kProbeInterval, rtt.value_or(0ns) * 2);
    if (is_checking_path()) return poll_path_check(now, wait);
    const int tries_max = size_ == confirmed_ ? kConfirmedSizeTries : kTries;
    if (tries_ == tries_max && !step_down(now)) return std::nullopt;
    ++tries_;
    next_ = now + (size_ == confirmed_ && tries_ > 1 ? wait / kFastRetryFactor : wait);
    return size_;
  }
  // Confirms `mtu_bytes`. Sizes that we never probe are forged and ignored.
  void on_probe_acked(Instant now, std::size_t mtu_bytes) {
    if (is_checking_path() && mtu_bytes == kMtuMinBytes) {
      path_works_ = true;
      next_ = now;
    }
    if (!is_probe_size(mtu_bytes) || mtu_bytes < size_) return;
    // The smallest probe has shown that the path is up, so the sizes in between are worth trying.
    const bool only_min_confirmed = mtu_bytes == kMtuMinBytes && confirmed_ == 0;
    confirmed_ = std::max(confirmed_, mtu_bytes);
    if (only_min_confirmed && running() && max_size_ > kMtuMinBytes) {
      start_step(now, next_smaller(std::min(max_size_, kMtuAssumedBytes)));
    } else {
      settle(now, confirmed_);
    }
  }
  // Reports that packets of `mtu_bytes` or more are lost (EMSGSIZE, ICMP, or a black hole).
  void on_packet_too_large(Instant now, std::size_t mtu_bytes) {
    if (confirmed_ >= mtu_bytes) confirmed_ = 0;
    // The kernel reports the same limit for many packets, so do not restart a search that is
    // already below it.
    if (running() && size_ < mtu_bytes) return;
    start_step(now, size_ < mtu_bytes ? size_ : next_smaller(mtu_bytes));
  }

  // The path MTU; kMtuAssumedBytes until one is confirmed.
  std::size_t confirmed() const {
    return confirmed_ > 0 ? confirmed_ : std::min(kMtuAssumedBytes, max_size_);
  }
  // Like confirmed(), but capped at kMtuAssumedBytes while confirmation probes are being lost, so
  // that senders can fragment early.
  std::size_t conservative() const {
    const bool is_suspect = running() && size_ == confirmed_ && tries_ > kTriesUntilSuspect;
    return is_suspect ? std::min(confirmed_, kMtuAssumedBytes) : confirmed();
  }

 private:
  // 1480 fits PPPoE, and a relay that forwards from IPv4 to IPv6.
  static constexpr std::array<std::size_t, 8> kSizes = {1480, 1400, 1280, 1240,
                                                        1200, 1120, 1000, 800};

  // A pause or an outage looks like a black hole, so the confirmed size is doubted only after a
  // small probe has gotten through.
  bool is_checking_path() const {
    return running() && size_ == confirmed_ && tries_ > 0 && !path_works_;
  }
  std::optional<std::size_t> poll_path_check(Instant now, Nanoseconds wait) {
    next_ = now + wait;
    if (++path_checks_ <= kTries) return kMtuMinBytes;
    settle(now, confirmed_);
    expire(now);  // inconclusive, so try again if there is still traffic
    return std::nullopt;
  }
  bool is_probe_size(std::size_t size) const {
    if (size >= max_size_) return size == max_size_;
    return size == kMtuMinBytes || std::ranges::count(kSizes, size) > 0;
  }
  static std::size_t next_smaller(std::size_t size) {
    const auto found = std::ranges::find_if(kSizes, [&](std::size_t s) { return s < size; });
    return found == kSizes.end() ? kMtuMinBytes : *found;
  }
  void start_step(Instant now, std::size_t size) {
    size_ = size;
    tries_ = path_checks_ = 0;
    path_works_ = false;
    next_ = now;
  }
  void settle(Instant now, std::size_t size) {
    size_ = size;
    reconfirm_at_ = now + kConfirmInterval;
    is_doubted_ = false;
    stop();
  }
  // Loss at kMtuAssumedBytes means either an outage or a very small MTU. A minimum-size probe
  // distinguishes them; otherwise every outage would shrink the MTU.
  bool step_down(Instant now) {
    if (confirmed_ >= size_) confirmed_ = 0;
    if (size_ == kMtuMinBytes) {
      settle(now, confirmed());
      return false;
    }
    const bool unknown = size_ <= kMtuAssumedBytes && confirmed_ == 0;
    if (unknown) reconfirm_at_.reset();
    start_step(now, unknown ? kMtuMinBytes : next_smaller(size_));
    return true;
  }

  std::size_t max_size_;
  std::size_t size_;  // current or last probe size
  int tries_ = 0;
  std::uint8_t path_checks_ = 0;
  bool path_works_ = false;
  bool is_doubted_ = false;
  std::optional<Instant> next_;
  std::optional<Instant> reconfirm_at_;  // set once a search has completed
  Instant searched_at_;                  // start of the last full search
  std::size_t confirmed_ = 0;
};

}  // namespace ginnel::path
