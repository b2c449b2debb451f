// Tracks outstanding probes on one path and estimates its RTT and loss. Never allocates.
#pragma once
#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

#include "base/instant.h"
#include "proto/path/loss_window.h"

namespace ginnel::path {

class Prober {
 public:
  // Further probes evict the oldest.
  static constexpr std::size_t kOutstandingMax = 8;
  // A probe is lost after max(3 RTT, kLostAfter).
  static constexpr Nanoseconds kLostAfter = 1s;

  struct Sample {
    Nanoseconds rtt;
    std::size_t mtu_bytes = 0;  // 0 unless this was an MTU probe
  };

  // `transaction` must be random so that responses cannot be guessed.
  explicit Prober(std::uint64_t transaction) : transaction_(transaction) {}

  std::uint64_t transaction() const { return transaction_; }
  // Returns the probe's sequence number.
  std::uint32_t on_probe_sent(Instant now, std::size_t mtu_bytes) {
    update_loss(now);
    auto& slot = outstanding_[next_++ % kOutstandingMax];
    if (slot) update_loss(*slot, false);
    slot = Outstanding{++sequence_, now, mtu_bytes};
    return sequence_;
  }
  // Returns an RTT sample less the peer's reported `ack_delay`, or nullopt for an unknown, evicted
  // or duplicate response.
  std::optional<Sample> handle_response(Instant now, std::uint64_t transaction,
                                        std::uint32_t sequence, Nanoseconds ack_delay = 0ns) {
    if (transaction != transaction_) return std::nullopt;
    for (auto& slot : outstanding_) {
      if (!slot || slot->sequence != sequence) continue;
      const Sample out{std::max(now - slot->sent - ack_delay, Nanoseconds{}), slot->mtu_bytes};
      update_loss(*slot, true);
      slot.reset();
      update_rtt(std::min(out.rtt, loss_timeout()));
      return out;
    }
    return std::nullopt;
  }
  // Smoothed RTT with gain 1/8 (RFC 6298 section 2). Samples are capped at the loss timeout so that
  // a stall does not inflate the estimate.
  std::optional<Nanoseconds> rtt() const { return rtt_; }
  // Recent loss rate, excluding MTU probes. Returns nullopt with too few samples.
  std::optional<double> loss(Instant now) const { return loss_.loss(now); }
  // Excludes earlier probes, which were sent before the path was open.
  void reset_loss() {
    loss_.clear();
    for (auto& slot : outstanding_) {
      if (slot) slot->counted = true;
    }
  }

 private:
  struct Outstanding {
    std::uint32_t sequence = 0;
    Instant sent;
    std::size_t mtu_bytes = 0;
    bool counted = false;  // already recorded in, or excluded from, loss_
  };
  Nanoseconds loss_timeout() const { return std::max(kLostAfter, 3 * rtt_.value_or(0ns)); }
  void update_loss(Instant now) {
    for (auto& slot : outstanding_) {
      if (slot && now - slot->sent >= loss_timeout()) update_loss(*slot, false);
    }
  }
  void update_loss(Outstanding& probe, bool acked) {
    if (!probe.counted && probe.mtu_bytes == 0) loss_.record(probe.sent, acked);
    probe.counted = true;
  }
  void update_rtt(Nanoseconds sample) { rtt_ = rtt_ ? *rtt_ + (sample - *rtt_) / 8 : sample; }

  std::uint64_t transaction_;
  std::uint32_t sequence_ = 0;
  std::size_t next_ = 0;
  std::array<std::optional<Outstanding>, kOutstandingMax> outstanding_{};
  std::optional<Nanoseconds> rtt_;
  LossWindow loss_;
};

}  // namespace ginnel::path
