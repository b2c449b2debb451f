// Properties of select_path() over random inputs.
#include "proto/path/selection.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "base/rng.h"

namespace ginnel::path {
namespace {

std::vector<Option> random_options(Rng& rng, std::size_t count) {
  std::vector<Option> out(count);
  for (Option& option : out) {
    const Nanoseconds rtt = rng.between(1ms, 400ms);
    option.health = rng.chance(0.6) ? Health::kAlive : static_cast<Health>(rng.below(3));
    if (rng.chance(0.9))
      option.quality = {rtt, rtt + rng.between(0ms, 50ms), 8, 64, static_cast<int>(rng.below(12))};
    option.is_fresh = rng.chance(0.9);
    option.rank = static_cast<int>(rng.below(3));
    option.is_held = rng.chance(0.2);
  }
  return out;
}

constexpr Policy kCostPolicy{.over_rank = Policy::Override{{0.6, 20ms}, {0.8, 10ms}}};

TEST(SelectPath, ChoosesHealthiestAndTakesHeldPathOnlyToFailOver) {
  Rng rng = Rng::from_seed(1);
  for (int i = 0; i < 20'000; ++i) {
    const auto options = random_options(rng, 1 + rng.below(5));
    const std::size_t current = rng.below(options.size() + 1);
    const auto [index, verdict] = select_path(options, current, kCostPolicy);
    ASSERT_EQ(options.at(index).health, std::ranges::min(options, {}, &Option::health).health);
    ASSERT_EQ(index != current, is_move(verdict));
    ASSERT_TRUE(index == current || !options[index].is_held || verdict == Verdict::kFailover);
  }
}

TEST(SelectPath, NeverMovesBackOnTheSameEstimates) {
  Rng rng = Rng::from_seed(2);
  for (int i = 0; i < 20'000; ++i) {
    const auto options = random_options(rng, 2);
    const std::size_t chosen = select_path(options, 0, kCostPolicy).index;
    ASSERT_EQ(select_path(options, chosen, kCostPolicy).index, chosen) << i;
  }
}

TEST(SelectPath, RateLimitCountsOnlyIfTrafficReachesIt) {
  std::vector<Option> relays(2);
  relays[0] = {{.quality = Quality{20ms, 20ms, 8, 8}, .is_fresh = true, .capacity = 250e3}};
  relays[1] = {{.quality = Quality{90ms, 90ms, 8, 8}, .is_fresh = true, .capacity = 12e6}};
  EXPECT_EQ(select_path(relays, 1, {}).verdict, Verdict::kLowerCost);
  relays[1].rate = 1e6;
  EXPECT_EQ(select_path(relays, 1, {}).verdict, Verdict::kCarriesLess);
}

}  // namespace
}  // namespace ginnel::path
