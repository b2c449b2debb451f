#include "sim/world/world.h"

#include <gtest/gtest.h>

#include "base/drain.h"
#include "sim/world/site_builder.h"
#include "sim/world/test_hosts.h"

namespace ginnel::sim {
namespace {

static_assert(ginnel::DatagramSink<SendBatch&>);  // required by base/drain.h

constexpr std::uint16_t kTestPort = 7700;

// A busy world: pairs over lossy, jittery, reordering links.
struct BusyWorld {
  explicit BusyWorld(std::uint64_t seed) : world({.seed = seed}), sites(world) {
    const SiteOptions bad{.wan = symmetric_link({.delay = 20ms,
                                                 .jitter = 10ms,
                                                 .loss = 0.05,
                                                 .reorder = 0.05,
                                                 .duplicate = 0.05,
                                                 .corrupt = 0.01})};
    for (int i = 0; i < 5; ++i) {
      const auto echo = world.add_machine("echo", std::make_unique<EchoHost>(kTestPort));
      const auto ping = world.add_machine("ping", std::make_unique<Pinger>(kTestPort));
      sites.attach(echo, sites.add_site(NatKind::kOpen, bad));
      sites.attach(ping, sites.add_site(NatKind::kSymmetric, bad));
      world.start(echo);
      world.start(ping);
      world.host<Pinger>(ping).send_series(
          {.datagram = {.to = {world.machine(echo).addresses()[0], kTestPort},
                        .bytes = ByteVector(50)},
           .interval = 100ms,
           .count = 200});
      world.poke(ping);
    }
    world.run_for(30s);
  }
  World world;
  SiteBuilder sites;
};

TEST(World, SameSeedProducesSameTrace) {
  BusyWorld first(0x1f3a);
  BusyWorld second(0x1f3a);
  EXPECT_EQ(first.world.trace().hash(), second.world.trace().hash());
  EXPECT_EQ(first.world.trace().format(4096), second.world.trace().format(4096));
  EXPECT_GT(first.world.events(), 5000U);
}

TEST(World, DifferentSeedsProduceDifferentTraces) {
  EXPECT_NE(BusyWorld(1).world.trace().hash(), BusyWorld(2).world.trace().hash());
}

// One machine at an open site.
struct SingleMachine {
  World world{{.seed = 9}};
  SiteBuilder sites{world};
  MachineId id = world.add_machine("lone", std::make_unique<Pinger>(kTestPort));
  AttachmentId at = sites.attach(id, sites.add_site(NatKind::kOpen));
  Endpoint self{world.machine(id).addresses()[0], kTestPort};
  Pinger& host() { return world.host<Pinger>(id); }
};

TEST(World, SkipsIdleTime) {
  SingleMachine env;
  env.world.start(env.id);
  env.world.run_for(24h * 7);
  EXPECT_EQ(env.world.now(), Instant{} + 24h * 7);
  EXPECT_FALSE(env.world.step());
}

TEST(World, CrashPreservesOnlyDisk) {
  SingleMachine env;
  env.world.start(env.id);
  env.host().send({.to = env.self, .bytes = ByteVector(1)});
  env.world.poke(env.id);
  env.world.crash(env.id);
  env.world.run_for(1s);
  EXPECT_EQ(env.world.fabric().dropped(DropReason::kMachineDown), 1U);
  env.world.start(env.id);
  EXPECT_EQ(env.host().starts(), 2U);
  EXPECT_TRUE(env.host().received().empty());
}

TEST(World, DropsDatagramToUnboundPort) {
  SingleMachine env;
  env.world.start(env.id);
  env.host().send({.to = {env.self.address, 1}, .bytes = ByteVector(1)});
  env.world.poke(env.id);
  env.world.run_for(1s);
  EXPECT_EQ(env.world.fabric().dropped(DropReason::kNoSocket), 1U);
}

TEST(World, WallClockJumpDoesNotAffectTimers) {
  SingleMachine env;
  env.world.start(env.id);
  const Wall before = env.world.clock(env.id).wall;
  env.host().send_series({.datagram = {.to = env.self}, .first = Instant{} + 10s});
  env.world.poke(env.id);
  env.world.jump_wall(env.id, -1h);
  env.world.run_for(10s);
  EXPECT_EQ(env.host().last_wall() - before, 10s - 1h);
}

TEST(World, RunsCallbacksByTimeThenInsertionOrder) {
  World world({.seed = 1});
  std::vector<std::pair<int, Instant>> calls;
  world.call_at(Instant{} + 2s, [&](World& w) { calls.emplace_back(2, w.now()); });
  world.call_at(Instant{} + 2s, [&](World& w) { calls.emplace_back(3, w.now()); });
  world.call_at(Instant{} + 1s, [&](World& w) {
    calls.emplace_back(1, w.now());
    w.call_at(Instant{} + 2s, [&](World& inner) { calls.emplace_back(4, inner.now()); });
  });
  world.run_for(10s);
  EXPECT_EQ(
      calls,
      (std::vector<std::pair<int, Instant>>{
          {1, Instant{} + 1s}, {2, Instant{} + 2s}, {3, Instant{} + 2s}, {4, Instant{} + 2s}}));
}

TEST(World, ResumesDrainAfterSocketFull) {
  SingleMachine env;
  env.world.start(env.id);
  for (std::size_t i = 0; i < World::kDatagramsPerDrainMax + 10; ++i) {
    env.host().send({.to = env.self, .bytes = ByteVector(1)});
  }
  env.world.poke(env.id);
  env.world.run_for(1s);
  EXPECT_EQ(env.host().received().size(), World::kDatagramsPerDrainMax + 10);
}

// Sends a single UDP GSO buffer.
class GsoSender : public Pinger {
 public:
  explicit GsoSender(const Endpoint& to) : Pinger(kTestPort), to_(to) {}
  void drain(const Clock&, SendBatch& batch) override {
    if (sent_) return;
    sent_ = true;
    batch.slot();
    batch.commit({.path = kSocket, .to = to_, .size = 2500, .segment_size = 1000});
  }

 private:
  Endpoint to_;
  bool sent_ = false;
};

TEST(World, SegmentsGsoBuffer) {
  SingleMachine env;
  env.world.start(env.id);
  const auto id = env.world.add_machine("splitter", std::make_unique<GsoSender>(env.self));
  env.sites.attach(id, env.sites.add_site(NatKind::kOpen));
  env.world.start(id);
  env.world.run_for(1s);
  std::vector<std::size_t> sizes;
  for (const Received& each : env.host().received()) sizes.push_back(each.bytes.size());
  EXPECT_EQ(sizes, (std::vector<std::size_t>{1000, 1000, 500}));
}

TEST(World, BindAllocatesUniquePorts) {
  SingleMachine env;
  env.world.start(env.id);
  Machine& machine = env.world.machine(env.id);
  EXPECT_EQ(machine.bind(PathId{5}, kTestPort), std::nullopt);
  const auto port = machine.bind(PathId{5}, Machine::kAnyPort);
  ASSERT_TRUE(port.has_value());
  EXPECT_EQ(machine.path_of(*port), PathId{5});
  machine.close(PathId{5});
  EXPECT_EQ(machine.path_of(*port), std::nullopt);
}

// Fails at the first delivery.
class NoDelivery : public Checker {
  void on_step(const World& world) override {
    if (world.trace().count() > 2) report_violation("something happened");
  }
};

TEST(World, FailureReportIncludesTraceAndReplayCommand) {
  SingleMachine env;
  NoDelivery checker;
  env.world.watch(checker);
  env.world.start(env.id);
  EXPECT_FALSE(env.world.failed());
  env.host().send({.to = env.self, .bytes = ByteVector(1)});
  env.world.poke(env.id);
  env.world.run_for(1s);
  EXPECT_TRUE(env.world.failed());
  const std::string report = env.world.failure_report("abc123");
  EXPECT_NE(report.find("violated: something happened\n"), std::string::npos);
  EXPECT_NE(report.find("deliver 0 203.0.113.2:7700 > 203.0.113.2:7700 1\n"), std::string::npos);
  EXPECT_TRUE(report.ends_with("./dev sim --seed=0x9 --at=abc123\n"));
}

TEST(World, ReplayCommandUsesHexSeed) {
  EXPECT_EQ(replay_command(0x1f3a, "1af4c8d"), "./dev sim --seed=0x1f3a --at=1af4c8d");
}

}  // namespace
}  // namespace ginnel::sim
