// Requests and replies between complete nodes.
#include <gtest/gtest.h>

#include "node/messaging/message_sender.h"
#include "node/node.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

using wire::ReplyCode;

class RequestsTest : public NodeTest {
 protected:
  void start_peers() {
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    ASSERT_TRUE(
        wire_.run(3s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
  }
  void send_request(std::uint64_t call, std::string_view text, Nanoseconds timeout = 10s) {
    alice_->node->messages().request(wire_.now(), call, "bob", "sum", bytes_of(text), timeout,
                                     WhenUnserved::kWait);
  }
  // Dequeues Bob's pending requests.
  std::vector<IncomingParcel> take_requests() {
    std::vector<IncomingParcel> out;
    const Id from = alice_->node->self().id;
    while (auto request =
               bob_->node->receiver().take(wire_.now(), from, "sum", KcpStreamKind::kRequests))
      out.push_back(*request);
    return out;
  }
  void reply(const IncomingParcel& request, std::string_view text,
             ReplyCode code = ReplyCode::kOk) {
    bob_->node->messages().reply(wire_.now(), request, {code, bytes_of(text)});
  }
  const RequestCompleted* completed(std::uint64_t call) const {
    const RequestCompleted* out = nullptr;
    for (const Event& event : alice_->events) {
      const auto* found = std::get_if<RequestCompleted>(&event);
      if (!found || found->call != call) continue;
      EXPECT_EQ(out, nullptr) << "completed twice";
      out = found;
    }
    return out;
  }
  bool run(Nanoseconds limit, const std::function<bool()>& until) {
    return wire_.run(limit, until);
  }
  void run(Nanoseconds limit) {
    wire_.run(limit, [] { return false; });
  }

  std::shared_ptr<TestNode> alice_, bob_;
};

TEST_F(RequestsTest, MatchesRepliesToRequests) {
  start_peers();
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  send_request(1, "one");
  send_request(2, "two");
  std::vector<IncomingParcel> got;
  ASSERT_TRUE(run(2s, [&] {
    for (IncomingParcel& request : take_requests()) got.push_back(std::move(request));
    return got.size() == 2;
  }));
  EXPECT_EQ(as_string_view(got[0].data), "one");
  reply(got[1], "2");  // in any order
  reply(got[0], "1");
  ASSERT_TRUE(run(2s, [&] { return completed(1) && completed(2); }));
  EXPECT_EQ(as_string_view(*completed(1)->reply), "1");
  EXPECT_EQ(as_string_view(*completed(2)->reply), "2");
  EXPECT_EQ(completed(1)->peer, bob_->node->self().id);
}

TEST_F(RequestsTest, PropagatesResponderErrors) {
  start_peers();
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  send_request(1, "one");
  send_request(2, "two");
  std::vector<IncomingParcel> got;
  ASSERT_TRUE(run(2s, [&] {
    for (IncomingParcel& request : take_requests()) got.push_back(std::move(request));
    return got.size() == 2;
  }));
  reply(got[0], "", ReplyCode::kFailed);
  reply(got[1], "", ReplyCode::kDenied);
  ASSERT_TRUE(run(2s, [&] { return completed(1) && completed(2); }));
  EXPECT_EQ(completed(1)->reply.error().code, Errc::kReplyFailed);
  EXPECT_EQ(completed(2)->reply.error().code, Errc::kDenied);
}

TEST_F(RequestsTest, UnservedRequestExpiresAndIsDiscarded) {
  start_peers();
  send_request(1, "one", 3s);
  run(2900ms);
  EXPECT_EQ(completed(1), nullptr);
  ASSERT_TRUE(run(200ms, [&] { return completed(1) != nullptr; }));
  EXPECT_EQ(completed(1)->reply.error().code, Errc::kNotServed);
  run(1s);
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  run(5s);
  EXPECT_TRUE(take_requests().empty());
}

TEST_F(RequestsTest, IgnoresReplyAfterTimeout) {
  start_peers();
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  send_request(1, "one", 2s);
  std::vector<IncomingParcel> got;
  ASSERT_TRUE(run(1s, [&] { return !(got = take_requests()).empty(); }));
  run(3s);
  EXPECT_EQ(completed(1)->reply.error().code, Errc::kTimeout);
  reply(got[0], "late");
  run(3s);
  EXPECT_FALSE(completed(1)->reply);
}

// Requests and replies may be as large as the messages of a channel.
TEST_F(RequestsTest, TransfersLargePayloadsIntact) {
  start_peers();
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  ByteVector large(3 << 20);
  for (std::size_t i = 0; i < large.size(); ++i) large[i] = static_cast<std::byte>(i * 31 % 251);
  alice_->node->messages().request(wire_.now(), 1, "bob", "sum", large, 600s);
  std::vector<IncomingParcel> got;
  ASSERT_TRUE(run(120s, [&] { return !(got = take_requests()).empty(); }));
  EXPECT_TRUE(equal(got[0].data, large));
  reply(got[0], as_string_view(large));
  ASSERT_TRUE(run(120s, [&] { return completed(1) != nullptr; }));
  EXPECT_EQ(*completed(1)->reply, large);
}

TEST_F(RequestsTest, QueuesRepliesUnderBackpressure) {
  start_peers();
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  for (std::uint64_t call = 1; call <= 8; ++call) send_request(call, "x", 300s);
  std::vector<IncomingParcel> got;
  ASSERT_TRUE(run(2s, [&] {
    for (IncomingParcel& request : take_requests()) got.push_back(std::move(request));
    return got.size() == 8;
  }));
  const std::string large(700'000, 'y');
  for (const IncomingParcel& request : got) reply(request, large);
  ASSERT_TRUE(run(120s, [&] { return completed(8) != nullptr; }));
  run(1s);
  for (std::uint64_t call = 1; call <= 8; ++call) {
    ASSERT_TRUE(completed(call) && completed(call)->reply) << call;
    EXPECT_EQ(completed(call)->reply->size(), large.size());
  }
}

TEST_F(RequestsTest, BoundsQueuedRepliesPerPeer) {
  start_peers();
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  send_request(1, "x");
  std::vector<IncomingParcel> got;
  ASSERT_TRUE(run(5s, [&] { return !(got = take_requests()).empty(); }));
  reply(got[0], std::string(std::size_t{8} << 20, 'y'));  // fills the KCP stream
  for (std::size_t i = 0; i < kQueuedRepliesMax; ++i) reply(got[0], "y");
  const std::size_t full = bob_->node->messages().outstanding();
  reply(got[0], "y");
  EXPECT_EQ(bob_->node->messages().outstanding(), full);
}

TEST_F(RequestsTest, DeadlineIncludesTheTimeSpentInTheKcpStream) {
  start_peers();
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  const Instant deadline = wire_.now() + 10s;
  send_request(1, "expired", 2s);
  send_request(2, "current", 10s);
  run(5s);
  const auto got = take_requests();
  ASSERT_EQ(got.size(), 1u);
  EXPECT_LT(std::chrono::abs(*got[0].deadline - deadline), 100ms);
}

TEST_F(RequestsTest, QueuesRequestUntilNameResolves) {
  alice_ = join_and_start("alice");
  send_request(1, "one", 20s);
  run(3s);
  bob_ = join_and_start("bob");
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  std::vector<IncomingParcel> got;
  ASSERT_TRUE(run(15s, [&] { return !(got = take_requests()).empty(); }));
  reply(got[0], "1");
  EXPECT_TRUE(run(2s, [&] { return completed(1) && completed(1)->reply; }));
}

// The reverse path is down for longer than `retain`.
TEST_F(RequestsTest, DeliversRequestAtMostOnce) {
  start_peers();
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  send_request(9, "first");
  std::vector<IncomingParcel> first;
  ASSERT_TRUE(run(1s, [&] { return !(first = take_requests()).empty(); }));
  reply(first[0], "ok");
  ASSERT_TRUE(run(5s, [&] { return completed(9) != nullptr; }));
  const Endpoint alice_at = alice_->host->endpoint;
  wire_.drop = [&](const Endpoint&, const Endpoint& to) { return to == alice_at; };
  send_request(1, "one", 300s);
  std::vector<IncomingParcel> got;
  ASSERT_TRUE(run(5s, [&] { return !(got = take_requests()).empty(); }));
  run(100s);
  wire_.drop = nullptr;
  run(60s);
  EXPECT_TRUE(take_requests().empty());
  EXPECT_EQ(completed(1)->reply.error().code, Errc::kUnreachable);
}

TEST_F(RequestsTest, PendingRequestsFailWhenPeerLeaves) {
  start_peers();
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  send_request(1, "one", 100s);
  std::vector<IncomingParcel> got;
  ASSERT_TRUE(run(1s, [&] { return !(got = take_requests()).empty(); }));
  run(5s);  // now the path is direct
  bob_->node->leave(wire_.now());
  ASSERT_TRUE(run(1s, [&] { return completed(1) != nullptr; }));
  EXPECT_EQ(completed(1)->reply.error().code, Errc::kUnreachable);
}

TEST_F(RequestsTest, CanceledRequestIsNeitherDeliveredNorCompleted) {
  start_peers();
  send_request(1, "one", 100s);
  run(1s);
  alice_->node->cancel(1);
  run(1s);
  bob_->node->receiver().subscribe("sum", KcpStreamKind::kRequests);
  run(100s);
  EXPECT_TRUE(take_requests().empty());
  EXPECT_EQ(completed(1), nullptr);
}

}  // namespace
}  // namespace ginnel::node
