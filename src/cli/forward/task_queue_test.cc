#include "cli/forward/task_queue.h"

#include <gtest/gtest.h>

namespace ginnel::cli {
namespace {

TEST(TaskQueue, TasksThatKeepComingDoNotHoldUpTheLoop) {
  const auto loop = io::EventLoop::make().value();
  TaskQueue tasks(*loop);
  int done = 0;
  tasks.put([&] { tasks.put([&] { ++done; }); });
  tasks.run();
  EXPECT_EQ(done, 0);
  tasks.run();
  EXPECT_EQ(done, 1);
}

}  // namespace
}  // namespace ginnel::cli
