#include "proto/repair/copy_harm.h"

#include <algorithm>

namespace ginnel::repair {
namespace {

// Bytes per second. On a faster path copies are a small part of the traffic.
constexpr double kSlowRate = 250'000;
// A batch has at least so many packets, and lasts at least so long.
constexpr std::uint64_t kHarmPackets = 80;
constexpr Nanoseconds kHarmTime = 1500ms;
constexpr double kSuspectLoss = 0.16;
constexpr double kFarLess = 0.6;
// The estimate of the loss needs about so long to forget what the copies did.
constexpr Nanoseconds kHarmHolds = 3min;
constexpr Nanoseconds kTestPauseMin = 5s;
constexpr Nanoseconds kTestPauseMax = 2min;

}  // namespace

void CopyHarm::look(Instant now, const pace::Figures& path) {
  const std::uint64_t sent = path.packets_sent - sent_;
  if (sent < kHarmPackets || now - since_ < kHarmTime) return;
  const std::uint64_t lost = path.packets_lost - std::min(lost_, path.packets_lost);
  // What a transfer loses is for the pace to judge.
  const bool is_of_bulk = !forbids_copies() && path.full_at > since_ && path.rate > kSlowRate;
  stage_ = after_batch(now, is_of_bulk ? 0 : static_cast<double>(lost) / static_cast<double>(sent));
  since_ = now;
  sent_ = path.packets_sent;
  lost_ = path.packets_lost;
}

CopyHarm::Stage CopyHarm::after_batch(Instant now, double loss) {
  switch (stage_) {
    case Stage::kWatching:
      loss_with_ = loss;
      return loss > kSuspectLoss && now >= until_ ? Stage::kSuspecting : Stage::kWatching;
    case Stage::kSuspecting:
      loss_with_ = std::min(loss_with_, loss);
      return loss > kSuspectLoss ? Stage::kEbbing : Stage::kWatching;
    case Stage::kEbbing: return Stage::kTesting;
    case Stage::kTesting: until_ = now + kHarmHolds; break;
    case Stage::kHarmful: break;
  }
  if (loss < loss_with_ * kFarLess) return now < until_ ? Stage::kHarmful : Stage::kWatching;
  pause_ = std::clamp(4 * pause_, kTestPauseMin, kTestPauseMax);
  until_ = now + pause_;
  return Stage::kWatching;
}

}  // namespace ginnel::repair
