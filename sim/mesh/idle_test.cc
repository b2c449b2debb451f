// Idle traffic, what an idle node must still do, and timing settings at the ends of their ranges.
#include <gtest/gtest.h>

#include "node/coordination/master/election_manager.h"
#include "node/hub/registrar.h"
#include "node/members/gossip/cluster.h"
#include "node/reporting/status_view.h"
#include "sim/mesh/idle_mesh.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

TEST(IdleTraffic, StaysWithin15MegabytesADay) {
  const auto result = run_idle_mesh({.peers = 8, .settle = 2min, .measure = 5min});
  EXPECT_LE(result.peer_megabytes_per_day, 15);
  EXPECT_EQ(result.sessions_max, 3u);
  double classified = 0;
  for (const auto& [type, megabytes] : result.by_type) classified += megabytes;
  EXPECT_NEAR(classified, result.peer_megabytes_per_day, 0.1);
}

TEST(IdleTraffic, StaysWithin3MegabytesADayIfMetered) {
  EXPECT_LE(run_idle_mesh({.peers = 3, .metered = true, .settle = 2min}).peer_megabytes_per_day, 3);
}

TEST(IdleTraffic, UnreachableHubsDoNotIncreaseIt) {
  for (const std::size_t dead : {1u, 3u}) {
    const auto result =
        run_idle_mesh({.peers = 4, .dead_hubs = dead, .settle = 6min, .measure = 10min});
    EXPECT_LE(result.peer_megabytes_per_day, 15) << dead;
  }
  const auto metered =
      run_idle_mesh({.peers = 4, .dead_hubs = 3, .metered = true, .settle = 40min});
  EXPECT_LE(metered.peer_megabytes_per_day, 3);
}

TEST(IdleTraffic, HubSettlesRightAfterAMassJoin) {
  const auto result = run_idle_mesh({.peers = 30, .hubs = 1, .settle = 2min, .measure = 1min});
  EXPECT_GT(result.converged, 0s);
  EXPECT_LE(result.converged, 5s);
  EXPECT_LE(result.settling[1] / 30, 70);  // bytes per second and peer
}

// Two peers that can reach each other only through a relay.
class IdleNodes : public ::testing::Test, Workload {
 protected:
  void start(int hubs, std::function<void(node::Config&)> edit = {}) {
    network_.set_gossip(swim::Config::wan());
    network_.configure(std::move(edit));
    for (int i = 0; i < hubs; ++i) {
      network_.add_hub("hub" + std::to_string(i), sites_, site(NatKind::kOpen));
      world_.run_for(1s);
    }
    alice_ = network_.add_peer("alice", sites_, site(NatKind::kSymmetric));
    bob_ = network_.add_peer("bob", sites_, site(NatKind::kSymmetric));
    ASSERT_TRUE(wait(20s, [&] { return is_healthy(); }));
    world_.run_for(2s);
  }
  Site site(NatKind kind) {
    return sites_.add_site(kind, {.wan = symmetric_link({.delay = 10ms})});
  }
  bool wait(Nanoseconds limit, const std::function<bool()>& condition) {
    return network_.wait(limit, condition, 100ms);
  }
  bool is_healthy() { return network_.all_peers_online() && network_.gossip_converged(); }
  bool stays_healthy(Nanoseconds time) {
    return !network_.wait(time, [&] { return !is_healthy(); }, 500ms);
  }
  bool delivers_within(Nanoseconds limit) {
    const int before = received_;
    return network_.send(alice_, bob_, "chat", bytes_of("hi")) &&
           wait(limit, [&] { return received_ > before; });
  }
  MachineId hub() { return network_.hubs()[0]; }
  node::Node& at(MachineId machine) { return *network_.node(machine); }
  swim::Agent& agent(MachineId machine) { return *at(machine).cluster().agent(); }
  bool is_bob_registered() {
    return at(hub()).registrar()->is_registered(network_.host(bob_).id());
  }
  static void metered(node::Config& config) { config.metered = true; }

  World world_{{.seed = 5, .trace_entries = 0, .hash_payloads = false}};
  SiteBuilder sites_{world_};
  Network network_{world_, *this, 1};
  MachineId alice_, bob_;
  int received_ = 0, undelivered_ = 0;
  std::map<MachineId, int> datagrams_;

 private:
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override { ++received_; }
  void on_packet(MachineId, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  void on_undelivered(MachineId, MachineId, const std::string&, ConstBytes) override {
    ++undelivered_;
  }
  void on_datagram_sent(MachineId from, ConstBytes) override { ++datagrams_[from]; }
};

TEST_F(IdleNodes, MeteredNodeStaysReachable) {
  start(1, metered);
  for (int i = 0; i < 10; ++i) {
    datagrams_.clear();
    ASSERT_TRUE(stays_healthy(26s));
    EXPECT_GT(datagrams_[bob_], 0) << "a NAT mapping may expire after 30 s";
  }
  ASSERT_TRUE(at(bob_).idle().is_idle());
  EXPECT_TRUE(delivers_within(500ms));
  world_.run_for(20s);
  EXPECT_TRUE(at(alice_).idle().is_idle());
  EXPECT_TRUE(at(bob_).idle().is_idle());
}

TEST_F(IdleNodes, UseRestoresFastFailureDetection) {
  start(1, metered);
  world_.run_for(30s);
  ASSERT_TRUE(at(bob_).idle().is_idle());
  ASSERT_TRUE(delivers_within(1s));
  world_.run_for(200ms);
  world_.crash(bob_);
  EXPECT_TRUE(wait(5s, [&] { return !is_bob_registered(); }));
  world_.crash(hub());
  EXPECT_TRUE(wait(6s, [&] { return at(alice_).hub_client().is_lost(); }));
}

TEST_F(IdleNodes, RelayInUseFailsOverWithinTwoSeconds) {
  start(2, metered);
  world_.run_for(30s);
  ASSERT_TRUE(delivers_within(1s));
  world_.run_for(1s);
  const auto info = at(alice_).status().peer_info(world_.now(), network_.host(bob_).id());
  world_.crash(network_.machine_of(at(alice_).resolve(info->path.via).value()));
  EXPECT_TRUE(delivers_within(2s));
}

class IdleNodesWithDeadHub : public IdleNodes, public ::testing::WithParamInterface<unsigned> {};
TEST_P(IdleNodesWithDeadHub, FirstMessageFindsTheOtherRelay) {
  start(2, metered);
  world_.run_for(30s);
  world_.crash(network_.hubs()[GetParam()]);
  EXPECT_TRUE(delivers_within(7s));  // usually 4.2 s, and 6.2 s at the worst phase of the timers
}
INSTANTIATE_TEST_SUITE_P(Either, IdleNodesWithDeadHub, ::testing::Values(0u, 1u));

TEST_F(IdleNodes, UseEndsTheBackoff) {
  start(1, metered);
  world_.crash(hub());
  world_.run_for(20min);
  network_.host(hub()).erase(node::kRegistrationRowPrefix);
  world_.start(hub());
  world_.run_for(5s);
  ASSERT_TRUE(at(alice_).hub_client().is_lost());
  network_.send(alice_, hub(), "chat", bytes_of("hi"));
  EXPECT_TRUE(wait(1s, [&] { return at(alice_).hub_client().has_online_hub(); }));
  EXPECT_TRUE(wait(10min, [&] { return is_bob_registered(); }));
}

TEST_F(IdleNodes, StayIdleThroughHubOutageInLargeNetwork) {
  // With no peer to dial, all that bob sends is meant for the hub.
  network_.set_watch_limit(0);
  network_.add_hub("hub", sites_, site(NatKind::kOpen));
  world_.run_for(1s);
  bob_ = network_.add_peer("bob", sites_, site(NatKind::kSymmetric));
  world_.run_for(5min);
  world_.crash(hub());
  datagrams_.clear();
  world_.run_for(1min);
  ASSERT_TRUE(at(bob_).hub_client().is_lost());
  EXPECT_LE(datagrams_[bob_], 60);
  world_.start(hub());
  EXPECT_TRUE(wait(1s, [&] { return at(bob_).hub_client().has_online_hub(); }));
  world_.run_for(1s);
  EXPECT_TRUE(at(bob_).idle().is_idle());
}

TEST_F(IdleNodes, EagerNodeIdlesDespiteAnUnreachablePeer) {
  start(1, metered);
  world_.run_for(30s);
  world_.crash(bob_);
  network_.configure([](node::Config& config) { config.metered = config.connect_eagerly = true; });
  const MachineId carol = network_.add_peer("carol", sites_, site(NatKind::kSymmetric));
  world_.run_for(30s);
  ASSERT_TRUE(is_bob_registered());
  EXPECT_TRUE(at(carol).idle().is_idle());
}

TEST_F(IdleNodes, HubStopsContactingDeadNodes) {
  start(1);
  world_.crash(alice_);
  world_.crash(bob_);
  world_.run_for(10min);
  datagrams_.clear();
  world_.run_for(5min);
  EXPECT_EQ(datagrams_[hub()], 0);
}

TEST_F(IdleNodes, BroadcastsArriveWithoutDelay) {
  start(1, metered);
  world_.run_for(1min);
  const auto key = agent(alice_).local_key("color");
  ASSERT_TRUE(agent(alice_).put(world_.now(), key, bytes_of("red")));
  world_.poke(alice_);
  EXPECT_TRUE(wait(200ms, [&] { return agent(bob_).shared().get(key).has_value(); }));
}

TEST_F(IdleNodes, ReturningNodeCatchesUpOnMissedBroadcasts) {
  start(1);
  world_.run_for(70s);
  world_.suspend(bob_);
  ASSERT_TRUE(wait(21s, [&] { return !is_bob_registered(); }));
  ASSERT_TRUE(wait(40s, [&] { return agent(alice_).member("bob")->state == swim::State::kDead; }));
  ASSERT_TRUE(at(alice_).cluster().change_tags(world_.now(), {{"rack", "7"}}, {}));
  world_.poke(alice_);
  world_.run_for(2min);
  world_.resume(bob_);
  EXPECT_TRUE(wait(3s, [&] { return is_healthy(); }));
  EXPECT_TRUE(wait(20s, [&] { return at(bob_).cluster().members()[0].tags.contains("rack"); }));
}

// The parameter selects the upper end of a range.
class TimingRange : public IdleNodes, public ::testing::WithParamInterface<bool> {
 protected:
  Nanoseconds pick(Nanoseconds min, Nanoseconds max) const { return GetParam() ? max : min; }
};
INSTANTIATE_TEST_SUITE_P(Ends, TimingRange, ::testing::Bool());

TEST_P(TimingRange, Heartbeat) {
  const Nanoseconds interval = pick(500ms, 60s);
  start(1, [&](node::Config& config) {
    if (config.hub) config.hub_heartbeat = interval;
  });
  EXPECT_TRUE(stays_healthy(200s));
  ASSERT_TRUE(delivers_within(1s));
  world_.run_for(1s);
  world_.crash(bob_);
  EXPECT_TRUE(wait(pick(3500ms, 71s), [&] { return !is_bob_registered(); }));
  world_.crash(hub());
  EXPECT_TRUE(wait(pick(3s, 71s), [&] { return at(alice_).hub_client().is_lost(); }));
}

TEST_P(TimingRange, Retain) {
  const Nanoseconds retain = pick(1s, 10min);
  start(1, [&](node::Config& config) { config.retain = retain; });
  ASSERT_TRUE(delivers_within(1s));
  world_.run_for(90s);
  world_.suspend(bob_);
  EXPECT_FALSE(delivers_within(retain - 500ms));
  EXPECT_EQ(undelivered_, 0);
  EXPECT_TRUE(wait(3s, [&] { return undelivered_ == 1; }));
}

TEST_P(TimingRange, ResolveTimeout) {
  const Nanoseconds timeout = pick(0s, 10min);
  start(1, [&](node::Config& config) { config.resolve_timeout = timeout; });
  EXPECT_TRUE(delivers_within(1s));
  (void)at(alice_).messages().send(world_.now(), "carol", "chat", bytes_of("hi"));
  world_.poke(alice_);
  world_.run_for(pick(100ms, timeout - 5s));
  network_.add_peer("carol", sites_, site(NatKind::kOpen));
  EXPECT_EQ(wait(5s, [&] { return received_ == 2; }), GetParam());
}

TEST_P(TimingRange, ElectionTimeout) {
  const Nanoseconds timeout = pick(100ms, 5s);
  start(3, [&](node::Config& config) {
    if (config.hub) config.hub->election_timeout = timeout;
  });
  const auto master = [&] { return at(alice_).election_manager().master(world_.now()); };
  world_.run_for(10s + 6 * timeout);
  const auto first = master().value();
  EXPECT_FALSE(wait(60s, [&] { return !master()->is_present || master()->fence != first.fence; }));
  world_.crash(network_.machine_of(first.id));
  EXPECT_TRUE(
      wait(2s + 4 * timeout, [&] { return master()->is_present && master()->id != first.id; }));
}

TEST_P(TimingRange, GossipPreset) {
  start(1, [&](node::Config& config) {
    config.gossip = GetParam() ? swim::Config::wan() : swim::Config::local();
  });
  EXPECT_TRUE(stays_healthy(2min));
  world_.crash(bob_);
  EXPECT_TRUE(wait(pick(24s, 51s),
                   [&] { return agent(alice_).member("bob")->state == swim::State::kDead; }));
}

}  // namespace
}  // namespace ginnel::sim
