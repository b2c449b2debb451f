// Measures inbound loss from gaps in the WireGuard packet counter.
//
//   if (const auto loss = meter.sample(now, key_pairs, overflow_at)) ... report it to the peer ...
#pragma once
#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "proto/recovery/tunables.h"
#include "proto/wire/loss_report.h"
#include "proto/wireguard/key_pair.h"

namespace ginnel::node {

class LossMeter {
 public:
  // Receive counters of the newest key pair.
  struct Snapshot {
    wireguard::ReceiverIndex pair{};
    wireguard::ReceiveStats arrived;

    // Counters restart after a rekey.
    wire::LossReport since(const Snapshot& baseline) const {
      const wireguard::ReceiveStats start_window =
          baseline.pair == pair ? baseline.arrived : wireguard::ReceiveStats();
      const std::uint32_t sent = arrived.expected - start_window.expected;
      return {sent, sent - std::min(sent, arrived.packets - start_window.packets)};
    }
  };
  static Snapshot snapshot(std::span<wireguard::KeyPair* const> pairs) {
    const wireguard::KeyPair* const newest = newest_key_pair(pairs);
    return newest ? Snapshot{newest->local_index(), newest->receive_stats()} : Snapshot();
  }

  bool is_due(Instant now) const { return now >= next_; }
  void postpone(Instant until) { next_ = std::max(next_, until); }
  // Returns nullopt unless there is enough evidence of loss. Gaps up to `overflow_at`, when the
  // local socket last overflowed, are not the path's. Nor are those left by up to
  // `stray_per_second` probes on other paths.
  std::optional<wire::LossReport> sample(Instant now, std::span<wireguard::KeyPair* const> pairs,
                                         Instant overflow_at, int stray_per_second = 0) {
    next_ = now + kTunables.meter.sample_interval;
    const Snapshot current = snapshot(pairs);
    if (overflow_at > since_ || current.pair != baseline_.pair ||
        is_window_expired(now, current.since(baseline_).sent))
      start_window(now, current);
    const wire::LossReport losses = current.since(baseline_);
    if (losses.lost > std::exchange(lost_, losses.lost)) ++lossy_samples_;
    if (losses.lost == 0) lossy_samples_ = 0;  // the packets were only late
    if (losses.lost <= stray_per_second * ((now - since_) / 1s + 1)) return std::nullopt;
    if (lossy_samples_ < kTunables.meter.lossy_samples_min ||
        losses.sent < kTunables.meter.packets_min)
      return std::nullopt;
    start_window(now, current);
    return losses;
  }

 private:
  static const wireguard::KeyPair* newest_key_pair(std::span<wireguard::KeyPair* const> pairs) {
    const auto newest = std::ranges::max_element(pairs, {}, [](const wireguard::KeyPair* pair) {
      return pair->has_received() ? pair->created() : Instant{};
    });
    return newest != pairs.end() && (*newest)->has_received() ? *newest : nullptr;
  }
  bool is_window_expired(Instant now, std::uint32_t packets) const {
    const bool is_sparse =
        packets < kTunables.meter.sparse_packets_max &&
        now - since_ <= kTunables.meter.window * packets / kTunables.meter.packets_min;
    return now - since_ > kTunables.meter.window && !is_sparse;
  }
  void start_window(Instant now, const Snapshot& snapshot) {
    since_ = now;
    baseline_ = snapshot;
    lost_ = 0;
    lossy_samples_ = 0;
  }

  Instant next_;
  Instant since_;
  Snapshot baseline_;
  std::uint32_t lost_ = 0;  // in the current window
  int lossy_samples_ = 0;
};

}  // namespace ginnel::node
