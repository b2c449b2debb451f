// Randomly pauses and partitions five hubs. A healthy majority must have a Master within a second.
#include <gtest/gtest.h>

#include "base/testing/sweep.h"
#include "node/coordination/master/election_manager.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kOneWay = 2ms;
constexpr Nanoseconds kFailoverLimit = 1s;
constexpr Nanoseconds kFaultTestDuration = 120s;

class HubFaults : public NodeTest, public ::testing::WithParamInterface<int> {
 protected:
  // A hub that can be paused like a stopped process. Incoming packets queue up meanwhile.
  struct Hub {
    std::shared_ptr<TestNode> node;
    bool is_paused = false;
    std::vector<std::pair<Endpoint, ByteVector>> held = {};
  };

  void SetUp() override {
    NodeTest::SetUp();
    wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return kOneWay - kOneWayDelay; };
    wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
      return blocked_.contains({from.address, to.address});
    };
    add_hub(hub_);
    for (std::uint8_t i = 2; i <= 5; ++i) {
      auto [config, identity] = enroll("hub-" + std::to_string(i), Role::kHub);
      const Endpoint at{Address::v4(203, 0, 113, static_cast<std::uint8_t>(20 + i)), 7700};
      config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
      config.hub->election_timeout = 150ms;
      add_hub(start(std::move(config), std::move(identity), at, 5));
    }
  }
  void add_hub(const std::shared_ptr<TestNode>& node) {
    Hub& hub = *hubs_.emplace_back(std::make_unique<Hub>(Hub{node}));
    TestHost& station = *node->host;
    station.receive = [&hub, receive = station.receive](Instant now, const Endpoint& from,
                                                        Bytes bytes) {
      if (!hub.is_paused) return receive(now, from, bytes);
      hub.held.emplace_back(from, to_vector(bytes));
    };
    station.timeout = [&hub, timeout = station.timeout](Instant now) {
      if (!hub.is_paused) timeout(now);
    };
    station.pump = [&hub, pump = station.pump](Instant now) {
      return hub.is_paused ? std::optional<Instant>() : pump(now);
    };
  }
  void resume(Hub& hub) {
    hub.is_paused = false;
    for (auto& [from, bytes] : std::exchange(hub.held, {})) {
      hub.node->host->receive(wire_.now(), from, bytes);
    }
  }
  bool is_master(const Hub& hub) const {
    return hub.node->node->election_manager().is_master(wire_.now());
  }

  // Returns the fault's duration.
  Nanoseconds inject_fault() {
    const std::size_t any = rng_.below(hubs_.size());
    const auto master =
        std::ranges::find_if(hubs_, [&](const auto& hub) { return is_master(*hub); });
    switch (rng_.below(3)) {
      case 0: hubs_[any]->is_paused = true; return rng_.between(1s, 10s);
      case 1:
        (master != hubs_.end() ? *master : hubs_[any])->is_paused = true;
        return rng_.between(1s, 10s);
      default: partition(rng_.chance(0.5)); return rng_.between(500ms, 4s);
    }
  }
  void partition(bool one_way) {
    std::vector<Address> sides[2];
    for (const auto& hub : hubs_) sides[rng_.below(2)].push_back(hub->node->host->endpoint.address);
    for (const Address& a : sides[0]) {
      for (const Address& b : sides[1]) {
        blocked_.insert({a, b});
        if (!one_way) blocked_.insert({b, a});
      }
    }
  }
  void heal() {
    blocked_.clear();
    for (const auto& hub : hubs_) {
      if (hub->is_paused) resume(*hub);
    }
  }
  bool are_connected(const Hub& a, const Hub& b) const {
    const Address& at_a = a.node->host->endpoint.address;
    const Address& at_b = b.node->host->endpoint.address;
    return !a.is_paused && !b.is_paused && !blocked_.contains({at_a, at_b}) &&
           !blocked_.contains({at_b, at_a});
  }
  // Returns a fully connected majority, or an empty vector.
  std::vector<const Hub*> majority() const {
    for (const auto& hub : hubs_) {
      std::vector<const Hub*> group;
      for (const auto& other : hubs_) {
        const auto is_connected = [&](const Hub* member) { return are_connected(*member, *other); };
        if (are_connected(*hub, *other) && std::ranges::all_of(group, is_connected)) {
          group.push_back(other.get());
        }
      }
      if (group.size() > hubs_.size() / 2) return group;
    }
    return {};
  }

  std::vector<std::unique_ptr<Hub>> hubs_;
  std::set<std::pair<Address, Address>> blocked_;  // from, to
};

TEST_P(HubFaults, MajorityElectsMasterWithinOneSecond) {
  ASSERT_TRUE(wire_.run(60s, [&] {
    const auto master = hub_->node->election_manager().master(wire_.now());
    return master && raft::count_voters(master->members) == hubs_.size();
  }));
  rng_ = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));
  bool has_fault = false;
  Instant next = wire_.now();
  Instant last_ok = wire_.now();  // last time with a Master or without a quorum
  for (const Instant end = next + kFaultTestDuration; wire_.now() < end;) {
    if (wire_.now() >= next) {
      if (has_fault) heal();
      next = wire_.now() + (has_fault ? rng_.between(0s, 2s) : inject_fault());
      has_fault = !has_fault;
    }
    wire_.run(10ms, [] { return false; });
    const auto quorum = majority();
    if (quorum.empty() ||
        std::ranges::any_of(quorum, [&](const Hub* hub) { return is_master(*hub); })) {
      last_ok = wire_.now();
    }
    ASSERT_LE((wire_.now() - last_ok) / 1ms, kFailoverLimit / 1ms)
        << "at " << (wire_.now() - Instant{}) / 1ms;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, HubFaults, ::testing::Range(1, sweep_size(3, 5)));

}  // namespace
}  // namespace ginnel::node
