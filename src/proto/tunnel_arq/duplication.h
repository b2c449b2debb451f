// Proactive duplication of small packets, so that a loss does not cost a round trip.
#pragma once
#include <array>
#include <cstdint>

#include "proto/recovery/tunables.h"
#include "proto/tunnel_arq/duplication_guard.h"

namespace ginnel::tunnel_arq {

// The number of copies for independent losses. Targets a residual loss of 1e-4 for `loss` up to
// 0.1, since each residual loss blocks an RTT of messages. The second copy starts at 0.5% rather
// than 1%, because the estimate there rests on only about ten losses.
constexpr std::uint8_t copies_for_loss(double loss) {
  if (loss < kTunables.redundancy.loss_min) return 0;
  if (loss < kTunables.duplication.second_copy_loss) return 1;
  return loss < kTunables.duplication.third_copy_loss ? 2 : kTunables.duplication.spaced_copies;
}

// Chooses the number of copies for a path: copies_for_loss(), more under bursty loss, and none if
// duplication causes loss.
class DuplicationPolicy {
 public:
  std::uint8_t copies(Instant now, const congestion::PathStats& path);

 private:
  DuplicationGuard guard_;
  bool is_dense_ = false;
  Instant dense_suspended_until_{};
};

// The remaining copies of one packet.
class DuplicateSchedule {
 public:
  DuplicateSchedule() = default;
  explicit DuplicateSchedule(std::uint8_t count) : count_(count) {}

  bool empty() const { return scheduled_ == count_; }
  // Consumes a copy and returns the index of its delay in kTunables.duplication.gaps. Requires
  // !empty().
  std::size_t next_gap_index() {
    const std::size_t before = scheduled_++;
    if (count_ <= kTunables.duplication.spaced_copies) return before;
    return empty() ? kTunables.duplication.gaps.size() - 1 : 0;
  }

 private:
  std::uint8_t count_ = 0;
  std::uint8_t scheduled_ = 0;
};

}  // namespace ginnel::tunnel_arq
