// The library's delivery guarantees on slow and failing links, in virtual time.
#include <ginnel/sim.h>
#include <gtest/gtest.h>

#include <random>

#include <algorithm>
#include <list>
#include <set>

#include "base/testing/heap.h"

namespace ginnel {
namespace {

using namespace std::chrono_literals;

class SimulatedMessaging : public ::testing::Test {
 protected:
  void SetUp() override {
    set_links("b", {.rtt = 20ms});
    count_ = b_.on_message("count", [this](const Message&) { ++received_; });
    ASSERT_TRUE(a_.send_acked({"b"}, "count", {}, 10s).get().empty());
    net_.run_for(3s);
    received_ = 0;
  }
  void set_links(std::string_view node, const sim::LinkOptions& link) {
    for (const char* other : {"a", "hub"}) net_.link(node, other, link);
  }
  static Subscription serve(Node& node) {
    return node.on_request("work", [&node](const Request& r) { r.reply(node.name()).value(); });
  }
  std::multiset<std::string> ask_any(int requests) {
    std::multiset<std::string> out;
    for (int i = 0; i < requests; ++i) {
      const auto reply = a_.request(kAnyResponder, "work", "", 3s).get();
      out.insert(reply ? reply->text() : std::string(code_name(reply.error().code)));
    }
    return out;
  }

  sim::Network net_;
  Node& a_ = net_["a"];
  Node& b_ = net_["b"];
  std::size_t received_ = 0;
  Subscription count_;
  const std::string kilobyte_ = std::string(1000, 'x');
};

TEST_F(SimulatedMessaging, CloseLingersOnASlowLink) {
  set_links("b", {.rtt = 20ms, .bits_per_second = 1'000'000});
  for (int i = 0; i < 900; ++i) a_.send("b", "count", kilobyte_).value();
  EXPECT_EQ(a_.close().value().undelivered, 0u);
  EXPECT_EQ(received_, 900u);
}

TEST_F(SimulatedMessaging, CloseReportsEveryMessageThatDidNotArrive) {
  set_links("b", {.rtt = 20ms, .bits_per_second = 1'000'000});
  std::set<std::string> accounted;
  std::size_t reported = 0;
  const auto arrivals =
      b_.on_message("count", [&](const Message& m) { accounted.insert(m.text()); });
  const auto losses = a_.on_undelivered([&](const Undelivered& lost) {
    ++reported;
    accounted.emplace(reinterpret_cast<const char*>(lost.data.data()), lost.data.size());
  });
  for (int i = 0; i < 900; ++i) a_.send("b", "count", std::to_string(i) + kilobyte_).value();
  EXPECT_EQ(a_.flush(1s).get().error().code, Errc::kTimeout);
  const CloseReport report = a_.close({.linger = 1s}).value();
  EXPECT_EQ(report.undelivered, reported);
  EXPECT_LT(received_, 900u);
  EXPECT_LT(reported, 900u);
  EXPECT_EQ(accounted.size(), 900u);
}

TEST_F(SimulatedMessaging, WholeBacklogFailsWhenThePeerTimesOut) {
  set_links("b", {.loss = 1});
  std::size_t accepted = 0, reported = 0;
  const auto losses = a_.on_undelivered([&](const Undelivered&) { ++reported; });
  while (a_.send("b", "count", kilobyte_)) ++accepted;
  EXPECT_EQ(a_.flush(40s).get().error().code, Errc::kUnreachable);
  EXPECT_EQ(reported, accepted);
  EXPECT_TRUE(a_.flush(0s).get());
}

TEST_F(SimulatedMessaging, IdleMessageIsNotDelayed) {
  a_.send("b", "count", "x").value();
  net_.run_for(11ms);
  EXPECT_EQ(received_, 1u);
}

// With a packet or a KCP segment each, they would need more than 3 s.
TEST_F(SimulatedMessaging, SmallMessagesSharePackets) {
  set_links("b", {.rtt = 20ms, .bits_per_second = 1'000'000});
  for (int i = 0; i < 10'000; ++i) a_.send("b", "count", "tiny").value();
  net_.run_for(2500ms);
  EXPECT_EQ(received_, 10'000u);
}

TEST_F(SimulatedMessaging, UnservedRequestsFailInOneRoundTrip) {
  auto waiting = a_.request("b", "work", "", 60s, {.if_unserved = IfUnserved::kWait});
  std::vector<Future<Result<Message, Error>>> replies;
  for (int i = 0; i < 10; ++i) replies.push_back(a_.request("b", "work", "", 60s));
  const auto start = net_.now();
  for (auto& reply : replies) EXPECT_EQ(reply.get().error().code, Errc::kNotServed);
  EXPECT_LT(net_.now() - start, 30ms);
  net_.run_for(5s);
  const auto responder = serve(b_);
  EXPECT_EQ(waiting.get().value().text(), "b");
}

TEST_F(SimulatedMessaging, TenThousandChannelsInTurnUseBoundedMemory) {
  std::size_t warm = 0;
  for (std::size_t first = 0; first < 10'000; first += 100) {
    std::vector<Subscription> subscriptions;
    for (std::size_t i = first; i < first + 100; ++i) {
      subscriptions.push_back(
          b_.on_message(std::to_string(i), [&](const Message&) { ++received_; }));
      a_.send("b", std::to_string(i), "x").value();
    }
    a_.flush(10s).value();
    ASSERT_EQ(received_, first + 100);
    if (first == 2000) warm = testing::heap_bytes();
  }
  EXPECT_LT(testing::heap_bytes(), warm + (256 << 10));
}

TEST_F(SimulatedMessaging, BusyChannelsDoNotStarveNewChannel) {
  for (int round = 0; round < 30; ++round) {
    for (int i = 0; i < 64; ++i) a_.send("b", std::to_string(i), "x").value();
    if (round == 5) a_.send("b", "count", "x").value();
    net_.run_for(5ms);
  }
  EXPECT_EQ(received_, 1u);
}

TEST_F(SimulatedMessaging, UnreadChannelsDoNotBlockOthers) {
  for (int i = 0; i < 500; ++i) a_.send("b", std::to_string(i), "x").value();
  a_.send("b", "count", "x").value();
  net_.run_for(10s);
  EXPECT_EQ(received_, 1u);
  EXPECT_EQ(a_.flush(30s).get().error().code, Errc::kNoSubscriber);
}

TEST_F(SimulatedMessaging, PublishReachesOnlyCurrentSubscribers) {
  Node& c = net_["c"];
  std::size_t at_c = 0;
  auto subscription = c.on_message("count", [&](const Message&) { ++at_c; });
  ASSERT_TRUE(
      net_.run_until([&] { return a_.diagnostics().subscribers("count").value().size() == 2; }));
  a_.publish("count", "both").value();
  a_.flush(10s).value();
  subscription.cancel();
  a_.publish("count", "sent to c, which rejects it").value();
  EXPECT_EQ(a_.flush(10s).get().error().code, Errc::kNoSubscriber);
  ASSERT_TRUE(
      net_.run_until([&] { return a_.diagnostics().subscribers("count").value().size() == 1; }));
  subscription = c.on_message("count", [&](const Message&) { ++at_c; });
  net_.run_for(1s);
  EXPECT_EQ(received_, 2u);
  EXPECT_EQ(at_c, 1u);
}

TEST_F(SimulatedMessaging, StalledSubscriberIsCutOffUntilItCatchesUp) {
  std::vector<Delivery> unread;
  bool is_reading = false;
  std::size_t at_c = 0, reported = 0;
  const auto stalled = net_["c"].on_message("count", [&](const Message& message) {
    ++at_c;
    if (!is_reading) unread.push_back(message.defer());
  });
  const auto losses = a_.on_undelivered([&](const Undelivered&) { ++reported; });
  ASSERT_TRUE(
      net_.run_until([&] { return a_.diagnostics().subscribers("count").value().size() == 2; }));
  for (int i = 0; i < 300; ++i)
    a_.publish("count", std::string(50'000, 'x'), {.timeout = 8s}).value();
  EXPECT_EQ(a_.flush(10s).get().error().code, Errc::kLimit);
  EXPECT_EQ(received_, 300u);
  is_reading = true;
  unread.clear();
  net_.run_for(20s);
  EXPECT_GE(at_c + reported, 300u);
  at_c = 0;
  a_.publish("count", "x").value();
  a_.flush(10s).value();
  EXPECT_EQ(at_c, 1u);
}

TEST_F(SimulatedMessaging, CloseCountsUnhandledMessages) {
  count_ = b_.on_message("count", [this](const Message&) { count_.cancel(); });
  for (const char* channel : {"count", "count", "count", "unread"})
    a_.send("b", channel, "x").value();
  EXPECT_EQ(a_.flush(10s).get().error().code, Errc::kTimeout);
  EXPECT_EQ(b_.close().value().unhandled, 3u);
  EXPECT_GE(a_.close().value().undelivered, 3u);
}

TEST_F(SimulatedMessaging, AnyResponderBalancesAndSkipsDeadPeers) {
  EXPECT_EQ(ask_any(1).count("E_NOT_SERVED"), 1u);
  const auto at_b = serve(b_);
  const auto at_c = serve(net_["c"]);
  auto at_hub = serve(net_["hub"]);
  ASSERT_TRUE(
      net_.run_until([&] { return a_.diagnostics().responders("work").value().size() == 3; }));
  EXPECT_EQ(ask_any(6), (std::multiset<std::string>{"b", "b", "c", "c", "hub", "hub"}));
  at_hub.cancel();  // gossip has not told `a` yet
  EXPECT_EQ(ask_any(4), (std::multiset<std::string>{"b", "b", "c", "c"}));
  set_links("c", {.loss = 1});
  net_.link("c", "b", {.loss = 1});
  EXPECT_GE(ask_any(20).count("b"), 19u);  // one request discovers the failure
  net_.run_for(120s);
  EXPECT_EQ(a_.diagnostics().responders("work").value(), std::vector{b_.id()});
}

TEST_F(SimulatedMessaging, AcknowledgedSendReportsWhomItReached) {
  const AckResult result = a_.send_acked({"nobody", "@any", "b"}, "count", {}, 1s).get();
  EXPECT_EQ(result.size(), 1u);
  EXPECT_EQ(result.reached, (std::vector{Id(), b_.id(), b_.id()}));
}

TEST_F(SimulatedMessaging, InvalidAnyTargetIsAUsageError) {
  for (const char* target : {"@any:", "@any:web", "@any:=web", "@any:role=a b"}) {
    EXPECT_EQ(a_.request(target, "work", "", 1s).get().error().code, Errc::kUsage) << target;
    EXPECT_EQ(a_.send_acked({target}, "count", {}, 1s).get().at(0).error.code, Errc::kUsage);
    EXPECT_EQ(a_.open_stream(target, "web", 1s).get().error().code, Errc::kUsage);
  }
  EXPECT_EQ(a_.send("@any:role=web", "count", "").error().code, Errc::kUsage);
  EXPECT_EQ(a_.send_acked({"@any:role=web"}, "count", {}, 5s).get().at(0).error.code,
            Errc::kNoSubscriber);
}

TEST_F(SimulatedMessaging, AnyResponderAvoidsABusyOne) {
  std::vector<Request> stuck;
  const auto at_a = a_.on_request("work", [&](const Request& r) { stuck.push_back(r); });
  const auto pending = a_.request(kAnyResponder, "work", "", 1h);
  ASSERT_TRUE(net_.run_until([&] { return !stuck.empty(); }));
  const auto at_b = serve(b_);
  ASSERT_TRUE(
      net_.run_until([&] { return a_.diagnostics().responders("work").value().size() == 2; }));
  EXPECT_EQ(ask_any(5).count("b"), 5u);
}

TEST_F(SimulatedMessaging, FailedReplyCarriesTheApplicationsError) {
  const auto responder = b_.on_request("work", [](const Request& r) {
    EXPECT_GT(r.remaining(), 900ms);
    EXPECT_LT(r.remaining(), 990ms);
    r.fail(404, "no such sensor").value();
  });
  const Error error = a_.request("b", "work", "", 1s).get().error();
  EXPECT_EQ(error.code, Errc::kReplyFailed);
  EXPECT_EQ(error.application_code, 404u);
  EXPECT_EQ(error.text, "no such sensor");
}

// A worker answers one request every 50 ms, from a queue of its own, at twice that load.
TEST_F(SimulatedMessaging, OverloadedWorkerQueueKeepsItsGoodput) {
  std::list<Request> queue;
  const auto responder = b_.on_request("work", [&](const Request& r) { queue.push_back(r); });
  std::vector<Future<Result<Message, Error>>> replies;
  for (int tick = 0; tick < 1200; ++tick) {
    replies.push_back(a_.request("b", "work", "", 1s));
    net_.run_for(25ms);
    if (tick % 2 == 0 || queue.empty()) continue;
    queue.front().reply("").value();
    queue.pop_front();
  }
  // In the last 20 s.
  const auto succeeded = [](auto& reply) { return reply.get().has_value(); };
  EXPECT_GE(std::count_if(replies.begin() + 400, replies.end(), succeeded), 360);
}

// The link carries about 20 large requests or replies per second, and is offered 40.
TEST_F(SimulatedMessaging, OverloadedLinkKeepsItsGoodput) {
  set_links("b", {.rtt = 20ms, .bits_per_second = 3'600'000});
  const std::string large(20'000, 'x');
  const auto responder = b_.on_request(
      "work", [&](const Request& r) { r.reply(r.data().empty() ? large : "").value(); });
  for (const std::string& data : {large, std::string()}) {
    std::vector<Future<Result<Message, Error>>> replies;
    for (int i = 0; i < 800; ++i) {
      replies.push_back(a_.request("b", "work", data, 1s));
      net_.run_for(25ms);
    }
    // In the last 10 s.
    const auto succeeded = [](auto& reply) { return reply.get().has_value(); };
    EXPECT_GE(std::count_if(replies.begin() + 400, replies.end(), succeeded), 170) << data.size();
  }
}

TEST_F(SimulatedMessaging, CallsToASilentPeerLeaveSpaceForOthers) {
  set_links("c", {.loss = 1});
  const std::string large(std::size_t{8} << 20, 'x');
  for (int i = 0; i < 16; ++i) (void)a_.request("c", "work", large, 1h);
  EXPECT_EQ(a_.request("c", "work", large, 1h).get().error().code, Errc::kWouldBlock);
  EXPECT_TRUE(a_.send_acked({"b"}, "count", {}, 1s).get().empty());
}

TEST_F(SimulatedMessaging, QueuedRequestsOfARevokedPeerDoNotRun) {
  Node& hub = net_["hub"];
  const auto inbox = hub.open_inbox(Inbox::Kind::kRequests, "work", [] { return false; }).value();
  for (int i = 0; i < 3; ++i) (void)a_.request("hub", "work", "", 1h);
  net_.run_for(1s);
  EXPECT_TRUE(inbox->take_request());
  hub.admin().revoke("a").value();
  net_.run_for(1s);
  EXPECT_FALSE(inbox->take_request());
}

TEST_F(SimulatedMessaging, SenderGetsOneTurnForAllChannelsOfAPrefix) {
  const auto inbox =
      net_["hub"].open_inbox(Inbox::Kind::kRequests, "job.*", [] { return false; }).value();
  for (int i = 0; i < 10; ++i) {
    for (Node* sender : {&a_, &b_})
      (void)sender->request("hub", "job." + std::to_string(i), "", 1h);
  }
  net_.run_for(1s);
  EXPECT_NE(inbox->take_request().value().from(), inbox->take_request().value().from());
}

TEST_F(SimulatedMessaging, AnyResponderAvoidsAHungProgram) {
  std::vector<Request> stuck;
  const auto hung = net_["c"].on_request("work", [&](const Request& r) { stuck.push_back(r); });
  const auto at_b = serve(b_);
  ASSERT_TRUE(
      net_.run_until([&] { return a_.diagnostics().responders("work").value().size() == 2; }));
  EXPECT_EQ(ask_any(20).count("b"), 19u);
}

TEST_F(SimulatedMessaging, FailingResponderIsEjectedForLongerEachTime) {
  const auto failing = net_["c"].on_request("work", [](const Request& r) { r.fail().value(); });
  const auto at_b = serve(b_);
  ASSERT_TRUE(
      net_.run_until([&] { return a_.diagnostics().responders("work").value().size() == 2; }));
  EXPECT_EQ(ask_any(40).count("E_REPLY_FAILED"), 5u);
  for (const auto& [pause, failures] : {std::pair(31s, 1u), {31s, 0u}, {31s, 1u}, {62s, 0u}}) {
    net_.run_for(pause);
    EXPECT_EQ(ask_any(20).count("E_REPLY_FAILED"), failures);
  }
}

TEST_F(SimulatedMessaging, FailingResponderIsEjectedBesideOthersOfItsNode) {
  const auto failing = b_.on_request("work", [](const Request& r) { r.fail().value(); });
  const auto healthy = serve(b_);
  ASSERT_TRUE(
      net_.run_until([&] { return a_.diagnostics().responders("work").value().size() == 1; }));
  EXPECT_EQ(ask_any(40).count("E_REPLY_FAILED"), 5u);
}

TEST_F(SimulatedMessaging, ApplicationErrorsEjectNoResponder) {
  const auto at_c = net_["c"].on_request("work", [](const Request& r) { r.fail(404, "").value(); });
  const auto at_b = serve(b_);
  ASSERT_TRUE(
      net_.run_until([&] { return a_.diagnostics().responders("work").value().size() == 2; }));
  EXPECT_EQ(ask_any(40).count("b"), 20u);
}

TEST_F(SimulatedMessaging, LastResponderIsNotEjected) {
  const auto failing = net_["c"].on_request("work", [](const Request& r) { r.fail().value(); });
  bool is_healthy = true;
  const auto at_b = b_.on_request(
      "work", [&](const Request& r) { (is_healthy ? r.reply("b") : r.fail()).value(); });
  ASSERT_TRUE(
      net_.run_until([&] { return a_.diagnostics().responders("work").value().size() == 2; }));
  EXPECT_EQ(ask_any(20).count("b"), 15u);
  is_healthy = false;
  EXPECT_EQ(ask_any(20).count("b"), 0u);
  is_healthy = true;
  EXPECT_EQ(ask_any(20).count("b"), 20u);
}

class SimulatedObserver : public SimulatedMessaging {
 protected:
  using Texts = std::vector<std::string>;
  Subscription observe() {
    return b_.observe("job.*", [this](const Message& m) { observed_.push_back(m.text()); });
  }
  Subscription consume(Node& node) {
    return node.on_message("job.a", [this](const Message& m) { consumed_.push_back(m.text()); });
  }
  Texts observed_, consumed_;
};

TEST_F(SimulatedObserver, GetsPublicationsButIsNeverChosen) {
  const auto observer = observe();
  ASSERT_TRUE(
      net_.run_until([&] { return a_.diagnostics().subscribers("job.a").value().size() == 1; }));
  EXPECT_EQ(a_.send_acked({"@any"}, "job.a", {}, 5s).get().at(0).error.code, Errc::kNoSubscriber);
  const auto consumer = consume(net_["c"]);
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(a_.send_acked({"@any"}, "job.a", {}, 5s).get().empty());
  a_.publish("job.a", "news").value();
  EXPECT_TRUE(a_.flush(5s).get());
  EXPECT_EQ(observed_, Texts{"news"});
  EXPECT_EQ(consumed_.size(), 11u);
}

TEST_F(SimulatedObserver, LeavesMessagesForALaterConsumer) {
  const auto observer = observe();
  a_.send("b", "job.a", "1").value();
  auto acked = a_.send_acked({"b"}, "job.a", {}, 1min);
  EXPECT_EQ(a_.flush(10s).get().error().code, Errc::kTimeout);
  EXPECT_FALSE(acked.is_ready());
  EXPECT_EQ(observed_, (Texts{"1", ""}));
  const auto consumer = consume(b_);
  EXPECT_TRUE(acked.get().empty());
  EXPECT_TRUE(a_.flush(1s).get());
  EXPECT_EQ(consumed_, (Texts{"1", ""}));
  EXPECT_EQ(observed_, consumed_);
}

TEST_F(SimulatedObserver, ConfirmsNothing) {
  const auto observer = observe();
  ASSERT_TRUE(b_.wait_visible(10s).get());
  const auto expect_no_consumer = [](const Error& error) {
    EXPECT_EQ(error.code, Errc::kNoSubscriber);
    EXPECT_TRUE(error.hint.contains("--consume")) << error.hint;
  };
  a_.send("b", "job.a", "sent").value();
  expect_no_consumer(a_.flush(1min).get().error());
  a_.publish("job.a", "published").value();
  expect_no_consumer(a_.flush(1min).get().error());
  expect_no_consumer(a_.send_acked({"b"}, "job.a", {}, 5s).get().at(0).error);
  EXPECT_EQ(observed_, (Texts{"sent", "published", ""}));
  const auto consumer = consume(b_);
  net_.run_for(1s);
  EXPECT_EQ(consumed_, Texts{});
}

TEST_F(SimulatedObserver, OneThatIsCutOffFailsNoPublication) {
  const auto observer = observe();
  const auto consumer = consume(a_);
  ASSERT_TRUE(b_.wait_visible(10s).get());
  set_links("b", {.loss = 1});
  a_.publish("job.a", "news").value();
  EXPECT_TRUE(a_.flush(2min).get());
}

// Whatever a handler does with each message, and wherever the batches end, the sender learns of
// exactly those that have failed.
TEST_F(SimulatedMessaging, EachFailedMessageIsReportedOnce) {
  std::minstd_rand random(1);
  std::multiset<std::string> failed, reported;
  const auto undelivered = a_.on_undelivered([&](const Undelivered& m) {
    EXPECT_EQ(m.error.code, Errc::kReplyFailed);
    EXPECT_TRUE(m.error.text.ends_with(": no\\nspace")) << m.error.text;
    reported.emplace(reinterpret_cast<const char*>(m.data.data()), m.data.size());
  });
  Subscription consumer;
  const auto handle = [&](const Message& m) {
    const auto choice = random() % 20;
    if (choice < 2) failed.insert(m.text());
    if (choice == 0) m.defer().fail("no\nspace");
    if (choice == 1) m.reject("no\nspace");
    if (choice == 2) consumer.cancel();
  };
  for (int i = 0; i < 500; ++i) {
    a_.send("b", "job", std::to_string(i)).value();
    if (random() % 50 == 0) net_.run_for(1ms);
  }
  for (int i = 0; i < 200; ++i) {
    consumer = b_.on_message("job", handle);
    net_.run_for(50ms);
    consumer.cancel();
    net_.run_for(10ms);
  }
  EXPECT_EQ(a_.flush(10s).get().error().code, Errc::kReplyFailed);
  net_.run_for(1s);
  EXPECT_GT(failed.size(), 20u);
  EXPECT_EQ(reported, failed);
}

TEST_F(SimulatedMessaging, AcknowledgedSendGetsTheHandlersError) {
  const auto consumer = b_.on_message("job", [](const Message& m) { m.defer().fail("locked"); });
  EXPECT_EQ(a_.send_acked({"b"}, "job", {}, 5s).get().at(0).error.text,
            "the message handler on b failed: locked");
}

TEST_F(SimulatedMessaging, ForeignWildcardsAreRefused) {
  const auto subscribe = [&](const char* pattern) {
    return b_.on_message(pattern, [](const Message&) {}).status();
  };
  for (const char* pattern :
       {"dev.*.temp", "dev/+/temp", "dev/#", "dev.>", "#", "*.temp", "dev.**"})
    EXPECT_EQ(subscribe(pattern).error().code, Errc::kUsage) << pattern;
  EXPECT_TRUE(subscribe("dev/+/temp").error().hint.contains("'dev/*'"));
  for (const char* pattern : {"*", "dev.*", "dev/t*", "c#", "a+b/c", "#general"})
    EXPECT_TRUE(subscribe(pattern)) << pattern;
}

TEST_F(SimulatedObserver, StuckOneDelaysNoConsumer) {
  const auto stuck = b_.open_inbox(Inbox::Kind::kObserved, "job.*", [] { return false; }).value();
  Texts sent;
  for (int run = 0; run < 3; ++run) {
    for (int i = 0; i < 3000; ++i)
      a_.send("b", "job.a", sent.emplace_back(std::to_string(sent.size()) + kilobyte_)).value();
    net_.run_for(1s);
    const auto consumer = consume(b_);
    ASSERT_TRUE(a_.flush(10s).get());
  }
  EXPECT_TRUE(consumed_ == sent);
}

TEST_F(SimulatedObserver, StuckOneMissesCopiesInsteadOfBlockingAnything) {
  const std::vector<std::byte> large(8'000'000);
  const auto stuck = b_.open_inbox(Inbox::Kind::kObserved, "job.*", [] { return false; }).value();
  auto consumer = b_.on_message("job.*", [](const Message&) {});
  for (int i = 0; i < 14; ++i)
    ASSERT_TRUE(b_.send_acked({"b"}, "job." + std::to_string(i), large, 5s).get().empty()) << i;

  // These go to a full window.
  ASSERT_TRUE(
      net_.run_until([&] { return b_.diagnostics().subscribers("job.0").value().size() == 1; }));
  auto call = b_.send_acked({"@any"}, "job.0", {}, 5s);
  consumer.cancel();
  for (const Failed& failed : call.get()) EXPECT_EQ(failed.error.code, Errc::kNoSubscriber);
  b_.publish("job.0", "news").value();
  EXPECT_EQ(b_.flush(1s).get().error().code, Errc::kNoSubscriber);

  ASSERT_TRUE(stuck->take());
  stuck->settle(1, Inbox::Outcome::kCompleted);
  net_.run_for(1s);
  EXPECT_GT(stuck->missed(), 0u);
}

TEST_F(SimulatedObserver, DeferringInboxCopiesOneMessageAtATime) {
  const auto inbox = b_.open_inbox(Inbox::Kind::kMessages, "job.a", [] { return false; }).value();
  for (int i = 0; i < 100; ++i) a_.send("b", "job.a", "x").value();
  net_.run_for(1s);
  for (int i = 0; i < 100; ++i) {
    const auto batch = inbox->take().value();
    EXPECT_TRUE(i == 0 || batch.ends.size() == 1);
    inbox->defer().complete();
  }
  EXPECT_TRUE(a_.flush(1s).get());
}

TEST_F(SimulatedObserver, DoesNotChangeTheOutcome) {
  bool should_fail = true;
  const auto observer = b_.observe("job.a", [&](const Message& m) {
    if (!should_fail) m.reject();
  });
  const auto consumer = b_.on_message("job.a", [&](const Message& m) {
    if (should_fail) m.defer().fail();
  });
  EXPECT_EQ(a_.send_acked({"b"}, "job.a", {}, 5s).get().size(), 1u);
  should_fail = false;
  EXPECT_TRUE(a_.send_acked({"b"}, "job.a", {}, 5s).get().empty());
}

TEST_F(SimulatedMessaging, RequestWithoutTimeIsNotSent) {
  const auto responder = b_.on_request("work", [&](const Request&) { ++received_; });
  EXPECT_EQ(a_.request("b", "work", "", 0s).get().error().code, Errc::kTimeout);
  net_.run_for(1s);
  EXPECT_EQ(received_, 0u);
}

TEST_F(SimulatedMessaging, MasterCanRequestFromItself) {
  const auto responder = serve(net_["hub"]);
  EXPECT_EQ(net_["hub"].request("@master", "work", "", 30s).get().value().text(), "hub");
}

}  // namespace
}  // namespace ginnel
