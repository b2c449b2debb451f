#include "proto/pace/loss_cause.h"

#include <gtest/gtest.h>

#include "base/rng.h"

namespace ginnel::pace {
namespace {

constexpr double kRate = 1e6;

struct World {
  LossCause cause{};
  Instant now{};
  Nanoseconds gap = 1ms;

  // One packet each `gap`; every `lost_of`th is lost, 0: none.
  void send(int packets, int lost_of, double rate = kRate) {
    for (int i = 1; i <= packets; ++i) {
      const std::uint8_t mark = cause.mark(true);
      cause.note(mark, lost_of > 0 && i % lost_of == 0, lost_of == 1 && i > 1);
      now = now + gap;
      cause.steer(now, rate, 100ms, false);
    }
  }
};

TEST(LossCause, ARateThatLosesMoreThanALowerOneIsLeftAlone) {
  World world;
  world.send(400, 10);
  EXPECT_LT(world.cause.gain(), 1);
  world.send(1000, 0);
  ASSERT_TRUE(world.cause.ceiling());
  EXPECT_NEAR(*world.cause.ceiling(), kRate * 0.9, kRate * 0.05);
}

TEST(LossCause, LossesFarBelowALiftedCeilingDoNotBringItBack) {
  for (const double rate : {kRate / 2, kRate}) {
    World world;
    world.send(400, 10);
    world.send(5000, 0);
    const double lifted = world.cause.ceiling().value();
    world.send(10, 2, rate);
    EXPECT_EQ(world.cause.ceiling() < lifted, rate == kRate);
  }
}

TEST(LossCause, APathThatWasSilentForAWhileIsNotFullAtRateZero) {
  World world;
  world.send(400, 1);
  world.send(1000, 0);
  EXPECT_EQ(world.cause.ceiling(), std::nullopt);
}

TEST(LossCause, APolicerAtATenthOfTheRateIsFoundByOneTest) {
  LossCause cause;
  Instant now;
  double tokens = 0;
  bool was_lost = false;
  while (!cause.ceiling() && now < Instant{} + 6s) {
    const auto gap = Nanoseconds(static_cast<std::int64_t>(1e6 / cause.gain()));
    now = now + gap;
    tokens += 0.1 / cause.gain();
    const bool is_lost = tokens < 1;
    if (!is_lost) tokens -= 1;
    cause.note(cause.mark(true), is_lost, std::exchange(was_lost, is_lost));
    cause.steer(now, kRate, 100ms, false);
  }
  EXPECT_NEAR(cause.ceiling().value_or(0), kRate / 10, kRate / 50);
}

// As TCP in the tunnel, whose window is too small for the rate of its first trains.
TEST(LossCause, ASlopeIsFoundByASenderThatUsesHalfOfTheRate) {
  Rng rng = Rng::from_seed(1);
  LossCause cause;
  double loss = 0;
  for (Instant now; now < Instant{} + 30s; now = now + 250us) {
    const double rate = cause.ceiling().value_or(2 * kRate);
    const double sent = std::min(kRate, rate * cause.gain());
    const double share = 0.05 * (sent / kRate) * (sent / kRate);
    cause.note_sent(sent);
    cause.note(cause.mark(true), static_cast<double>(rng.below(10'000)) < share * 1e4, false);
    cause.steer(now, rate, 300ms, false);
    loss += (share - loss) / 20'000;
  }
  EXPECT_NEAR(loss, 0.018, 0.003);
}

TEST(LossCause, ASlopeThatIsGoneIsLifted) {
  World world;
  world.send(400, 10);
  world.send(500, 100);
  ASSERT_TRUE(world.cause.ceiling());
  for (int i = 0; i < 80; ++i) world.send(100, 0, world.cause.ceiling().value_or(kRate));
  EXPECT_EQ(world.cause.ceiling(), std::nullopt);
}

TEST(LossCause, AFewPacketsShowNoSlope) {
  World world{.gap = 15ms};
  world.send(201, 10);
  world.send(210, 100);
  ASSERT_TRUE(world.cause.ceiling());
  for (int i = 0; i < 15; ++i) world.send(70, 70, world.cause.ceiling().value_or(kRate));
  EXPECT_EQ(world.cause.ceiling(), std::nullopt);
}

TEST(LossCause, ASilenceDoesNotCountForTheTimeThatALossHasLasted) {
  World world;
  world.now = world.now + 5s;
  world.send(200, 2);
  for (int i = 0; i < 15; ++i) {
    const Instant now = world.now + i * 100ms;
    world.cause.look(now, 100ms, false);
    EXPECT_EQ(world.cause.stays_steep(now), i > 10) << i;
  }
}

// The other end decides what counts as lost.
TEST(LossCause, TheCeilingIsARateWhateverIsLost) {
  Rng rng = Rng::from_seed(1);
  LossCause cause;
  Instant now;
  for (std::uint64_t lost_of = 0, burst = 1, i = 0; i < 3'000'000; ++i) {
    if (i % 400 == 0) lost_of = 8 << rng.below(6), burst = 1 + 9 * rng.below(2);
    const bool is_lost = i % (lost_of * burst) < burst && lost_of < 256;
    cause.note(cause.mark(true), is_lost, i % (lost_of * burst) > 0);
    now = now + 1ms;
    cause.steer(now, kRate, 100ms, false);
    const double ceiling = cause.ceiling().value_or(kRate);
    ASSERT_TRUE(ceiling > 0 && ceiling < 100 * kRate) << i;
  }
}

}  // namespace
}  // namespace ginnel::pace
