// Relay selection between two nodes with no direct path.
#include "node/messaging/message_sender.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class RelaySelectionTest : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    auto [config, identity] = enroll("hub-two", Role::kHub);
    config.hub = HubConfig{.public_endpoint = kSecondHubEndpoint, .probe_port = 7701};
    second_ = start(std::move(config), std::move(identity), kSecondHubEndpoint, 5);
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
      const auto is_peer = [&](const Endpoint& at) {
        return at.address == alice_->host->endpoint.address ||
               at.address == bob_->host->endpoint.address;
      };
      return is_peer(from) && is_peer(to);
    };
    wire_.extra_delay = [this](const Endpoint& from, const Endpoint& to) {
      return from.address == far_ || to.address == far_ ? 60ms : 0ms;
    };
    bob_->node->receiver().subscribe("chat");
    ASSERT_TRUE(wire_.run(30s, [&] { return has_both(*alice_) && has_both(*bob_); }));
  }
  bool has_both(const TestNode& node) const {
    return node.node->hub_client().has_all_hubs() &&
           node.node->status().snapshot(wire_.now()).hubs.size() == 2;
  }
  void send() {
    alice_->node->messages().send_acked(wire_.now(), ++sent_, "bob", "chat", bytes_of("hello"),
                                        60s);
  }
  std::string hub_in_use() const {
    const auto info = alice_->node->status().peer_info(wire_.now(), *alice_->node->resolve("bob"));
    return info ? info->path.via : "";
  }
  // Keeps sending, since only active paths are measured.
  bool switches_to(const std::string& hub) {
    for (int second = 0; second < 240 && hub_in_use() != hub; ++second) {
      send();
      wire_.run(1s, [] { return false; });
    }
    return hub_in_use() == hub;
  }

  const Endpoint kSecondHubEndpoint{Address::v4(203, 0, 113, 10), 7700};
  std::shared_ptr<TestNode> second_, alice_, bob_;
  Address far_;  // address of the high-latency hub
  std::uint64_t sent_ = 0;
};

TEST_F(RelaySelectionTest, PrefersLowestLatencyHub) {
  for (const auto& [far, near] :
       {std::pair(kHubEndpoint, "hub-two"), std::pair(kSecondHubEndpoint, "hub")}) {
    far_ = far.address;
    EXPECT_TRUE(switches_to(near)) << hub_in_use();
  }
}

TEST_F(RelaySelectionTest, FailsOverWithoutMessageLoss) {
  far_ = kSecondHubEndpoint.address;
  ASSERT_TRUE(switches_to("hub"));
  hub_->host->down = true;
  for (int i = 0; i < 20; ++i) {
    send();
    wire_.run(100ms, [] { return false; });
  }
  ASSERT_TRUE(wire_.run(10s, [&] { return alice_->acks.size() == sent_; }));
  for (const AckCompleted& completed : alice_->acks) EXPECT_FALSE(completed.error);
  EXPECT_EQ(hub_in_use(), "hub-two");
}

}  // namespace
}  // namespace ginnel::node
