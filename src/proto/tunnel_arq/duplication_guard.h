// On a very slow path, duplicates can cause the loss that triggers them, or fill the queue. Under
// sustained heavy loss or delay, this suspends duplication as a test, and keeps it off if that
// helps substantially.
#pragma once
#include "proto/congestion/path_stats.h"

namespace ginnel::tunnel_arq {

class DuplicationGuard {
 public:
  // Call frequently while sending.
  void update(Instant now, const congestion::PathStats& path);
  bool suppresses_copies() const { return stage_ >= Stage::kDraining; }

 private:
  enum class Stage : std::uint8_t {
    kMonitoring,
    kSuspect,   // one lossy batch, possibly an outage
    kDraining,  // suspended, but earlier losses are still being reported
    kTesting,
    kHarmful,
  };
  Stage next_stage(Instant now, double loss);

  Stage stage_ = Stage::kMonitoring;
  Instant batch_start_{};  // sent_ and lost_ are as of this time
  std::uint64_t sent_ = 0;
  std::uint64_t lost_ = 0;
  double loss_with_copies_ = 0;
  Instant result_expires_at_{};
  Nanoseconds retest_delay_{0};
};

}  // namespace ginnel::tunnel_arq
