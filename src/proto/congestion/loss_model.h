// Separates random loss, which the controller tolerates, from loss that its own rate causes.
#pragma once
#include <optional>

#include "base/instant.h"

namespace ginnel::congestion {

struct LossCount {
  double packets = 0;
  double lost = 0;

  void add(bool is_lost) {
    ++packets;
    lost += is_lost;
  }
  double rate() const { return packets > 0 ? lost / packets : 0; }
};

// Measures the loss of packets that were sent below the estimated bandwidth. These also suffer the
// drops that other senders cause, and senders that tolerate each other's drops flood the bottleneck
// together. The estimate therefore falls quickly, rises slowly, and discounts loss at a full queue.
class RandomLossEstimator {
 public:
  struct Packet {
    bool is_lost = false;
    bool was_slow = false;
    bool was_queue_full = false;
    Nanoseconds rtt{0};
  };
  void add(const Packet& packet);
  void on_round_end(Instant now);
  std::optional<double> rate() const { return rate_; }
  // The recent loss of packets that met no full queue, at any sending rate.
  double rate_with_room() const { return with_room_.rate(); }
  // The same, but 1 if unknown. Unlike rate(), it follows loss that is sudden or depends on the
  // load.
  double fec_rate() const { return with_room_.packets > 0 ? with_room_.rate() : 1; }
  // The same, but near 0 while there are few samples.
  double proven_rate() const;
  // Whether there are enough samples, with little loss.
  bool is_clean() const;
  // The mean RTT of those samples.
  Nanoseconds rtt_with_room() const { return rtt_with_room_; }

 private:
  void check_overestimate();

  LossCount slow_;
  double slow_overflows_ = 0;  // packets lost while the queue was full
  LossCount quiet_;            // all packets, while their loss is far below the estimate
  LossCount with_room_;        // recent packets that met no full queue
  Nanoseconds rtt_with_room_{0};
  bool was_last_slow_ = false;
  Instant updated_at_{};
  std::optional<double> rate_;
};

// Detects a bottleneck that drops packets before the congestion window fills: a policer or a
// shallow queue. Like Linux's long-term bandwidth sampling, it looks for consecutive lossy
// intervals, but it counts only the loss beyond the random rate.
class PolicerDetector {
 public:
  void add(bool is_lost) { interval_.add(is_lost); }
  // Returns true if the sender should slow down to the delivery rate.
  bool on_round_end(double random_loss);
  bool was_last_interval_lossy() const { return lossy_intervals_ > 0; }
  double last_loss() const { return last_loss_; }

 private:
  LossCount interval_;
  int lossy_intervals_ = 0;
  double last_loss_ = 0;
};

}  // namespace ginnel::congestion
