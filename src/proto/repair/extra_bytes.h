// How many bytes repair may add before anything is lost: a share of those that it sends anyway, and
// a little each second, so that small flows have their copies. With a share of 0 it adds nothing.
//
// Never allocates.
#pragma once
#include <algorithm>

#include "proto/pace/round_trip.h"
#include "proto/repair/copies.h"

namespace ginnel::repair {

class ExtraBytes {
 public:
  static constexpr double kShare = 0.2;

  void set_share(double share) { share_ = share; }
  // Bytes that are sent for the first time.
  void add(std::size_t bytes) {
    room_ = std::min(room_ + share_ * static_cast<double>(bytes), kRoomMax);
  }
  void take(std::size_t bytes) { room_ -= static_cast<double>(bytes); }
  // They have saved a repetition, so they cost nothing.
  void give_back(std::size_t bytes) { room_ += static_cast<double>(bytes); }
  bool is_off() const { return share_ <= 0; }
  // `copies`: as many as the path needs. Who has lowered the share gets no dense ones.
  void set_copies(std::uint8_t copies) {
    copies_ = share_ < kShare ? std::min(copies, kCopiesSpaced) : copies;
  }
  // For the next small packet. Dense copies leave half of the room to all else.
  std::uint8_t copies() const {
    return room_ > kRoomMax / 2 ? copies_ : std::min(copies_, kCopiesSpaced);
  }
  bool has_room(Instant now) {
    const double per_second = copies_ > kCopiesSpaced ? kPerSecondDense : kPerSecond;
    room_ = std::min(room_ + pace::seconds(now - at_) * per_second, kRoomMax);
    at_ = now;
    return !is_off() && room_ > 0;
  }

 private:
  static constexpr double kRoomMax = 100'000;
  static constexpr double kPerSecond = 10'000;
  static constexpr double kPerSecondDense = 30'000;

  double share_ = kShare;
  double room_ = kRoomMax;
  std::uint8_t copies_ = 0;
  Instant at_{};
};

}  // namespace ginnel::repair
