#include "proto/relay/fair_rate.h"

#include <gtest/gtest.h>

namespace ginnel::relay {
namespace {

constexpr std::uint64_t kAll = 1'000'000;  // bytes per second

// A sender that wants a rate, and keeps to what it is told.
struct Obedient {
  double wants = 0;
  double may = FairRate::usable(kAll);
  int told = 0;
  FairRate::Sender state{};
};

class FairRateTest : public ::testing::Test {
 protected:
  void run(std::vector<Obedient>& senders, Nanoseconds time) {
    for (const Instant end = now_ + time; now_ < end; now_ = now_ + 1ms) {
      for (Obedient& one : senders) {
        const auto bytes = static_cast<std::size_t>(std::min(one.wants, one.may) / 1000);
        const auto rate = bytes > 0 ? rates_.note(now_, one.state, bytes) : std::nullopt;
        if (rate) one.may = static_cast<double>(*rate), ++one.told;
      }
    }
  }
  Instant now_{5'000'000'000};
  FairRate rates_{kAll, 4};
};

TEST_F(FairRateTest, WhoNeedsLittleKeepsItAndTheOthersShareTheRest) {
  std::vector<Obedient> senders = {{5e6}, {20e3}, {5e6}, {160e3}};
  run(senders, 1s);
  EXPECT_NEAR(senders[0].may, 400e3, 4e3);
  EXPECT_NEAR(senders[2].may, 400e3, 4e3);
  EXPECT_EQ(senders[1].told, 0) << "it is far from any limit";
}

TEST_F(FairRateTest, WhatASenderLeavesGoesToTheOthers) {
  std::vector<Obedient> senders = {{5e6}, {5e6}};
  run(senders, 1s);
  senders[1].wants = 100e3;
  run(senders, 1s);
  EXPECT_NEAR(senders[0].may, 880e3, 9e3);
}

TEST_F(FairRateTest, AFloodIsToldOnceInAPeriodAndTakesNoMoreThanItsPart) {
  std::vector<Obedient> senders = {{5e6}, {5e6}};
  for (int ms = 0; ms < 1000; ++ms) {
    senders[1].may = 50e6;
    run(senders, 1ms);
  }
  EXPECT_NEAR(senders[0].may, 490e3, 5e3);
  EXPECT_EQ(senders[1].told, 5);
}

TEST_F(FairRateTest, WithoutALimitNobodyIsTold) {
  rates_.set_rate(0);
  std::vector<Obedient> senders = {{5e6}};
  run(senders, 1s);
  EXPECT_EQ(senders[0].told, 0);
}

TEST_F(FairRateTest, SendersBeyondItsRoomAreNotCounted) {
  std::vector<Obedient> senders(5, {5e6});
  run(senders, 1s);
  EXPECT_GT(senders[3].told, 0);
  EXPECT_EQ(senders[4].told, 0);
}

}  // namespace
}  // namespace ginnel::relay
