#include "proto/repair/copies.h"

#include <utility>

namespace ginnel::repair {
namespace {

// So many times as many packets are lost in a row as chance would take.
constexpr double kBursty = 1.25;
// Longer rows are outages, where no number of copies helps.
constexpr double kDenseBurstMax = 12;
// With more loss, or a longer queue, the copies themselves may be too much for the path.
constexpr double kDenseLossMax = 0.12;
constexpr Nanoseconds kDenseQueueMax = 35ms;
// Then they pause. If it happens again at once, they pause longer; not for minutes, since the
// queue may have been that of a transfer.
constexpr Nanoseconds kShortRest = 2s;
constexpr Nanoseconds kAtOnce = 2s;
constexpr Nanoseconds kLongRest = 15s;
// On a full path they would take the place of data.
constexpr Nanoseconds kFullFor = 1s;

}  // namespace

std::uint8_t CopyGauge::copies(Instant now, const pace::Figures& path) {
  const bool is_bursty = path.loss >= kLossNoticed && path.burst * (1 - path.loss) > kBursty;
  const bool is_strained =
      path.loss > kDenseLossMax || path.usual_trip - path.shortest_trip > kDenseQueueMax;
  if (std::exchange(is_dense_, false) && is_strained)
    rests_until_ = now + (now - rests_until_ < kAtOnce ? kLongRest : kShortRest);
  harm_.look(now, path);
  if (harm_.forbids_copies()) return 0;
  if (!is_bursty || is_strained || now < rests_until_) return copies_for(path.loss);
  is_dense_ = now - path.full_at > kFullFor && path.burst < kDenseBurstMax;
  return is_dense_ ? kCopiesDense : kCopiesSpaced;
}

}  // namespace ginnel::repair
