#include "io/event_loop.h"

#include <gtest/gtest.h>

#include <thread>

#include "io/clock.h"
#include "io/entropy.h"

namespace ginnel::io {
namespace {

struct Pipe {
  void put() const {
    wakeup.notify();
    EXPECT_TRUE(wait_readable(fd(), 20s));
  }
  void take() const { wakeup.acknowledge(); }
  int fd() const { return wakeup.fd(); }

  Wakeup wakeup = Wakeup::make().value();
};

std::unique_ptr<EventLoop> make_loop() { return std::move(EventLoop::make().value()); }

TEST(EventLoop, DispatchesReadyDescriptor) {
  const auto loop = make_loop();
  const Pipe pipe;
  int calls = 0;
  ASSERT_TRUE(loop->watch(pipe.fd(), {.read = true}, [&](Ready ready) {
    EXPECT_TRUE(ready.read);
    EXPECT_FALSE(ready.write);
    pipe.take();
    ++calls;
  }));
  loop->run_once(0ns);
  EXPECT_EQ(calls, 0);
  pipe.put();
  loop->run_once();
  EXPECT_EQ(calls, 1);
  loop->run_once(0ns);
  EXPECT_EQ(calls, 1);
}

TEST(EventLoop, TogglesWriteInterest) {
  const auto loop = make_loop();
  const Pipe pipe;
  int calls = 0;
  ASSERT_TRUE(loop->watch(pipe.fd(), {}, [&](Ready ready) { calls += ready.write ? 1 : 0; }));
  loop->run_once(0ns);
  EXPECT_EQ(calls, 0);
  loop->set_interest(pipe.fd(), {.write = true});
  loop->run_once();
  EXPECT_EQ(calls, 1);
  loop->set_interest(pipe.fd(), {});
  loop->run_once(0ns);
  EXPECT_EQ(calls, 1);
}

TEST(EventLoop, HandlerCanUnwatchItselfAndOthers) {
  const auto loop = make_loop();
  const Pipe one;
  const Pipe two;
  int calls = 0;
  const auto unwatch_both = [&](Ready) {
    ++calls;
    loop->unwatch(one.fd());
    loop->unwatch(two.fd());
  };
  ASSERT_TRUE(loop->watch(one.fd(), {.read = true}, unwatch_both));
  ASSERT_TRUE(loop->watch(two.fd(), {.read = true}, unwatch_both));
  one.put();
  two.put();
  loop->run_once();
  loop->run_once(0ns);
  EXPECT_EQ(calls, 1);
}

TEST(EventLoop, AlarmsFireOnceInDeadlineOrder) {
  const auto loop = make_loop();
  std::string fired;
  const Alarm a = loop->add_alarm([&] { fired += 'a'; });
  const Alarm b = loop->add_alarm([&] { fired += 'b'; });
  const Alarm c = loop->add_alarm([&] { fired += 'c'; });
  const Instant start = now();
  loop->set(a, start + 3ms);
  loop->set(b, start + 1ms);
  loop->set(c, start + 2ms);
  loop->set(c, std::nullopt);
  while (fired.size() < 2) loop->run_once();
  EXPECT_EQ(fired, "ba");
  EXPECT_GE(now(), start + 3ms);
  loop->run_once(0ns);
  EXPECT_EQ(fired, "ba");
}

TEST(EventLoop, SetIfEarlierKeepsEarliestDeadline) {
  const auto loop = make_loop();
  const Alarm alarm = loop->add_alarm([] {});
  const Instant start = now();
  for (const auto after : {2s, 1s, 3s}) loop->set_if_earlier(alarm, start + after);
  EXPECT_EQ(loop->next_deadline(), start + 1s);
}

TEST(EventLoop, RearmingAlarmDoesNotStarveDescriptors) {
  const auto loop = make_loop();
  const Pipe pipe;
  bool read = false;
  Alarm alarm;
  alarm = loop->add_alarm([&] { loop->set(alarm, now()); });
  loop->set(alarm, now());
  ASSERT_TRUE(loop->watch(pipe.fd(), {.read = true}, [&](Ready) {
    pipe.take();
    read = true;
  }));
  pipe.put();
  loop->run_once();
  EXPECT_TRUE(read);
}

TEST(EventLoop, RemovedAlarmDoesNotFire) {
  const auto loop = make_loop();
  int fired = 0;
  const Alarm a = loop->add_alarm([&] { ++fired; });
  loop->set(a, now());
  loop->remove(a);
  loop->run_once(0ns);
  EXPECT_EQ(fired, 0);
}

TEST(EventLoop, PostedTasksRunInOrderOnLoopThread) {
  const auto loop = make_loop();
  std::vector<int> ran;
  const auto loop_thread_id = std::this_thread::get_id();
  std::thread poster([&] {
    for (int i = 0; i < 100; ++i) {
      EXPECT_TRUE(loop->post([&, i] {
        EXPECT_EQ(std::this_thread::get_id(), loop_thread_id);
        ran.push_back(i);
      }));
    }
    loop->post([&] { loop->stop(); });
  });
  loop->run();
  poster.join();
  ASSERT_EQ(ran.size(), 100u);
  EXPECT_TRUE(std::ranges::is_sorted(ran));
}

TEST(EventLoop, PostFailsWhenQueueIsFull) {
  const auto loop = make_loop();
  std::size_t ran = 0;
  for (std::size_t i = 0; i < EventLoop::kPostedMax; ++i) ASSERT_TRUE(loop->post([&] { ++ran; }));
  EXPECT_FALSE(loop->post([] {}));
  loop->post_unbounded([&] { ++ran; });
  loop->run_once();
  EXPECT_EQ(ran, EventLoop::kPostedMax + 1);
  EXPECT_TRUE(loop->post([] {}));
}

TEST(EventLoop, AfterIterationRunsLast) {
  const auto loop = make_loop();
  std::string order;
  loop->post([&] { order += 'p'; });
  loop->after_iteration([&] { order += 'r'; });
  loop->run_once();
  EXPECT_EQ(order, "pr");
}

TEST(EventLoop, RunReturnsIfAlreadyStopped) {
  const auto loop = make_loop();
  loop->stop();
  loop->run();
}

TEST(EventLoop, RunningLoopServesItselfWithoutItsDescriptor) {
  const auto loop = make_loop();
  int turns = 0;
  loop->post([&] { loop->post([&] { loop->wake(); }); });
  loop->run([&] {
    EXPECT_FALSE(wait_readable(loop->fd(), 0ns));
    if (++turns == 3) loop->stop();
  });
}

TEST(EventLoop, PostponedAlarmFiresAtItsLastDeadline) {
  const auto loop = make_loop();
  const Instant deadline = now() + 30ms;
  const Alarm alarm = loop->add_alarm([&] { loop->stop(); });
  loop->set(alarm, now() + 10ms);
  loop->arm_timer();
  loop->set(alarm, deadline);
  loop->run();
  EXPECT_GE(now(), deadline);
}

TEST(EventLoop, FdBecomesReadableAtDeadline) {
  const auto loop = make_loop();
  const auto is_readable = [&](int milliseconds) {
    return wait_readable(loop->fd(), milliseconds * 1ms);
  };
  int fired = 0;
  const Alarm alarm = loop->add_alarm([&] { ++fired; });
  loop->set(alarm, now() + 1h);
  EXPECT_TRUE(loop->next_deadline());
  loop->arm_timer();
  EXPECT_FALSE(is_readable(0));
  loop->set(alarm, now() + 20ms);
  loop->arm_timer();
  EXPECT_TRUE(is_readable(20'000));
  loop->run_once(0ns);
  EXPECT_EQ(fired, 1);
  EXPECT_FALSE(is_readable(0));
  EXPECT_FALSE(loop->next_deadline());
}

TEST(Clock, IsMonotonicAndWallTimeIsPlausible) {
  const Instant a = now();
  EXPECT_LE(a, now());
  EXPECT_GT(wall().ns, 1'700'000'000'000'000'000);
}

TEST(Entropy, ReturnsDistinctKeys) { EXPECT_NE(entropy().value(), entropy().value()); }

}  // namespace
}  // namespace ginnel::io
