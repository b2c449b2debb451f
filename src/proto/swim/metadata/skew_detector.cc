#include "proto/swim/metadata/skew_detector.h"

#include "proto/swim/metadata/limits.h"

namespace ginnel::swim::metadata {

void SkewDetector::add(Instant now, std::string_view member, Wall clock) {
  std::erase_if(samples_, [&](const Sample& sample) { return sample.member == member; });
  if (samples_.size() == kSamplesMax) samples_.erase(samples_.begin());
  samples_.push_back({std::string(member), now, clock});
}

bool SkewDetector::is_skewed(Instant now, Wall local, bool prefers_remote) const {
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
  return 2 * ahead_of > total || 2 * behind > total + (prefers_remote ? 0 : 1);
}

}  // namespace ginnel::swim::metadata
