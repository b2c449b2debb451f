#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class LinkMapTest : public NodeTest {
 protected:
  std::optional<control::Links> map_of(Running& node) {
    node.events.clear();
    if (!node.node->link_map().ask()) return std::nullopt;
    const auto answered = [&] {
      return std::ranges::any_of(node.events, [](const Event& event) {
        return std::holds_alternative<LinksKnown>(event);
      });
    };
    wire_.run(3s, answered);
    for (Event& event : node.events) {
      if (auto* known = std::get_if<LinksKnown>(&event)) return std::move(known->links);
    }
    return std::nullopt;
  }
  static std::size_t links_in(const control::Links& map) {
    std::size_t out = 0;
    for (const control::LinksOfNode& node : map.nodes) out += node.links.size();
    return out;
  }
};

TEST_F(LinkMapTest, APeerLearnsWhoIsLinkedFromItsHubAndEachLinkIsThereOnce) {
  const auto alice = join_and_start("alice"), bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(5s, [&] { return knows(*alice, "bob") && knows(*bob, "alice"); }));
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  EXPECT_TRUE(wire_.run(60s, [&] {
    const auto map = map_of(*alice);
    return map && links_in(*map) == 3;  // alice and bob, and each with the hub
  }));
  const auto of_hub = map_of(*hub_);
  ASSERT_TRUE(of_hub);
  EXPECT_EQ(links_in(*of_hub), 3u);
}

TEST_F(LinkMapTest, WithoutAHubAPeerIsToldWhy) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(5s, [&] { return knows(*hub_, "alice"); }));
  hub_->station->down = true;
  ASSERT_TRUE(wire_.run(60s, [&] { return !alice->node->attachment().has_online_hub(); }));
  const auto asked = alice->node->link_map().ask();
  ASSERT_FALSE(asked);
  EXPECT_EQ(asked.error().code, Errc::kHubUnreachable);
}

}  // namespace
}  // namespace ginnel::node
