// The library's guarantees for signals and fork().
#include <dlfcn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

#include "api/embedded/testing/library_fixture.h"

namespace {

// Counts new threads, and those that start with SIGUSR1 unblocked and so could run an application
// signal handler.
std::atomic<int> threads_started{0};
std::atomic<int> threads_with_signals{0};

}  // namespace

// Clang links a sanitizer into the program, where the definition below replaces its interceptor.
// The sanitizer must still see each new thread, so it is called by its other name.
extern "C" [[gnu::weak]] decltype(pthread_create) __interceptor_pthread_create;

// Interposes libc's pthread_create.
extern "C" int pthread_create(pthread_t* thread, const pthread_attr_t* attributes,
                              void* (*start)(void*), void* argument) {
  using Create = int (*)(pthread_t*, const pthread_attr_t*, void* (*)(void*), void*);
  static const auto create = reinterpret_cast<Create>(::dlsym(RTLD_NEXT, "pthread_create"));
  sigset_t blocked;
  ::pthread_sigmask(SIG_SETMASK, nullptr, &blocked);
  ++threads_started;
  if (::sigismember(&blocked, SIGUSR1) == 0) ++threads_with_signals;
  const Create next = __interceptor_pthread_create ? __interceptor_pthread_create : create;
  return next(thread, attributes, start, argument);
}

namespace ginnel {
namespace {

// Returns the child's exit code, or 99 if it was killed by a signal.
int run_in_child(const std::function<int()>& work) {
  const pid_t pid = ::fork();
  if (pid == 0) {
    ::alarm(30);  // kill a hung child
    ::_exit(work());
  }
  int status = 0;
  ::waitpid(pid, &status, 0);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 99;
}

TEST_P(Library, ForkClosesNodeOnlyInChild) {
  std::optional<Stream> stream;
  const auto listening = node_->on_message("test", [](const Message&) {});
  EXPECT_EQ(run_in_child([&] {
              if (node_->send(kName, "test", "x").error().code != Errc::kClosed) return 1;
              if (node_->request(kName, "x", "", 1h).get().error().code != Errc::kClosed) return 2;
              if (node_->send_acked({"x"}, "x", {}, 1h).get().size() != 1) return 3;
              if (node_->wait_online(1h).get() || node_->diagnostics().peers().get()) return 4;
              node_->run();
              node_->stop();
              node_.reset();
              return 0;
            }),
            0);
  run_in_handler([] {});
}

TEST_P(Library, ForkedChildDoesNotHoldLockOrPort) {
  int pipe[2], started[2];
  ASSERT_EQ(::pipe(started), 0);
  ASSERT_EQ(::pipe(pipe), 0);
  const pid_t pid = ::fork();
  if (pid == 0) {
    ::close(started[1]);
    ::close(pipe[1]);
    char end;
    (void)!::read(pipe[0], &end, 1);
    ::_exit(0);
  }
  // The child shares the descriptors until its fork handlers have run.
  ::close(started[1]);
  char unused;
  EXPECT_EQ(::read(started[0], &unused, 1), 0);
  ::close(started[0]);
  node_.reset();
  const auto reopened = open();
  EXPECT_TRUE(reopened) << reopened.error().text;
  ::close(pipe[1]);
  ::close(pipe[0]);
  ::waitpid(pid, nullptr, 0);
}

TEST_P(Library, HandlerCanFork) {
  int code = -1;
  run_in_handler([&] {
    code = run_in_child([&] {
      const bool closed = node_->send(kName, "test", "x").error().code == Errc::kClosed;
      node_.reset();
      return closed ? 0 : 1;
    });
  });
  EXPECT_EQ(code, 0);
  run_in_handler([] {});
}

// Application signal handlers must not run on library threads.
TEST(LibraryThreads, StartWithSignalsBlocked) {
  const int before = threads_started;
  threads_with_signals = 0;
  {
    const auto member = gossip::Memberlist::create(member_options("a")).value();
  }
  EXPECT_GT(threads_started, before);
  EXPECT_EQ(threads_with_signals, 0);
}

TEST(LibraryFork, ClosesMemberlistOnlyInChild) {
  auto one = std::make_optional(gossip::Memberlist::create(member_options("one")).value());
  auto two = gossip::Memberlist::create(member_options("two")).value();
  const std::string address = one->address();
  const pid_t pid = ::fork();
  if (pid == 0) {
    ::alarm(30);
    const bool closed = one->join({address}).get().error().code == Errc::kClosed &&
                        one->leave().get().error().code == Errc::kClosed && one->members().empty();
    one->shutdown();
    one.reset();
    ::_exit(closed ? 0 : 1);
  }
  int status = 0;
  ::waitpid(pid, &status, 0);
  EXPECT_EQ(status, 0);
  EXPECT_EQ(two.join({address}).value(), 1u);
}

}  // namespace
}  // namespace ginnel
