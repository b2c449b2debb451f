// Deregistration with complete nodes.

#include "base/problem_ids.h"
#include "node/paths/hub_client/hub_client.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class DeregistrationTest : public NodeTest {
 protected:
  // Returns nullopt on timeout.
  std::optional<Deregistered> deregister(TestNode& node) {
    node.node->deregister(wire_.now());
    const auto result = [&]() -> const Deregistered* {
      for (const Event& event : node.events) {
        if (const auto* found = std::get_if<Deregistered>(&event)) return found;
      }
      return nullptr;
    };
    wire_.run(10s, [&] { return result() != nullptr; });
    return result() ? std::optional(*result()) : std::nullopt;
  }
  void expect_deregisters(TestNode& node) {
    const auto result = deregister(node);
    ASSERT_TRUE(result);
    EXPECT_FALSE(result->error) << result->error->text;
  }
};

TEST_F(DeregistrationTest, ReleasesNameAndRevokesIdentity) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(5s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  expect_deregisters(*bob);
  bob->host->down = true;

  const auto next = join_and_start("bob");
  ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*alice, "bob"); }));
  EXPECT_EQ(alice->node->resolve("bob").value(), next->node->self().id);
  const auto restarted = start(bob->config, bob->identity.clone(), next_endpoint(), 6);
  wire_.run(10s, [] { return false; });
  EXPECT_FALSE(restarted->node->hub_client().has_online_hub());
  EXPECT_EQ(alice->node->resolve("bob").value(), next->node->self().id);
}

TEST_F(DeregistrationTest, RetriesUnderPacketLoss) {
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(5s, [&] { return bob->node->hub_client().has_online_hub(); }));
  int lost = 0;
  wire_.drop = [&](const Endpoint&, const Endpoint&) { return lost++ < 20; };
  expect_deregisters(*bob);
}

TEST_F(DeregistrationTest, FailsWithoutHub) {
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(5s, [&] { return bob->node->hub_client().has_online_hub(); }));
  hub_->host->down = true;
  const auto result = deregister(*bob);
  ASSERT_TRUE(result && result->error);
  EXPECT_EQ(result->error->code, Errc::kHubUnreachable);
  EXPECT_EQ(result->error->remedy, hints::kAskToRevoke);
  EXPECT_EQ(result->error->remedy_arguments, std::vector<std::string>{"bob"});
}

// Revoking a hub also revokes the nodes it enrolled, so it requires an operator.
TEST_F(DeregistrationTest, HubCannotDeregisterItself) {
  auto [config, identity] = enroll("hub-b", Role::kHub);
  const Endpoint at{Address::v4(203, 0, 113, 10), 7700};
  config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
  const auto hub_b = start(std::move(config), std::move(identity), at, 1);
  ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*hub_, "hub-b"); }));
  const auto result = deregister(*hub_b);
  ASSERT_TRUE(result && result->error);
  EXPECT_EQ(result->error->code, Errc::kDenied);

  hub_b->host->down = true;
  wire_.run(10s, [] { return false; });
  const auto attacker = start_impostor(hub_b->identity, *hub_, next_endpoint());
  attacker->send_hello(hub_b->identity.chain, 2);
  ASSERT_TRUE(wire_.run(5s, [&] { return attacker->has_streams(); }));
  attacker->send_records(
      {forgery::sign(hub_b->identity, {}, records::Departure{hub_b->identity.chain})});
  EXPECT_TRUE(wire_.run(5s, [&] { return attacker->is_done(); }));
  EXPECT_FALSE(hub_->node->authority().is_revoked(hub_b->node->self().id));
}

}  // namespace
}  // namespace ginnel::node
