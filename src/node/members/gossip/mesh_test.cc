// Gossip between complete nodes, over their sessions.
#include <gtest/gtest.h>

#include "base/testing/sweep.h"
#include "node/members/gossip/cluster.h"
#include "node/messaging/message_sender.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class MeshTest : public NodeTest {
 protected:
  MeshTest() { gossip_ = swim::Config::lan(); }

  using Nodes = std::vector<std::shared_ptr<TestNode>>;

  Nodes start_peers(std::size_t count) {
    Nodes out{hub_};
    for (std::size_t i = 1; i <= count; ++i) out.push_back(join_and_start("p" + std::to_string(i)));
    return out;
  }
  static std::size_t alive(const TestNode& node) {
    return node.node->cluster().agent()->swim().alive_count();
  }
  bool converge(const Nodes& nodes, Nanoseconds limit = 60s) {
    return wire_.run(limit, [&] {
      return std::ranges::all_of(nodes, [&](const auto& n) { return alive(*n) == nodes.size(); });
    });
  }
  static std::optional<swim::State> state(const TestNode& at, const std::string& of) {
    const auto member = at.node->cluster().agent()->member(of);
    return member ? std::optional(member->state) : std::nullopt;
  }
  template <class E>
  static std::vector<E> serf_events(const TestNode& node) {
    std::vector<E> out;
    for (const Event& event : node.events) {
      const auto* gossiped = std::get_if<GossipEvent>(&event);
      const auto* serf = gossiped ? std::get_if<swim::serf::SerfEvent>(&gossiped->event) : nullptr;
      const auto* e = serf ? std::get_if<E>(serf) : nullptr;
      if (e) out.push_back(*e);
    }
    return out;
  }
  // Counts the datagrams that go directly from one peer's address to another's, and not through the
  // hub.
  void count_direct() {
    wire_.tap = [this](const Endpoint& from, const Endpoint& to, ConstBytes) {
      const auto is_peer = [this](const Endpoint& at) {
        return at.address != kHubEndpoint.address;
      };
      if (is_peer(from) && is_peer(to)) ++direct_;
    };
  }
  int direct_ = 0;
};

TEST_F(MeshTest, MembersHaveNodeNamesAddressesAndRoles) {
  const Nodes nodes = start_peers(3);
  ASSERT_TRUE(converge(nodes, 10s));
  for (const auto& node : nodes) {
    const auto hub = node->node->cluster().agent()->member("hub");
    ASSERT_TRUE(hub);
    EXPECT_EQ(hub->endpoint.address, hub_->node->self().addresses.back());
    EXPECT_EQ(swim::serf::decode_tags(hub->meta)->at("role"), "hub");
    const auto peer = node->node->cluster().agent()->member("p1");
    EXPECT_EQ(swim::serf::decode_tags(peer->meta)->at("role"), "peer");
  }
}

TEST_F(MeshTest, GossipAloneDoesNotTriggerHolePunching) {
  count_direct();
  const Nodes nodes = start_peers(4);
  ASSERT_TRUE(converge(nodes));
  wire_.run(300s, [] { return false; });
  EXPECT_EQ(direct_, 0);
  EXPECT_TRUE(converge(nodes, 1s));
  ASSERT_TRUE(nodes[1]->node->messages().send(wire_.now(), "p2", "chat", bytes_of("hello")));
  nodes[2]->node->receiver().subscribe("chat");
  EXPECT_TRUE(wire_.run(5s, [&] { return !nodes[2]->messages.empty() && direct_ > 0; }));
}

TEST_F(MeshTest, DistinguishesFailureFromLeave) {
  const Nodes nodes = start_peers(4);
  ASSERT_TRUE(converge(nodes));
  nodes[1]->host->down = true;
  EXPECT_TRUE(wire_.run(120s, [&] {
    return state(*hub_, "p1") == swim::State::kDead && state(*nodes[4], "p1") == swim::State::kDead;
  }));
  nodes[2]->node->cluster().leave(wire_.now());
  EXPECT_TRUE(wire_.run(2500ms, [&] {
    return std::ranges::any_of(nodes[2]->events, [](const Event& event) {
      const auto* gossiped = std::get_if<GossipEvent>(&event);
      return gossiped && std::holds_alternative<swim::LeaveCompleted>(gossiped->event);
    });
  }));
  nodes[2]->node->leave(wire_.now());
  EXPECT_TRUE(wire_.run(10s, [&] {
    return state(*hub_, "p2") == swim::State::kLeft && state(*nodes[4], "p2") == swim::State::kLeft;
  }));
}

TEST_F(MeshTest, RejoinsAfterLeaveAndRestart) {
  const Nodes nodes = start_peers(3);
  ASSERT_TRUE(converge(nodes));
  nodes[2]->node->cluster().leave(wire_.now());
  ASSERT_TRUE(wire_.run(10s, [&] {
    return state(*hub_, "p2") == swim::State::kLeft && state(*nodes[1], "p2") == swim::State::kLeft;
  }));
  nodes[2]->host->down = true;
  const auto restarted = start(nodes[2]->config, nodes[2]->identity.clone(), next_endpoint(), 6,
                               {.tags = nodes[2]->disk["tags"]});
  EXPECT_TRUE(converge({hub_, nodes[1], restarted, nodes[3]}));
}

TEST_F(MeshTest, EventsAndQueriesReachAllWithoutNewSessions) {
  const Nodes nodes = start_peers(9);
  ASSERT_TRUE(converge(nodes));
  const auto sessions = [&] {
    std::vector<std::size_t> out;
    for (const auto& node : nodes) out.push_back(node->node->sessions().live_count());
    return out;
  };
  const auto before = sessions();
  ASSERT_TRUE(
      nodes[3]->node->cluster().agent()->event(wire_.now(), "deploy", bytes_of("v1"), true));
  ASSERT_TRUE(
      nodes[3]->node->cluster().agent()->query(wire_.now(), "uptime", {}, {.timeout = 10s}));
  EXPECT_TRUE(wire_.run(20s, [&] {
    return std::ranges::all_of(nodes,
                               [](const auto& node) {
                                 return serf_events<swim::serf::EventReceived>(*node).size() == 1;
                               }) &&
           serf_events<swim::serf::QueryAck>(*nodes[3]).size() == nodes.size();
  }));
  EXPECT_EQ(sessions(), before);
}

// Scripts query as soon as all members are listed.
TEST_F(MeshTest, QueryReachesNewlyJoinedMembers) {
  const Nodes nodes = start_peers(8);
  ASSERT_TRUE(converge(nodes));
  ASSERT_TRUE(nodes[1]->node->cluster().agent()->query(wire_.now(), "uptime", {}, {.timeout = 5s}));
  wire_.run(5s, [] { return false; });
  EXPECT_EQ(serf_events<swim::serf::QueryAck>(*nodes[1]).size(), nodes.size());
}

TEST_F(MeshTest, LongPartitionHeals) {
  const Nodes nodes = start_peers(4);
  ASSERT_TRUE(converge(nodes));
  const auto is_partitioned = [&](const Endpoint& at) {
    return at == nodes[1]->host->endpoint || at == nodes[2]->host->endpoint;
  };
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return is_partitioned(from) != is_partitioned(to);
  };
  ASSERT_TRUE(wire_.run(600s, [&] {
    return state(*hub_, "p1") == swim::State::kDead &&
           state(*nodes[1], "hub") == swim::State::kDead;
  }));
  wire_.drop = nullptr;
  EXPECT_TRUE(converge(nodes, 120s));
}

TEST_F(MeshTest, NeighborStandsInForUnreachableHub) {
  const Nodes nodes = start_peers(3);
  ASSERT_TRUE(converge(nodes));
  nodes[2]->node->receiver().subscribe("chat");
  ASSERT_TRUE(nodes[1]->node->messages().send(wire_.now(), "p2", "chat", bytes_of("hello")));
  wire_.run(3s, [] { return false; });
  const Endpoint stranded = nodes[1]->host->endpoint, neighbor = nodes[2]->host->endpoint;
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return (from == stranded && to != neighbor) || (to == stranded && from != neighbor);
  };
  wire_.run(30s, [] { return false; });
  EXPECT_EQ(state(*nodes[2], "p1"), swim::State::kAlive);
  ASSERT_TRUE(nodes[1]->node->cluster().agent()->event(wire_.now(), "out", {}, true));
  ASSERT_TRUE(nodes[3]->node->cluster().agent()->event(wire_.now(), "in", {}, true));
  wire_.run(2s, [] { return false; });
  for (const auto& node : nodes)
    EXPECT_EQ(serf_events<swim::serf::EventReceived>(*node).size(), 2u);
}

TEST_F(MeshTest, BroadcastsResumeAfterOnlyTheHubClosedTheSession) {
  const Nodes nodes = start_peers(1);
  wire_.run(5s, [] { return false; });
  hub_->node->set_allowed(wire_.now(), std::vector<Id>{});
  wire_.run(2s, [] { return false; });
  hub_->node->set_allowed(wire_.now(), std::nullopt);
  wire_.run(30s, [] { return false; });
  ASSERT_TRUE(hub_->node->cluster().agent()->event(wire_.now(), "deploy", {}, true));
  EXPECT_TRUE(
      wire_.run(1s, [&] { return !serf_events<swim::serf::EventReceived>(*nodes[1]).empty(); }));
}

TEST_F(MeshTest, IdleNodeDetectsThatItsClockFellBehind) {
  const Nodes nodes = start_peers(1);
  wire_.run(11min, [] { return false; });  // outlasts the samples from the join
  nodes[1]->node->set_wall(wire_.now(), wall() + -10min);
  swim::Agent& agent = *nodes[1]->node->cluster().agent();
  const auto written = agent.put(wire_.now(), {swim::metadata::Keyspace::kShared, "", "key"}, {});
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error(), swim::metadata::WriteError::kWrongClock);
}

TEST_F(MeshTest, TagsPropagateAndSurviveRestart) {
  const Nodes nodes = start_peers(2);
  ASSERT_TRUE(converge(nodes));
  ASSERT_TRUE(nodes[1]->node->cluster().change_tags(wire_.now(), {{"rack", "7"}}, {}));
  EXPECT_FALSE(nodes[1]->node->cluster().change_tags(wire_.now(), {{"role", "hub"}}, {}));
  // Tags beyond memberlist's 512 bytes overflow into the shared store.
  const std::string big(600, 'x');
  ASSERT_TRUE(nodes[1]->node->cluster().change_tags(wire_.now(), {{"big", big}}, {}));
  EXPECT_TRUE(wire_.run(30s, [&] {
    const auto members = hub_->node->cluster().members();
    return std::ranges::any_of(members, [&](const MemberInfo& member) {
      return member.name == "p1" && member.tags.contains("big") && member.tags.at("big") == big;
    });
  }));
  const auto rack = [&] {
    const auto member = hub_->node->cluster().agent()->member("p1");
    const auto tags = member ? swim::serf::decode_tags(member->meta) : std::nullopt;
    return tags && tags->contains("rack") ? tags->at("rack") : "";
  };
  ASSERT_TRUE(wire_.run(10s, [&] { return rack() == "7"; }));
  nodes[1]->host->down = true;
  const auto restarted = start(nodes[1]->config, nodes[1]->identity.clone(), next_endpoint(), 6,
                               {.tags = nodes[1]->disk["tags"]});
  wire_.run(1s, [] { return false; });
  EXPECT_EQ(restarted->node->cluster().agent()->tags().at("rack"), "7");
}

TEST_F(MeshTest, CoexistsWithNonGossipingNode) {
  const auto member = join_and_start("member");
  gossip_.reset();
  const auto silent = join_and_start("silent");
  ASSERT_TRUE(wire_.run(30s, [&] { return alive(*hub_) == 2 && sees_online(*silent, "member"); }));
  EXPECT_EQ(silent->node->cluster().agent(), nullptr);
  wire_.run(120s, [] { return false; });
  EXPECT_EQ(alive(*hub_), 2u);
  EXPECT_TRUE(sees_online(*silent, "member"));
}

// Initially peers gossip only through the hub, which must not waste its transmissions on nodes that
// already have the message.
class FreshMeshTest : public MeshTest, public ::testing::WithParamInterface<int> {};
TEST_P(FreshMeshTest, AllMembersAckQuery) {
  rng_ = Rng::from_seed(static_cast<std::uint64_t>(1000 + GetParam()));
  const Nodes nodes = start_peers(3);
  ASSERT_TRUE(converge(nodes));
  wire_.run(600ms + GetParam() * 7ms, [] { return false; });
  ASSERT_TRUE(nodes[3]->node->cluster().agent()->query(wire_.now(), "uptime", {}, {.timeout = 5s}));
  EXPECT_TRUE(wire_.run(
      5s, [&] { return serf_events<swim::serf::QueryAck>(*nodes[3]).size() == nodes.size(); }));
}
INSTANTIATE_TEST_SUITE_P(Seeds, FreshMeshTest, ::testing::Range(0, sweep_size(3, 30)));

}  // namespace
}  // namespace ginnel::node
