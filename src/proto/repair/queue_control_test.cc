#include "proto/repair/queue_control.h"

#include <gtest/gtest.h>

namespace ginnel::repair {
namespace {

struct ControlledFlow {
  // One packet leaves each ms. Returns how often the sender was told to slow down.
  int flows(Nanoseconds time, Nanoseconds waited) {
    int signals = 0;
    for (const Instant end = now + time; now < end; now = now + 1ms)
      signals += control.pop(now, waited, true, times);
    return signals;
  }
  // For so many seconds its queue is short, and empty for `idle` of each.
  void stalls(int seconds, Nanoseconds idle) {
    for (int i = 0; i < seconds; ++i) {
      control.pop(now, 0ns, false, times);
      now = now + idle;
      flows(1s - idle, 100ms);
    }
  }

  QueueControl::Times times{.round_trip = 200ms, .spare = 300ms};
  QueueControl control;
  Instant now{};
};

TEST(QueueControl, AFlowKeepsItsSpareUnlessItIsOftenIdle) {
  ControlledFlow flow;
  flow.flows(1s, 100ms);
  EXPECT_FALSE(flow.control.has_spare());
  flow.flows(1s, 400ms);
  flow.stalls(30, 40ms);
  EXPECT_TRUE(flow.control.has_spare());
  flow.stalls(5, 200ms);
  EXPECT_FALSE(flow.control.has_spare());
}

TEST(QueueControl, OnlyAQueueThatLastsSlowsItsSenderDown) {
  ControlledFlow flow;
  flow.flows(1s, 100ms);
  EXPECT_EQ(flow.flows(500ms, 600ms), 0);
  EXPECT_EQ(flow.flows(1s, 600ms), 1);
}

}  // namespace
}  // namespace ginnel::repair
