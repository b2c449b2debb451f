// Limits that all peers share: a peer that is silent, or changes all the time, must leave room for
// the others.
#include "node/testing/network.h"
#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

class PeerSharesTest : public NodeTest {
 protected:
  void meet() {
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    silent_ = join_and_start("carol");
    const auto all_know = [&] { return knows(*alice_, "bob") && knows(*alice_, "carol"); };
    ASSERT_TRUE(wire_.run(5s, all_know));
    bob_->node->messages().subscribe("news");
    silent_->station->down = true;
  }
  void send(const std::string& peer, ConstBytes data) {
    alice_->node->messages().send_acked(wire_.now(), 1, {peer}, "news", data, 600s);
  }
  // The results of the sends to this peer, without those that still wait.
  std::vector<const AckSettled*> settled(const std::string& peer) {
    wire_.run(0s, [] { return true; });
    std::vector<const AckSettled*> out;
    for (const AckSettled& one : alice_->settled) {
      if (one.peer_text == peer) out.push_back(&one);
    }
    return out;
  }
  void expect_room_for_bob() {
    const auto refused = settled("carol");
    ASSERT_FALSE(refused.empty());
    EXPECT_EQ(refused.front()->error->code, Errc::kWouldBlock);
    EXPECT_EQ(refused.front()->error->text, "too many messages wait for carol");
    send("bob", bytes_of("hello"));
    ASSERT_TRUE(wire_.run(10s, [&] { return !settled("bob").empty(); }));
    EXPECT_FALSE(settled("bob").front()->error);
  }

  std::shared_ptr<Running> alice_, bob_, silent_;
};

TEST_F(PeerSharesTest, ASilentPeerLeavesOthersTheirAcknowledgedSends) {
  meet();
  for (std::size_t i = 0; i <= kAckedSendsOfPeerMax; ++i) send("carol", bytes_of("x"));
  EXPECT_EQ(settled("carol").size(), 1u);
  expect_room_for_bob();
}

TEST_F(PeerSharesTest, ASilentPeerLeavesOthersTheirRoomForWhatWaits) {
  meet();
  const ByteVector large(std::size_t{8} << 20);
  for (int i = 0; i < 8; ++i) send("carol", large);
  EXPECT_LE(alice_->node->messages().outstanding(), kWaitingBytesOfPeerMax + kPeerBytesMax);
  expect_room_for_bob();
}

TEST(Outputs, ASenderThatFloodsTheRelayDropsItsOwnDatagramsAlone) {
  Outputs out(false);
  for (std::size_t i = 0; i < 10 * Outputs::kDatagramsMax; ++i) out.send({}, bytes_of("flood"), 7);
  out.send({}, bytes_of("hello"), 8);
  ByteVector slot(64);
  std::size_t of_flood = 0;
  for (auto next = out.poll_datagram(slot); next && next->size == 5;
       next = out.poll_datagram(slot)) {
    if (text_of(ConstBytes(slot).first(5)) == "hello") break;
    ++of_flood;
  }
  EXPECT_EQ(of_flood, Outputs::kDatagramsOfSenderMax);
  EXPECT_EQ(text_of(ConstBytes(slot).first(5)), "hello");
}

TEST_F(PeerSharesTest, ASilentPeerLeavesOthersTheirStreams) {
  meet();
  bob_->node->streams().subscribe("shell");
  const auto open = [&](std::uint64_t call, std::string_view peer) {
    alice_->node->streams().open(wire_.now(), call, peer, "shell", 600s);
  };
  for (std::uint64_t call = 1; call <= kOpeningsMax; ++call) open(call, "carol");
  open(kOpeningsMax + 1, "bob");
  const auto is_offered = [&] {
    return std::ranges::any_of(bob_->events, [](const Event& event) {
      return std::holds_alternative<StreamOffered>(event);
    });
  };
  EXPECT_TRUE(wire_.run(5s, is_offered));
}

// The hub sends each change of a node to all others. It passes on one change a second, and no more.
TEST_F(PeerSharesTest, ANodeThatSaysSomethingNewAllTheTimeIsToldToOthersNowAndThen) {
  const OwnIdentity restless = enrol("mallory").second;
  const auto mallory = impose(restless, *hub_, next_place());
  mallory->present(restless.chain, 7);
  ASSERT_TRUE(wire_.run(3s, [&] { return mallory->has_lanes(); }));
  const auto before = hub_->node->hub().table_position().sequence;
  for (std::uint32_t i = 1; i <= 100; ++i) {
    control::NetworkInfo info{.epoch = 7, .sequence = i, .candidates = {}, .signature = {}};
    control::sign_network_info(info, restless.identity, restless.network);
    const ByteVector bytes = control::to_bytes(info);
    control::Register message;
    message.sequence = i;
    message.network_info = bytes;
    mallory->say(message);
    wire_.run(100ms, [] { return false; });
  }
  const auto told = hub_->node->hub().table_position().sequence - before;
  EXPECT_GE(told, 10u);
  EXPECT_LE(told, 20u);
}

}  // namespace
}  // namespace ginnel::node
