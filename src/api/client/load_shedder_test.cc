#include "api/client/load_shedder.h"

#include <gtest/gtest.h>

#include <deque>

namespace ginnel::api {
namespace {

// Concurrent handlers that wait for one of several workers, and are canceled at their deadline.
struct WorkerPool {
  std::size_t workers = 1;
  Nanoseconds service_time;
  Nanoseconds arrival_interval;
};

// Returns the timely replies per second, with a timeout of one second.
int goodput(const WorkerPool& pool) {
  struct Running {
    LoadShedder::Admission admission;
    Nanoseconds work_left;
  };
  constexpr auto kDuration = 30s;
  LoadShedder shedder;
  std::deque<Instant> arrivals;
  std::deque<Running> running;
  int replies = 0;
  for (Nanoseconds time{}; time < kDuration; time += 1ms) {
    const Instant now = Instant{} + time;
    for (std::size_t i = 0; i < std::min(pool.workers, running.size()); ++i)
      running[i].work_left -= 1ms;
    for (; !running.empty(); running.pop_front()) {
      const bool is_timely = now < running.front().admission.deadline;
      if (is_timely && running.front().work_left > 0ns) break;
      replies += is_timely;
      shedder.finish(now, running.front().admission);
    }
    if (time % pool.arrival_interval == 0ns) arrivals.push_back(now);
    for (; !arrivals.empty() && shedder.has_capacity(now); arrivals.pop_front()) {
      const Instant arrival = arrivals.front();
      if (const auto admission = shedder.admit(now, {arrival, arrival + 1s, arrivals.size() > 1}))
        running.push_back({*admission, pool.service_time});
    }
  }
  return replies / static_cast<int>(kDuration.count());
}

TEST(LoadShedder, HandlersBehindALockStayNearCapacity) {
  for (const auto interval : {40ms, 25ms, 5ms})
    EXPECT_GE(goodput({.service_time = 50ms, .arrival_interval = interval}), 18);
}

TEST(LoadShedder, SlowHandlersBehindASemaphoreStayNearCapacity) {
  EXPECT_GE(goodput({.workers = 40, .service_time = 400ms, .arrival_interval = 5ms}), 90);
}

TEST(LoadShedder, IndependentHandlersAreNotLimited) {
  EXPECT_GE(goodput({.workers = 1000, .service_time = 900ms, .arrival_interval = 10ms}), 97);
}

}  // namespace
}  // namespace ginnel::api
