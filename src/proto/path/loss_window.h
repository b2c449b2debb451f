// Loss rate over the last 64 probes. Probes also expire, because an idle path sends too few to
// displace those that were lost in an outage or while roaming.
#pragma once
#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <numeric>
#include <optional>

#include "base/instant.h"

namespace ginnel::path {

class LossWindow {
 public:
  static constexpr int kProbes = 64;
  static constexpr int kProbesMin = 8;  // loss() is nullopt below this
  // A probe counts for at most this long, and for at least three quarters of it.
  static constexpr Nanoseconds kLifetime = 120s;

  void record(Instant sent, bool acked) {
    for (auto shifts = periods_until(sent); shifts > 0; --shifts) {
      std::shift_right(counts_.begin(), counts_.end(), 1);
      counts_.front() = 0;
    }
    newest_ = std::max(newest_, sent);
    if (counts_.front() < kProbes) ++counts_.front();
    lost_ = (lost_ << 1) | (acked ? 0u : 1u);
    probes_ = std::min(probes_ + 1, kProbes);
  }
  void clear() { *this = {}; }
  // Returns nullopt if all probes have expired.
  std::optional<double> loss(Instant now) const {
    const int recent =
        std::min(std::accumulate(counts_.begin(), counts_.end() - periods_until(now), 0), kProbes);
    if (probes_ < kProbesMin || recent == 0) return std::nullopt;
    const int lost = std::popcount(lost_ << (kProbes - recent));
    return static_cast<double>(lost) / std::max(recent, kProbesMin);
  }

 private:
  static constexpr int kPeriods = 4;
  static constexpr std::int64_t kPeriodNs = kLifetime.count() / kPeriods;

  int periods_until(Instant time) const {
    return static_cast<int>(
        std::clamp<std::int64_t>(time.ns / kPeriodNs - newest_.ns / kPeriodNs, 0, kPeriods));
  }

  std::uint64_t lost_ = 0;  // the newest in bit 0
  Instant newest_;
  std::array<std::uint8_t, kPeriods> counts_{};  // probes per period, starting with that of newest_
  int probes_ = 0;                               // including expired ones
};

}  // namespace ginnel::path
