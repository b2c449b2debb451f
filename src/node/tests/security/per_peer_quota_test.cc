// A silent or noisy peer must not exhaust resources that all peers share.
#include "node/messaging/streams.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class NodeQuotaTest : public NodeTest {
 protected:
  void start_peers() {
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    silent_ = join_and_start("carol");
    const auto all_know = [&] {
      return sees_online(*alice_, "bob") && sees_online(*alice_, "carol");
    };
    ASSERT_TRUE(wire_.run(5s, all_know));
    silent_->host->down = true;
  }

  std::shared_ptr<TestNode> alice_, bob_, silent_;
};

TEST(Outputs, RelayFloodDropsOnlyFloodersDatagrams) {
  Outputs out(false);
  for (std::size_t i = 0; i < 10 * Outputs::kDatagramsMax; ++i) out.send({}, bytes_of("flood"), 7);
  out.send({}, bytes_of("hello"), 8);
  ByteVector slot(64);
  std::size_t flood_count = 0;
  for (auto next = out.poll_datagram(slot); next && next->size == 5;
       next = out.poll_datagram(slot)) {
    if (as_string_view(ConstBytes(slot).first(5)) == "hello") break;
    ++flood_count;
  }
  EXPECT_EQ(flood_count, Outputs::kDatagramsPerSenderMax);
  EXPECT_EQ(as_string_view(ConstBytes(slot).first(5)), "hello");
}

TEST_F(NodeQuotaTest, SilentPeerCannotExhaustStreamOpens) {
  start_peers();
  bob_->node->streams().subscribe("shell");
  const auto open = [&](std::uint64_t call, std::string_view peer) {
    alice_->node->streams().open(wire_.now(), call, peer, "shell", 600s);
  };
  for (std::uint64_t call = 1; call <= kPendingOpensMax; ++call) open(call, "carol");
  open(kPendingOpensMax + 1, "bob");
  const auto has_incoming_stream = [&] {
    return std::ranges::any_of(bob_->events, [](const Event& event) {
      return std::holds_alternative<StreamIncoming>(event);
    });
  };
  EXPECT_TRUE(wire_.run(5s, has_incoming_stream));
}

}  // namespace
}  // namespace ginnel::node
