#include "proto/swim/metadata/skew_detector.h"

#include "proto/swim/metadata/limits.h"

namespace ginnel::swim::metadata {

void SkewDetector::add(Instant now, std::string_view member, Wall clock) {
  std::erase_if(samples_, [&](const Sample& sample) { return sample.member == member; });
  if (samples_.size() == kSamplesMax) samples_.erase(samples_.begin());
  samples_.push_back({std::string(member), now, clock});
}

bool SkewDetector::is_skewed(Instant now, Wall local, Blame tie) const {
  std::size_t total = 0, ahead_of = 0, behind = 0;
  for (const Sample& sample : samples_) {
    const Nanoseconds age = now - sample.at;
    if (age > kSampleTtl) continue;
    // The remote value is only compared, because arithmetic on it could overflow.
    const std::int64_t local_then = local.ns - age.count();
    ++total;
    if (local_then - kSkewMax.count() > sample.clock.ns) ++ahead_of;
    if (local_then + kSkewMax.count() < sample.clock.ns) ++behind;
  }
  return 2 * ahead_of > total + (tie == Blame::kRemote ? 1 : 0) ||
         2 * behind > total + (tie == Blame::kLocal ? 0 : 1);
}

bool SkewDetector::is_confirmed(Instant now, Wall local) const {
  return !samples_.empty() && now - samples_.back().at <= kSampleTtl &&
         !is_skewed(now, local, Blame::kLocal);
}

}  // namespace ginnel::swim::metadata
