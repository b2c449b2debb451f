// Finds a limit that drops packets without a queue: a hub's relay rate, or a policer. A window
// cannot: what is dropped makes room in it at once, and is sent again and again.
//
//   quota.sent(now, bytes, is_repeated, round_trip);
//   quota.arrived(bytes);
//   if (const auto rate = quota.rate(now)) ... send no faster ...
//
// If much is lost in two periods in a row, the limit is the rate that arrived. It then rises,
// slowly at first, until packets are lost again or it ends. Losses that go on below it have another
// cause.
//
// Pure; never allocates.
#pragma once
#include <cstdint>
#include <optional>

#include "base/instant.h"

namespace ginnel::node {

class Quota {
 public:
  // `bytes`: of data, as all here.
  void sent(Instant now, std::size_t bytes, bool is_repeated, Nanoseconds round_trip);
  void arrived(std::size_t bytes) { arrived_ += static_cast<float>(bytes); }
  // Bytes per second; nullopt: no limit is known.
  std::optional<double> rate(Instant now) const;

 private:
  void judge(Instant now);

  Instant began_;  // the period
  Instant found_at_;
  Instant next_try_;
  float sent_ = 0;
  float repeated_ = 0;
  float arrived_ = 0;
  float found_ = 0;        // bytes per second; 0: nothing
  int lossy_periods_ = 0;  // in a row
};

}  // namespace ginnel::node
