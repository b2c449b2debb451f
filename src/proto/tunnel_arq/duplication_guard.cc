#include "proto/tunnel_arq/duplication_guard.h"

#include <algorithm>

#include "proto/recovery/tunables.h"

namespace ginnel::tunnel_arq {

void DuplicationGuard::update(Instant now, const congestion::PathStats& path) {
  const std::uint64_t sent = path.packets_sent - sent_;
  if (sent < kTunables.guard.batch_packets_min ||
      now - batch_start_ < kTunables.guard.batch_time_min)
    return;
  const std::uint64_t lost = path.packets_lost - std::min(lost_, path.packets_lost);
  // Loss during a bulk transfer is left to congestion control.
  const bool is_bulk_loss = !suppresses_copies() && path.saturated_at > batch_start_ &&
                            path.rate > kTunables.guard.slow_rate;
  // On a thin link with a deep queue, copies make every packet late long before any is dropped.
  // Late packets count as lost. The delay is no accident, so it needs no second batch.
  const Nanoseconds queue_max = std::max(kTunables.duplication.dense_queue_max, path.min_rtt / 2);
  const bool is_late = path.smoothed_rtt - path.min_rtt > queue_max;
  const double loss = is_late ? 1 : static_cast<double>(lost) / static_cast<double>(sent);
  stage_ = next_stage(now, is_bulk_loss ? 0 : loss);
  if (is_late && stage_ == Stage::kSuspect) stage_ = Stage::kDraining;
  batch_start_ = now;
  sent_ = path.packets_sent;
  lost_ = path.packets_lost;
}

DuplicationGuard::Stage DuplicationGuard::next_stage(Instant now, double loss) {
  switch (stage_) {
    case Stage::kMonitoring:
      loss_with_copies_ = loss;
      return loss > kTunables.guard.suspect_loss && now >= result_expires_at_ ? Stage::kSuspect
                                                                              : Stage::kMonitoring;
    case Stage::kSuspect:
      loss_with_copies_ = std::min(loss_with_copies_, loss);
      return loss > kTunables.guard.suspect_loss ? Stage::kDraining : Stage::kMonitoring;
    case Stage::kDraining: return Stage::kTesting;
    case Stage::kTesting: result_expires_at_ = now + kTunables.guard.suppression_time; break;
    case Stage::kHarmful: break;
  }
  if (loss < loss_with_copies_ * kTunables.guard.improvement_ratio)
    return now < result_expires_at_ ? Stage::kHarmful : Stage::kMonitoring;
  retest_delay_ = std::clamp(4 * retest_delay_, kTunables.guard.retest_delay_min,
                             kTunables.guard.retest_delay_max);
  result_expires_at_ = now + retest_delay_;
  return Stage::kMonitoring;
}

}  // namespace ginnel::tunnel_arq
