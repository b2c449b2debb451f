// An immutable union of prefixes with logarithmic lookup.
#pragma once
#include <algorithm>
#include <vector>

#include "base/address.h"

namespace ginnel {

class PrefixSet {
 public:
  PrefixSet() = default;
  explicit PrefixSet(std::vector<Prefix> prefixes) {
    std::ranges::sort(prefixes);
    for (const Prefix& prefix : prefixes) {
      if (!contains(prefix.address)) disjoint_.push_back(prefix);
    }
  }

  bool contains(const Address& address) const {
    const auto next = std::ranges::upper_bound(disjoint_, address, {}, &Prefix::address);
    return next != disjoint_.begin() && std::prev(next)->contains(address);
  }
  friend bool operator==(const PrefixSet&, const PrefixSet&) = default;

 private:
  std::vector<Prefix> disjoint_;  // sorted
};

}  // namespace ginnel
