// Interference by firewalls and other users.
#include <gtest/gtest.h>

#include "io/clock.h"
#include "io/poller.h"
#include "io/timer.h"
#include "io/windows/win32.h"

namespace ginnel::io {
namespace {

TEST(WindowsTimer, RepeatsALostNotification) {
  const auto timer = Timer::make().value();
  timer->set(now());
  ASSERT_TRUE(wait_readable(timer->fd(), 20s));
  char lost = 0;
  ASSERT_EQ(::recv(timer->fd(), &lost, 1, 0), 1);
  EXPECT_TRUE(wait_readable(timer->fd(), 20s));
}

}  // namespace
}  // namespace ginnel::io
