// Tests the library's threading, handler and fork() guarantees with real nodes and gossip members
// on loopback.
#include <dlfcn.h>
#include <ginnel/memberlist.h>
#include <ginnel/node.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <filesystem>

#include "runtime/setup.h"

namespace {

// Counts new threads, and those that start with SIGUSR1 unblocked and so could run an application
// signal handler.
std::atomic<int> threads_started{0};
std::atomic<int> threads_with_signals{0};

}  // namespace

// Interposes libc's pthread_create.
extern "C" int pthread_create(pthread_t* thread, const pthread_attr_t* attributes,
                              void* (*start)(void*), void* argument) {
  using Create = int (*)(pthread_t*, const pthread_attr_t*, void* (*)(void*), void*);
  static const auto create = reinterpret_cast<Create>(::dlsym(RTLD_NEXT, "pthread_create"));
  sigset_t blocked;
  ::pthread_sigmask(SIG_SETMASK, nullptr, &blocked);
  ++threads_started;
  if (::sigismember(&blocked, SIGUSR1) == 0) ++threads_with_signals;
  return create(thread, attributes, start, argument);
}

namespace ginnel {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kName = "solo";

// A single hub named "solo" that can send messages to itself.
class Library : public ::testing::TestWithParam<Loop> {
 protected:
  void SetUp() override {
    std::string name = (std::filesystem::temp_directory_path() / "ginnel-library-XXXXXX").string();
    ASSERT_NE(::mkdtemp(name.data()), nullptr);
    dir_ = name;
    const auto no_environment = [](const char*) -> const char* { return nullptr; };
    const auto paths = store::resolve_state_paths({.dir = dir_, .get_environment = no_environment});
    const auto initialized =
        runtime::init_node({.paths = paths, .hub = true, .name = std::string(kName)});
    ASSERT_TRUE(initialized) << initialized.error().text;
    node_ = open().value();
  }
  void TearDown() override {
    node_.reset();
    std::filesystem::remove_all(dir_);
  }
  Result<Node, Error> open() {
    for (;;) {
      auto node = Node::open({.dir = dir_, .listen = "127.0.0.1:0", .loop = GetParam()});
      // Retry if a port is busy: a hub also binds port + 1, which may be in use.
      if (node || node.error().code != Errc::kPortBusy) return node;
    }
  }
  // Relies on the test timeout if the condition never holds.
  void wait_until(const std::function<bool()>& condition) {
    while (!condition()) {
      if (GetParam() == Loop::kManaged) std::this_thread::sleep_for(1ms);
      if (GetParam() == Loop::kExternal)
        node_->poll(std::chrono::steady_clock::now() + 1ms).value();
    }
  }
  // Sends a message to the node itself, and runs `work` in the handler that receives it.
  void run_in_handler(const std::function<void()>& work) {
    std::atomic<bool> done = false;
    const auto once = node_->on_message("test", [&](const Message&) {
      work();
      done = true;
    });
    node_->send(kName, "test", "go").value();
    wait_until([&] { return done.load(); });
  }
  // Returns the child's exit code, or 99 if it was killed by a signal.
  static int run_in_child(const std::function<int()>& work) {
    const pid_t pid = ::fork();
    if (pid == 0) {
      ::alarm(30);  // kill a hung child
      ::_exit(work());
    }
    int status = 0;
    ::waitpid(pid, &status, 0);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 99;
  }

  std::string dir_;
  std::optional<Node> node_;
};

TEST_P(Library, PeerAdministersWithItsOwnKey) {
  Node hub = Node::create({.name = "hub", .dir = dir_ + "/hub", .listen = "127.0.0.1:0"}).value();
  const auto join = [&](const std::string& name, const std::string& token, Loop loop) {
    return Node::join({.token = token,
                       .name = name,
                       .dir = dir_ + "/" + name,
                       .listen = "127.0.0.1:0",
                       .loop = loop});
  };
  Node laptop = join("laptop", hub.invite().value(), GetParam()).value();
  EXPECT_EQ(laptop.invite().error().code, Errc::kDenied);
  EXPECT_EQ(laptop.add_admin_key(dir_ + "/state/root.key").error().code, Errc::kWrongNetwork);
  laptop.add_admin_key(dir_ + "/hub/state/root.key", {.passphrase = "secret"}).value();
  EXPECT_EQ(laptop.invite().error().code, Errc::kKeyUnreadable);

  // As after a crash between storing the appointment and installing the key.
  const std::string state = dir_ + "/laptop/state";
  std::filesystem::rename(state + "/admin.key", state + "/admin-next.key");
  const std::string token = laptop.invite({.uses = 2}, "secret").value();
  EXPECT_TRUE(std::filesystem::exists(state + "/admin.key"));

  const Node bob = join("bob", token, Loop::kManaged).value();
  laptop.cancel_invite(token, false, "secret").value();
  EXPECT_EQ(join("eve", token, Loop::kManaged).error().code, Errc::kTokenRevoked);
  laptop.rename("bob", "db", "secret").value();
  hub.tag("db", {{"role", "db"}}).value();
  EXPECT_EQ(hub.apply_policy("[[allow").error().code, Errc::kConfigSyntax);
  laptop.revoke("db", "secret").value();
  EXPECT_EQ(hub.tag("db", {}, {"role"}).error().code, Errc::kRevoked);
}

TEST_P(Library, HandlerCanBlock) {
  run_in_handler([&] {
    EXPECT_TRUE(node_->in_handler());
    EXPECT_EQ(node_->request(kName, "nobody", "", 1h).get().error().code, Errc::kNotServed);
    EXPECT_EQ(node_->open_stream("other", "nobody", 1ms).get().error().code, Errc::kUnknownPeer);
    const auto failed = node_->send_acked({"other"}, "test", {}, 1ms).get();
    ASSERT_EQ(failed.size(), 1u);
    EXPECT_EQ(failed[0].error.code, Errc::kUnknownPeer);
    EXPECT_TRUE(node_->wait_online(1h));
    EXPECT_EQ(node_->close().error().code, Errc::kUsage);
    node_->run();
  });
  EXPECT_FALSE(node_->in_handler());
}

TEST_P(Library, FutureCanBeAwaitedOutsideHandler) {
  const auto reply = node_->request("other", "nobody", "", 1ms).get();
  ASSERT_FALSE(reply);
  EXPECT_NE(reply.error().code, Errc::kUsage);
  EXPECT_EQ(node_->send_acked({"other"}, "test", {}, 1ms).get().size(), 1u);
}

TEST_P(Library, DestroyingNodeInHandlerStopsOtherHandlers) {
  std::atomic<bool> destroyed = false;
  std::atomic<bool> sent = false;
  std::atomic<int> later_calls = 0;
  const auto first = node_->on_message("test", [&](const Message&) {
    sent.wait(false);  // the node must outlive the call to send()
    Node moved = std::move(*node_);
    {
      const Node doomed = std::move(moved);
    }
    destroyed = true;
  });
  const auto second = node_->on_message("test", [&](const Message&) { ++later_calls; });
  Node& node = *node_;
  node.send(kName, "test", "go").value();
  sent = true;
  sent.notify_one();
  if (GetParam() == Loop::kExternal) {
    while (!destroyed) (void)node.poll(std::chrono::steady_clock::now() + 1ms);
  }
  while (!destroyed) std::this_thread::sleep_for(1ms);
  // The state directory is unlocked once the background close completes.
  for (auto reopened = open(); !reopened; reopened = open()) {
    ASSERT_EQ(reopened.error().code, Errc::kAlreadyRunning) << reopened.error().text;
    std::this_thread::sleep_for(10ms);
  }
  EXPECT_EQ(later_calls, 0);
}

TEST_P(Library, ForkClosesNodeOnlyInChild) {
  std::optional<Stream> stream;
  const auto listening = node_->on_message("test", [](const Message&) {});
  EXPECT_EQ(run_in_child([&] {
              if (node_->send(kName, "test", "x").error().code != Errc::kClosed) return 1;
              if (node_->request(kName, "x", "", 1h).get().error().code != Errc::kClosed) return 2;
              if (node_->send_acked({"x"}, "x", {}, 1h).get().size() != 1) return 3;
              if (node_->wait_online(1h) || !node_->peers().empty()) return 4;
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

INSTANTIATE_TEST_SUITE_P(, Library, ::testing::Values(Loop::kManaged, Loop::kExternal),
                         [](const auto& loop) {
                           return loop.param == Loop::kManaged ? "Managed" : "External";
                         });

gossip::MemberlistOptions member_options(std::string name) {
  return {.name = std::move(name), .bind = "127.0.0.1:0", .preset = "lan"};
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
    const bool closed = one->join({address}).error().code == Errc::kClosed &&
                        one->leave().error().code == Errc::kClosed && one->members().empty();
    one->shutdown();
    one.reset();
    ::_exit(closed ? 0 : 1);
  }
  int status = 0;
  ::waitpid(pid, &status, 0);
  EXPECT_EQ(status, 0);
  EXPECT_EQ(two.join({address}).value(), 1u);
}

TEST(LibraryHandlers, MemberlistCanBeDestroyedInHandler) {
  std::optional<gossip::Memberlist> one;
  std::atomic<bool> destroyed = false;
  auto options = member_options("one");
  options.delegate.on_join = [&](const gossip::MemberSnapshot& member) {
    if (member.name != "two") return;
    one.reset();
    destroyed = true;
  };
  one = gossip::Memberlist::create(options).value();
  auto two = gossip::Memberlist::create(member_options("two")).value();
  (void)two.join({one->address()});
  while (!destroyed) std::this_thread::sleep_for(1ms);
}

}  // namespace
}  // namespace ginnel
