// Something large for a few flows. A flow keeps its slot until so many packets of others went by
// without one of its own: flows in turn that took it from each other would spend all the time on
// making it anew.
//
//   if (Decoder* decoder = decoders.use(flow, is_thick ? 8 : 0)) ...   // null: no slot
#pragma once
#include <algorithm>
#include <array>
#include <cstdint>

namespace ginnel::repair {

template <class Value, std::size_t kCount>
class FlowSlots {
 public:
  static constexpr std::uint64_t kHeldUses = 4096;

  struct Entry {
    std::uint16_t flow = 0;
    std::uint64_t used = 0;  // 0: never
    Value value{};
  };

  // A packet of this flow. `may_take`: if it has no slot, it may take a free one of the first so
  // many.
  Value* use(std::uint16_t flow, std::size_t may_take) {
    ++uses_;
    auto at = std::ranges::find_if(entries_, is_of(flow));
    if (at == entries_.end() && may_take > 0) at = begin(flow, std::min(may_take, kCount));
    if (at == entries_.end()) return nullptr;
    at->used = uses_;
    return &at->value;
  }
  const Value* find(std::uint16_t flow) const {
    const auto at = std::ranges::find_if(entries_, is_of(flow));
    return at == entries_.end() ? nullptr : &at->value;
  }
  // Also those that were never used.
  std::array<Entry, kCount>& entries() { return entries_; }
  const std::array<Entry, kCount>& entries() const { return entries_; }

 private:
  static auto is_of(std::uint16_t flow) {
    return [flow](const Entry& entry) { return entry.used > 0 && entry.flow == flow; };
  }
  auto begin(std::uint16_t flow, std::size_t count) {
    const auto oldest =
        std::ranges::min_element(entries_.begin(), entries_.begin() + count, {}, &Entry::used);
    if (oldest->used > 0 && uses_ - oldest->used < kHeldUses) return entries_.end();
    *oldest = {.flow = flow};
    return oldest;
  }

  std::array<Entry, kCount> entries_{};
  std::uint64_t uses_ = 0;
};

}  // namespace ginnel::repair
