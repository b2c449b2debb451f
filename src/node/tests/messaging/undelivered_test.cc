// Unacknowledged sends are returned to the sender if the peer restarts, leaves, times out or never
// appears.
#include <gtest/gtest.h>

#include <algorithm>

#include "node/messaging/message_sender.h"
#include "node/node.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class UndeliveredTest : public NodeTest {
 protected:
  void start_peers(Nanoseconds retain = Config().retain) {
    auto [alice_config, alice_identity] = enroll("alice");
    alice_config.retain = retain;
    alice_ = start(std::move(alice_config), std::move(alice_identity), next_endpoint(), 5);
    auto [config, identity] = enroll("bob");
    bob_config_ = config;
    bob_identity_ = identity.clone();
    bob_at_ = next_endpoint();
    bob_ = start(std::move(config), std::move(identity), bob_at_, 5);
    ASSERT_TRUE(
        wire_.run(3s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
    bob_->node->receiver().subscribe("chat");
    ASSERT_TRUE(send("0"));
    ASSERT_TRUE(wire_.run(2s, [&] { return bob_->messages.size() == 1; }));
    wire_.run(5s, [] { return false; });  // wait for the ACK and a direct path
  }
  bool send(std::string_view text) {
    return alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of(text)).has_value();
  }
  void set_outage(bool down) {
    if (!down) return void(wire_.drop = nullptr);
    wire_.drop = [](const Endpoint&, const Endpoint&) { return true; };
  }
  std::vector<Undelivered> undelivered() const {
    std::vector<Undelivered> out;
    for (const Event& event : alice_->events) {
      if (const auto* returned = std::get_if<Undelivered>(&event)) out.push_back(*returned);
    }
    return out;
  }
  std::vector<std::string> texts() const {
    std::vector<std::string> out;
    for (const Undelivered& returned : undelivered())
      out.emplace_back(as_string_view(wire::first_message(*returned.batch)));
    return out;
  }
  std::size_t arrived(const std::string& text) const {
    return static_cast<std::size_t>(
        std::ranges::count(bob_->messages, text, &std::pair<std::string, std::string>::second));
  }
  // Simulates a crash and restart, without GOODBYE.
  void restart_bob() {
    bob_->host->down = true;
    bob_ = start(bob_config_, bob_identity_.clone(), bob_at_, 6);
    bob_->node->receiver().subscribe("chat");
  }

  std::shared_ptr<TestNode> alice_, bob_;
  Config bob_config_;
  LocalIdentity bob_identity_;
  Endpoint bob_at_;
};

TEST_F(UndeliveredTest, ReturnsInFlightMessagesOnceOnPeerRestart) {
  start_peers();
  set_outage(true);
  ASSERT_TRUE(send("1"));
  ASSERT_TRUE(send("2"));
  wire_.run(5s, [] { return false; });
  restart_bob();
  set_outage(false);
  ASSERT_TRUE(wire_.run(60s, [&] { return texts().size() == 2; }));
  EXPECT_EQ(texts(), (std::vector<std::string>{"1", "2"}));
  EXPECT_TRUE(undelivered()[0].sent);
  EXPECT_EQ(undelivered()[0].error.code, Errc::kUnreachable);
  EXPECT_EQ(undelivered()[0].channel, "chat");
  ASSERT_TRUE(send("3"));
  ASSERT_TRUE(wire_.run(60s, [&] { return arrived("3") == 1; }));
  wire_.run(60s, [] { return false; });
  EXPECT_EQ(arrived("1") + arrived("2"), 0u);
  EXPECT_EQ(texts().size(), 2u);
}

TEST_F(UndeliveredTest, SendDuringHelloExchangeDoesNotHideEarlierLoss) {
  start_peers(/*retain=*/1h);
  const auto session = [&] { return alice_->node->sessions().find(bob_->node->self().id); };
  set_outage(true);
  ASSERT_TRUE(send("1"));
  ASSERT_TRUE(wire_.run(10min, [&] { return !session()->has_key_pair; }));
  restart_bob();
  set_outage(false);
  ASSERT_TRUE(wire_.run(2min, [&] { return !session()->is_ready(); }));
  ASSERT_TRUE(send("2"));
  wire_.run(60s, [] { return false; });
  EXPECT_EQ(texts(), std::vector<std::string>{"1"});
  EXPECT_EQ(arrived("1"), 0u);
  EXPECT_EQ(arrived("2"), 1u);
}

TEST_F(UndeliveredTest, ReturnsMessagesAfterRetainAndNeverDeliversThem) {
  start_peers();
  set_outage(true);
  ASSERT_TRUE(send("1"));
  wire_.run(29s, [] { return false; });
  EXPECT_TRUE(texts().empty());
  ASSERT_TRUE(wire_.run(5s, [&] { return texts().size() == 1; }));
  set_outage(false);
  ASSERT_TRUE(send("2"));
  ASSERT_TRUE(wire_.run(90s, [&] { return arrived("2") == 1; }));
  wire_.run(120s, [] { return false; });
  EXPECT_EQ(arrived("1"), 0u);
  EXPECT_EQ(texts(), std::vector<std::string>{"1"});
}

TEST_F(UndeliveredTest, AckedSendEndsWhenThePeerTimesOut) {
  start_peers();
  set_outage(true);
  alice_->node->messages().send_acked(wire_.now(), 1, "bob", "chat", bytes_of("acked"), 300s);
  wire_.run(29s, [] { return false; });
  EXPECT_TRUE(alice_->acks.empty());
  ASSERT_TRUE(wire_.run(5s, [&] { return alice_->acks.size() == 1; }));
  EXPECT_EQ(alice_->acks[0].error.value().code, Errc::kUnreachable);
  EXPECT_TRUE(texts().empty());
}

TEST_F(UndeliveredTest, ReturnsMessageThatReachedOnlyTheNodeOfACrashedPeer) {
  start_peers();
  bob_->node->receiver().unsubscribe("chat");
  ASSERT_TRUE(send("1"));
  wire_.run(20s, [] { return false; });
  EXPECT_TRUE(texts().empty());
  bob_->host->down = true;
  ASSERT_TRUE(wire_.run(32s, [&] { return texts().size() == 1; }));
  EXPECT_EQ(undelivered()[0].error.code, Errc::kUnreachable);
}

TEST_F(UndeliveredTest, ReturnsMessageThatFindsNoSubscriber) {
  start_peers();
  bob_->node->receiver().unsubscribe("chat");
  ASSERT_TRUE(send("1"));
  ASSERT_TRUE(wire_.run(32s, [&] { return texts().size() == 1; }));
  EXPECT_EQ(undelivered()[0].error.code, Errc::kNoSubscriber);
  EXPECT_FALSE(undelivered()[0].sent);
}

TEST_F(UndeliveredTest, MessageToAnOfflinePeerArrivesWhenItStarts) {
  start_peers();
  bob_->node->leave(wire_.now());
  wire_.run(0s, [] { return true; });
  bob_->host->down = true;
  ASSERT_TRUE(wire_.run(5s, [&] { return !sees_online(*alice_, "bob"); }));
  ASSERT_TRUE(send("1"));
  wire_.run(5s, [] { return false; });
  restart_bob();
  EXPECT_TRUE(wire_.run(3s, [&] { return arrived("1") == 1; }));
}

TEST_F(UndeliveredTest, SenderRestartKeepsHeldMessagesInOrderAndDropsHeldCalls) {
  start_peers();
  ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "later", bytes_of("first")));
  bob_->node->messages().send_acked(wire_.now(), 1, "alice", "later", bytes_of("call"), 1h);
  wire_.run(1s, [] { return false; });
  bob_->host->down = true;
  bob_ = start(bob_config_, bob_identity_.clone(), bob_at_, 1 << 21);  // its IDs wrap around
  ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "later", bytes_of("second")));
  wire_.run(10s, [] { return false; });
  alice_->node->receiver().subscribe("later");
  wire_.run(1s, [] { return false; });
  ASSERT_EQ(alice_->messages.size(), 2u);
  EXPECT_EQ(alice_->messages[0].second, "first");
}

TEST_F(UndeliveredTest, OrderlyRestartLosesNothing) {
  start_peers();
  bob_->node->receiver().unsubscribe("chat");
  ASSERT_TRUE(send("held"));
  wire_.run(1s, [] { return false; });
  EXPECT_EQ(bob_->node->receiver().stop(wire_.now()), 1u);
  ASSERT_TRUE(send("in flight"));
  wire_.run(1s, [] { return false; });
  bob_->node->leave(wire_.now());
  wire_.run(0s, [] { return true; });
  bob_->host->down = true;
  wire_.run(5s, [] { return false; });
  restart_bob();
  ASSERT_TRUE(wire_.run(10s, [&] { return bob_->messages.size() == 2; }));
  EXPECT_EQ(bob_->messages[0].second, "held");
  EXPECT_TRUE(texts().empty());
}

// Bob consumes the message, but the reverse path is down for longer than `retain`.
TEST_F(UndeliveredTest, LostAckDoesNotCauseRedelivery) {
  start_peers();
  const Endpoint alice_at = alice_->host->endpoint;
  wire_.drop = [&](const Endpoint&, const Endpoint& to) { return to == alice_at; };
  alice_->node->messages().send_acked(wire_.now(), 1, "bob", "chat", bytes_of("acked"), 300s);
  ASSERT_TRUE(wire_.run(5s, [&] { return arrived("acked") == 1; }));
  wire_.run(100s, [] { return false; });
  set_outage(false);
  ASSERT_TRUE(wire_.run(150s, [&] { return alice_->acks.size() == 1; }));
  EXPECT_EQ(alice_->acks[0].error.value().code, Errc::kUnreachable);
  wire_.run(30s, [] { return false; });
  EXPECT_EQ(arrived("acked"), 1u);
}

TEST_F(UndeliveredTest, ReturnsInFlightMessagesWhenPeerLeaves) {
  start_peers();
  bob_->node->leave(wire_.now());
  ASSERT_TRUE(send("1"));
  ASSERT_TRUE(wire_.run(1s, [&] { return texts().size() == 1; }));
  EXPECT_EQ(undelivered()[0].error.code, Errc::kUnreachable);
}

TEST_F(UndeliveredTest, ReturnsMessageToUnknownNameAsUnsent) {
  start_peers();
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "nobody", "chat", bytes_of("x")));
  wire_.run(9s, [] { return false; });
  EXPECT_TRUE(texts().empty());
  ASSERT_TRUE(wire_.run(2s, [&] { return texts().size() == 1; }));
  const Undelivered returned = undelivered()[0];
  EXPECT_FALSE(returned.sent);
  EXPECT_TRUE(returned.peer.is_nil());
  EXPECT_EQ(returned.peer_text, "nobody");
  EXPECT_EQ(returned.error.code, Errc::kUnknownPeer);
}

TEST_F(UndeliveredTest, CountsReturnedMessagesPerPeer) {
  start_peers();
  set_outage(true);
  ASSERT_TRUE(send("1"));
  ASSERT_TRUE(wire_.run(60s, [&] { return texts().size() == 1; }));
  const auto info = alice_->node->status().peer_info(wire_.now(), bob_->node->self().id);
  EXPECT_EQ(info->losses.messages_unknown, 1u);
  EXPECT_EQ(info->losses.messages_not_sent, 0u);
}

TEST_F(UndeliveredTest, ShortOutageLosesNothing) {
  start_peers();
  set_outage(true);
  for (int i = 1; i <= 50; ++i) ASSERT_TRUE(send(std::to_string(i)));
  wire_.run(20s, [] { return false; });
  set_outage(false);
  ASSERT_TRUE(wire_.run(90s, [&] { return bob_->messages.size() == 51; }));
  for (int i = 0; i <= 50; ++i) {
    EXPECT_EQ(bob_->messages[static_cast<std::size_t>(i)].second, std::to_string(i));
  }
  EXPECT_TRUE(texts().empty());
}

}  // namespace
}  // namespace ginnel::node
