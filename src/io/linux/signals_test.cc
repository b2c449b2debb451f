#include "io/linux/signals.h"

#include <gtest/gtest.h>

#include "io/event_loop.h"

namespace ginnel::io {
namespace {

TEST(Signals, DeliveredThroughDescriptor) {
  const auto loop = EventLoop::make().value();
  auto signals = Signals::block({SIGHUP, SIGTERM});
  ASSERT_TRUE(signals);
  std::vector<int> received;
  ASSERT_TRUE(loop->watch(signals->fd(), {.read = true}, [&](Ready) {
    while (const auto number = signals->next()) received.push_back(*number);
  }));
  ASSERT_EQ(::pthread_kill(::pthread_self(), SIGHUP), 0);
  ASSERT_EQ(::pthread_kill(::pthread_self(), SIGTERM), 0);
  while (received.size() < 2) loop->run_once();
  EXPECT_EQ(received, (std::vector<int>{SIGHUP, SIGTERM}));
}

}  // namespace
}  // namespace ginnel::io
