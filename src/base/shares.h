// Counts how much of a limited resource each owner uses, so that one owner leaves room for the
// others.
//
//   Shares<std::string> sends({.all = 4096, .one = 1024});
//   if (!sends.has_room("bob")) return would_block("bob");
// counts beyond the limits, too: it is in use already
//   sends.remove("bob");
//
// Pure. Memory: one entry for each owner that uses something.
#pragma once
#include <cstddef>
#include <functional>
#include <map>

#include "base/assert.h"

namespace ginnel {

template <class Owner>
class Shares {
 public:
  struct Limits {
    std::size_t all = 0;
    std::size_t one = 0;  // of one owner
  };

  // By value: g++ 12 takes a temporary in a member initializer for uninitialized.
  explicit Shares(Limits limits) : limits_(limits) {}

  bool has_room(const auto& owner, std::size_t more = 1) const {
    return taken_ + more <= limits_.all && has_share(owner, more);
  }
  // Looks only at this owner's limit, not at what the others use.
  bool has_share(const auto& owner, std::size_t more = 1) const {
    return of(owner) + more <= limits_.one;
  }
  void add(const Owner& owner, std::size_t more = 1) {
    if (more == 0) return;
    shares_[owner] += more;
    taken_ += more;
  }
  void remove(const Owner& owner, std::size_t less = 1) {
    if (less == 0) return;
    const auto it = shares_.find(owner);
    GINNEL_ASSERT(it != shares_.end() && it->second >= less);
    taken_ -= less;
    it->second -= less;
    if (it->second == 0) shares_.erase(it);
  }
  void clear() {
    shares_.clear();
    taken_ = 0;
  }
  std::size_t of(const auto& owner) const {
    const auto it = shares_.find(owner);
    return it == shares_.end() ? 0 : it->second;
  }
  std::size_t taken() const { return taken_; }
  // Those that use something.
  const std::map<Owner, std::size_t, std::less<>>& owners() const { return shares_; }

 private:
  Limits limits_;
  std::map<Owner, std::size_t, std::less<>> shares_;
  std::size_t taken_ = 0;
};

}  // namespace ginnel
