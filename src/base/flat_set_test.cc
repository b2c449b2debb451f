#include "base/flat_set.h"

#include <gtest/gtest.h>

#include <set>

#include "base/rng.h"

namespace ginnel {
namespace {

TEST(FlatSet, SortsAndDeduplicates) {
  const FlatSet<int> set({3, 1, 2, 3, 1});
  EXPECT_EQ(std::vector<int>(set.begin(), set.end()), (std::vector<int>{1, 2, 3}));
  EXPECT_FALSE(FlatSet<int>().contains(0));
}

TEST(FlatSet, MatchesStdSet) {
  Rng rng = Rng::from_seed(3);
  FlatSet<std::uint64_t> flat;
  std::set<std::uint64_t> set;
  for (int i = 0; i < 2000; ++i) {
    const std::uint64_t key = rng.below(60);
    if (rng.chance(0.5)) {
      flat.insert(key);
      set.insert(key);
    } else {
      flat.erase(key);
      set.erase(key);
    }
    ASSERT_TRUE(std::ranges::equal(flat, set));
    ASSERT_EQ(flat.contains(key), set.contains(key));
  }
}

}  // namespace
}  // namespace ginnel
