#include "proto/pace/yield.h"

#include <gtest/gtest.h>

namespace ginnel::pace {
namespace {

// A sender that has a quarter of the path, and wants more.
struct Yielding {
  double rate = 1e6;
  Yield yield{rate};

  // By what the rate was multiplied.
  double cycle(double arrived) {
    const double before = rate;
    rate = yield.next_rate({.rate = rate, .arrived = arrived, .share = 0.25, .wanted = 2 * rate});
    return rate / before;
  }
  void end_first() {
    for (int i = 0; i < 4; ++i) cycle(rate);
  }
};

TEST(Yield, GoesOnWhileTheQueueDrains) {
  Yielding sender;
  for (int i = 0; i < 10; ++i) EXPECT_LT(sender.cycle(sender.rate * 1.05), 1);
}

TEST(Yield, IsTakenBackIfTheQueueStays) {
  Yielding sender;
  sender.end_first();
  EXPECT_FALSE(sender.yield.is_first());
  EXPECT_DOUBLE_EQ(sender.rate, 1e6);
}

TEST(Yield, ComesAgainIfSendingMoreBringsNothing) {
  Yielding sender;
  sender.end_first();
  for (int i = 0; i < 15 && sender.rate >= 1e6; ++i) sender.cycle(1e6);
  EXPECT_LT(sender.rate, 0.7e6);
}

// bbr overflows a short queue beside anybody who has half.
TEST(Yield, ASenderThatHasHalfBearsMoreOverloadButNotAny) {
  const auto yields = [](double share, double missing) {
    Yielding sender;
    sender.end_first();
    const Yield::Cycle cycle{
        .rate = 1e6, .arrived = 1e6 * (1 - missing), .share = share, .wanted = 1e6};
    for (int i = 0; i < 30; ++i)
      if (sender.yield.next_rate(cycle) < 1e6) return true;
    return false;
  };
  EXPECT_TRUE(yields(0.33, 0.11));
  EXPECT_FALSE(yields(0.5, 0.11));
  EXPECT_TRUE(yields(0.5, 0.15));
}

// bbr gives way, but late.
TEST(Yield, DoesNotComeWhileMoreAndMoreArrives) {
  Yielding sender;
  sender.end_first();
  for (int i = 0; i < 15; ++i) EXPECT_GT(sender.cycle(sender.rate * 0.9), 1);
}

}  // namespace
}  // namespace ginnel::pace
