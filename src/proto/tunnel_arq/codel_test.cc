#include "proto/tunnel_arq/codel.h"

#include <gtest/gtest.h>

namespace ginnel::tunnel_arq {
namespace {

struct ControlledFlow {
  // Dequeues one packet per ms and returns the number of congestion signals.
  int run_busy(Nanoseconds time, Nanoseconds sojourn) {
    int signals = 0;
    for (const Instant end = now + time; now < end; now = now + 1ms)
      signals += codel.on_dequeue(now, sojourn, true, params);
    return signals;
  }
  // The queue is short, and empty for `idle` of each second.
  void run_with_stalls(int seconds, Nanoseconds idle) {
    for (int i = 0; i < seconds; ++i) {
      codel.on_dequeue(now, 0ns, false, params);
      now = now + idle;
      run_busy(1s - idle, 100ms);
    }
  }

  CoDel::Params params{.rtt = 200ms, .headroom = 300ms};
  CoDel codel;
  Instant now{};
};

TEST(CoDel, PauseDoesNotPostponeDrops) {
  CoDel codel;
  const Instant start = Instant{} + 10s;
  EXPECT_FALSE(codel.on_dequeue(start, 5s, true, {.rtt = 4s}));
  EXPECT_FALSE(codel.on_dequeue(start + 1s, 500ms, true, {.rtt = 50ms}));
  EXPECT_TRUE(codel.on_dequeue(start + 2s, 500ms, true, {.rtt = 50ms}));
}

TEST(CoDel, KeepsHeadroomUnlessOftenIdle) {
  ControlledFlow flow;
  flow.run_busy(1s, 100ms);
  EXPECT_FALSE(flow.codel.has_headroom());
  flow.run_busy(1s, 400ms);
  flow.run_with_stalls(30, 40ms);
  EXPECT_TRUE(flow.codel.has_headroom());
  flow.run_with_stalls(5, 200ms);
  EXPECT_FALSE(flow.codel.has_headroom());
}

TEST(CoDel, SignalsOnlyForPersistentQueue) {
  ControlledFlow flow;
  flow.run_busy(1s, 100ms);
  EXPECT_EQ(flow.run_busy(500ms, 600ms), 0);
  EXPECT_EQ(flow.run_busy(1s, 600ms), 1);
}

}  // namespace
}  // namespace ginnel::tunnel_arq
