#include "proto/relay/fair_rate_allocator.h"

#include <gtest/gtest.h>

namespace ginnel::relay {
namespace {

constexpr std::uint64_t kTotalRate = 1'000'000;  // bytes per second

struct CompliantSender {
  double demand = 0;
  double limit = FairRateAllocator::usable_rate(kTotalRate);
  int updates = 0;
  FairRateAllocator::Sender state{};
};

class FairRateTest : public ::testing::Test {
 protected:
  void run(std::vector<CompliantSender>& senders, Nanoseconds time) {
    for (const Instant end = now_ + time; now_ < end; now_ = now_ + 1ms) {
      for (CompliantSender& sender : senders) {
        const auto bytes = static_cast<std::size_t>(std::min(sender.demand, sender.limit) / 1000);
        const auto rate = bytes > 0 ? rates_.on_packet(now_, sender.state, bytes) : std::nullopt;
        if (rate) {
          sender.limit = static_cast<double>(*rate);
          ++sender.updates;
        }
      }
    }
  }
  Instant now_{5'000'000'000};
  FairRateAllocator rates_{kTotalRate, 4};
};

TEST_F(FairRateTest, AllocatesMaxMinFairly) {
  std::vector<CompliantSender> senders = {{5e6}, {20e3}, {5e6}, {160e3}};
  run(senders, 1s);
  EXPECT_NEAR(senders[0].limit, 400e3, 4e3);
  EXPECT_NEAR(senders[2].limit, 400e3, 4e3);
  EXPECT_EQ(senders[1].updates, 0) << "a sender far below the limit needs no update";
}

TEST_F(FairRateTest, RedistributesUnusedBandwidth) {
  std::vector<CompliantSender> senders = {{5e6}, {5e6}};
  run(senders, 1s);
  senders[1].demand = 100e3;
  run(senders, 1s);
  EXPECT_NEAR(senders[0].limit, 880e3, 9e3);
}

TEST_F(FairRateTest, FlooderGetsEqualShareAndOneUpdatePerPeriod) {
  std::vector<CompliantSender> senders = {{5e6}, {5e6}};
  for (int ms = 0; ms < 1000; ++ms) {
    senders[1].limit = 50e6;
    run(senders, 1ms);
  }
  EXPECT_NEAR(senders[0].limit, 490e3, 5e3);
  EXPECT_EQ(senders[1].updates, 5);
}

TEST_F(FairRateTest, SendsNoUpdatesWhenUnlimited) {
  rates_.set_rate(0);
  std::vector<CompliantSender> senders = {{5e6}};
  run(senders, 1s);
  EXPECT_EQ(senders[0].updates, 0);
}

TEST_F(FairRateTest, IgnoresSendersBeyondCapacity) {
  std::vector<CompliantSender> senders(5, {5e6});
  run(senders, 1s);
  EXPECT_GT(senders[3].updates, 0);
  EXPECT_EQ(senders[4].updates, 0);
}

}  // namespace
}  // namespace ginnel::relay
