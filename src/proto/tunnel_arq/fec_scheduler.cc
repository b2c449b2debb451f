#include "proto/tunnel_arq/fec_scheduler.h"

#include <algorithm>
#include <cmath>

#include "proto/recovery/rtt_estimator.h"
#include "proto/recovery/tunables.h"

namespace ginnel::tunnel_arq {

void FecScheduler::set_path(double loss, double burst, Nanoseconds rtt) {
  is_effective_ = loss >= kTunables.redundancy.loss_min && loss <= kTunables.fec.loss_max;
  // Bursty loss needs a larger margin.
  const double burstiness = std::max(burst * (1 - loss) / kTunables.fec.baseline_burst_length, 1.);
  const double fec_ratio = kTunables.fec.ratio_min * std::sqrt(burstiness) +
                           kTunables.fec.ratio_per_loss * std::min(loss, kTunables.fec.loss_max);
  packets_per_repair_ = static_cast<std::size_t>(1 / fec_ratio);
  tail_repairs_ =
      std::max(1 + (loss > kTunables.fec.second_tail_loss) + (loss > kTunables.fec.third_tail_loss),
               std::min(static_cast<int>(burstiness), kTunables.fec.tail_max));
  flush_delay_ = std::clamp<Nanoseconds>(rtt / 8, kTunables.fec.flush_delay_min,
                                         kTunables.fec.flush_delay_max);
}

void FecScheduler::add(Instant now, const Frame& frame, Slot slot, bool is_bulk) {
  FlowState* const state = state_.acquire(now, frame.flow, is_bulk ? kFlows : 0);
  if (state == nullptr) return;
  if (state->slots.empty()) state->slots.assign(kSlots, kNoSlot);
  state->encoder.add(frame.seq, frame.packet);
  state->slots[frame.seq % kSlots] = slot;
  state->flush_delay = now + flush_delay_;
  state->tail_repairs = tail_repairs_;
}

Slot FecScheduler::find_slot(std::uint16_t flow, std::uint32_t seq) const {
  const FlowState* const state = state_.find(flow);
  return state == nullptr ? kNoSlot : state->slots[seq % kSlots];
}

std::size_t FecScheduler::write(Instant now, std::uint32_t number, std::uint8_t incarnation,
                                Bytes out) {
  for (auto& [flow, used, state] : state_.entries()) {
    const bool has_paused = state.flush_delay <= now;
    if (!has_paused && state.encoder.unprotected() < packets_per_repair_) continue;
    const std::size_t size = state.encoder.write(number, flow, incarnation, out);
    if (has_paused)
      state.flush_delay = --state.tail_repairs > 0 ? now + kTunables.fec.tail_gap : kNever;
    if (size > 0) return size;
  }
  return 0;
}

void FecScheduler::skip(Instant now) {
  for (auto& entry : state_.entries()) {
    if (entry.value.flush_delay <= now) entry.value.flush_delay = kNever;
  }
}

std::optional<Instant> FecScheduler::next_timeout() const {
  Instant out = kNever;
  for (const auto& entry : state_.entries()) out = std::min(out, entry.value.flush_delay);
  return out == kNever ? std::nullopt : std::optional(out);
}

}  // namespace ginnel::tunnel_arq
