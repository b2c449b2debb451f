// Messages addressed to "@master".
#include <gtest/gtest.h>

#include "node/coordination/master/election_manager.h"
#include "node/messaging/message_sender.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class SendToMasterTest : public NodeTest {
 protected:
  std::shared_ptr<TestNode> add_hub(const std::string& name) {
    auto [config, identity] = enroll(name, Role::kHub);
    const Endpoint at{Address::v4(203, 0, 113, static_cast<std::uint8_t>(20 + ++hubs_)), 7700};
    config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
    return start(std::move(config), std::move(identity), at, 5);
  }
  void send(TestNode& node, Nanoseconds timeout = 10s) {
    node.acks.clear();
    node.node->messages().send_acked(wire_.now(), 1, "@master", "jobs", bytes_of("work"), timeout);
  }
  bool knows_master(const TestNode& node) { return node.node->resolve("@master").has_value(); }

  int hubs_ = 0;
};

TEST_F(SendToMasterTest, DeliversFromPeerAndFromMasterItself) {
  const auto alice = join_and_start("alice");
  hub_->node->receiver().subscribe("jobs");
  ASSERT_TRUE(wire_.run(5s, [&] { return knows_master(*alice); }));
  for (TestNode* node : {alice.get(), hub_.get()}) {
    send(*node);
    ASSERT_TRUE(wire_.run(5s, [&] { return !node->acks.empty(); }));
    EXPECT_FALSE(node->acks[0].error) << node->acks[0].error->text;
  }
  EXPECT_EQ(hub_->messages.size(), 2u);
}

TEST_F(SendToMasterTest, FailsIfMasterChangesBeforeDelivery) {
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  const auto voters = [&] {
    const auto master = third->node->election_manager().master(wire_.now());
    return master ? raft::count_voters(master->members) : 0;
  };
  ASSERT_TRUE(wire_.run(20s, [&] { return voters() == 3 && knows_master(*third); }));
  send(*third, 60s);  // no subscriber
  EXPECT_FALSE(wire_.run(2s, [&] { return !third->acks.empty(); }));
  hub_->host->down = true;
  ASSERT_TRUE(wire_.run(20s, [&] { return !third->acks.empty(); }));
  EXPECT_EQ(third->acks[0].error->code, Errc::kNotMaster);
}

TEST_F(SendToMasterTest, FailsWithoutAMaster) {
  const auto second = add_hub("hub-b");
  ASSERT_TRUE(wire_.run(10s, [&] { return knows_master(*second); }));
  hub_->host->down = true;
  ASSERT_TRUE(wire_.run(20s, [&] { return !knows_master(*second); }));
  send(*second, 2s);
  ASSERT_TRUE(wire_.run(5s, [&] { return !second->acks.empty(); }));
  EXPECT_EQ(second->acks[0].error->code, Errc::kNoQuorum);
}

}  // namespace
}  // namespace ginnel::node
