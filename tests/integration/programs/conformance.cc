// The behavior that embedded, external-loop and attached nodes have in common. test_library.py runs
// it once for each of them.
//
// usage: conformance embedded|external|attached|attached-external DIR PEER_DIR [GTEST_OPTION...]
//
// Both directories hold enrolled nodes. The peer is always embedded. The access rules must deny the
// channel "forbidden" and allow the others.
#include <ginnel/ginnel.h>
#include <gtest/gtest.h>

#include <iostream>
#include <thread>

#include "tests/integration/programs/descriptors.h"

namespace ginnel {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr auto kTimeout = 60s;

template <class T>
std::string code_of(const Result<T, Error>& result) {
  return result ? "ok" : std::string(code_name(result.error().code));
}

class Conformance : public ::testing::Test {
 public:
  static inline std::string mode, dir;
  static inline std::optional<Node> node, peer;

  static void open() {
    const Loop loop = mode.ends_with("external") ? Loop::kExternal : Loop::kManaged;
    node = (mode.starts_with("attached") ? Node::attach({dir, loop})
                                         : Node::open({.dir = dir, .loop = loop}))
               .value();
  }

 protected:
  // An external loop is polled only when its descriptor asks for it.
  static bool eventually(const std::function<bool()>& condition) {
    for (const auto deadline = Clock::now() + kTimeout; !condition();) {
      if (Clock::now() > deadline) return false;
      if (wait_readable(node->fd(), 2)) node->poll().value();
    }
    return true;
  }
  template <class T>
  static T await(Future<T> future) {
    EXPECT_TRUE(eventually([&] { return future.is_ready(); }));
    return future.get();
  }
  static Subscription echo(Node& at, std::string_view channel) {
    return at.on_request(channel,
                         [](const Request& request) { (void)request.reply(request.data()); });
  }
  Subscription count(Node& at, std::string_view channel) {
    return at.on_message(channel, [this](const Message&) { ++counted_; });
  }
  // Returns the ends at `from` and at `to`.
  static std::pair<Stream, Stream> connect(Node& from, Node& to) {
    std::promise<Stream> accepted;
    auto incoming = accepted.get_future();
    const auto acceptor = to.on_stream("bulk", [&](Stream s) { accepted.set_value(std::move(s)); });
    Stream outgoing = await(from.open_stream(to.name(), "bulk", kTimeout)).value();
    EXPECT_TRUE(eventually([&] { return incoming.wait_for(0s) == std::future_status::ready; }));
    return {std::move(outgoing), incoming.get()};
  }
  static void write(Stream& stream, std::size_t size) {
    const std::vector<std::byte> data(size);
    EXPECT_TRUE(eventually([&] {
      size -= stream.write(std::span(data).first(size)).value_or(0);
      return size == 0;
    }));
  }
  // Returns the number of bytes and the result of the last read, as in "10 ok".
  static std::string read_to_end(Stream& stream) {
    std::vector<std::byte> buffer(1 << 20);
    std::size_t total = 0;
    eventually([&] {
      const auto size = stream.read(buffer);
      total += size.value_or(0);
      return size ? *size == 0 : size.error().code != Errc::kWouldBlock;
    });
    return std::to_string(total) + " " + code_of(stream.read(buffer));
  }

  const std::string self_ = node->name();
  const std::string other_ = peer->name();
  std::atomic<int> counted_ = 0;
};

TEST_F(Conformance, MessagesOfAllSizesMakeARoundTripInOrder) {
  const auto text = [](int i) {
    return std::string(i == 1000 ? 16 << 20 : static_cast<std::size_t>(i % 300),
                       static_cast<char>(i));
  };
  const auto mirror = peer->on_message("order", [&](const Message& m) {
    peer->send(self_, "order", m.data(), {.timeout = kTimeout}).value();
  });
  const auto check = node->on_message("order", [&](const Message& m) {
    EXPECT_EQ(m.from_name(), other_);
    EXPECT_TRUE(m.text() == text(counted_++));
  });
  for (int i = 0; i < 2000; ++i) {
    const std::string message = text(i);
    if (i % 100 == 50) {
      node->send_acked({other_}, "order", std::as_bytes(std::span(message)), kTimeout).then({});
    } else {
      node->send(other_, "order", message, {.timeout = kTimeout}).value();
    }
  }
  EXPECT_TRUE(eventually([&] { return counted_ == 2000; }));
}

TEST_F(Conformance, QueriesAreAnsweredInBothDirections) {
  for (const auto& pair :
       {std::pair(&*node, &*peer), std::pair(&*peer, &*node), std::pair(&*node, &*node)}) {
    Node& from = *pair.first;
    Node& to = *pair.second;
    const auto responder = to.gossip().on_query("*", [&](const Request& query) {
      EXPECT_EQ(query.from(), from.id());
      EXPECT_EQ(code_of(query.reply(std::string(1024, 'x'))), "E_TOO_LARGE");
      (void)query.reply(query.channel());
    });
    const QueryOptions options{.timeout = 2s, .members = {to.name()}, .max_responses = 1};
    QueryResult result;
    ASSERT_TRUE(eventually([&] {  // queries are best effort
      result = await(from.gossip().query("load", {}, options)).value();
      return !result.responses.empty();
    }));
    EXPECT_EQ(result.responses[0].from + " " + result.responses[0].text(), to.name() + " load");
  }
  EXPECT_EQ(await(node->gossip().query("forbidden", {}, {.timeout = 1s})).value().acks,
            std::vector{self_});
  EXPECT_EQ(code_of(await(node->gossip().query("load", {}, {.tags = {{"role", "("}}}))), "E_USAGE");
  for (const std::size_t size : {1024u, 1u << 20})
    EXPECT_EQ(code_of(await(node->gossip().query("load", std::vector<std::byte>(size)))),
              "E_TOO_LARGE");
}

TEST_F(Conformance, NodesReportTheirEndpoints) {
  ASSERT_TRUE(node->wait_online(kTimeout).get());
  const auto catch_all = echo(*node, "*");
  const PeerEndpoints own =
      await(node->diagnostics().endpoints(self_, {.timeout = kTimeout})).value();
  EXPECT_FALSE(own.public_addresses.empty());
  EXPECT_EQ(
      await(peer->diagnostics().endpoints(self_, {.timeout = kTimeout})).value().public_addresses,
      own.public_addresses);
  EXPECT_NE(
      await(node->diagnostics().endpoints(other_, {.timeout = kTimeout})).value().public_addresses,
      own.public_addresses);
  EXPECT_EQ(code_of(echo(*node, "ginnel.endpoints").status()), "E_USAGE");
}

TEST_F(Conformance, RepliesLeaveWhileRequestsAreQueued) {
  const auto slow = node->on_request("slow", [&](const Request& request) {
    ++counted_;
    std::this_thread::sleep_for(100ms);
    request.reply("done").value();
  });
  std::vector<Future<Result<Message, Error>>> replies;
  for (int i = 0; i < 200; ++i) replies.push_back(peer->request(self_, "slow", "", kTimeout));
  EXPECT_EQ(code_of(await(std::move(replies[5]))), "ok");
  EXPECT_LT(counted_, 60);
}

// The jobs take longer than the lease.
TEST_F(Conformance, LockIsRenewedBehindABacklog) {
  Lock lock = node->lock(self_, kTimeout).get().value();
  const auto worker = node->on_message("jobs", [&](const Message&) {
    std::this_thread::sleep_for(100ms);
    EXPECT_TRUE(lock.is_held());
    ++counted_;
  });
  auto rival = peer->lock(self_, kTimeout);
  for (int i = 0; i < 110; ++i) peer->send(self_, "jobs", "job").value();
  ASSERT_TRUE(eventually([&] { return counted_ == 110; }));
  EXPECT_FALSE(rival.is_ready());
  lock.release();
  EXPECT_GT(await(std::move(rival)).value().fence(), lock.fence());
}

TEST_F(Conformance, KvWritesAreConditionalAndVisibleAtOnce) {
  Kv kv = node->kv();
  const std::string key = self_ + "/swap";
  const KvWriteOptions create{.expected_revision = 0,
                              .fence = 2,
                              .request_id = kv.new_request_id({.timeout = kTimeout}).value()};
  const auto revision = kv.put(key, "one", create).value();
  EXPECT_EQ(peer->kv().get(key).value().value().revision, revision);
  EXPECT_EQ(peer->kv().put(key, "one", create).value(), revision);
  EXPECT_EQ(code_of(kv.put(key, "two", {.expected_revision = 0}).get()), "E_CONFLICT");
  EXPECT_EQ(code_of(kv.put(key, "two", {.fence = 1}).get()), "E_FENCED");
  EXPECT_GT(kv.erase(key, {.expected_revision = revision}).value(), revision);
  EXPECT_EQ(code_of(kv.erase(key).get()), "E_UNKNOWN_KEY");
  EXPECT_EQ(code_of(kv.get("forbidden").get()), "E_DENIED");
}

// Each value fills a page.
TEST_F(Conformance, KvListsAndWatchesLargePrefixes) {
  constexpr int kKeys = 40;
  const std::string prefix = self_ + "/large/", value(128 << 10, 'x');
  for (int i = 0; i < kKeys; ++i) node->kv().put(prefix + std::to_string(i), value).value();
  EXPECT_EQ(std::ssize(node->kv().list(prefix).value().entries), kKeys);
  EXPECT_EQ(node->kv().list(prefix, {.limit = 33}).value().entries.size(), 33u);
  KvCursor cursor = node->kv().open_cursor(prefix);
  cursor.next().then([&](Result<KvEntries, Error> batch) {
    counted_ = static_cast<int>(batch.value().entries.size());
  });
  EXPECT_TRUE(eventually([&] { return counted_ == kKeys; }));
  cursor.next().then(
      [&](Result<KvEntries, Error> batch) { counted_ = code_of(batch) == "E_CLOSED"; });
  cursor.close();
  EXPECT_TRUE(eventually([&] { return counted_ == 1; }));
}

TEST_F(Conformance, KvWatchHandlerCanWrite) {
  const std::string key = self_ + "/chain";
  peer->kv().put(key, "0").value();
  const auto watch = node->kv().watch(key, [&](const KvEntry& entry) {
    EXPECT_EQ(entry.text(), std::to_string(counted_));
    if (++counted_ < 20)
      node->kv().put(key, std::to_string(counted_), {.expected_revision = entry.revision}).value();
  });
  EXPECT_TRUE(eventually([&] { return counted_ == 20; }));
}

TEST_F(Conformance, HandlerCanMakeABlockingRequest) {
  const auto inner = echo(*peer, "inner");
  const auto outer = node->on_request("outer", [&](const Request& request) {
    request.reply(node->request(other_, "inner", request.data(), kTimeout).get().value().data())
        .value();
  });
  EXPECT_EQ(await(peer->request(self_, "outer", "hi", kTimeout)).value().text(), "hi");
}

TEST_F(Conformance, SendDoesNotWaitForTheRunningHandler) {
  std::mutex mutex;
  const auto handler = node->on_message("mutex", [&](const Message&) {
    ++counted_;
    const std::lock_guard lock(mutex);
  });
  std::unique_lock lock(mutex);
  node->send(self_, "mutex", "").value();
  EXPECT_TRUE(node->fd() >= 0 || eventually([&] { return counted_ == 1; }));
  node->send(self_, "mutex", "").value();
  EXPECT_TRUE(node->diagnostics().on_path([](const PeerInfo&) {}).status());
  lock.unlock();
  EXPECT_TRUE(eventually([&] { return counted_ == 2; }));
}

TEST_F(Conformance, StalledConsumerBlocksOnlyItsChannel) {
  for (const auto& [from, to] : {std::pair(&*node, &*peer), std::pair(&*peer, &*node)}) {
    Node& sender = *from;
    std::vector<Delivery> held;  // these two belong to the handler thread
    bool is_stalled = true;
    std::atomic<bool> is_writable = false;
    counted_ = 0;
    const auto consumer = to->on_message("bulk", [&](const Message& m) {
      if (is_stalled) held.push_back(m.defer());
      ++counted_;
    });
    const std::string chunk(64 << 10, 'x'), name = to->name();
    int sent = 0;
    auto progress = Clock::now();
    ASSERT_TRUE(eventually([&] {
      for (; sent < 1000 && sender.send(name, "bulk", chunk); ++sent) progress = Clock::now();
      return counted_ >= 16 && Clock::now() - progress > 300ms;
    }));
    const auto writable =
        sender.on_writable([&](const Id&, std::string_view) { is_writable = true; });
    while (sent < 1000 &&
           code_of(sender.send(name, "bulk", chunk, {.timeout = 10ms})) != "E_TIMEOUT")
      ++sent;
    EXPECT_LE(sent, 64);  // one window covers the whole way
    const auto responder = echo(*to, "other");
    EXPECT_EQ(code_of(await(sender.request(name, "other", "", kTimeout))), "ok");
    to->post([&] {
      is_stalled = false;
      for (Delivery& delivery : held) delivery.complete();
    });
    ASSERT_TRUE(eventually([&] { return counted_ == sent && is_writable; }));
    EXPECT_TRUE(to->drain(kTimeout).get());  // the task refers to this scope
  }
}

TEST_F(Conformance, HandlerThatThrowsIsNotAcknowledged) {
  const auto raise = [](const Message&) { throw std::runtime_error("expected by the test"); };
  const auto messages = node->on_message("throw", raise);
  const auto requests = node->on_request("throw", raise);
  EXPECT_EQ(await(peer->send_acked({self_}, "throw", {}, kTimeout)).at(0).error.code,
            Errc::kReplyFailed);
  EXPECT_EQ(code_of(await(peer->request(self_, "throw", "", kTimeout))), "E_REPLY_FAILED");
}

TEST_F(Conformance, DeferredMessageIsAcknowledgedOnCompletion) {
  std::vector<Delivery> held;
  const auto handler = node->on_message("defer", [&](const Message& m) {
    held.push_back(m.defer());
    ++counted_;
  });
  auto first = peer->send_acked({self_}, "defer", {}, kTimeout);
  auto second = peer->send_acked({self_}, "defer", {}, kTimeout);
  ASSERT_TRUE(eventually([&] { return counted_ == 2; }));
  held.pop_back();
  EXPECT_EQ(await(std::move(second)).size(), 1u);
  EXPECT_FALSE(first.is_ready());
  held.back().complete();
  EXPECT_TRUE(await(std::move(first)).empty());
}

TEST_F(Conformance, HundredsOfChannelsNeedNoDescriptors) {
  const auto before = open_descriptors();
  std::vector<Subscription> responders;
  std::vector<Future<Result<Message, Error>>> replies;
  for (int i = 0; i < 150; ++i) {
    const std::string channel = "n" + std::to_string(i);
    responders.push_back(echo(*node, channel));
    responders.push_back(echo(*peer, channel));
    replies.push_back(node->request(other_, channel, "", kTimeout));
    replies.push_back(peer->request(self_, channel, "", kTimeout));
  }
  EXPECT_LT(open_descriptors(), before + 10);
  for (auto& reply : replies) ASSERT_EQ(code_of(await(std::move(reply))), "ok");
}

TEST_F(Conformance, InvalidCallsReportTheirOwnError) {
  EXPECT_EQ(code_of(count(*node, "").status()), "E_USAGE");
  EXPECT_EQ(code_of(echo(*node, "ginnel.wg").status()), "E_USAGE");
  EXPECT_EQ(code_of(node->send(other_, std::string(65, 'c'), "")), "E_USAGE");
  EXPECT_EQ(code_of(node->send(other_, "order", std::string((16 << 20) + 1, 'x'))), "E_TOO_LARGE");
  EXPECT_EQ(code_of(node->request(other_, "other", "", 1h).get()), "E_NOT_SERVED");
  std::vector<Subscription> watches;
  while (watches.size() < 1025)
    watches.push_back(node->diagnostics().on_path([](const PeerInfo&) {}));
  EXPECT_EQ(code_of(watches[1023].status()), "ok");
  EXPECT_EQ(code_of(watches[1024].status()), "E_LIMIT");
  EXPECT_EQ(code_of(node->on_stream("ginnel.wg", [](const Stream&) {}).status()), "E_USAGE");
}

TEST_F(Conformance, RequestToItself) {
  auto waiting =
      node->request(self_, "self", "early", kTimeout, {.if_unserved = IfUnserved::kWait});
  EXPECT_EQ(code_of(node->request(self_, "self", "", 1h).get()), "E_NOT_SERVED");
  const auto responder = echo(*node, "self");
  EXPECT_EQ(waiting.get().value().text(), "early");
}

TEST_F(Conformance, PublishAndAnyResponderFollowTheAccessRules) {
  const auto denied_messages = count(*peer, "forbidden");
  const auto denied_requests = echo(*peer, "forbidden");
  const auto responder = echo(*peer, self_);
  const auto remote = count(*peer, self_);
  const auto local = count(*node, self_);
  ASSERT_TRUE(
      eventually([&] { return node->diagnostics().subscribers(self_).value().size() == 2; }));
  EXPECT_TRUE(node->diagnostics().subscribers("forbidden").value().empty());
  node->publish("forbidden", "x").value();
  const Error denial = node->flush(kTimeout).get().error();
  EXPECT_EQ(denial.code, Errc::kDenied);
  EXPECT_EQ(remedy_name(denial.remedy), "allow_service");
  EXPECT_EQ(denial.remedy_arguments, std::vector<std::string>{"channel/forbidden"});
  EXPECT_NE(denial.hint.find("admin().policy()"), std::string::npos) << denial.hint;
  node->publish(self_, "x").value();
  node->flush(kTimeout).value();
  EXPECT_EQ(node->request(kAnyResponder, self_, "", kTimeout).get().value().from(), peer->id());
  EXPECT_EQ(code_of(node->request(kAnyResponder, "forbidden", "", 1h).get()), "E_DENIED");
  node->send(other_, "forbidden", "x").value();
  EXPECT_EQ(code_of(node->flush(kTimeout).get()), "E_DENIED");
  EXPECT_TRUE(eventually([&] { return counted_ == 2; }));
}

TEST_F(Conformance, VisibleSubscriptionsJoinExistingOnesAtOnce) {
  for (int round = 0; round < 3; ++round) {
    // With a subscriber of its own, the peer has no reason to wait for another.
    const std::string channel = self_ + ".visible" + std::to_string(round);
    const std::array subscriptions{count(*peer, channel), count(*node, channel),
                                   echo(*peer, channel), echo(*node, channel)};
    await(node->wait_visible(kTimeout)).value();
    peer->publish(channel, "x").value();
    EXPECT_EQ(peer->diagnostics().responders(channel).value().size(), 2u);
    await(peer->flush(kTimeout)).value();
    EXPECT_EQ(counted_.exchange(0), 2);
  }
}

TEST_F(Conformance, DatagramsAndStreams) {
  const auto datagrams = count(*node, "other");
  EXPECT_TRUE(
      eventually([&] { return peer->send_datagram(self_, "other", {}).get() && counted_ > 0; }));
  const auto acceptor = peer->on_stream("other", [](Stream stream) {
    stream.finish().value();
    stream.on_readable([stream] {});  // keeps it open
  });
  std::atomic<bool> is_readable = false;
  Stream stream = node->open_stream(other_, "other", kTimeout).get().value();
  stream.on_readable([&] { is_readable = node->in_handler(); });
  ASSERT_TRUE(eventually([&] { return is_readable.load(); }));
  std::array<std::byte, 1> buffer;
  EXPECT_EQ(stream.read(buffer).value(), 0u);
}

TEST_F(Conformance, StreamsOutliveTheirWriter) {
  auto [finished, complete] = connect(*node, *peer);
  auto [unfinished, truncated] = connect(*node, *peer);
  write(finished, 2'000'000);
  write(unfinished, 2'000'000);
  Stream(std::move(finished)).finish().value();
  EXPECT_EQ(node->close({.linger = kTimeout}).value().undelivered, 0u);
  open();
  EXPECT_EQ(read_to_end(complete), "2000000 ok");
  EXPECT_TRUE(read_to_end(truncated).starts_with("2000000 E_"));
}

TEST_F(Conformance, CloseLetsAcceptedStreamsFinish) {
  const auto acceptor = node->on_stream("bulk", [&](Stream stream) {
    ++counted_;
    stream.on_readable([stream]() mutable {
      std::array<std::byte, 16> buffer;
      while (const auto size = stream.read(buffer)) {
        if (*size == 0) return (void)stream.finish();
        (void)stream.write(std::span(buffer).first(*size));
      }
    });
  });
  Stream client = await(peer->open_stream(self_, "bulk", kTimeout)).value();
  ASSERT_TRUE(eventually([&] { return counted_ == 1; }));
  std::jthread late_writer([&] {
    while (peer->open_stream(self_, "bulk", kTimeout).get()) continue;  // until closing starts
    (void)client.write(std::as_bytes(std::span(std::string_view("late"))));
    (void)client.finish();
  });
  EXPECT_EQ(node->close({.linger = kTimeout}).value().undelivered, 0u);
  late_writer.join();
  open();
  EXPECT_EQ(read_to_end(client), "4 ok");
}

// Each kind is started more often than the node's limits would allow if a canceled call stayed.
TEST_F(Conformance, CanceledCallsHoldNothing) {
  const std::vector<std::byte> data(1 << 20);
  const auto cancel = [](auto future) {
    (void)node->send_datagram(node->name(), "other", {}).get();  // the node has the call by now
    future.cancel();
    return future.get();
  };
  for (int i = 0; i < 300; ++i) {
    ASSERT_EQ(code_of(cancel(node->request("nobody", "other", data, 1h))), "E_CANCELLED");
  }
  for (int i = 0; i < 1100; ++i)
    ASSERT_EQ(code_of(cancel(node->open_stream("nobody", "other", 1h))), "E_CANCELLED");
}

TEST_F(Conformance, CancellationRacesWithAGrant) {
  const std::string name = self_ + "-race";
  for (int i = 0; i < 40; ++i) {
    auto wait = node->lock(name, 1h);
    (void)wait.wait_for(i * 50us);
    wait.cancel();
    EXPECT_EQ(wait.wait_for(kTimeout), std::future_status::ready);
  }
  EXPECT_EQ(code_of(await(peer->lock(name, kTimeout))), "ok");
}

TEST_F(Conformance, CanceledCursorLosesNothing) {
  const std::string key = self_ + "/canceled";
  KvCursor cursor = node->kv().open_cursor(key);
  cursor.next().value();
  cursor.next().cancel();
  const auto revision = node->kv().put(key, "x").value();
  cursor.next().then(
      [&](const auto& batch) { counted_ = batch.value().entries.at(0).revision == revision; });
  EXPECT_TRUE(eventually([&] { return counted_ == 1; }));
}

TEST_F(Conformance, UnreadStreamIsReportedAtBothEnds) {
  std::pair ends = connect(*peer, *node);
  write(ends.first, 10);
  ASSERT_TRUE(eventually([&] { return ends.first.unacknowledged() == 0; }));
  EXPECT_EQ(node->close({.linger = 1s}).value().unhandled, 1u);
  open();
  EXPECT_TRUE(eventually([&] { return !ends.first.write({}); }));
  EXPECT_FALSE(peer->flush(kTimeout).get());
}

TEST_F(Conformance, StreamThatReachesNoHandlerFails) {
  std::promise<void> resume;
  auto acceptor = peer->on_stream("bulk", [&](const Stream&) { ++counted_; });
  peer->post([resumed = resume.get_future().share()] { resumed.wait(); });
  Stream stream = node->open_stream(other_, "bulk", kTimeout).get().value();
  write(stream, 10);
  Stream(std::move(stream)).finish().value();
  acceptor.cancel();
  resume.set_value();
  EXPECT_TRUE(eventually([&] { return code_of(node->flush(kTimeout).get()) == "E_CANCELLED"; }));
  EXPECT_EQ(counted_, 0);
}

TEST_F(Conformance, WatchesReportTheCurrentStateAndChanges) {
  // Together, these values exceed the window of a watch.
  for (const char* key : {"/1", "/2", "/3"})
    node->metadata().put(self_ + key, std::string(150'000, 'x')).value();
  std::atomic<bool> is_online = false, has_master = false, has_tag = false;
  const auto values = node->metadata().watch(self_ + "/", [&](const SharedValue&) { ++counted_; });
  const auto connection = node->on_connection(
      [&](ConnectionState state) { is_online = state == ConnectionState::kOnline; });
  const auto master = node->on_master([&](const auto& info) { has_master = info.has_value(); });
  const auto members = node->gossip().on_member([&](const MemberInfo& member) {
    if (member.id == peer->id() && member.tags.contains("rack")) has_tag = true;
  });
  peer->gossip().change_tags({.set = {{"rack", "7"}}}).value();
  EXPECT_TRUE(eventually([&] { return counted_ == 3 && is_online && has_master && has_tag; }));
}

TEST_F(Conformance, CloseDeliversOrReports) {
  const auto receiver = count(*peer, "close");
  for (int i = 0; i < 900; ++i) node->send(other_, "close", std::string(1000, 'x')).value();
  EXPECT_EQ(node->close({.linger = kTimeout}).value().undelivered, 0u);
  EXPECT_TRUE(eventually([&] { return counted_ == 900; }));
  EXPECT_EQ(code_of(node->send(other_, "close", "")), "E_CLOSED");
  open();
  std::string reported;
  const auto losses =
      node->on_undelivered([&](const Undelivered& lost) { reported = lost.peer_text; });
  node->send("nobody", "close", "x").value();
  auto pending = node->request("nobody", "close", "", 1h);
  EXPECT_EQ(node->close({.linger = 10ms}).value().undelivered, 1u);
  EXPECT_EQ(reported, "nobody");
  EXPECT_EQ(code_of(pending.get()), "E_CLOSED");
  open();
}

// Not for external loops, which are single-threaded.
class Stress : public Conformance {
 protected:
  // Repeats `work` on a new thread until the test ends.
  void spawn(std::function<void()> work) {
    threads_.emplace_back([work = std::move(work)](const std::stop_token& stop) {
      for (; !stop.stop_requested(); std::this_thread::sleep_for(1ms)) work();
    });
  }
  void use_stream() {
    auto stream = node->open_stream(other_, "other", kTimeout).get();
    if (!stream) return;
    stream->on_writable([] {});
    (void)stream->write(std::as_bytes(std::span(self_)));
  }

  std::vector<std::jthread> threads_;
};

TEST_F(Stress, ManyThreadsUseAndCloseOneNode) {
  constexpr int kRounds = 100;
  std::array<int, 3> sent{}, received{};
  std::atomic<int> replies = 0;
  const auto sink = peer->on_message("order", [&](const Message& m) {
    const std::string text = m.text();
    EXPECT_EQ(std::stoi(text.substr(1)), received.at(static_cast<std::size_t>(text[0]))++);
    ++counted_;
  });
  const auto responder = echo(*peer, "inner");
  const auto acceptor = peer->on_stream("other", [](const Stream&) {});
  const auto racing = node->on_request("outer", [](const Request& request) {
    auto rival = std::async(std::launch::async, [&] { return request.reply("a").has_value(); });
    const bool won = request.reply("b").has_value();
    EXPECT_FALSE(rival.get() && won);
  });
  node->request(other_, "inner", "", kTimeout).get().value();
  for (std::size_t i = 0; i < sent.size(); ++i) {
    spawn([&, i] {
      while (node->send(other_, "order", static_cast<char>(i) + std::to_string(sent[i]),
                        {.timeout = 1s}) &&
             ++sent[i] % 10 != 0) {
      }
    });
  }
  spawn([&] { replies += peer->request(self_, "outer", "", 2s).get().has_value(); });
  spawn([&] { (void)node->request(other_, "inner", "", kTimeout).get(); });
  spawn([&] {
    (void)node->flush(1s).get();
    (void)node->diagnostics().peers().get();
    (void)node->lock(self_, 0s).get();
  });
  spawn([&] { use_stream(); });
  spawn([&] {
    int calls = 0;  // must not be touched after cancel()
    const auto brief = node->on_message(self_, [&](const Message& m) {
      ++calls;
      m.defer().complete();
    });
    const auto paths = node->diagnostics().on_path([&](const PeerInfo&) { ++calls; });
    (void)node->publish(self_, "x");
    node->send_acked({self_}, self_, {}, 1s).then([](const std::vector<Failed>&) {});
  });
  EXPECT_TRUE(eventually([&] { return replies >= kRounds; }));
  const auto undelivered = static_cast<int>(node->close({.linger = kTimeout}).value().undelivered);
  threads_.clear();
  EXPECT_TRUE(eventually([&] { return counted_ + undelivered >= sent[0] + sent[1] + sent[2]; }));
  open();
}

// Only for attached nodes. The caller restarts the daemon on request.
using Restart = Conformance;

TEST_F(Restart, ReportsLossesAndResumesSubscriptions) {
  const auto responder = echo(*node, "outer");
  const auto losses = node->on_undelivered([&](const Undelivered&) { ++counted_; });
  const Lock lock =
      node->lock("restart", kTimeout, {[&](const Error&) { ++counted_; }}).get().value();
  node->send("nobody", "close", "x").value();
  auto pending = node->request("nobody", "close", "", 1h);
  std::cout << "restart the daemon" << std::endl;
  EXPECT_EQ(code_of(pending.get()), "E_NOT_RUNNING");
  EXPECT_TRUE(eventually([&] { return counted_ == 2; }));
  EXPECT_FALSE(lock.is_held());
  EXPECT_TRUE(eventually([&] { return await(peer->request(self_, "outer", "", 1s)).has_value(); }));
}

TEST_F(Restart, FailsStreamsAndReportsTheConnection) {
  ASSERT_TRUE(node->wait_online(kTimeout).get());
  const auto connection = node->on_connection([&](ConnectionState state) {
    EXPECT_EQ(state, counted_++ == 1 ? ConnectionState::kOffline : ConnectionState::kOnline);
  });
  const auto acceptor = node->on_stream("other", [](Stream stream) { stream.finish().value(); });
  auto [local, remote] = connect(*node, *peer);
  const std::vector<std::byte> data(1 << 20);
  while (local.write(data) && code_of(node->flush(1s).get()) != "E_TIMEOUT") {
  }
  std::cout << "restart the daemon" << std::endl;
  EXPECT_EQ(code_of(node->flush(kTimeout).get()), "E_UNREACHABLE");
  EXPECT_EQ(read_to_end(local), "0 E_UNREACHABLE");
  EXPECT_TRUE(eventually([&] { return counted_ == 3; }));
  EXPECT_TRUE(await(peer->open_stream(self_, "other", kTimeout)));
  EXPECT_TRUE(read_to_end(remote).ends_with("E_UNREACHABLE"));
}

}  // namespace
}  // namespace ginnel

int main(int argc, char** argv) {
  using ginnel::Conformance;
  ::testing::InitGoogleTest(&argc, argv);
  if (argc != 4) return 2;
  Conformance::mode = argv[1];
  Conformance::dir = argv[2];
  Conformance::peer = ginnel::Node::open({.dir = argv[3]}).value();
  Conformance::open();
  const int status = RUN_ALL_TESTS();
  Conformance::node.reset();
  Conformance::peer.reset();
  return status;
}
