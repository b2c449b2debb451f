#include "base/persistent_map.h"

#include <gtest/gtest.h>

#include <map>

#include "base/rng.h"

namespace ginnel {
namespace {

constexpr std::uint32_t kMapKeys = 400;

struct CollidingHash {
  std::size_t operator()(std::uint32_t key) const { return key % 3; }
};

// Changes random copies, each of which has a std::map as its model.
template <class Hash>
void check_copies_against_models() {
  using Map = PersistentMap<std::uint32_t, int, Hash>;
  Rng rng = Rng::from_seed(1);
  std::vector<std::pair<Map, std::map<std::uint32_t, int>>> copies(4);
  for (int step = 0; step < 5000; ++step) {
    auto& [map, model] = copies[rng.below(copies.size())];
    const auto key = static_cast<std::uint32_t>(rng.below(kMapKeys));
    if (rng.chance(0.02)) {
      std::tie(map, model) = copies[rng.below(copies.size())];
    } else if (rng.chance(step < 3000 ? 0.8 : 0.1)) {
      map.set(key, model[key] = step);
    } else {
      map.erase(key);
      model.erase(key);
    }
    if (step % 50 != 0) continue;
    for (const auto& [copy, expected] : copies) {
      ASSERT_EQ(copy == map, expected == model);
      for (std::uint32_t k = 0; k < kMapKeys; ++k) {
        ASSERT_EQ(copy.find(k) ? *copy.find(k) : -1, expected.contains(k) ? expected.at(k) : -1);
      }
    }
  }
}

TEST(PersistentMap, CopiesAreIndependent) {
  check_copies_against_models<std::hash<std::uint32_t>>();
}

TEST(PersistentMap, ToleratesEqualHashes) { check_copies_against_models<CollidingHash>(); }

TEST(PersistentMap, ChangeCopiesOneLeafAtAnySize) {
  for (const std::uint32_t size : {100u, 10'000u}) {
    PersistentMap<std::uint32_t, int> map;
    for (std::uint32_t key = 0; key < size; ++key) map.set(key, 0);
    const auto before = map;
    map.set(7, 1);
    int copied = 0;
    for (std::uint32_t key = 0; key < size; ++key) copied += map.find(key) != before.find(key);
    EXPECT_LE(copied, 8);
  }
}

}  // namespace
}  // namespace ginnel
