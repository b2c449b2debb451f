#include "base/problem_ids.h"
#include "node/routing/routes/route_selector.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

const Prefix kSubnet = *Prefix::parse("192.168.7.0/24");

class HealthReportsTest : public NodeTest {
 protected:
  // A node, and what its daemon would report.
  struct Reporter {
    std::shared_ptr<TestNode> host;
    bool is_blocked = false;
    HealthReports::Problems problems{};
    Id id() const { return host->node->self().id; }
  };

  void SetUp() override {
    NodeTest::SetUp();
    alice_ = join_and_start("alice");
    RoutePolicy policy;
    for (const std::string name : {"a", "b", "c"}) {
      routers_.push_back({join_and_start(name)});
      policy.accept.push_back(*AcceptRule::parse("any via " + name));
    }
    alice_->node->routes().set_policy(wire_.now(), policy);
    run_seconds(10);
  }
  std::optional<Id> next_hop() {
    return alice_->node->routes().next_hop(wire_.now(), Address::v4(192, 168, 7, 9));
  }
  void run_seconds(std::uint64_t seconds) {
    while (seconds-- > 0) {
      for (const Reporter& router : routers_) {
        Node& node = *router.host->node;
        node.routes().set_policy(wire_.now(), {.advertised = {kSubnet}});
        node.health().set_blocked_routes(router.is_blocked ? std::set{kSubnet}
                                                           : std::set<Prefix>());
        node.health().set_problems(router.problems);
      }
      hub_->node->health().set_problems({});
      next_hop();  // keeps the route in use
      wire_.run(1s, [] { return false; });
    }
  }
  void restart(std::shared_ptr<TestNode>& host) {
    const Endpoint endpoint = host->host->endpoint;
    wire_.remove(endpoint.address);
    const auto disk = host->disk;
    host = start(host->config, host->identity.clone(), endpoint, ++epoch_,
                 PersistentState::from_records(disk));
    host->disk = disk;
  }
  Reporter& random_router() { return routers_[rng_.u64() % routers_.size()]; }

  std::shared_ptr<TestNode> alice_;
  std::vector<Reporter> routers_;
  std::uint64_t epoch_ = 1000;
};

TEST_F(HealthReportsTest, RouteMovesOnlyFromABlockedRouterToAWorkingOneEvenWithoutAHub) {
  for (int step = 0; step < 60; ++step) {
    hub_->host->down = step >= 30;
    const auto before = std::ranges::find(routers_, next_hop().value(), &Reporter::id);
    random_router().is_blocked ^= true;
    run_seconds(2);
    const auto after = std::ranges::find(routers_, next_hop().value(), &Reporter::id);
    if (!before->is_blocked || std::ranges::all_of(routers_, &Reporter::is_blocked)) {
      ASSERT_EQ(after, before) << step;
    } else {
      ASSERT_FALSE(after->is_blocked) << step;
    }
  }
}

TEST_F(HealthReportsTest, ReportsConvergeAfterOutagesAndRestarts) {
  for (int step = 0; step < 24; ++step) {
    Reporter& router = random_router();
    std::shared_ptr<TestNode>& victim = rng_.u64() % 2 == 0 ? hub_ : router.host;
    victim->host->down = true;
    if (rng_.u64() % 2 == 0) {
      router.is_blocked ^= true;
      router.problems.assign(rng_.u64() % 3,
                             {HealthCode::kDisk, true, std::to_string(step), "hub a"});
    }
    run_seconds(std::array{0u, 20u, 700u}[rng_.u64() % 3]);
    victim->host->down = false;
    if (rng_.u64() % 2 == 0) restart(victim);
    run_seconds(150);
    for (const Reporter& each : routers_) {
      const auto* reported = hub_->node->health().problems_of(each.id());
      ASSERT_TRUE(reported) << step;
      ASSERT_EQ(*reported, each.problems) << step;
      ASSERT_EQ(alice_->node->health().is_blocked(each.id(), kSubnet), each.is_blocked) << step;
    }
  }
}

TEST_F(HealthReportsTest, ManyProblemsOfOneKindDoNotHideAnother) {
  Reporter& router = routers_.front();
  router.problems.assign(100, {HealthCode::kForwarding, false, std::string(5000, 'x')});
  router.problems.push_back(
      {HealthCode::kForwarding, false, "", "router \xff" + std::string(500, 'x')});
  router.problems.push_back({HealthCode::kNames});
  run_seconds(2);
  const auto& reported = *hub_->node->health().problems_of(router.id());
  ASSERT_EQ(reported.size(), wire::Health::kProblemsMax);
  EXPECT_EQ(reported[1].code, HealthCode::kNames);
  EXPECT_TRUE(reported[2].subject.starts_with("router ?x"));
}

}  // namespace
}  // namespace ginnel::node
