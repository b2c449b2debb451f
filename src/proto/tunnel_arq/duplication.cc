#include "proto/tunnel_arq/duplication.h"

#include <utility>

#include "proto/recovery/tunables.h"

namespace ginnel::tunnel_arq {

std::uint8_t DuplicationPolicy::copies(Instant now, const congestion::PathStats& path) {
  const bool is_bursty =
      path.loss_burst_length * (1 - path.loss) > kTunables.duplication.bursty_ratio;
  const bool is_congested =
      path.loss > kTunables.duplication.dense_loss_max ||
      path.smoothed_rtt - path.min_rtt > kTunables.duplication.dense_queue_max;
  // The dense copies may have caused this congestion themselves, so they pause.
  if (std::exchange(is_dense_, false) && is_congested)
    dense_suspended_until_ =
        now + (now - dense_suspended_until_ < kTunables.duplication.relapse_window
                   ? kTunables.duplication.long_cooldown
                   : kTunables.duplication.short_cooldown);
  guard_.update(now, path);
  if (guard_.suppresses_copies()) return 0;
  const bool is_saturated = now - path.saturated_at <= kTunables.duplication.saturation_holdoff;
  // Copies that are sent into a full queue displace other people's packets. On a path that we
  // saturate, however, congestion control takes them out of our own transfer's share.
  if (path.random_loss < kTunables.redundancy.loss_min)
    return is_saturated && path.loss >= kTunables.redundancy.loss_min;
  if (!is_bursty || is_congested || now < dense_suspended_until_)
    return copies_for_loss(path.random_loss);
  is_dense_ = !is_saturated && path.loss_burst_length < kTunables.duplication.dense_burst_max;
  return is_dense_ ? kTunables.duplication.dense_copies : kTunables.duplication.spaced_copies;
}

}  // namespace ginnel::tunnel_arq
