// The smallest share that was lost in any of the last batches of packets. A path that we overload
// loses nothing now and then, while a bad link always loses some.
//
// Never allocates.
#pragma once
#include <algorithm>
#include <array>

#include "base/instant.h"

namespace ginnel::pace {

class LeastLoss {
 public:
  void note(bool is_lost) {
    packets_ += !may_overflow_;
    lost_ += is_lost && !may_overflow_;
  }
  // After each receipt. Packets do not count while a queue on the path may overflow.
  void look(Instant now, Nanoseconds round_trip, bool may_overflow) {
    may_overflow_ = may_overflow;
    if (packets_ < kPackets || now - since_ < std::max(round_trip, kTimeMin)) return;
    shares_[batches_++ % kBatches] = static_cast<double>(lost_) / packets_;
    packets_ = lost_ = 0;
    since_ = now;
  }
  double share() const {
    if (batches_ < kBatchesMin) return 0;
    return *std::min_element(shares_.data(), shares_.data() + std::min(batches_, kBatches));
  }

 private:
  // A batch has so many packets, and lasts so long and a round trip.
  static constexpr std::uint32_t kPackets = 80;
  static constexpr Nanoseconds kTimeMin = 100ms;
  static constexpr std::size_t kBatches = 8;
  static constexpr std::size_t kBatchesMin = 4;

  std::array<double, kBatches> shares_{};
  std::size_t batches_ = 0;
  std::uint32_t packets_ = 0;
  std::uint32_t lost_ = 0;
  bool may_overflow_ = false;
  Instant since_{};
};

}  // namespace ginnel::pace
