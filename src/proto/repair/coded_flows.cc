#include "proto/repair/coded_flows.h"

#include <algorithm>
#include <cmath>

#include "proto/pace/round_trip.h"

namespace ginnel::repair {
namespace {

// Coded packets for each packet of a flow: a little, and more than the loss. Else those that are
// missing would become more and more.
constexpr double kCodeMin = 0.025;
constexpr double kCodePerLoss = 1.25;
constexpr double kCodeLossMax = 0.16;  // with more, a window has more holes than a Decoder has rows
constexpr double kBurstByChance = 1.2;  // what a short memory finds where losses are single
constexpr int kTailMax = 6;
constexpr double kLossCoded = 0.003;
constexpr Nanoseconds kPauseMin = 4ms;
constexpr Nanoseconds kPauseMax = 20ms;
constexpr Nanoseconds kTailGap = 1ms;

}  // namespace

void CodedFlows::set_path(double loss, double burst, Nanoseconds round_trip) {
  helps_ = loss >= kLossCoded && loss <= kCodeLossMax;
  // Losses in bursts come less evenly, and need more in reserve.
  const double row = std::max(burst * (1 - loss) / kBurstByChance, 1.);
  const double codes = kCodeMin * std::sqrt(row) + kCodePerLoss * std::min(loss, kCodeLossMax);
  packets_per_code_ = static_cast<std::size_t>(1 / codes);
  tail_ = std::max(1 + (loss > 0.03) + (loss > 0.08), std::min(static_cast<int>(row), kTailMax));
  pause_ = std::clamp<Nanoseconds>(round_trip / 8, kPauseMin, kPauseMax);
}

void CodedFlows::add(Instant now, const Frame& frame, Slot slot, bool may_begin) {
  Coded* const coded = coded_.use(frame.flow, may_begin ? kFlows : 0);
  if (coded == nullptr) return;
  if (coded->slots.empty()) coded->slots.assign(kSlots, kNoSlot);
  coded->encoder.add(frame.place, frame.packet);
  coded->slots[frame.place % kSlots] = slot;
  coded->pause = now + pause_;
  coded->tail = tail_;
}

Slot CodedFlows::slot_of(std::uint16_t flow, std::uint32_t place) const {
  const Coded* const coded = coded_.find(flow);
  return coded == nullptr ? kNoSlot : coded->slots[place % kSlots];
}

std::size_t CodedFlows::write(Instant now, std::uint32_t number, std::uint8_t run, Bytes out) {
  for (auto& [flow, used, coded] : coded_.entries()) {
    const bool has_paused = coded.pause <= now;
    if (!has_paused && coded.encoder.uncovered() < packets_per_code_) continue;
    const std::size_t size = coded.encoder.write(number, flow, run, out);
    if (has_paused) coded.pause = --coded.tail > 0 ? now + kTailGap : kNever;
    if (size > 0) return size;
  }
  return 0;
}

void CodedFlows::skip(Instant now) {
  for (auto& entry : coded_.entries()) {
    if (entry.value.pause <= now) entry.value.pause = kNever;
  }
}

std::optional<Instant> CodedFlows::next_timeout() const {
  Instant out = kNever;
  for (const auto& entry : coded_.entries()) out = std::min(out, entry.value.pause);
  return out == kNever ? std::nullopt : std::optional(out);
}

}  // namespace ginnel::repair
