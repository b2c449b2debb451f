// ICMP "port unreachable" for a peer: genuine, forged, or for one path only.
#include "node/messaging/message_sender.h"
#include "node/messaging/streams.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class KilledPeer : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    serve(*bob_);
    stream_ = open("bob").value();
    run_for(3s);
    ASSERT_TRUE(alice().sessions().find(bob_->identity.id())->uses_path(kSocket));
    wire_.tap = [this](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
      if (from != alice_->host->endpoint) return;
      sent_bytes_ += bytes.size();
      if (sends_errors_ && to == bob_->host->endpoint) quotes_.push_back(to_vector(bytes));
    };
  }
  Node& alice() { return *alice_->node; }
  void serve(TestNode& server) {
    server.node->streams().subscribe("web");
    server.node->receiver().subscribe("work", KcpStreamKind::kRequests);  // never replies
    server.node->receiver().subscribe("chat");
    servers_.push_back(&server);
  }
  // Also accepts streams, and delivers the errors.
  bool run_until(Nanoseconds limit, const std::function<bool()>& until) {
    for (const Instant end = wire_.now() + limit; !until();) {
      if (wire_.now() >= end) return false;
      wire_.run(20ms, [] { return false; });
      for (const ByteVector& quote : std::exchange(quotes_, {}))
        alice().handle_port_unreachable(wire_.now(), bob_->host->endpoint, quote);
      for (TestNode* server : servers_) {
        for (const Event& event : std::exchange(server->events, {})) {
          if (const auto* incoming = std::get_if<StreamIncoming>(&event))
            server->node->streams().accept(incoming->id);
        }
      }
    }
    return true;
  }
  void run_for(Nanoseconds time) {
    run_until(time, [] { return false; });
  }
  template <class E>
  const E* result_of(std::uint64_t call) const {
    for (const Event& event : alice_->events) {
      if (const auto* result = std::get_if<E>(&event); result && result->call == call)
        return result;
    }
    return nullptr;
  }
  Result<StreamId, Error> open(std::string_view peer, Nanoseconds limit = 5s) {
    const std::uint64_t call = ++calls_;
    alice().streams().open(wire_.now(), call, peer, "web", 20s);
    if (!run_until(limit, [&] { return result_of<StreamOpened>(call) != nullptr; }))
      return Fail(Error{Errc::kTimeout, "still pending", ""});
    return result_of<StreamOpened>(call)->stream;
  }
  std::uint64_t request(std::string_view peer) {
    alice().messages().request(wire_.now(), ++calls_, peer, "work", {}, 1h);
    return calls_;
  }
  void kill_bob() { bob_->host->down = sends_errors_ = true; }
  void restart_bob() {
    sends_errors_ = false;
    std::erase(servers_, bob_.get());
    bob_ = start(bob_->config, bob_->identity.clone(), bob_->host->endpoint, ++epoch_,
                 PersistentState::from_records(bob_->disk));
    serve(*bob_);
  }
  bool has_ended(std::uint64_t call) const { return result_of<RequestCompleted>(call) != nullptr; }
  bool has_stream_failed() { return alice().streams().progress(stream_).error.has_value(); }

  std::shared_ptr<TestNode> alice_, bob_;
  std::vector<TestNode*> servers_;
  StreamId stream_;
  bool sends_errors_ = false;  // for each of Alice's datagrams to Bob's endpoint
  std::vector<ByteVector> quotes_;
  std::size_t sent_bytes_ = 0;
  std::uint64_t calls_ = 0, epoch_ = 100;
};

TEST_F(KilledPeer, WaitingCallsFailWithinThreeSecondsEachTime) {
  for (int i = 0; i < 8; ++i) {
    const std::uint64_t call = request("bob");
    run_for(2s + i * 1130ms);
    kill_bob();
    ASSERT_TRUE(run_until(3s, [&] { return has_ended(call); })) << i;
    EXPECT_EQ(result_of<RequestCompleted>(call)->reply.error().code, Errc::kUnreachable);
    restart_bob();
    run_for(3s);
    EXPECT_TRUE(has_stream_failed());
    stream_ = open("bob").value();
  }
}

// A router that restarts rejects the datagrams for which it has no mapping.
TEST_F(KilledPeer, ErrorsDuringAnOutageFailNewOpensButNoStream) {
  ASSERT_TRUE(alice().streams().write(stream_, bytes_of("x")));
  kill_bob();
  EXPECT_EQ(open("bob", 3s).error().code, Errc::kUnreachable);
  run_for(45s);
  bob_->host->down = sends_errors_ = false;
  EXPECT_TRUE(run_until(10s, [&] { return alice().streams().unacknowledged(stream_) == 0; }));
  EXPECT_FALSE(has_stream_failed());
  EXPECT_TRUE(open("bob"));
}

TEST_F(KilledPeer, LaterClientsFailTooAfterTheRouteHasMovedToTheRelay) {
  kill_bob();
  run_for(10s);
  EXPECT_EQ(open("bob", 3s).error().code, Errc::kUnreachable);
  const std::uint64_t call = request("bob");
  EXPECT_TRUE(run_until(3s, [&] { return has_ended(call); }));
}

TEST_F(KilledPeer, LeavesAnyUntilItReturns) {
  const auto carol = join_and_start("carol");
  serve(*carol);
  run_for(2s);
  kill_bob();
  ASSERT_EQ(open("bob", 3s).error().code, Errc::kUnreachable);
  for (int i = 0; i < 4; ++i) EXPECT_EQ(open("@any", 800ms).value().peer, carol->identity.id());
  restart_bob();
  run_for(3s);
  EXPECT_NE(open("@any").value().peer, open("@any").value().peer);
}

TEST_F(KilledPeer, ServerThatKeepsRefusingIsEjected) {
  const auto carol = join_and_start("carol");
  serve(*carol);
  run_for(2s);
  const auto report_refusals = [&](int count) {
    while (count-- > 0)
      alice().streams().open(wire_.now(), ++calls_, "@any", "web", 5s, {bob_->identity.id()});
    run_for(1s);
  };
  report_refusals(4);
  ASSERT_TRUE(alice().streams().write(stream_, bytes_of("x")));
  report_refusals(4);
  EXPECT_EQ(open("@any").value().peer, bob_->identity.id());
  report_refusals(1);
  for (int i = 0; i < 4; ++i) EXPECT_EQ(open("@any").value().peer, carol->identity.id());
}

TEST_F(KilledPeer, MessagesWaitForAnOrderlyRestart) {
  bob_->node->receiver().stop(wire_.now());
  run_for(200ms);
  kill_bob();  // before its GOODBYE
  ASSERT_TRUE(alice().messages().send(wire_.now(), "bob", "chat", bytes_of("plain")));
  alice().messages().send_acked(wire_.now(), ++calls_, "bob", "chat", bytes_of("acked"), 1min);
  run_for(8s);
  restart_bob();
  ASSERT_TRUE(run_until(10s, [&] { return !alice_->acks.empty(); }));
  EXPECT_FALSE(alice_->acks[0].error);
  EXPECT_EQ(bob_->messages.size(), 2u);
}

TEST_F(KilledPeer, ErrorsForOnePathOnlyMoveTheTrafficToTheRelay) {
  sends_errors_ = true;
  wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
    return from.address != kHubEndpoint.address && to.address != kHubEndpoint.address;
  };
  const std::uint64_t call = request("bob");
  EXPECT_FALSE(run_until(45s, [&] { return has_stream_failed(); }));
  EXPECT_FALSE(result_of<RequestCompleted>(call));
}

TEST_F(KilledPeer, ErrorsWithAGuessedQuoteAreIgnoredEvenDuringAnOutage) {
  const std::uint64_t call = request("bob");
  wire_.drop = [](const Endpoint&, const Endpoint&) { return true; };
  for (int i = 0; i < 250; ++i) {
    ByteVector quote(i % 17, static_cast<std::byte>(i));
    for (std::size_t j = 0; j < std::min<std::size_t>(4, quote.size()); ++j)
      quote[j] = j == 0 ? std::byte{4} : std::byte{0};
    quotes_.push_back(quote);
    run_for(20ms);
  }
  EXPECT_FALSE(has_ended(call));
}

TEST_F(KilledPeer, StrayErrorDoesNotHideALaterCrash) {
  const std::uint64_t call = request("bob");
  sends_errors_ = true;
  run_for(2s);
  sends_errors_ = false;
  run_for(5s);
  kill_bob();
  EXPECT_TRUE(run_until(3s, [&] { return has_ended(call); }));
}

TEST_F(KilledPeer, ContinuousForgeryCostsOneConfirmation) {
  const auto traffic = [&] {
    (void)request("bob");
    sent_bytes_ = 0;
    run_for(50s);
    return sent_bytes_;
  };
  const std::size_t usual = traffic();
  sends_errors_ = true;
  EXPECT_LT(traffic(), usual + 4000);
  EXPECT_FALSE(has_ended(calls_));
}

TEST_F(KilledPeer, ForgeryDoesNotTurnLossAndOutagesIntoFailures) {
  bool is_down = false;
  wire_.drop = [&](const Endpoint&, const Endpoint&) { return is_down || rng_.chance(0.3); };
  sends_errors_ = true;
  const std::uint64_t first = request("bob");
  for (int i = 0; i < 20; ++i) {
    (void)request("bob");
    is_down = false;
    run_for(10s);
    is_down = true;
    run_for(rng_.between(0s, 4s));
  }
  EXPECT_FALSE(has_ended(first));
}

}  // namespace
}  // namespace ginnel::node
