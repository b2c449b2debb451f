#include "proto/tunnel_arq/fec_scheduler.h"

#include <gtest/gtest.h>

namespace ginnel::tunnel_arq {
namespace {

TEST(FecScheduler, ActiveFlowsKeepTheirEncoders) {
  FecScheduler scheduler;
  const ByteVector packet(1000);
  for (std::uint32_t seq = 1; seq < 200; ++seq) {
    for (std::uint16_t flow = 1; flow <= 3 * FecScheduler::kFlows; ++flow) {
      scheduler.add(Instant{}, Frame{0, flow, 0, Ordering::kLongWait, seq, packet}, Slot(0), true);
    }
    for (std::uint16_t flow = 1; flow <= FecScheduler::kFlows; ++flow)
      EXPECT_EQ(scheduler.find_slot(flow, seq), Slot(0));
  }
}

TEST(FecScheduler, EvictsIdleFlow) {
  FecScheduler scheduler;
  const ByteVector packet(1000);
  std::uint16_t flow = 1;
  for (; flow <= FecScheduler::kFlows; ++flow) {
    scheduler.add(Instant{}, Frame{0, flow, 0, Ordering::kLongWait, 1, packet}, Slot(0), true);
  }
  scheduler.add(Instant{} + 1s, Frame{0, flow, 0, Ordering::kLongWait, 1, packet}, Slot(0), true);
  EXPECT_EQ(scheduler.find_slot(flow, 1), Slot(0));
}

int count_repairs(double loss, double burst) {
  FecScheduler scheduler;
  scheduler.set_path(loss, burst, 100ms);
  const ByteVector packet(1000);
  ByteVector out(1500);
  int repairs = 0;
  for (std::uint32_t seq = 1; seq <= 1000; ++seq) {
    scheduler.add(Instant{}, Frame{0, 1, 0, Ordering::kLongWait, seq, packet}, Slot(0), true);
    repairs += scheduler.write(Instant{}, seq, 0, out) > 0;
  }
  return repairs;
}

TEST(FecScheduler, RepairRateGrowsWithLossAndBurstLength) {
  EXPECT_EQ(count_repairs(0.02, 1), 50);
  EXPECT_GT(count_repairs(0.05, 1), 80);
  EXPECT_GT(count_repairs(0.02, 5), 70);
}

}  // namespace
}  // namespace ginnel::tunnel_arq
