#include "daemon/link_bench/plan.h"

#include <gtest/gtest.h>

#include "daemon/link_bench/steady_rate.h"

namespace ginnel::runtime::bench {
namespace {

constexpr Leg kPlainThere{Way::kThere, false}, kPlainBack{Way::kBack, false};

TEST(BenchPlan, OnACleanPathNothingIsMeasuredTwice) {
  Plan plan;
  EXPECT_EQ(plan.next(), kPlainThere);
  plan.note(10, {100, 0});
  EXPECT_EQ(plan.next(), kPlainBack);
  plan.note(20, {100, 0});
  plan.decide(Way::kThere, Decision::kNothingLost);
  plan.decide(Way::kBack, Decision::kBearable);
  EXPECT_EQ(plan.next(), std::nullopt);
  EXPECT_EQ(plan.found(Way::kThere).rate, 10);
  EXPECT_EQ(plan.found(Way::kBack).rate, 20);
}

TEST(BenchPlan, AWayThatIsRepairedIsMeasuredAgain) {
  Plan plan;
  plan.note(10, {100, 0});
  plan.note(20, {100, 2});
  plan.decide(Way::kThere, Decision::kNothingLost);
  plan.decide(Way::kBack, Decision::kRepaired);
  EXPECT_EQ(plan.next(), (Leg{Way::kBack, true}));
  plan.note(90, {100, 3});
  EXPECT_EQ(plan.next(), std::nullopt);
  EXPECT_EQ(plan.found(Way::kThere).repaired_rate, std::nullopt);
  EXPECT_EQ(plan.found(Way::kBack).repaired_rate, 90);
}

double loss_shown(const control::Losses& without_repair, const control::Losses& with_repair) {
  Plan plan;
  plan.note(10, without_repair);
  plan.note(10, {100, 0});
  plan.decide(Way::kThere, Decision::kRepaired);
  plan.note(10, with_repair);
  return plan.found(Way::kThere).losses.share();
}

TEST(BenchPlan, WhatATransferHasCausedItselfIsNotTheLossOfTheLink) {
  EXPECT_DOUBLE_EQ(loss_shown({100, 30}, {200, 2}), 0.01);
  EXPECT_DOUBLE_EQ(loss_shown({1000, 10}, {1000, 100}), 0.01);
}

TEST(BenchPlan, AFewLuckyPacketsDoNotHalveTheLoss) {
  EXPECT_DOUBLE_EQ(loss_shown({200, 3}, {8000, 240}), 0.03);
}

TEST(BenchPlan, ALinkIsCalledCleanOnlyAfterEnoughPacketsByUdp) {
  Plan::Findings found{.losses = {299, 0}, .decision = Decision::kNothingLost};
  EXPECT_STREQ(decision_of(found, PathKind::kDirect), "too_few_packets");
  ++found.losses.sent;
  EXPECT_STREQ(decision_of(found, PathKind::kDirect), "nothing_lost");
  EXPECT_STREQ(decision_of(found, PathKind::kDirectTcp), "by_tcp");
  EXPECT_STREQ(decision_of(found, PathKind::kRelayTcp), "by_tcp");
}

TEST(BenchSteadyRate, WhatWaitedBehindAHoleAtTheFirstLookIsNoRate) {
  SteadyRate steady;
  for (std::uint64_t look = 0; look <= 50; ++look)
    steady.add(5 + static_cast<double>(look) / 10, look < 10 ? 4000 : 5000 + 100 * look);
  EXPECT_NEAR(steady.rate(), 1000, 1);  // the first and the last look make it 1200
}

TEST(BenchSteadyRate, WhatWaitsAtTheLastLookIsNotMissing) {
  SteadyRate steady;
  for (std::uint64_t look = 0; look <= 50; ++look)
    steady.add(static_cast<double>(look) / 10, 100 * std::min<std::uint64_t>(look, 40));
  EXPECT_NEAR(steady.rate(), 1000, 1);
}

}  // namespace
}  // namespace ginnel::runtime::bench
