// An upper bound on the fencing tokens of any number of deleted keys, in bounded space.
#pragma once
#include <algorithm>
#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

namespace ginnel::kv {

class FenceFloors {
 public:
  static constexpr std::size_t kFloorsMax = 64;
  static constexpr std::size_t kPrefixBytesMax = 48;

  // Matches no other key, unless `key` is long.
  static std::string prefix_for(const std::string& key) {
    return (key + '\0').substr(0, kPrefixBytesMax);
  }

  std::uint64_t of(const std::string& key) const {
    const std::string text = prefix_for(key);
    std::uint64_t out = 0;
    for (const Floor& floor : floors_) {
      if (text.starts_with(floor.prefix)) out = std::max(out, floor.fence);
    }
    return out;
  }
  void raise(const std::string& prefix, std::uint64_t fence) {
    floors_.insert(std::ranges::lower_bound(floors_, prefix, {}, &Floor::prefix), {prefix, fence});
    if (floors_.size() > kFloorsMax) merge_closest();
  }
  // Also affects the keys that share a floor with `key`.
  void lower(const std::string& key, std::uint64_t fence) {
    const std::string text = prefix_for(key);
    for (Floor& floor : floors_) {
      if (text.starts_with(floor.prefix)) floor.fence = std::min(floor.fence, fence);
    }
  }
  static auto fields(auto& x) { return std::tie(x.floors_); }

 private:
  struct Floor {
    std::string prefix;
    std::uint64_t fence = 0;
    static auto fields(auto& x) { return std::tie(x.prefix, x.fence); }
  };

  // Merging the longest common prefix first keeps a writer's tokens within its own keys.
  void merge_closest() {
    const auto common = [&](std::size_t i) {
      const std::string& first = floors_[i].prefix;
      return std::string(first.begin(), std::ranges::mismatch(first, floors_[i + 1].prefix).in1);
    };
    std::size_t best = 0;
    for (std::size_t i = 1; i + 1 < floors_.size(); ++i) {
      if (common(i).size() > common(best).size()) best = i;
    }
    floors_[best] = {common(best), std::max(floors_[best].fence, floors_[best + 1].fence)};
    floors_.erase(floors_.begin() + static_cast<std::ptrdiff_t>(best) + 1);
    std::ranges::stable_sort(floors_, {}, &Floor::prefix);
  }

  std::vector<Floor> floors_;  // sorted
};

}  // namespace ginnel::kv
