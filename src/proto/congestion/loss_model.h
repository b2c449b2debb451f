// Separates random loss, which the controller tolerates, from loss that its own rate causes.
#pragma once
#include <optional>

namespace ginnel::congestion {

struct LossCount {
  double packets = 0;
  double lost = 0;

  void add(bool is_lost) { ++packets, lost += is_lost; }
};

// Measures the loss of packets that were sent below the estimated bandwidth. If the estimate
// includes congestion drops, those packets see fewer of them, so the error shrinks with each cycle.
class RandomLossEstimator {
 public:
  void add(bool is_lost, bool was_slow);
  void on_round_end();
  std::optional<double> rate() const { return rate_; }

 private:
  LossCount batch_;
  bool was_last_slow_ = false;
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

 private:
  LossCount interval_;
  int lossy_intervals_ = 0;
};

}  // namespace ginnel::congestion
