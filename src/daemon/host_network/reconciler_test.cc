#include "daemon/host_network/reconciler.h"

#include <gtest/gtest.h>

#include <random>
#include <semaphore>

#include "io/blocking.h"

namespace ginnel::daemon {
namespace {

// The desired state is a number that only increases. Each pass hangs until the test releases it.
class ReconcilerTest : public ::testing::Test {
 protected:
  ~ReconcilerTest() override { host_.release(); }

  Reconciler::Work plan() {
    EXPECT_FALSE(is_in_pass_);
    is_in_pass_ = true;
    return [this, state = desired_] {
      io::assert_may_block("the host");
      host_.acquire();
      return [this, state] {
        is_in_pass_ = false;
        applied_ = state;
        if (std::exchange(needs_second_pass_, false)) change();
      };
    };
  }
  void change() {
    ++desired_;
    reconciler_->update();
  }
  void turn() {
    const io::DisallowBlocking control_thread;
    loop_->run_once(0s);
  }
  void finish_pass() {
    turn();
    if (!is_in_pass_) return;
    host_.release();
    while (is_in_pass_) loop_->run_once();
  }

  int desired_ = 0, applied_ = 0;
  bool is_in_pass_ = false, needs_second_pass_ = false;
  std::counting_semaphore<> host_{0};
  std::unique_ptr<io::EventLoop> loop_ = io::EventLoop::make().value();
  std::unique_ptr<Reconciler> reconciler_ =
      Reconciler::start(*loop_, [this] { return plan(); }).value();
};

TEST_F(ReconcilerTest, AppliesTheLatestStateWithinTwoPassesAndReleasesNoWaiterEarly) {
  std::mt19937 random(1);
  int waiting = 0;
  const auto wait = [&] {
    ++waiting;
    reconciler_->after_updates([&, expected = desired_] {
      EXPECT_GE(applied_, expected);
      --waiting;
    });
  };
  for (int round = 0; round < 100; ++round) {
    for (int step = 0; step < 12; ++step) {
      switch (random() % 5) {
        case 0: change(); break;
        case 1: reconciler_->schedule(); break;
        case 2: wait(); break;
        case 3: turn(); break;
        default: finish_pass();
      }
    }
    finish_pass();
    finish_pass();
    ASSERT_EQ(applied_, desired_);
    ASSERT_EQ(waiting, 0);
  }
}

TEST_F(ReconcilerTest, WaiterCoversThePassThatAReportRequests) {
  int seen = 0;
  change();
  needs_second_pass_ = true;
  reconciler_->after_updates([&] { seen = applied_; });
  finish_pass();
  finish_pass();
  EXPECT_EQ(seen, 2);
}

TEST_F(ReconcilerTest, WaiterWithATimeoutRunsOnceDespiteAHungHost) {
  int calls = 0;
  change();
  reconciler_->after_updates([&] { ++calls; }, 1ms);
  while (calls == 0) loop_->run_once();
  EXPECT_EQ(applied_, 0);
  finish_pass();
  EXPECT_EQ(calls, 1);
}

TEST_F(ReconcilerTest, BlockingOnTheControlThreadAbortsADebugBuild) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const io::DisallowBlocking control_thread;
  EXPECT_DEBUG_DEATH(reconciler_->flush(), "the control thread does not block");
}

}  // namespace
}  // namespace ginnel::daemon
