#include "sim/checkers/request_checker.h"

#include <gtest/gtest.h>

#include "sim/world/test_hosts.h"
#include "sim/world/world.h"

namespace ginnel::sim {
namespace {

struct RequestFixture {
  RequestFixture() {
    world.watch(checker);
    world.start(alice);
    world.start(bob);
    for (int i = 1; i <= 100; ++i) world.call_at(Instant{} + i * 100ms, [](World&) {});
  }
  void send(std::uint64_t number) {
    checker.sent({alice, bob, number, Instant{} + 5s}, bytes_of("two and two"));
  }
  ByteVector deliver(std::uint64_t number) {
    return checker.delivered(bob, alice, number, bytes_of("two and two"));
  }
  void complete(std::uint64_t number, Result<ByteVector, Error> reply) {
    checker.completed(alice,
                      {.call = number, .peer = {}, .peer_text = "", .reply = std::move(reply)});
  }
  const std::vector<std::string>& violations() const { return checker.violations(); }
  using Strings = std::vector<std::string>;

  World world{{.seed = 1}};
  MachineId alice = world.add_machine("alice", std::make_unique<EchoHost>(std::uint16_t{7}));
  MachineId bob = world.add_machine("bob", std::make_unique<EchoHost>(std::uint16_t{7}));
  RequestChecker checker{world};
};

TEST(RequestChecker, AcceptsTimelyReply) {
  RequestFixture env;
  env.send(1);
  env.complete(1, env.deliver(1));
  env.world.run_for(6s);
  EXPECT_EQ(env.violations(), RequestFixture::Strings{});
}

TEST(RequestChecker, ReportsDuplicateDelivery) {
  RequestFixture env;
  env.send(1);
  (void)env.deliver(1);
  (void)env.deliver(1);
  EXPECT_EQ(env.violations(),
            RequestFixture::Strings{"request delivered twice: #1 at bob at 0 ms"});
}

TEST(RequestChecker, ReportsCorruptedRequestAndReply) {
  RequestFixture env;
  env.send(1);
  env.send(2);
  (void)env.checker.delivered(env.bob, env.alice, 1, bytes_of("two and three"));
  ByteVector reply = env.deliver(2);
  reply.back() ^= std::byte{1};
  env.complete(2, reply);
  EXPECT_EQ(env.violations(),
            (RequestFixture::Strings{"corrupted or unknown request: #1 at bob at 0 ms",
                                     "corrupted reply: #2 at alice at 0 ms"}));
}

TEST(RequestChecker, ReportsDuplicateCompletion) {
  RequestFixture env;
  env.send(1);
  const ByteVector reply = env.deliver(1);
  env.complete(1, reply);
  env.complete(1, reply);
  EXPECT_EQ(env.violations(),
            RequestFixture::Strings{"duplicate or unexpected completion: #1 at alice at 0 ms"});
}

TEST(RequestChecker, ReportsMissedDeadlineUnlessSuspendedOrCrashed) {
  RequestFixture awake, asleep, crashed;
  for (RequestFixture* env : {&awake, &asleep, &crashed}) env->send(1);
  asleep.world.suspend(asleep.alice);
  crashed.world.crash(crashed.alice);
  for (RequestFixture* env : {&awake, &asleep, &crashed}) env->world.run_for(5500ms);
  EXPECT_EQ(awake.violations(),
            RequestFixture::Strings{"not completed by its deadline: #1 at alice at 5200 ms"});
  EXPECT_EQ(asleep.violations(), RequestFixture::Strings{});
  EXPECT_EQ(crashed.violations(), RequestFixture::Strings{});
  asleep.world.resume(asleep.alice);
  asleep.world.run_for(3s);
  EXPECT_EQ(asleep.violations().size(), 1u);  // still incomplete after resume
}

}  // namespace
}  // namespace ginnel::sim
