// Path selection toward a hub with two addresses. A second hub or a peer can relay to it.
#include <gtest/gtest.h>

#include "node/paths/path_manager.h"
#include "sim/links/uplink_seeds.h"
#include "sim/nodes/network.h"
#include "sim/world/flow_policer.h"

namespace ginnel::sim {
namespace {

class HubPaths : public ::testing::TestWithParam<int>, Workload {
 protected:
  enum Way { kFirstAddress, kSecondAddress, kRelay, kWays };
  static constexpr LinkConfig kNear{.delay = 15ms}, kFar{.delay = 130ms}, kCut{.loss = 1};

  // The seed decides whether the relay and alice are hubs, and on the data plane.
  void SetUp() override {
    const Endpoint second{sites_.next_public(), kHubPort};
    network_.configure([&](node::Config& config) { config.hub->alternate_endpoints = {second}; });
    hub_ = network_.add_hub("hub", sites_, sites_.add_site(NatKind::kOpen));
    network_.configure({});
    ends_[kFirstAddress] = wan(hub_);
    ends_[kSecondAddress] =
        world_.attach(hub_, world_.net().attachment(wan(hub_)).zone, {second.address});
    world_.run_for(100ms);
    alice_ = add("alice", GetParam() % 4 >= 2, NatKind::kSymmetric);
    if (GetParam() % 2 == 0) network_.set_peer_relay(relay::kUnlimited);
    ends_[kRelay] = wan(relay_ = add("relay", GetParam() % 2 == 1, NatKind::kOpen));
    network_.set_peer_relay({});
    for (const Way way : {kFirstAddress, kSecondAddress}) connect(wan(relay_), ends_[way], kNear);
    set({kNear, kNear, kNear});
    ASSERT_TRUE(network_.wait(30s, [&] { return network_.all_peers_online(); }, 100ms));
    world_.run_for(25s);
  }
  void TearDown() override { EXPECT_TRUE(drain()) << "messages were lost"; }
  MachineId add(const std::string& name, bool is_hub, NatKind nat) {
    if (is_hub) return network_.add_hub(name, sites_, sites_.add_site(NatKind::kOpen));
    return network_.add_peer(name, sites_, sites_.add_site(nat));
  }
  AttachmentId wan(MachineId machine) {
    return world_.net().wan_of(world_.machine(machine).attachments().front());
  }
  void connect(AttachmentId a, AttachmentId b, const LinkConfig& config) {
    world_.net().pair_link(a, b).set_config(config);
    world_.net().pair_link(b, a).set_config(config);
  }
  void set(const std::array<LinkConfig, kWays>& links) {
    for (std::size_t way = 0; way < kWays; ++way) connect(wan(alice_), ends_[way], links[way]);
  }
  const node::Session* session(MachineId at, MachineId peer) {
    return network_.node(at)->sessions().find(network_.host(peer).id());
  }
  bool is_online() { return session(alice_, hub_) && session(alice_, hub_)->is_to_online_hub(); }
  bool drain() {
    return network_.wait(10s, [&] { return pending_ == 0; });
  }

  // Sends messages both ways. Returns the longest one-way delay, in milliseconds.
  std::int64_t chat(Nanoseconds time, MachineId peer) {
    delay_max_ = 0ns;
    for (const Instant end = world_.now() + time; world_.now() < end; world_.run_for(200ms)) {
      const std::string text = std::to_string(world_.now().ns);
      EXPECT_TRUE(network_.send(alice_, peer, "chat", bytes_of(text)));
      EXPECT_TRUE(network_.send(peer, alice_, "chat", bytes_of(text)));
      pending_ += 2;
    }
    EXPECT_TRUE(drain());
    return delay_max_ / 1ms;
  }
  std::int64_t chat(Nanoseconds time) { return chat(time, hub_); }
  std::size_t idle_bytes() {
    world_.run_for(3min);
    sent_bytes_ = 0;
    world_.run_for(10min);  // a multiple of the periodic tasks
    return sent_bytes_;
  }

  void on_message(MachineId, MachineId, const std::string&, ConstBytes bytes) override {
    const Instant sent{std::stoll(std::string(as_string_view(bytes)))};
    delay_max_ = std::max(delay_max_, world_.now() - sent);
    --pending_;
  }
  void on_datagram_sent(MachineId from, ConstBytes bytes) override {
    if (from == alice_) sent_bytes_ += bytes.size();
    nested_ += relay::is_relay(bytes) && relay::is_nested(bytes);
  }
  void on_packet(MachineId, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}

  World world_{
      {.seed = static_cast<std::uint64_t>(GetParam()), .trace_entries = 0, .hash_payloads = false}};
  Rng rng_ = world_.fork("faults");
  FlowPolicer policer_;
  SiteBuilder sites_{world_};
  Network network_{world_, *this, GetParam() % 3 == 2 ? 0.0 : 1.0};
  MachineId hub_, alice_, relay_;
  std::array<AttachmentId, kWays> ends_;
  Nanoseconds delay_max_{};
  std::size_t sent_bytes_ = 0;
  int pending_ = 0, nested_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Seeds, HubPaths, ::testing::Range(0, uplink_seeds(3, 4)));

TEST_P(HubPaths, TrafficTakesTheShortestWay) {
  set({kFar, kFar, kNear});
  chat(10s);
  EXPECT_LE(chat(40s), 35);
  set({kFar, kNear, kNear});
  chat(30s);
  EXPECT_LE(chat(20s), 20);
}

TEST_P(HubPaths, IdleSessionLeavesItsDetourAndKeepsNoAgent) {
  set({kFar, kFar, kNear});
  const std::size_t before = idle_bytes();
  chat(10s);
  ASSERT_TRUE(session(alice_, hub_)->is_relayed());
  world_.run_for(9min);  // the path to a peer relay is kept open for ten minutes
  EXPECT_LE(idle_bytes(), before * 11 / 10);
  for (const node::Session* end : {session(alice_, hub_), session(hub_, alice_)}) {
    EXPECT_FALSE(end->is_relayed());
    EXPECT_FALSE(node::PathManager::has_agent(*end));
  }
}

TEST_P(HubPaths, DetourAffectsNeitherRelayingNorTheObservedAddress) {
  const MachineId bob = add("bob", false, NatKind::kSymmetric);
  ASSERT_TRUE(network_.wait(30s, [&] { return network_.all_peers_online(); }, 100ms));
  set({kFar, kFar, kNear});
  chat(10s);
  chat(10s, bob);
  EXPECT_TRUE(session(hub_, alice_)->has_detour());
  EXPECT_NE(session(alice_, hub_)->registration()->observed.port, 0);
  EXPECT_EQ(nested_, 0);
}

TEST_P(HubPaths, BlockingThePathInUsePausesBriefly) {
  chat(10s);
  set({kCut, kNear, kNear});
  EXPECT_LE(chat(10s), 2000);
  set({kCut, kCut, kNear});
  EXPECT_LE(chat(10s), 3000);
}

TEST_P(HubPaths, IdleOrRestartedNodeLeavesBlockedFlow) {
  world_.net()
      .pair_link(wan(alice_), ends_[kFirstAddress])
      .set_filter(
          [this](Instant now, const Packet& packet) { return policer_.admit(now, packet); });
  set({kNear, kCut, kCut});
  for (const bool restarts : {false, true}) {
    world_.run_for(3min);
    policer_.police_known_flows(0);
    if (restarts) {
      world_.crash(alice_);
      world_.start(alice_);
    }
    world_.run_for(70s);
    ASSERT_TRUE(is_online()) << "restarts " << restarts;
    EXPECT_LE(chat(3s), 1000);
  }
}

TEST_P(HubPaths, HubIsReachedWhileAnyWayWorks) {
  for (int fault = 0; fault < 10; ++fault) {
    std::array<LinkConfig, kWays> links;
    for (LinkConfig& link : links) link = rng_.chance(0.8) ? kCut : kFar;
    const auto working = fault == 0 || rng_.chance(0.4) ? std::uint64_t{kRelay} : rng_.below(2);
    links[working] = kNear;
    set(links);
    const std::array machines{alice_, hub_, relay_};
    const auto restarted = fault == 0 ? 0 : rng_.below(2 * machines.size());
    SCOPED_TRACE(::testing::Message()
                 << "fault " << fault << ", way " << working << ", restart " << restarted);
    if (restarted < machines.size()) {
      world_.crash(machines[restarted]);
      world_.start(machines[restarted]);
    }
    world_.run_for(40s);
    ASSERT_TRUE(is_online());
    EXPECT_LE(chat(3s), 1000);
    world_.run_for(rng_.between(1s, 100s));
    ASSERT_TRUE(is_online());
  }
}

}  // namespace
}  // namespace ginnel::sim
