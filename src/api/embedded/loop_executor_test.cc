// The loop has no descriptors or timers here, so a lost wakeup blocks until the test's timeout.
#include "api/embedded/loop_executor.h"

#include <gtest/gtest.h>

#include <future>
#include <thread>

#include "api/client/caller.h"
#include "api/completion.h"

namespace ginnel::api {
namespace {

class LoopExecutorTest : public ::testing::TestWithParam<Loop> {
 protected:
  LoopExecutorTest() { executor_->start(); }
  ~LoopExecutorTest() override {
    events_->stop();
    executor_->shutdown();
  }
  void wait(const Executor::Condition& condition) {
    executor_->wait_across_turns({}, condition, kWaitMax, Executor::Handlers::kRun);
  }

  const std::unique_ptr<io::EventLoop> events_ = io::EventLoop::make().value();
  const std::shared_ptr<Executor> executor_ = make_executor(*events_, GetParam());
};

TEST_P(LoopExecutorTest, RetryRunsAfterEachTurn) {
  std::atomic<int> attempts = 0;
  executor_->retry(kWaitMax, nullptr, [&](bool) {
    if (++attempts == 10) return true;
    events_->wake();
    return false;
  });
  wait([&] { return attempts == 10; });
}

TEST_P(LoopExecutorTest, WaitEndsWhenTheHandlersAreIdle) {
  for (int i = 0; i < 100; ++i) {
    executor_->dispatch(this, [] { std::this_thread::yield(); });
    wait([this] { return executor_->is_idle(); });
  }
}

TEST_P(LoopExecutorTest, WaitCanceledEndsWhenAnotherThreadReplies) {
  const auto caller = std::make_shared<RemoteCaller>(executor_, executor_->now() + kWaitMax);
  std::thread replier([&] {
    std::this_thread::sleep_for(20ms);  // lets the wait fall asleep
    caller->finish();
  });
  EXPECT_FALSE(caller->wait_canceled(kWaitMax));
  replier.join();
}

TEST_P(LoopExecutorTest, CancelDoesNotWaitForTheIoThread) {
  std::promise<void> resumed;
  if (GetParam() == Loop::kManaged)
    executor_->post([resume = resumed.get_future().share()] { resume.wait(); });
  std::atomic<bool> is_undone = false;
  ResultCallback<void> pending;
  auto future = make_future<Result<void, Error>>(
      executor_, failure<void>, [&](ResultCallback<void> done, const CancelToken& token) {
        pending = std::move(done);
        token->on_cancel([&] { is_undone = true; });
      });
  future.cancel();
  EXPECT_EQ(future.get().error().code, Errc::kCancelled);
  resumed.set_value();
  executor_->call([] {});
  EXPECT_TRUE(is_undone);
}

INSTANTIATE_TEST_SUITE_P(, LoopExecutorTest, ::testing::Values(Loop::kManaged, Loop::kExternal),
                         [](const auto& loop) {
                           return loop.param == Loop::kManaged ? "Managed" : "External";
                         });

}  // namespace
}  // namespace ginnel::api
