// Small LRU cache of expensive per-flow state. To prevent thrashing, an entry is evicted only after
// kTunables.fec.eviction_age packets of other flows.
//
//   if (FecDecoder* decoder = decoders.acquire(flow, is_bulk ? 8 : 0)) ...
#pragma once
#include <algorithm>
#include <array>
#include <cstdint>

#include "proto/recovery/tunables.h"

namespace ginnel::tunnel_arq {

template <class Value, std::size_t kCount>
class FlowCache {
 public:
  struct Entry {
    std::uint16_t flow = 0;
    std::uint64_t last_use = 0;  // 0 if unused
    Value value{};
  };

  // Returns the flow's state, or null. An uncached flow may claim one of the first `claim_limit`
  // entries.
  Value* acquire(std::uint16_t flow, std::size_t claim_limit) {
    ++uses_;
    auto it = std::ranges::find_if(entries_, matches(flow));
    if (it == entries_.end() && claim_limit > 0) it = claim(flow, std::min(claim_limit, kCount));
    if (it == entries_.end()) return nullptr;
    it->last_use = uses_;
    return &it->value;
  }
  const Value* find(std::uint16_t flow) const {
    const auto it = std::ranges::find_if(entries_, matches(flow));
    return it == entries_.end() ? nullptr : &it->value;
  }
  // Includes unused entries.
  std::array<Entry, kCount>& entries() { return entries_; }
  const std::array<Entry, kCount>& entries() const { return entries_; }

 private:
  static auto matches(std::uint16_t flow) {
    return [flow](const Entry& entry) { return entry.last_use > 0 && entry.flow == flow; };
  }
  auto claim(std::uint16_t flow, std::size_t count) {
    const auto oldest =
        std::ranges::min_element(entries_.begin(), entries_.begin() + count, {}, &Entry::last_use);
    if (oldest->last_use > 0 && uses_ - oldest->last_use < kTunables.fec.eviction_age)
      return entries_.end();
    *oldest = {.flow = flow};
    return oldest;
  }

  std::array<Entry, kCount> entries_{};
  std::uint64_t uses_ = 0;
};

}  // namespace ginnel::tunnel_arq
