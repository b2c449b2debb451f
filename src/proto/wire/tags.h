// ACL tags, which admin keys assign and access rules select.
#pragma once
#include <span>
#include <string>
#include <tuple>
#include <vector>

namespace ginnel::wire {

inline constexpr std::size_t kTagsMax = 16;
inline constexpr std::size_t kTagKeyBytesMax = 64;
inline constexpr std::size_t kTagsBytesMax = 256;  // total, including length prefixes

struct Tag {
  std::string key;
  std::string value;
  static auto fields(auto& x) { return std::tie(x.key, x.value); }
  friend auto operator<=>(const Tag&, const Tag&) = default;
};

// Converts a range of key-value pairs.
std::vector<Tag> to_tags(const auto& pairs) {
  std::vector<Tag> out;
  for (const auto& [key, value] : pairs) out.push_back({key, value});
  return out;
}

// Returns true if the keys are sorted and unique and all limits are met.
inline bool are_valid_tags(std::span<const Tag> tags) {
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < tags.size(); ++i) {
    if (tags[i].key.empty() || tags[i].key.size() > kTagKeyBytesMax) return false;
    if (i > 0 && tags[i].key <= tags[i - 1].key) return false;
    bytes += 2 + tags[i].key.size() + tags[i].value.size();
  }
  return tags.size() <= kTagsMax && bytes <= kTagsBytesMax;
}

}  // namespace ginnel::wire
