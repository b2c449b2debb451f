// Tests the library's threading and handler guarantees with real nodes and gossip members
// on loopback.
#include <ginnel/memberlist.h>
#include <ginnel/node.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <filesystem>

#include "api/embedded/testing/library_fixture.h"

namespace ginnel {
namespace {

using namespace std::chrono_literals;

TEST_P(Library, PeerAdministersWithItsOwnKey) {
  Node hub = Node::create({.name = "hub", .dir = dir_ + "/hub", .listen = "127.0.0.1:0"}).value();
  const auto join = [&](const std::string& name, const std::string& token, Loop loop) {
    return Node::join({.token = token,
                       .name = name,
                       .dir = dir_ + "/" + name,
                       .listen = "127.0.0.1:0",
                       .loop = loop})
        .get();
  };
  Node laptop = join("laptop", hub.admin().invite().value(), GetParam()).value();
  EXPECT_EQ(laptop.admin().invite().get().error().code, Errc::kDenied);
  EXPECT_EQ(laptop.admin().add_key(dir_ + "/state/root.key").get().error().code,
            Errc::kWrongNetwork);
  laptop.admin().add_key(dir_ + "/hub/state/root.key", {.passphrase = "secret"}).value();
  EXPECT_EQ(laptop.admin().invite().get().error().code, Errc::kKeyUnreadable);

  // As after a crash between storing the appointment and installing the key.
  const std::string state = dir_ + "/laptop/state";
  std::filesystem::rename(state + "/admin.key", state + "/admin-next.key");
  const std::string token = laptop.admin({.passphrase = "secret"}).invite({.uses = 2}).value();
  EXPECT_TRUE(std::filesystem::exists(state + "/admin.key"));

  const Node bob = join("bob", token, Loop::kManaged).value();
  laptop.admin({.passphrase = "secret"}).cancel_invite(token).value();
  EXPECT_EQ(join("eve", token, Loop::kManaged).error().code, Errc::kTokenRevoked);
  laptop.admin({.passphrase = "secret"}).rename("bob", "db").value();
  hub.admin().tag("db", {.set = {{"role", "db"}}}).value();
  EXPECT_EQ(hub.admin().apply_policy("[[allow").get().error().code, Errc::kConfigSyntax);
  laptop.admin({.passphrase = "secret"}).revoke("db").value();
  EXPECT_EQ(hub.admin().tag("db", {.remove = {"role"}}).get().error().code, Errc::kRevoked);
}

TEST_P(Library, EveryCallThatNamesAPeerTakesAnId) {
  Node hub = Node::create({.name = "hub", .dir = dir_ + "/hub", .listen = "127.0.0.1:0"}).value();
  Node bob = Node::join({.token = hub.admin().invite().value(),
                         .name = "bob",
                         .dir = dir_ + "/bob",
                         .listen = "127.0.0.1:0",
                         .loop = GetParam()})
                 .value();
  std::atomic<int> received = 0;
  const auto messages = hub.on_message("m", [&](const Message&) { ++received; });
  const auto requests = hub.on_request("r", [](const Request& r) { (void)r.reply(r.text()); });
  const auto streams = hub.on_stream("s", [](Stream) {});
  const Id id = hub.id();
  bob.wait_online(60s).value();

  bob.send(id, "m", "text").value();
  bob.flush(60s).value();
  EXPECT_TRUE(bob.send_acked({id}, "m", {}, 60s).get().empty());
  EXPECT_TRUE(bob.send_acked(std::vector{id}, "m", {}, 60s).get().empty());
  EXPECT_EQ(received, 3);
  const auto failed = bob.send_acked({id, "nobody"}, "m", {}, 1ms).get();
  EXPECT_EQ(std::ranges::count(failed, "nobody", &Failed::peer), 1);
  EXPECT_EQ(bob.request(id, "r", "echo", 60s).value().from(), id);
  EXPECT_EQ(bob.open_stream(id, "s", 60s).value().peer(), id);
  EXPECT_TRUE(bob.send_datagram(id, "m", {}).get());
  EXPECT_GT(bob.max_datagram(id), 0u);
  EXPECT_TRUE(bob.diagnostics().path(id).get());
  EXPECT_TRUE(bob.diagnostics().why(id).get());
  EXPECT_TRUE(bob.diagnostics().endpoints(id).get());

  EXPECT_TRUE(hub.admin().rename(bob.id(), "db").get());
  EXPECT_TRUE(hub.admin().tag(bob.id(), {.set = {{"role", "db"}}}).get());
  EXPECT_TRUE(hub.admin().revoke(bob.id()).get());
}

TEST_P(Library, CanceledJoinCanBeRepeated) {
  const Options hub_options{.name = "hub", .dir = dir_ + "/hub", .listen = "127.0.0.1:0"};
  const Options options{.token = Node::create(hub_options).value().admin().invite().value(),
                        .name = "late",
                        .dir = dir_ + "/late",
                        .listen = "127.0.0.1:0",
                        .timeout = 1h,
                        .loop = GetParam()};
  auto joining = Node::join(options);
  EXPECT_EQ(joining.wait_for(10ms), std::future_status::timeout);  // the hub is closed
  joining.cancel();
  EXPECT_EQ(joining.get().error().code, Errc::kCancelled);
  const Node hub = Node::create(hub_options).value();
  EXPECT_EQ(Node::join(options).value().name(), "late");
}

TEST_P(Library, CallbackOfAStartMayThrow) {
  const Options options{.name = "hub", .dir = dir_ + "/hub", .listen = "127.0.0.1:0"};
  const std::string token = Node::create(options).value().admin().invite().value();
  auto joining = Node::join({.token = token, .name = "late", .dir = dir_ + "/late", .timeout = 1h});
  std::promise<void> called;
  joining.then([&called](const Result<Node, Error>&) {
    called.set_value();
    throw std::runtime_error("expected");
  });
  joining.cancel();
  called.get_future().wait();
  EXPECT_TRUE(Node::create(options).get());
}

TEST_P(Library, DestructorWaitsForAPendingClose) {
  auto closing = node_->close();
  node_.reset();
  EXPECT_TRUE(open());
  EXPECT_TRUE(closing.get());
}

TEST_P(Library, HandlerCanBlock) {
  run_in_handler([&] {
    EXPECT_TRUE(node_->in_handler());
    EXPECT_EQ(node_->request(kName, "nobody", "", 1h).get().error().code, Errc::kNotServed);
    EXPECT_EQ(node_->open_stream("other", "nobody", 1ms).get().error().code, Errc::kUnknownPeer);
    const auto failed = node_->send_acked({"other"}, "test", {}, 1ms).get();
    ASSERT_EQ(failed.size(), 1u);
    EXPECT_EQ(failed[0].error.code, Errc::kUnknownPeer);
    EXPECT_TRUE(node_->wait_online(1h).get());
    EXPECT_EQ(node_->close().get().error().code, Errc::kUsage);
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
    while (!destroyed) (void)node.poll({.until = std::chrono::steady_clock::now() + 1ms});
  }
  while (!destroyed) std::this_thread::sleep_for(1ms);
  // The state directory is unlocked once the background close completes.
  for (auto reopened = open(); !reopened; reopened = open()) {
    ASSERT_EQ(reopened.error().code, Errc::kAlreadyRunning) << reopened.error().text;
    std::this_thread::sleep_for(10ms);
  }
  EXPECT_EQ(later_calls, 0);
}

INSTANTIATE_TEST_SUITE_P(, Library, ::testing::Values(Loop::kManaged, Loop::kExternal),
                         [](const auto& loop) {
                           return loop.param == Loop::kManaged ? "Managed" : "External";
                         });

// No other member responds, so each query waits for its timeout.
TEST(LibraryHandlers, MemberlistCallsEndWithoutTheirTimeout) {
  auto member = gossip::Memberlist::create(member_options("one")).value();
  const auto query = [&] { return member.query("x", {}, {.timeout = 1h}); };
  auto canceled = query();
  std::promise<Errc> in_handler, after_shutdown;
  canceled.then([&](const auto&) {
    in_handler.set_value(member.join({"127.0.0.1:1"}, {.timeout = 1h}).get().error().code);
  });
  canceled.cancel();
  EXPECT_EQ(in_handler.get_future().get(), Errc::kUnreachable);
  query().then([&](const auto& result) { after_shutdown.set_value(result.error().code); });
  member.shutdown();
  EXPECT_EQ(after_shutdown.get_future().get(), Errc::kClosed);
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
  (void)two.join({one->address()}).get();
  while (!destroyed) std::this_thread::sleep_for(1ms);
}

}  // namespace
}  // namespace ginnel
