// Limits how often something is done: so many times at once, and then at a fixed rate.
//
// Pure. Only Allowances allocates.
#pragma once
#include <algorithm>
#include <map>

#include "base/instant.h"

namespace ginnel {

// Allows `burst` uses at once, and one more after each `every`.
class Allowance {
 public:
  constexpr Allowance(int burst, Nanoseconds every) : saved_(every * burst), every_(every) {}

  bool allows(Instant now, Instant spent_until) const {
    return spent_until + every_ <= now + saved_;
  }
  // When the next use is allowed.
  Instant next(Instant spent_until) const { return spent_until + (every_ - saved_); }
  // True: one use is allowed, and it is counted. Unused uses are saved, but never more than
  // `burst`.
  bool take(Instant now, Instant& spent_until) const {
    if (!allows(now, spent_until)) return false;
    spent_until = std::max(spent_until, now) + every_;
    return true;
  }

 private:
  Nanoseconds saved_;
  Nanoseconds every_;
};

// Gives each of many the same allowance. Whoever has used nothing lately needs no entry.
template <class Who>
class Allowances {
 public:
  explicit Allowances(const Allowance& of_each) : of_each_(of_each) {}

  bool allows(Instant now, const Who& who) const { return of_each_.allows(now, spent_until(who)); }
  Instant next(const Who& who) const { return of_each_.next(spent_until(who)); }
  bool take(Instant now, const Who& who) {
    std::erase_if(spent_until_, [&](const auto& entry) { return entry.second <= now; });
    return of_each_.take(now, spent_until_[who]);
  }

 private:
  Instant spent_until(const Who& who) const {
    const auto entry = spent_until_.find(who);
    return entry == spent_until_.end() ? Instant{} : entry->second;
  }

  Allowance of_each_;
  std::map<Who, Instant> spent_until_;
};

}  // namespace ginnel
