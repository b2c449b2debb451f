// When a sender in a crowd (crowd.h) makes room, and how much.
//
// Senders like us all do so, and their queue drains. TCP takes the room, and the queue stays. So we
// yield for some cycles to see who is there: at first, and again if we overload the path and gain
// nothing by it. Three senders cannot have half each.
//
//   rate = yield.next_rate({...});             // once in a cycle
//
// Pure; never allocates.
#pragma once

namespace ginnel::pace {

class Yield {
 public:
  // Rates are in bytes per second, and above 0.
  struct Cycle {
    double rate = 0;     // that we have sent at
    double arrived = 0;  // less, if the queue has dropped packets or has grown
    double share = 0;    // of the path, at `rate`; 0: not known
    double wanted = 0;   // the next step toward half of the path
  };

  explicit Yield(double rate) : rate_before_(rate) {}

  double next_rate(const Cycle& cycle);
  // The first one is not over yet.
  bool is_first() const { return is_first_; }

 private:
  static constexpr int kCycles = 4;

  double grow(const Cycle& cycle);
  double make_room(const Cycle& cycle);

  int cycles_left_ = kCycles;
  bool is_first_ = true;
  double rate_before_;
  double overload_ = 0;  // the part of our rate that did not arrive lately
  // Two averages of what arrived. The first one is ahead while that grows.
  double arrived_lately_ = 0;
  double arrived_earlier_ = 0;
};

}  // namespace ginnel::pace
