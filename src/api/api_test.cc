// Tests the public API against a manually driven core, without threads or sockets.
#include <ginnel/node.h>
#include <gtest/gtest.h>

#include "api/inline_executor.h"
#include "api/node_impl.h"
#include "api/query_request.h"
#include "base/drain.h"
#include "node/core/identity/bootstrap.h"
#include "node/members/gossip/gossip.h"
#include "node/node.h"
#include "node/reporting/status_view.h"

namespace ginnel::api {
namespace {

constexpr Wall kEpoch{1'700'000'000'000'000'000};
const Prefix kRange = *Prefix::parse("10.66.0.0/16");

struct NullOutbox {
  std::array<std::byte, 2112> buffer{};
  std::span<std::byte> slot() { return buffer; }
  void commit(const Transmit&) {}
};

// Driver state that stays accessible to the test after the Node takes ownership of the driver.
struct DriverState final : InlineExecutor {
  std::unique_ptr<node::Node> core;
  Instant time{1'000'000'000};
  Driver::EventHandler handler;
  bool closed = false;
  bool draining = false;
  std::vector<Task> posted;

  Instant now() const override { return time; }
  void post(Task task) override { posted.push_back(std::move(task)); }
  bool call(const Task& task) override {
    if (closed) return false;
    task();
    pump();
    return true;
  }
  void wake_handlers() override {}
  void set_alarm(Instant) override {}
  bool step(Nanoseconds max_wait) override {
    advance(std::min<Nanoseconds>(max_wait, 50ms));  // the core's timers fire only in advance()
    return true;
  }

  void pump() {
    if (closed || !core || std::exchange(draining, true)) return;
    NullOutbox outbox;
    for (bool more = true; more || !posted.empty();) {
      more = !is_idle() && !in_handler();
      if (more) run_handlers();
      for (const Task& task : std::exchange(posted, {})) task();
      (void)drain(*core, time, outbox, [&](const node::Event& event) {
        handler(*core, time, event);
        more = true;
      });
      end_turn();
    }
    draining = false;
  }
  void advance(Nanoseconds duration) {
    pump();
    time = time + duration;
    if (core) core->handle_timeout(time);
    post([this] { run_retries(); });
    pump();
  }
};

class ManualDriver final : public Driver {
 public:
  explicit ManualDriver(std::shared_ptr<DriverState> state) : state_(std::move(state)) {}
  void start(EventHandler handler) override { state_->handler = std::move(handler); }
  bool with_core(const Work& work) override {
    return state_->call([&] { work(*state_->core, state_->time); });
  }
  std::shared_ptr<Executor> executor() override { return state_; }
  void close() override {
    state_->closed = true;
    state_->shutdown();
  }

 private:
  std::shared_ptr<DriverState> state_;
};

// A single hub named "solo" that can send messages to itself.
class ApiTest : public ::testing::Test {
 protected:
  void SetUp() override { create_node({}); }
  void create_node(std::optional<swim::Config> gossip) {
    auto identity = node::create_network({"solo", kRange}, rng_, kEpoch).value();
    node::Config config;
    config.network_name = "home";
    config.overlay_v4 = kRange;
    config.hub = node::HubConfig{.public_endpoint = std::nullopt, .probe_port = 0};
    config.gossip = gossip;
    node::PersistentState stored;
    stored.election = node::bootstrap_election(identity);
    state_->core = std::make_unique<node::Node>(std::move(config), std::move(identity), stored, 1,
                                                rng_.fork("node"), state_->time, kEpoch);
    node_.emplace(std::make_unique<NodeImpl>(std::make_unique<ManualDriver>(state_)));
  }
  bool send(std::string_view peer, std::string_view channel, std::string_view text) {
    const bool accepted = node_->send(peer, channel, text).has_value();
    state_->pump();
    return accepted;
  }
  Subscription record_messages(std::vector<std::string>& out, std::string_view channel) {
    return node_->on_message(channel, [&out](const Message& m) {
      out.push_back(std::string(m.from_name()) + ": " + m.text());
    });
  }

  Rng rng_ = Rng::from_seed(7);
  std::shared_ptr<DriverState> state_ = std::make_shared<DriverState>();
  std::optional<Node> node_;
};

TEST_F(ApiTest, NoMembersOrTagsWithoutGossip) {
  EXPECT_TRUE(node_->gossip().members().value().empty());
  EXPECT_TRUE(node_->gossip().tags().value().empty());
  EXPECT_FALSE(node_->gossip().change_tags({.set = {{"rack", "7"}}}).get());
}

TEST_F(ApiTest, OnMemberReportsOnlyMemberEvents) {
  node_.reset();
  state_ = std::make_shared<DriverState>();
  create_node(swim::Config::lan());
  state_->pump();
  std::vector<std::string> events;
  const auto subscription = node_->gossip().on_member([&](const MemberInfo& member) {
    events.push_back(member.name + " " + std::string(member_state_name(member.state)));
  });
  swim::MemberInfo bob;
  bob.name = "bob";
  bob.state = swim::State::kSuspect;
  const auto emit = [&](swim::AgentEvent event) {
    state_->handler(*state_->core, state_->time, node::GossipEvent{std::move(event)});
    state_->pump();
  };
  emit(swim::Event(swim::Suspected{bob, "solo"}));
  emit(swim::Event(swim::LeaveDone{}));
  emit(swim::LeaveCompleted{});
  EXPECT_EQ(events, std::vector<std::string>{"bob suspect"});
}

TEST_F(ApiTest, ReturnsOwnIdAndName) {
  EXPECT_EQ(node_->name(), "solo");
  EXPECT_EQ(node_->id(), state_->core->self().id);
}

TEST_F(ApiTest, DeliversOnceToEachHandlerOfChannel) {
  std::vector<std::string> first, second, other;
  const auto a = record_messages(first, "chat");
  const auto b = record_messages(second, "chat");
  const auto c = record_messages(other, "jobs");
  ASSERT_TRUE(send("solo", "chat", "hello"));
  EXPECT_EQ(first, std::vector<std::string>{"solo: hello"});
  EXPECT_EQ(second, first);
  EXPECT_TRUE(other.empty());
}

TEST_F(ApiTest, CancelStopsDelivery) {
  std::vector<std::string> cancelled, survivor;
  auto a = record_messages(cancelled, "chat");
  const auto b = record_messages(survivor, "chat");
  a.cancel();
  ASSERT_TRUE(send("solo", "chat", "hello"));
  EXPECT_TRUE(cancelled.empty());
  EXPECT_EQ(survivor.size(), 1u);
}

TEST_F(ApiTest, HandlerCanCancelItself) {
  int calls = 0;
  Subscription once;
  once = node_->on_message("chat", [&](const Message&) {
    ++calls;
    once.cancel();
  });
  ASSERT_TRUE(send("solo", "chat", "one"));
  ASSERT_TRUE(send("solo", "chat", "two"));
  EXPECT_EQ(calls, 1);
}

TEST_F(ApiTest, HandlerCanSendAndSubscribe) {
  std::vector<std::string> replies;
  Subscription inner;
  const auto outer = node_->on_message("ask", [&](const Message& m) {
    inner = record_messages(replies, "answer");
    EXPECT_TRUE(node_->send(m.from().text(), "answer", "yes"));
  });
  ASSERT_TRUE(send("solo", "ask", "may I?"));
  EXPECT_EQ(replies, std::vector<std::string>{"solo: yes"});
}

TEST_F(ApiTest, AckedSendWithNoPeersCompletesImmediately) {
  EXPECT_TRUE(node_->send_acked({}, "chat", {}, 1s).get().empty());
}

TEST_F(ApiTest, AckedSendListsFailedPeersOnTimeout) {
  auto result = node_->send_acked({"bob", "carol"}, "chat", bytes_of("x"), 2s);
  state_->advance(1s);
  EXPECT_NE(result.wait_for(0s), std::future_status::ready);
  state_->advance(2s);
  ASSERT_EQ(result.wait_for(0s), std::future_status::ready);
  const auto failed = result.get();
  ASSERT_EQ(failed.size(), 2u);
  EXPECT_EQ(failed[0].peer, "bob");
  EXPECT_EQ(failed[0].error.code, Errc::kUnknownPeer);
  EXPECT_EQ(failed[1].peer, "carol");
}

TEST_F(ApiTest, CloseFailsPendingAckedSends) {
  auto result = node_->send_acked({"bob"}, "chat", bytes_of("x"), 1h);
  node_.reset();
  ASSERT_EQ(result.wait_for(0s), std::future_status::ready);
  EXPECT_EQ(result.get().at(0).error.code, Errc::kClosed);
}

TEST_F(ApiTest, SubscriptionCanOutliveNode) {
  std::vector<std::string> got;
  auto late = record_messages(got, "chat");
  node_.reset();
  late.cancel();
  EXPECT_TRUE(got.empty());
}

TEST_F(ApiTest, RejectsUnknownPeerAndOversizedDatagram) {
  EXPECT_EQ(node_->send_datagram("bob", "chat", bytes_of("x")).get().error().code,
            Errc::kUnknownPeer);
  const ByteVector large(node_->max_datagram("solo") + 1);
  EXPECT_EQ(node_->send_datagram("solo", "chat", large).get().error().code, Errc::kTooLarge);
  EXPECT_FALSE(node_->diagnostics().path("bob").get());
  EXPECT_EQ(node_->diagnostics().why("bob").get().error().code, Errc::kUnknownPeer);
}

TEST_F(ApiTest, SingleHubIsOnline) {
  EXPECT_TRUE(node_->wait_online(1s).get());
  ASSERT_EQ(node_->diagnostics().hubs().value().size(), 1u);
  EXPECT_EQ(node_->diagnostics().hubs().value()[0].name, "solo");
  EXPECT_TRUE(node_->diagnostics().peers().value().empty());
}

TEST_F(ApiTest, AcceptsInfiniteTimeout) {
  auto result = node_->send_acked({"bob"}, "chat", bytes_of("x"), Nanoseconds::max());
  state_->advance(1h);
  EXPECT_NE(result.wait_for(0s), std::future_status::ready);
  EXPECT_TRUE(node_->wait_online(Nanoseconds::max()).get());
}

TEST_F(ApiTest, AckedSendInvokesCallback) {
  std::vector<Failed> failed;
  int calls = 0;
  node_->send_acked({"nobody"}, "chat", {}, 1s).then([&](std::vector<Failed> result) {
    failed = std::move(result);
    ++calls;
  });
  state_->advance(2s);
  EXPECT_EQ(calls, 1);
  ASSERT_EQ(failed.size(), 1u);
  EXPECT_EQ(failed[0].peer, "nobody");
}

TEST_F(ApiTest, CompletionCallbackCanSend) {
  std::vector<std::size_t> failed;
  node_->send_acked({"nobody"}, "chat", {}, 1s).then([&](const std::vector<Failed>& first) {
    failed.push_back(first.size());
    node_->send_acked({"nobody", "none"}, "chat", {}, 1s)
        .then([&](const std::vector<Failed>& second) { failed.push_back(second.size()); });
  });
  state_->advance(2s);
  EXPECT_EQ(failed, std::vector<std::size_t>{1});
  state_->advance(2s);
  EXPECT_EQ(failed, (std::vector<std::size_t>{1, 2}));
}

TEST_F(ApiTest, CloseFailsPendingRequests) {
  std::optional<Errc> code;
  node_->request("nobody", "chat", "", 1h).then([&](const Result<Message, Error>& reply) {
    if (!reply) code = reply.error().code;
  });
  node_.reset();
  EXPECT_EQ(code, Errc::kClosed);
}

TEST_F(ApiTest, PollFailsWithManagedLoop) {
  EXPECT_EQ(node_->fd(), -1);
  EXPECT_FALSE(node_->next_deadline());
  const auto polled = node_->poll();
  ASSERT_FALSE(polled);
  EXPECT_EQ(polled.error().code, Errc::kUsage);
}

TEST_F(ApiTest, MovedFromNodeRejectsAllCalls) {
  const Node moved_to = *std::move(node_);
  EXPECT_EQ(moved_to.name(), "solo");
  EXPECT_TRUE(node_->id().is_nil());
  EXPECT_EQ(node_->name(), "");
  EXPECT_EQ(node_->send("solo", "chat", "x").error().code, Errc::kClosed);
  EXPECT_EQ(node_->send_datagram("solo", "chat", {}).get().error().code, Errc::kClosed);
  EXPECT_EQ(node_->send_acked({"bob"}, "chat", {}, 1s).get().at(0).error.code, Errc::kClosed);
  auto subscription = node_->on_message("chat", [](const Message&) {});
  subscription.cancel();
  EXPECT_EQ(node_->diagnostics().peers().get().error().code, Errc::kClosed);
  EXPECT_EQ(node_->diagnostics().hubs().get().error().code, Errc::kClosed);
  EXPECT_FALSE(node_->diagnostics().path("solo").get());
  EXPECT_FALSE(node_->diagnostics().why("solo").get());
  EXPECT_FALSE(node_->wait_online(1s).get());
  node_->run();
  node_->stop();
}

TEST_F(ApiTest, EmptyHandlerDoesNotSubscribe) {
  const auto none = node_->on_message("chat", nullptr);
  const auto path = node_->diagnostics().on_path(nullptr);
  ASSERT_TRUE(send("solo", "chat", "kept"));
  std::vector<std::string> got;
  const auto chat = record_messages(got, "chat");
  state_->pump();
  EXPECT_EQ(got, std::vector<std::string>{"solo: kept"});
}

TEST_F(ApiTest, ReportsUndeliveredAfterResolveTimeout) {
  std::vector<std::string> undelivered;
  const auto lost = node_->on_undelivered([&](const Undelivered& u) {
    EXPECT_EQ(u.outcome, Undelivered::Outcome::kNotSent);
    EXPECT_EQ(u.error.code, Errc::kUnknownPeer);
    undelivered.push_back(std::string(u.peer_text) + "/" + std::string(u.channel) + ": " +
                          std::string(as_string_view(u.data)));
  });
  ASSERT_TRUE(send("bob", "chat", "hello"));
  state_->advance(9s);
  EXPECT_TRUE(undelivered.empty());
  state_->advance(2s);
  EXPECT_EQ(undelivered, std::vector<std::string>{"bob/chat: hello"});
}

TEST_F(ApiTest, RequestToUnknownPeerFailsOnTimeout) {
  auto reply = node_->request("bob", "sum", "1 2", 3s);
  state_->advance(2s);
  EXPECT_NE(reply.wait_for(0s), std::future_status::ready);
  state_->advance(2s);
  EXPECT_EQ(reply.get().error().code, Errc::kUnknownPeer);
  auto pending = node_->request("bob", "sum", "1 2", 3s);
  node_.reset();
  EXPECT_EQ(pending.get().error().code, Errc::kClosed);
}

struct ReplyRecorder {
  std::vector<std::string> replies;
  bool full = false;
  Request request() {
    return {Message({}, "alice", "sum", {}),
            [this](const std::optional<Error>& error, ConstBytes data,
                   const Headers&) -> Result<void, Error> {
              if (full) return Fail(Error{Errc::kWouldBlock, "", ""});
              replies.push_back(error ? std::string(code_name(error->code))
                                      : std::string(as_string_view(data)));
              return {};
            },
            std::make_shared<QueryCaller>(Instant() + 1s, [] { return Instant(); })};
  }
};

TEST(Request, RepliesOnceAcrossCopies) {
  ReplyRecorder recorder;
  const Request request = recorder.request();
  const Request copy = request;  // NOLINT: the point
  EXPECT_TRUE(copy.reply("3"));
  EXPECT_EQ(request.reply("4").error().code, Errc::kClosed);
  EXPECT_EQ(request.fail().error().code, Errc::kClosed);
  EXPECT_EQ(recorder.replies, std::vector<std::string>{"3"});
}

TEST(Request, FailsWhenLastCopyIsDestroyedWithoutReply) {
  ReplyRecorder recorder;
  {
    std::optional<Request> first = recorder.request();
    const Request second = *first;
    first.reset();
    EXPECT_TRUE(recorder.replies.empty());
  }
  EXPECT_EQ(recorder.replies, std::vector<std::string>{"E_REPLY_FAILED"});
}

TEST(Request, ReplyCanBeRetriedAfterWouldBlock) {
  ReplyRecorder recorder;
  const Request request = recorder.request();
  recorder.full = true;
  EXPECT_EQ(request.reply("3").error().code, Errc::kWouldBlock);
  recorder.full = false;
  EXPECT_TRUE(request.reply("3"));
  EXPECT_EQ(recorder.replies, std::vector<std::string>{"3"});
}

TEST(Message, OwningCopyOutlivesOriginal) {
  std::optional<Message> original = Message::owning({}, "alice", "sum", to_vector(bytes_of("3")));
  const Message survivor = *original;
  original.reset();
  EXPECT_EQ(survivor.text() + std::string(survivor.from_name()) + std::string(survivor.channel()),
            "3alicesum");
}

TEST_F(ApiTest, ClosedDriverRejectsAllCalls) {
  ASSERT_TRUE(node_->close().get());
  EXPECT_EQ(node_->send("solo", "chat", "x").error().code, Errc::kClosed);
  EXPECT_EQ(node_->send_acked({"bob"}, "chat", {}, 1s).get().at(0).error.code, Errc::kClosed);
  EXPECT_EQ(node_->diagnostics().hubs().get().error().code, Errc::kClosed);
}

TEST_F(ApiTest, MessagesQueuedAtCancelGoToTheNextSubscriber) {
  Subscription once;
  once = node_->on_message("chat", [&](const Message&) { once.cancel(); });
  for (const char* text : {"1", "2", "3"}) ASSERT_TRUE(node_->send("solo", "chat", text));
  state_->pump();
  std::vector<std::string> got;
  const auto next = record_messages(got, "chat");
  EXPECT_EQ(got, (std::vector<std::string>{"solo: 2", "solo: 3"}));
}

TEST_F(ApiTest, DeclinedMessagesGoToTheNextSubscriberFirst) {
  std::vector<Delivery> deferred;
  auto first = node_->on_message("chat", [&](const Message& m) { deferred.push_back(m.defer()); });
  for (const char* text : {"1", "2"}) ASSERT_TRUE(node_->send("solo", "chat", text));
  EXPECT_EQ(node_->flush(1s).get().error().code, Errc::kTimeout);
  first.cancel();
  std::vector<std::string> got;
  const auto next = record_messages(got, "chat");
  ASSERT_TRUE(send("solo", "chat", "3"));
  deferred.at(0).complete();
  deferred.at(1).decline();
  EXPECT_TRUE(node_->flush(1s).get());
  EXPECT_EQ(got, (std::vector<std::string>{"solo: 2", "solo: 3"}));
}

TEST_F(ApiTest, MessageDeclinedOutOfOrderIsReported) {
  const auto chat = node_->on_message("chat", [](const Message& m) {
    if (m.text() == "1") m.defer().decline();
  });
  for (const char* text : {"1", "2"}) ASSERT_TRUE(node_->send("solo", "chat", text));
  EXPECT_EQ(node_->flush(1s).get().error().code, Errc::kReplyFailed);
}

// The handler takes 50 ms, during which two more messages arrive.
TEST_F(ApiTest, OverloadedSubscriberFinishesAckedMessagesInTime) {
  std::vector<Instant> deadlines;
  std::size_t timely = 0, late = 0, refused = 0;
  const auto offer = [&] {
    deadlines.push_back(state_->time + 990ms);
    node_->send_acked({"solo"}, "work", bytes_of(std::to_string(deadlines.size() - 1)), 990ms)
        .then([&](const std::vector<Failed>& failed) {
          refused += !failed.empty() && failed[0].error.code == Errc::kRefused;
        });
  };
  const auto worker = node_->on_message("work", [&](const Message& m) {
    state_->time = state_->time + 50ms;
    ++(state_->time <= deadlines.at(std::stoul(m.text())) ? timely : late);
    for (int i = 0; i < 2 && deadlines.size() < 400; ++i) offer();
  });
  offer();
  state_->pump();
  EXPECT_GE(timely, 200u);
  EXPECT_LE(late, 1u);
  EXPECT_GT(refused, 100u);
}

TEST_F(ApiTest, PrefixSubscriptionSeesTheRealChannel) {
  std::vector<std::string> channels;
  const auto tele =
      node_->on_message("tele.*", [&](const Message& m) { channels.emplace_back(m.channel()); });
  for (const char* channel : {"tele.cpu", "tele", "tele.", "telex"})
    ASSERT_TRUE(send("solo", channel, "x"));
  EXPECT_EQ(channels, (std::vector<std::string>{"tele.cpu", "tele."}));
  EXPECT_EQ(node_->publish("tele.*", "x").error().code, Errc::kUsage);
}

TEST_F(ApiTest, LongestPrefixGetsTheRequest) {
  std::vector<Subscription> responders;
  for (const char* pattern : {"*", "db.get", "db.*"})
    responders.push_back(node_->on_request(pattern, [=](auto& r) { r.reply(pattern).value(); }));
  EXPECT_EQ(node_->request("solo", "db.get", "", 1s).get().value().text(), "db.get");
  EXPECT_EQ(node_->request("solo", "db.put", "", 1s).get().value().text(), "db.*");
  EXPECT_EQ(node_->request("solo", "other", "", 1s).get().value().text(), "*");
}

TEST_F(ApiTest, PublishWithoutSubscribersIsReported) {
  ASSERT_TRUE(node_->publish("news", "x"));
  EXPECT_EQ(node_->flush(1s).get().error().code, Errc::kNoSubscriber);
}

TEST_F(ApiTest, DestructorWarnsAboutUnreportedMessages) {
  std::string warning;
  state_->on_warning([&](const std::string& text) { warning = text; });
  ASSERT_TRUE(send("nobody", "chat", "x"));
  node_.reset();
  EXPECT_NE(warning.find("undelivered messages: 1;"), std::string::npos) << warning;
}

TEST(BadResult, WhatHasCodeAndHint) {
  EXPECT_STREQ(BadResult({Errc::kTimeout, "too slow", "retry"}).what(),
               "E_TIMEOUT: too slow (hint: retry)");
  EXPECT_STREQ(BadResult({Errc::kClosed, "closed", ""}).what(), "E_CLOSED: closed");
}

// The test plays the Broker.
class ClientTest : public ::testing::Test {
 protected:
  ~ClientTest() override {
    client_.handle_disconnect(node_closed_error());
    executor_->shutdown();
  }
  Result<void, Error> send(const std::string& channel, std::size_t size) {
    return client_.send(SendQueue::Kind::kMessages, "bob", channel, ByteVector(size), {});
  }
  Lock acquire(Lock::OnLost on_lost) {
    std::optional<Lock> lock;
    client_.lock(
        {.kind = broker::Call::Kind::kLock, .channel = "x"},
        [&](Result<Lock, Error> result) { lock = std::move(result).value(); }, std::move(on_lost));
    client_.handle(broker::Granted{1, 7, executor_->time + 6s});
    return *std::move(lock);
  }

  std::shared_ptr<DriverState> executor_ = std::make_shared<DriverState>();
  Client client_{executor_, [] {}};
};

TEST_F(ClientTest, FirstMessageWakesTheLoopAndLaterOnesJoinItsBatch) {
  ASSERT_TRUE(send("chat", 64));
  EXPECT_EQ(executor_->posted.size(), 1u);
  for (int i = 1; i < 100; ++i) ASSERT_TRUE(send("chat", 64));
  EXPECT_EQ(executor_->posted.size(), 1u);
  const auto commands = client_.outgoing()->take();
  ASSERT_EQ(commands.size(), 1u);
  EXPECT_EQ(wire::count_messages(*std::get<broker::Send>(commands[0]).batch), 100u);
}

TEST_F(ClientTest, StalledChannelsLeaveSpaceForOthers) {
  constexpr std::size_t kSize = 60'000;
  std::size_t accepted = 0;
  for (int channel = 0; channel < 100; ++channel) {
    while (send(std::to_string(channel), kSize)) accepted += kSize;
  }
  EXPECT_LT(accepted, broker::kProgramBytesMax);
  EXPECT_TRUE(send("healthy", kSize));
}

TEST_F(ClientTest, LockExpiresByTheClockAlone) {
  const Lock lock = acquire({});
  executor_->time = executor_->time + 5s;
  EXPECT_TRUE(lock.is_held());
  executor_->time = executor_->time + 1s;
  EXPECT_FALSE(lock.is_held());
  client_.handle(broker::Granted{1, 7, executor_->time + 6s});
  EXPECT_FALSE(lock.is_held());
}

TEST_F(ClientTest, ReleaseDoesNotWaitForTheLossHandler) {
  std::promise<void> started, released;
  Lock lock = acquire([&](const Error&) {
    started.set_value();
    EXPECT_EQ(released.get_future().wait_for(20s), std::future_status::ready);
  });
  client_.calls().expire(executor_->time + 6s);
  auto handler = std::async(std::launch::async, [&] { executor_->run_handler(); });
  started.get_future().wait();
  lock.release();
  released.set_value();
  handler.get();
}

TEST_F(ClientTest, LockLossOvertakesQueuedHandlers) {
  std::string order;
  const Lock lock = acquire([&](const Error&) { order += "lost "; });
  executor_->dispatch(this, [&] { order += "job"; });
  client_.calls().expire(executor_->time + 6s);
  while (executor_->run_handler()) {
  }
  EXPECT_EQ(order, "lost job");
}

TEST_F(ClientTest, SubscriptionBeyondTheLimitReportsIt) {
  const auto queue = std::make_shared<ReceiveQueue>(executor_, client_.outgoing());
  std::vector<Subscription> all;
  const auto add = [&] {
    return queue->subscribe({.channel = std::to_string(all.size())}, [](const Message&) {});
  };
  while (all.size() < broker::kSubscriptionsMax) ASSERT_TRUE(all.emplace_back(add()).status());
  const Subscription excess = add();
  ASSERT_FALSE(excess.status());
  EXPECT_EQ(excess.status().error().code, Errc::kLimit);
  all.front().cancel();
  EXPECT_TRUE(add().status());
}

TEST_F(ClientTest, OneSenderCannotEvictTheLabelsOfAnother) {
  const auto queue = std::make_shared<ReceiveQueue>(executor_, client_.outgoing());
  const auto inbox = queue->open_inbox({.channel = "jobs"}, [] { return false; }).value();
  const auto is_handled = [&](const Id& from, std::uint64_t label, std::uint64_t after) {
    queue->handle(broker::Deliver{.subscription = 1,
                                  .from = from,
                                  .is_call = true,
                                  .deadline = executor_->time + 1h,
                                  .durable = {"id", 0, label, after},
                                  .buffer = broker::make_payload({})});
    const bool is_taken = inbox->take().has_value();
    inbox->settle(1, Inbox::Outcome::kCompleted);
    return is_taken;
  };
  const Id hostile(Role::kPeer, {1});
  ASSERT_TRUE(is_handled(Id(), 1, 0));
  for (std::uint64_t label = 1; label <= 5000; ++label) ASSERT_TRUE(is_handled(hostile, label, 0));
  EXPECT_TRUE(is_handled(Id(), 0, 1));
  EXPECT_FALSE(is_handled(hostile, 0, 1));
}

class MetadataTest : public ApiTest {
 protected:
  void SetUp() override { create_node(swim::Config::lan()); }
};

TEST_F(MetadataTest, PutAndEraseNotifyPrefixWatchers) {
  std::vector<std::string> changes;
  const auto watch = node_->metadata().watch("co", [&](const SharedValue& value) {
    changes.push_back(value.key + (value.deleted ? " deleted" : "=" + value.text()));
  });
  ASSERT_TRUE(node_->metadata().put("color", "blue").get());
  ASSERT_TRUE(node_->metadata().put("shape", "round").get());
  EXPECT_EQ(node_->metadata().get("color").value()->text(), "blue");
  EXPECT_EQ(node_->metadata().get("color").value()->writer, "solo");
  EXPECT_EQ(node_->metadata().keys("").value(), (std::vector<std::string>{"color", "shape"}));
  ASSERT_TRUE(node_->metadata().erase("color").get());
  EXPECT_FALSE(node_->metadata().get("color").value());
  EXPECT_EQ(changes, (std::vector<std::string>{"color=blue", "color deleted"}));
}

TEST_F(MetadataTest, PublishedValueHasNoKey) {
  std::vector<std::string> changes;
  auto watch =
      node_->metadata().watch_published([&](const SharedValue& v) { changes.push_back(v.text()); });
  EXPECT_FALSE(node_->metadata().read().value());
  ASSERT_TRUE(node_->metadata().publish("one").get());
  EXPECT_EQ(node_->metadata().read().value()->text(), "one");
  EXPECT_TRUE(node_->metadata().keys("").value().empty());
  watch.cancel();
  ASSERT_TRUE(node_->metadata().publish("two").get());
  EXPECT_EQ(changes, (std::vector<std::string>{"one"}));
}

TEST_F(MetadataTest, InvalidWritesReturnErrors) {
  EXPECT_EQ(node_->metadata().put("", "x").get().error().code, Errc::kUsage);
  EXPECT_EQ(node_->metadata().put(std::string(513, 'k'), "x").get().error().code, Errc::kTooLarge);
  EXPECT_EQ(
      node_->metadata().put("k", std::string((std::size_t{1} << 20) + 1, 'x')).get().error().code,
      Errc::kTooLarge);
  EXPECT_EQ(node_->metadata().erase("nothing").get().error().code, Errc::kUnknownKey);
  ASSERT_TRUE(node_->close().get());
  EXPECT_EQ(node_->metadata().put("k", "x").get().error().code, Errc::kClosed);
  EXPECT_EQ(node_->metadata().get("k").get().error().code, Errc::kClosed);
  EXPECT_EQ(node_->metadata().keys("").get().error().code, Errc::kClosed);
}

TEST_F(MetadataTest, WatchStartsWithCurrentValues) {
  ASSERT_TRUE(node_->metadata().put("color", "blue").get());
  std::vector<std::string> seen;
  const auto watch =
      node_->metadata().watch("", [&](const SharedValue& v) { seen.push_back(v.text()); });
  EXPECT_EQ(seen, std::vector<std::string>{"blue"});
}

// The core's event queue overflows while the test driver is inside the handler.
TEST_F(MetadataTest, WatchMissesNothingInBurst) {
  constexpr std::size_t kBurst = node::kGossipEventsMax + 10;
  std::set<std::string> seen;
  const auto watch = node_->metadata().watch("", [&](const SharedValue& value) {
    seen.insert(value.key);
    if (value.key != "first") return;
    node_->metadata().put("early", "").value();
    for (std::size_t i = 0; i < kBurst; ++i) node_->metadata().put("busy", "").value();
  });
  ASSERT_TRUE(node_->metadata().put("first", "").get());
  EXPECT_EQ(seen, (std::set<std::string>{"busy", "early", "first"}));
}

}  // namespace
}  // namespace ginnel::api
