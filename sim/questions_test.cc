#include "sim/questions.h"

#include <gtest/gtest.h>

#include "sim/test_hosts.h"
#include "sim/world.h"

namespace ginnel::sim {
namespace {

struct Hearing {
  Hearing() {
    world.watch(questions);
    world.start(alice);
    world.start(bob);
    for (int i = 1; i <= 100; ++i) world.call_at(Instant{} + i * 100ms, [](World&) {});
  }
  void ask(std::uint64_t number) {
    questions.asked({alice, bob, number, Instant{} + 5s}, bytes_of("two and two"));
  }
  ByteVector take(std::uint64_t number) {
    return questions.taken(bob, alice, number, bytes_of("two and two"));
  }
  void settle(std::uint64_t number, Result<ByteVector, Error> reply) {
    questions.settled(alice,
                      {.call = number, .peer = {}, .peer_text = "", .reply = std::move(reply)});
  }
  const std::vector<std::string>& violations() const { return questions.violations(); }
  using Texts = std::vector<std::string>;

  World world{{.seed = 1}};
  MachineId alice = world.add_machine("alice", std::make_unique<EchoHost>(std::uint16_t{7}));
  MachineId bob = world.add_machine("bob", std::make_unique<EchoHost>(std::uint16_t{7}));
  Questions questions{world};
};

TEST(Questions, OneAnswerInTimeIsNoViolation) {
  Hearing hearing;
  hearing.ask(1);
  hearing.settle(1, hearing.take(1));
  hearing.world.run_for(6s);
  EXPECT_EQ(hearing.violations(), Hearing::Texts{});
}

TEST(Questions, ARequestThatIsGivenTwiceIsTold) {
  Hearing hearing;
  hearing.ask(1);
  (void)hearing.take(1);
  (void)hearing.take(1);
  EXPECT_EQ(hearing.violations(),
            Hearing::Texts{"a request that was given twice: #1 at bob at 0 ms"});
}

TEST(Questions, ChangedRequestsAndChangedRepliesAreTold) {
  Hearing hearing;
  hearing.ask(1);
  hearing.ask(2);
  (void)hearing.questions.taken(hearing.bob, hearing.alice, 1, bytes_of("two and three"));
  ByteVector reply = hearing.take(2);
  reply.back() ^= std::byte{1};
  hearing.settle(2, reply);
  EXPECT_EQ(hearing.violations(),
            (Hearing::Texts{"a request that was changed, or never made: #1 at bob at 0 ms",
                            "a reply that nobody gave: #2 at alice at 0 ms"}));
}

TEST(Questions, ASecondAnswerIsTold) {
  Hearing hearing;
  hearing.ask(1);
  const ByteVector reply = hearing.take(1);
  hearing.settle(1, reply);
  hearing.settle(1, reply);
  EXPECT_EQ(hearing.violations(),
            Hearing::Texts{"settled twice, or never asked: #1 at alice at 0 ms"});
}

TEST(Questions, ADeadlineThatPassesIsToldUnlessTheMachineSleptOrCrashed) {
  Hearing awake, asleep, gone;
  for (Hearing* hearing : {&awake, &asleep, &gone}) hearing->ask(1);
  asleep.world.suspend(asleep.alice);
  gone.world.crash(gone.alice);
  for (Hearing* hearing : {&awake, &asleep, &gone}) hearing->world.run_for(5500ms);
  EXPECT_EQ(awake.violations(),
            Hearing::Texts{"not settled by its deadline: #1 at alice at 5200 ms"});
  EXPECT_EQ(asleep.violations(), Hearing::Texts{});
  EXPECT_EQ(gone.violations(), Hearing::Texts{});
  asleep.world.resume(asleep.alice);
  asleep.world.run_for(3s);
  EXPECT_EQ(asleep.violations().size(), 1u);  // awake again, and still not told
}

}  // namespace
}  // namespace ginnel::sim
