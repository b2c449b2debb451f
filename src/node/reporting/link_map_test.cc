#include "node/reporting/link_map.h"
#include "node/messaging/message_sender.h"
#include "node/paths/hub_client/hub_client.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class LinkMapTest : public NodeTest {
 protected:
  std::optional<wire::Links> map_of(TestNode& node) {
    node.events.clear();
    if (!node.node->link_map().request()) return std::nullopt;
    const auto answered = [&] {
      return std::ranges::any_of(node.events, [](const Event& event) {
        return std::holds_alternative<LinksReceived>(event);
      });
    };
    wire_.run(3s, answered);
    for (Event& event : node.events) {
      if (auto* known = std::get_if<LinksReceived>(&event)) return std::move(known->links);
    }
    return std::nullopt;
  }
  static std::size_t links_in(const wire::Links& map) {
    std::size_t out = 0;
    for (const wire::NodeLinks& node : map.nodes) out += node.links.size();
    return out;
  }
};

TEST_F(LinkMapTest, ReportsEachLinkOnce) {
  const auto alice = join_and_start("alice"), bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(5s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  EXPECT_TRUE(wire_.run(60s, [&] {
    const auto map = map_of(*alice);
    return map && links_in(*map) == 3;  // alice and bob, and each with the hub
  }));
  const auto hub_map = map_of(*hub_);
  ASSERT_TRUE(hub_map);
  EXPECT_EQ(links_in(*hub_map), 3u);
}

TEST_F(LinkMapTest, FailsWithoutHub) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*hub_, "alice"); }));
  hub_->host->down = true;
  ASSERT_TRUE(wire_.run(60s, [&] { return !alice->node->hub_client().has_online_hub(); }));
  const auto result = alice->node->link_map().request();
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().code, Errc::kHubUnreachable);
}

}  // namespace
}  // namespace ginnel::node
