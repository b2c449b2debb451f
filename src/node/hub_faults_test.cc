// Five hubs that stand still and lose each other, one fault after the other, in virtual time: while
// more than half of them are well there is a Master again within a second.
#include <gtest/gtest.h>

#include "node/testing/network.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kOneWay = 2ms;
constexpr Nanoseconds kMasterWithin = 1s;
constexpr Nanoseconds kTime = 120s;

class HubFaults : public NodeTest, public ::testing::WithParamInterface<int> {
 protected:
  // A hub that can stand still, as a stopped process does: what arrives meanwhile waits for it.
  struct Hub {
    std::shared_ptr<Running> node;
    bool is_still = false;
    std::vector<std::pair<Endpoint, ByteVector>> held = {};
  };

  void SetUp() override {
    NodeTest::SetUp();
    wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return kOneWay - kLeg; };
    wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
      return cut_.contains({from.address, to.address});
    };
    adopt(hub_);
    for (std::uint8_t i = 2; i <= 5; ++i) {
      auto [config, identity] = enrol("hub-" + std::to_string(i), Role::kHub);
      const Endpoint at{Address::v4(203, 0, 113, static_cast<std::uint8_t>(20 + i)), 7700};
      config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
      config.hub->election_timeout = 150ms;
      adopt(start(std::move(config), std::move(identity), at, 5));
    }
  }
  void adopt(const std::shared_ptr<Running>& node) {
    Hub& hub = *hubs_.emplace_back(std::make_unique<Hub>(Hub{node}));
    Station& station = *node->station;
    station.receive = [&hub, receive = station.receive](Instant now, const Endpoint& from,
                                                        Bytes bytes) {
      if (!hub.is_still) return receive(now, from, bytes);
      hub.held.emplace_back(from, to_vector(bytes));
    };
    station.timeout = [&hub, timeout = station.timeout](Instant now) {
      if (!hub.is_still) timeout(now);
    };
    station.pump = [&hub, pump = station.pump](Instant now) {
      return hub.is_still ? std::optional<Instant>() : pump(now);
    };
  }
  void go_on(Hub& hub) {
    hub.is_still = false;
    for (auto& [from, bytes] : std::exchange(hub.held, {})) {
      hub.node->station->receive(wire_.now(), from, bytes);
    }
  }
  bool leads(const Hub& hub) const { return hub.node->node->mastership().is_here(wire_.now()); }

  // Returns for how long it lasts.
  Nanoseconds do_harm() {
    const std::size_t any = rng_.below(hubs_.size());
    const auto master = std::ranges::find_if(hubs_, [&](const auto& hub) { return leads(*hub); });
    switch (rng_.below(3)) {
      case 0: hubs_[any]->is_still = true; return rng_.between(1s, 10s);
      case 1:
        (master != hubs_.end() ? *master : hubs_[any])->is_still = true;
        return rng_.between(1s, 10s);
      default: part(rng_.chance(0.5)); return rng_.between(500ms, 4s);
    }
  }
  void part(bool one_way) {
    std::vector<Address> sides[2];
    for (const auto& hub : hubs_) sides[rng_.below(2)].push_back(hub->node->station->at.address);
    for (const Address& a : sides[0]) {
      for (const Address& b : sides[1]) {
        cut_.insert({a, b});
        if (!one_way) cut_.insert({b, a});
      }
    }
  }
  void mend() {
    cut_.clear();
    for (const auto& hub : hubs_) {
      if (hub->is_still) go_on(*hub);
    }
  }
  bool hear_each_other(const Hub& a, const Hub& b) const {
    const Address& at_a = a.node->station->at.address;
    const Address& at_b = b.node->station->at.address;
    return !a.is_still && !b.is_still && !cut_.contains({at_a, at_b}) &&
           !cut_.contains({at_b, at_a});
  }
  // More than half of the hubs, each of which hears each; or nobody.
  std::vector<const Hub*> majority() const {
    for (const auto& hub : hubs_) {
      std::vector<const Hub*> group;
      for (const auto& other : hubs_) {
        const auto hears = [&](const Hub* member) { return hear_each_other(*member, *other); };
        if (hear_each_other(*hub, *other) && std::ranges::all_of(group, hears)) {
          group.push_back(other.get());
        }
      }
      if (group.size() > hubs_.size() / 2) return group;
    }
    return {};
  }

  std::vector<std::unique_ptr<Hub>> hubs_;
  std::set<std::pair<Address, Address>> cut_;  // from, to
};

TEST_P(HubFaults, AMajorityHasAMasterWithinASecond) {
  ASSERT_TRUE(wire_.run(60s, [&] {
    const auto master = hub_->node->mastership().master(wire_.now());
    return master && election::count_voters(master->members) == hubs_.size();
  }));
  rng_ = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));
  bool is_harmed = false;
  Instant next = wire_.now();
  Instant led = wire_.now();  // or there was nobody who could elect
  for (const Instant end = next + kTime; wire_.now() < end;) {
    if (wire_.now() >= next) {
      if (is_harmed) mend();
      next = wire_.now() + (is_harmed ? rng_.between(0s, 2s) : do_harm());
      is_harmed = !is_harmed;
    }
    wire_.run(10ms, [] { return false; });
    const auto well = majority();
    if (well.empty() || std::ranges::any_of(well, [&](const Hub* hub) { return leads(*hub); })) {
      led = wire_.now();
    }
    ASSERT_LE((wire_.now() - led) / 1ms, kMasterWithin / 1ms)
        << "at " << (wire_.now() - Instant{}) / 1ms;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, HubFaults, ::testing::Range(1, 5));

}  // namespace
}  // namespace ginnel::node
