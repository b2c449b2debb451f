// Small LRU cache of expensive per-flow state. To prevent thrashing, an entry is evicted only after
// its flow has been idle for kTunables.fec.eviction_age.
//
//   if (FecDecoder* decoder = decoders.acquire(now, flow, is_bulk ? 8 : 0)) ...
#pragma once
#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

#include "proto/recovery/tunables.h"

namespace ginnel::tunnel_arq {

template <class Value, std::size_t kCount>
class FlowCache {
 public:
  struct Entry {
    std::uint16_t flow = 0;
    std::optional<Instant> last_use;
    Value value{};
  };

  // Returns the flow's state, or null. An uncached flow may claim one of the first `claim_limit`
  // entries. A flow that may claim none counts as idle.
  Value* acquire(Instant now, std::uint16_t flow, std::size_t claim_limit) {
    auto it = std::ranges::find_if(entries_, matches(flow));
    if (it == entries_.end() && claim_limit > 0)
      it = claim(now, flow, std::min(claim_limit, kCount));
    if (it == entries_.end()) return nullptr;
    if (claim_limit > 0) it->last_use = now;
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
    return [flow](const Entry& entry) { return entry.last_use && entry.flow == flow; };
  }
  auto claim(Instant now, std::uint16_t flow, std::size_t count) {
    const auto oldest =
        std::ranges::min_element(entries_.begin(), entries_.begin() + count, {}, &Entry::last_use);
    if (oldest->last_use > now - kTunables.fec.eviction_age) return entries_.end();
    *oldest = {.flow = flow};
    return oldest;
  }

  std::array<Entry, kCount> entries_{};
};

}  // namespace ginnel::tunnel_arq
