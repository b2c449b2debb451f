#include "sim/chaos/stream_traffic.h"

#include <gtest/gtest.h>

#include "node/messaging/streams.h"
#include "sim/chaos/fault_injector.h"

namespace ginnel::sim {
namespace {

// Runs StreamTraffic, except that the `faulty` machine echoes wrong data.
struct StreamWorkload : Workload {
  explicit StreamWorkload(World& world) : streams(world) {}
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  void on_packet(MachineId, ConstBytes) override {}
  std::vector<std::string> stream_channels() const override {
    return {std::string(StreamTraffic::kChannel)};
  }
  void on_stream_event(MachineId at, const node::Event& event) override {
    if (at != faulty) return streams.handle(at, event);
    node::Node& node = *network->node(at);
    if (const auto* offered = std::get_if<node::StreamIncoming>(&event)) {
      EXPECT_TRUE(node.streams().accept(offered->id));
      EXPECT_TRUE(node.streams().write(offered->id, bytes_of("never said")));
    }
  }

  StreamTraffic streams;
  Network* network = nullptr;
  std::optional<MachineId> faulty;
};

struct StreamTrafficFixture {
  StreamTrafficFixture() {
    workload.network = &network;
    workload.streams.start(network);
    world.watch(workload.streams);
    hub = network.add_hub("hub", sites, sites.add_site(NatKind::kOpen));
    world.run_for(100ms);
    peer = network.add_peer("peer", sites, sites.add_site(NatKind::kOpen));
    EXPECT_TRUE(network.wait(10s, [&] { return network.all_peers_online(); }));
  }
  World world{{.seed = 1}};
  SiteBuilder sites{world};
  StreamWorkload workload{world};
  Network network{world, workload};
  MachineId hub;
  MachineId peer;
};

TEST(StreamTraffic, AcceptsCleanlyFinishedStream) {
  StreamTrafficFixture env;
  env.workload.streams.send(env.peer, env.hub, 50'000);
  env.workload.streams.send(env.peer, env.hub, 1, true);
  env.world.run_for(5s);
  EXPECT_TRUE(env.world.finish());
  EXPECT_EQ(env.workload.streams.counts().ended, 1u);
  EXPECT_EQ(env.workload.streams.counts().bytes, 50'001u);
}

TEST(StreamTraffic, ReportsDataMismatchAndUnfinishedStream) {
  StreamTrafficFixture env;
  env.workload.faulty = env.hub;
  env.workload.streams.send(env.peer, env.hub, 100, true);
  env.world.run_for(5s);
  EXPECT_FALSE(env.world.finish());
  const auto& violations = env.workload.streams.violations();
  ASSERT_EQ(violations.size(), 2u);
  EXPECT_TRUE(violations[0].starts_with("stream data mismatch: peer > hub"));
  EXPECT_TRUE(violations[1].starts_with("stream never finished: peer > hub"));
}

TEST(StreamTraffic, AllowsAbortOnRestartAndReopens) {
  StreamTrafficFixture env;
  env.workload.streams.send(env.peer, env.hub, 100);
  env.world.run_for(1s);
  env.world.crash(env.hub);
  env.world.run_for(1s);
  env.world.start(env.hub);
  env.workload.streams.start_liveness_check({{env.peer, env.hub}}, 10s);
  EXPECT_TRUE(env.network.wait(10s, [&] { return env.workload.streams.liveness_confirmed(); }));
  EXPECT_EQ(env.workload.streams.counts().aborted, 1u);
  EXPECT_FALSE(env.world.failed());
}

// Clones the peer during a stream, and returns whether the checker reports a violation.
bool fails_with_clone(bool partition, bool knows_faults) {
  StreamTrafficFixture env;
  env.workload.streams.send(env.peer, env.hub, 100);
  env.world.run_for(1s);
  const Fault cut{.at = env.world.now(),
                  .duration = 3s,
                  .kind = FaultKind::kPartition,
                  .group = env.world.machine(env.peer).attachments()};
  FaultInjector injector(env.world, {{.at = env.world.now() + 1ms,
                                      .duration = 5s,
                                      .kind = FaultKind::kClone,
                                      .subject = env.peer.value()}});
  if (partition) injector.add({cut});
  const FaultPlan none;
  TakeoverMonitor monitor(env.world, env.network, knows_faults ? injector.plan() : none);
  env.workload.streams.set_takeovers(monitor);
  env.world.run_for(6s);
  return env.world.failed();
}

TEST(TakeoverMonitor, RejectedCloneIsNoTakeoverEvenDuringAFault) {
  StreamTrafficFixture env;
  env.world.run_for(1s);
  const Instant now = env.world.now();
  const AttachmentId link = env.world.machine(env.peer).attachments().front();
  FaultInjector injector(
      env.world,
      {{.at = now,
        .duration = 5s,
        .kind = FaultKind::kDelay,
        .subject = link.value(),
        .amount = 0.05},
       {.at = now, .duration = 5s, .kind = FaultKind::kClone, .subject = env.peer.value()}});
  TakeoverMonitor monitor(env.world, env.network, injector.plan());
  EXPECT_FALSE(env.network.wait(6s, [&] { return monitor.allows_takeover(env.peer); }));
}

TEST(StreamTraffic, AllowsAbortWhenCloneReplacesUnreachableNode) {
  EXPECT_FALSE(fails_with_clone(/*partition=*/false, /*knows_faults=*/false));
  EXPECT_TRUE(fails_with_clone(/*partition=*/true, /*knows_faults=*/false));
  EXPECT_FALSE(fails_with_clone(/*partition=*/true, /*knows_faults=*/true));
}

}  // namespace
}  // namespace ginnel::sim
