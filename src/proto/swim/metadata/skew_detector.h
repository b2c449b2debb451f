// Compares the local wall clock with those that other members recently reported.
//
// Samples age by the monotonic clock, so a step of the local clock is detected immediately.
#pragma once
#include <string>
#include <vector>

#include "base/instant.h"

namespace ginnel::swim::metadata {

class SkewDetector {
 public:
  // At the limit, the oldest sample is replaced.
  static constexpr std::size_t kSamplesMax = 15;
  static constexpr Nanoseconds kSampleTtl = std::chrono::minutes(10);

  // Replaces the previous sample of `member`. `clock` must not be negative.
  void add(Instant now, std::string_view member, Wall clock);
  // Which clock is wrong if as many members agree with the local one, itself included, as disagree.
  enum class Blame { kLocal, kRemote, kAhead };
  // Returns true if `local` differs from most clocks by more than kSkewMax.
  bool is_skewed(Instant now, Wall local, Blame tie = Blame::kAhead) const;
  // Returns true if there are samples, and `local` agrees with most clocks.
  bool is_confirmed(Instant now, Wall local) const;

 private:
  struct Sample {
    std::string member;
    Instant at;
    Wall clock;
  };
  std::vector<Sample> samples_;  // oldest first
};

}  // namespace ginnel::swim::metadata
