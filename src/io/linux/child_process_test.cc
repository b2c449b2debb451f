#include "io/linux/child_process.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <unistd.h>

#include <csignal>

#include "io/signals_blocked.h"

namespace ginnel::io {
namespace {

TEST(ChildProcess, CapturesBothStreamsAndTheExitCode) {
  auto child = ChildProcess::spawn(
      {"sh", "-c", "echo $HOME; echo error >&2; exit 3"},
      {.mode = ChildProcess::Mode::kCapture, .environment = {{"HOME", "overridden"}}});
  ASSERT_TRUE(child);
  EXPECT_EQ(child->communicate(), "overridden\nerror\n");
  EXPECT_EQ(child->wait().code, 3);
}

TEST(ChildProcess, CanStartWithAnEmptyEnvironment) {
  auto child = ChildProcess::spawn(
      {"env"}, {.mode = ChildProcess::Mode::kFilter, .inherit_environment = false});
  ASSERT_TRUE(child);
  EXPECT_EQ(child->communicate(), "");
  EXPECT_EQ(child->wait().code, 0);
}

TEST(ChildProcess, CapturedChildInheritsNoOtherDescriptors) {
  const Fd inheritable(::open("/dev/null", O_RDONLY));
  auto child =
      ChildProcess::spawn({"test", "-e", "/proc/self/fd/" + std::to_string(inheritable.get())},
                          {.mode = ChildProcess::Mode::kCapture});
  ASSERT_TRUE(child);
  EXPECT_EQ(child->wait().code, 1);
}

TEST(ChildProcess, ReportsExecFailure) {
  EXPECT_EQ(ChildProcess::spawn({"/nonexistent"}, {}).error().code, Errc::kFile);
}

TEST(ChildProcess, DoesNotInheritBlockedSignals) {
  const SignalsBlocked blocked;
  auto child = ChildProcess::spawn({"sleep", "30"}, {});
  ASSERT_TRUE(child);
  child->signal(SIGTERM);
  pollfd exited{child->fd(), POLLIN, 0};
  EXPECT_EQ(::poll(&exited, 1, 20'000), 1);
  const ExitStatus status = child->wait();
  EXPECT_EQ(status.signal, SIGTERM);
  EXPECT_EQ(status.code, 128 + SIGTERM);
}

TEST(ChildProcess, BackgroundGrandchildDoesNotDelayOutput) {
  auto child = ChildProcess::spawn({"sh", "-c", "(sleep 30; echo late) & echo done"},
                                   {.mode = ChildProcess::Mode::kFilter});
  ASSERT_TRUE(child);
  EXPECT_EQ(child->communicate(), "done\n");
  EXPECT_EQ(::getpgid(child->pid()), child->pid());
  child->signal(SIGKILL);
  EXPECT_EQ(child->wait().code, 0);
}

TEST(ChildProcess, LostExitStatusIsNotSuccess) {
  auto parent = ChildProcess::fork([](Fd) {
    ::signal(SIGCHLD, SIG_IGN);
    return ChildProcess::spawn({"false"}, {.mode = ChildProcess::Mode::kFilter})->wait().code;
  });
  ASSERT_TRUE(parent);
  EXPECT_EQ(parent->wait().code, 1);
}

TEST(ChildProcess, SupervisedGroupDiesWithItsParent) {
  auto parent = ChildProcess::fork([](Fd output) {
    ::dup2(::open("/dev/null", O_RDONLY), STDIN_FILENO);
    ::dup2(output.get(), STDOUT_FILENO);
    auto child = ChildProcess::spawn({"sh", "-c", "(sleep 30; echo survived) & echo started"}, {});
    child->await_exit();
    return ::raise(SIGKILL);
  });
  ASSERT_TRUE(parent);
  EXPECT_EQ(parent->communicate(), "started\n");
  EXPECT_EQ(parent->wait().signal, SIGKILL);
}

}  // namespace
}  // namespace ginnel::io
