#include "sim/checkers/delivery_checker.h"

#include <gtest/gtest.h>

#include "sim/world/test_hosts.h"
#include "sim/world/world.h"

namespace ginnel::sim {
namespace {

struct DeliveryFixture {
  World world{{.seed = 1}};
  MachineId alice = world.add_machine("alice", std::make_unique<EchoHost>(std::uint16_t{7}));
  MachineId bob = world.add_machine("bob", std::make_unique<EchoHost>(std::uint16_t{7}));
  DeliveryChecker checker{world};

  void sent(std::string_view text, std::string_view channel = "chat") {
    checker.sent(alice, bob, channel, bytes_of(text));
  }
  void received(std::string_view text, std::string_view channel = "chat") {
    checker.received(alice, bob, channel, bytes_of(text));
  }
  std::vector<std::string> finish() {
    checker.finish(world);
    return checker.violations();
  }
  using Strings = std::vector<std::string>;
};

TEST(DeliveryChecker, AcceptsExactlyOnceInOrder) {
  DeliveryFixture env;
  for (const auto* text : {"one", "two", "three"}) env.sent(text);
  for (const auto* text : {"one", "two", "three"}) env.received(text);
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{});
  EXPECT_EQ(env.checker.counts().received, 3U);
  EXPECT_EQ(env.checker.counts().missing, 0U);
}

TEST(DeliveryChecker, ReportsLoss) {
  DeliveryFixture env;
  env.sent("one");
  env.sent("two");
  env.received("one");
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{"lost: alice > bob chat #2 at 0 ms"});
}

TEST(DeliveryChecker, ReportsDuplicate) {
  DeliveryFixture env;
  env.sent("one");
  env.received("one");
  env.received("one");
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{"duplicated: alice > bob chat #1 at 0 ms"});
}

TEST(DeliveryChecker, ReportsReorderingOnce) {
  DeliveryFixture env;
  for (const auto* text : {"one", "two", "three"}) env.sent(text);
  for (const auto* text : {"two", "three", "one"}) env.received(text);
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{"reordered: alice > bob chat #1 at 0 ms"});
}

TEST(DeliveryChecker, OvertakenMessageMayFailButNotArrive) {
  DeliveryFixture env;
  for (const auto* text : {"one", "two", "three"}) env.sent(text);
  env.received("two");
  env.checker.send_failed(env.alice, env.bob, "chat", bytes_of("one"));
  env.received("three");
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{});
  env.received("one");
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{"reordered: alice > bob chat #1 at 0 ms"});
}

TEST(DeliveryChecker, ReportsCorruption) {
  DeliveryFixture env;
  env.sent("one");
  env.received("0ne");
  EXPECT_EQ(env.finish(),
            (DeliveryFixture::Strings{"corrupted, or never sent: alice > bob chat at 0 ms",
                                      "lost: alice > bob chat #1 at 0 ms"}));
}

TEST(DeliveryChecker, AtMostOnceRejectsOnlyDuplicates) {
  DeliveryFixture env;
  env.checker.set_guarantee("voice", DeliveryChecker::Guarantee::kAtMostOnce);
  for (const auto* text : {"one", "two", "three"}) env.sent(text, "voice");
  env.received("three", "voice");
  env.received("one", "voice");
  EXPECT_EQ(env.checker.violation_count(), 0U);
  env.received("one", "voice");
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{"duplicated: alice > bob voice #1 at 0 ms"});
}

TEST(DeliveryChecker, ReliableAllowsReorderingButNotLoss) {
  DeliveryFixture env;
  env.checker.set_guarantee("bulk", DeliveryChecker::Guarantee::kReliable);
  env.sent("one", "bulk");
  env.sent("two", "bulk");
  env.received("two", "bulk");
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{"lost: alice > bob bulk #1 at 0 ms"});
}

TEST(DeliveryChecker, SeparatesFlowsByChannelAndDirection) {
  DeliveryFixture env;
  env.sent("one", "chat");
  env.received("one", "other");
  EXPECT_EQ(env.checker.counts().unknown, 1U);
  env.checker.received(env.bob, env.alice, "chat", bytes_of("one"));
  EXPECT_EQ(env.checker.counts().unknown, 2U);
}

TEST(DeliveryChecker, FailedSendMakesDeliveryOptional) {
  DeliveryFixture env;
  for (const auto* text : {"one", "two", "three"}) env.sent(text);
  env.checker.send_failed(env.alice, env.bob, "chat", bytes_of("one"));
  env.checker.send_failed(env.alice, env.bob, "chat", bytes_of("two"));
  env.received("two");
  env.received("three");
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{});
}

TEST(DeliveryChecker, CrashAllowsLossOfInFlightMessages) {
  DeliveryFixture env;
  env.world.watch(env.checker);
  env.world.start(env.alice);
  env.sent("one");
  env.world.crash(env.alice);
  env.sent("two");
  env.received("two");
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{});
}

TEST(DeliveryChecker, ReceiverCrashAllowsOneRedelivery) {
  DeliveryFixture env;
  env.world.watch(env.checker);
  env.world.start(env.bob);
  env.sent("one");
  env.received("one");
  env.world.crash(env.bob);
  env.received("one");
  EXPECT_EQ(env.checker.counts().redelivered, 1U);
  EXPECT_EQ(env.checker.violation_count(), 0U);
  env.received("one");
  EXPECT_EQ(env.checker.violation_count(), 1U);
}

TEST(DeliveryChecker, ReportsEvictionAtInFlightLimit) {
  DeliveryFixture env;
  for (std::size_t i = 0; i < DeliveryChecker::kInFlightMax + 1; ++i) env.sent(std::to_string(i));
  EXPECT_EQ(env.checker.violations(),
            DeliveryFixture::Strings{
                "lost, or too many messages in flight to track: alice > bob chat #1 at 0 ms"});
}

TEST(DeliveryChecker, UnrelatedCrashDoesNotAllowLoss) {
  DeliveryFixture env;
  const auto carol = env.world.add_machine("carol", std::make_unique<EchoHost>(std::uint16_t{7}));
  env.world.watch(env.checker);
  env.world.start(carol);
  env.sent("one");
  env.world.crash(carol);
  EXPECT_EQ(env.finish().size(), 1U);
}

TEST(DeliveryChecker, TakeoverAllowsLossOnlyTowardTheReplacedNode) {
  for (const bool is_receiver : {true, false}) {
    DeliveryFixture env;
    env.sent("one");
    env.checker.on_takeover(is_receiver ? env.bob : env.alice);
    EXPECT_EQ(env.finish().size(), is_receiver ? 0U : 1U);
  }
}

TEST(DeliveryChecker, PerIncarnationAllowsLossUntilRestartIsDetected) {
  DeliveryFixture env;
  env.checker.set_guarantee("chat", DeliveryChecker::Guarantee::kPerIncarnation);
  env.sent("to the old run");
  env.checker.on_crash(env.world, env.bob);
  env.sent("still to the old run");
  env.sent("to the new run");
  env.received("to the new run");
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{});
}

TEST(DeliveryChecker, PerIncarnationKeepsFailedSendsOptional) {
  DeliveryFixture env;
  env.checker.set_guarantee("jobs", DeliveryChecker::Guarantee::kPerIncarnation);
  env.checker.on_crash(env.world, env.bob);
  for (const auto* text : {"one", "two", "three"}) env.sent(text, "jobs");
  env.checker.send_failed(env.alice, env.bob, "jobs", bytes_of("two"));
  env.received("one", "jobs");
  env.received("three", "jobs");
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{});
}

TEST(DeliveryChecker, PerIncarnationRequiresDeliveryAfterFirstMessage) {
  DeliveryFixture env;
  env.checker.set_guarantee("chat", DeliveryChecker::Guarantee::kPerIncarnation);
  env.checker.on_crash(env.world, env.bob);  // before anything was sent to it
  env.sent("one");
  env.sent("two");
  env.received("one");
  env.sent("three");
  env.received("three");
  EXPECT_EQ(env.finish(), DeliveryFixture::Strings{"lost: alice > bob chat #2 at 0 ms"});
}

}  // namespace
}  // namespace ginnel::sim
