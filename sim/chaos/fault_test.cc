#include <gtest/gtest.h>

#include "sim/chaos/fault_injector.h"
#include "sim/world/site_builder.h"
#include "sim/world/test_hosts.h"

namespace ginnel::sim {
namespace {

constexpr std::uint16_t kPort = 7700;
constexpr Instant kStop = Instant{} + 30min;

// A hub and four peers behind NATs that ping it once a second.
struct TestNetwork {
  explicit TestNetwork(std::uint64_t seed)
      : world({.seed = seed, .trace_entries = 0}), sites(world) {
    hub = world.add_machine("hub", std::make_unique<EchoHost>(kPort));
    sites.attach(hub, sites.add_site(NatKind::kOpen, site_options));
    world.start(hub);
    for (const NatKind kind :
         {NatKind::kFullcone, NatKind::kPortrestricted, NatKind::kSymmetric, NatKind::kCgnat}) {
      const auto id = world.add_machine("peer", std::make_unique<Pinger>(kPort));
      sites.attach(id, sites.add_site(kind, site_options));
      world.start(id);
      world.host<Pinger>(id).send_series(
          {.datagram = {.to = {world.machine(hub).addresses()[0], kPort},
                        .bytes = ByteVector(1400)},
           .count = 3600});
      world.poke(id);
      peers.push_back(id);
    }
  }
  FaultPlan plan(double per_minute) {
    return make_fault_plan({.start = Instant{} + 10s, .stop = kStop, .per_minute = per_minute},
                           collect_fault_targets(world, {hub}), world.fork("faults"));
  }

  World world;
  SiteBuilder sites;
  SiteOptions site_options{.wan = symmetric_link({.delay = 20ms})};
  MachineId hub;
  std::vector<MachineId> peers;
};

TEST(FaultPlan, DoesNotTargetRemovedClones) {
  TestNetwork env(1);
  FaultInjector injector(env.world, {{.at = Instant{} + 1s,
                                      .duration = 1s,
                                      .kind = FaultKind::kClone,
                                      .subject = env.peers[0].value()}});
  env.world.run_for(3s);
  ASSERT_EQ(injector.applied(FaultKind::kClone), 1U);
  EXPECT_EQ(collect_fault_targets(env.world, {env.hub}).peers, env.peers);
}

TEST(FaultPlan, SchedulesOneFaultPerSlotEndingBeforeStop) {
  TestNetwork env(1);
  const FaultPlan plan = env.plan(6);
  EXPECT_EQ(plan.size(), 179U);  // 10 s slots from 10 s to 30 min
  for (const Fault& fault : plan) {
    EXPECT_GE(fault.at, Instant{} + 10s);
    EXPECT_LE(fault.at + fault.duration, kStop);
  }
}

TEST(FaultPlan, IsDeterministic) {
  const auto describe_plan = [](std::uint64_t seed) {
    TestNetwork env(seed);
    std::string out;
    for (const Fault& fault : env.plan(6)) out += fault.describe() + "\n";
    return out;
  };
  EXPECT_EQ(describe_plan(1), describe_plan(1));
  EXPECT_NE(describe_plan(1), describe_plan(2));
}

TEST(FaultPlan, SkipsKindsWithoutWeightOrTarget) {
  TestNetwork env(1);
  FaultPlanOptions options{.start = Instant{}, .stop = kStop, .per_minute = 60};
  options.weights[static_cast<std::size_t>(FaultKind::kClog)] = 0;
  const FaultPlan plan =
      make_fault_plan(options, collect_fault_targets(env.world, {}), env.world.fork("faults"));
  for (const Fault& fault : plan) {
    EXPECT_NE(fault.kind, FaultKind::kClog);
    EXPECT_NE(fault.kind, FaultKind::kHubRestart);
  }
}

TEST(FaultInjector, AppliesAndRevertsEveryFaultKind) {
  TestNetwork env(3);
  FaultInjector injector(env.world, env.plan(60));
  env.world.run_until(kStop + 20s);
  for (std::size_t i = 0; i < kFaultKinds; ++i) {
    const auto kind = static_cast<FaultKind>(i);
    EXPECT_GT(injector.applied(kind), 20U) << fault_name(kind);
  }
  EXPECT_LE(injector.applied_total(), injector.plan().size());
  // After the last fault, all peers are up, have correct clocks and get ping replies.
  for (const MachineId peer : env.peers) {
    EXPECT_TRUE(env.world.machine(peer).is_up());
    const auto& received = env.world.host<Pinger>(peer).received();
    std::size_t after = 0;
    for (const Received& each : received) after += each.at > kStop ? 1 : 0;
    EXPECT_GE(after, 19U);
    EXPECT_EQ(env.world.clock(peer).wall - WorldOptions{}.wall, env.world.now() - Instant{});
  }
}

TEST(FaultInjector, IsDeterministic) {
  const auto hash = [](std::uint64_t seed) {
    TestNetwork env(seed);
    FaultInjector injector(env.world, env.plan(60));
    env.world.run_until(kStop);
    return env.world.trace().hash();
  };
  EXPECT_EQ(hash(5), hash(5));
  EXPECT_NE(hash(5), hash(6));
}

// Returns the number of replies to ten pings sent during the given fault.
std::size_t pongs_during(FaultKind kind, std::uint32_t subject, const TestNetwork& reference,
                         std::vector<AttachmentId> group = {}) {
  TestNetwork env(reference.world.seed());
  FaultInjector injector(env.world, {{.at = Instant{} + 9500ms,
                                      .duration = 10s,
                                      .kind = kind,
                                      .subject = subject,
                                      .amount = 1,
                                      .group = std::move(group)}});
  env.world.run_until(Instant{} + 19500ms);
  std::size_t out = 0;
  for (const Received& each : env.world.host<Pinger>(env.peers[0]).received()) {
    out += each.at > Instant{} + 9500ms ? 1 : 0;
  }
  return out;
}

TEST(FaultInjector, EachFaultHasExpectedEffect) {
  const TestNetwork env(8);
  const std::uint32_t site =
      env.world.net().wan_of(env.world.machine(env.peers[0]).attachments()[0]).value();
  EXPECT_EQ(pongs_during(FaultKind::kNatRebind, 0, env), 10U);  // outbound traffic remaps
  EXPECT_EQ(pongs_during(FaultKind::kLossBurst, site, env), 0U);
  EXPECT_EQ(pongs_during(FaultKind::kLinkDown, site, env), 0U);
  EXPECT_EQ(pongs_during(FaultKind::kClog, site, env), 0U);
  EXPECT_EQ(pongs_during(FaultKind::kMtuDrop, site, env), 0U);
  EXPECT_EQ(pongs_during(FaultKind::kDuplicationStorm, site, env), 40U);
  EXPECT_EQ(pongs_during(FaultKind::kHubRestart, env.hub.value(), env), 0U);
  EXPECT_EQ(pongs_during(FaultKind::kHostCrash, env.peers[0].value(), env), 0U);
  EXPECT_EQ(pongs_during(FaultKind::kPartition, 0, env, {AttachmentId{site}}), 0U);
  EXPECT_EQ(pongs_during(FaultKind::kOneWayPartition, 0, env, {AttachmentId{site}}), 0U);
  EXPECT_EQ(pongs_during(FaultKind::kClockJump, env.peers[0].value(), env), 10U);
  EXPECT_EQ(pongs_during(FaultKind::kSuspend, env.peers[0].value(), env), 0U);
  EXPECT_EQ(pongs_during(FaultKind::kDelay, site, env), 8U);  // one second each way
}

}  // namespace
}  // namespace ginnel::sim
