// One slot per segment number, for a run of numbers that moves on: O(1) to reach any of them.
//
//   SnRing<Slot> ring;
//   ring.reserve(first, count);   // before touching first .. first + count - 1
//   ring.at(sn)
//
// Has no slots until reserve(). Grows by doubling; the owner bounds `count`.
#pragma once
#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

#include "proto/kcp/wire.h"

namespace ginnel::kcp {

template <class T>
class SnRing {
 public:
  T& at(Sn sn) { return slots_[sn.value() & (capacity_ - 1)]; }
  const T& at(Sn sn) const { return slots_[sn.value() & (capacity_ - 1)]; }

  void reserve(Sn first, std::size_t count) {
    if (count > capacity_) resize(first, count);
  }
  // Only these are in use. Frees slots if that is less than a quarter.
  void shrink(Sn first, std::size_t count) {
    if (capacity_ > 4 * std::max(count, kSlotsMin)) resize(first, count);
  }
  // Frees the slots; their contents are lost.
  void release() { *this = {}; }
  std::size_t capacity() const { return capacity_; }

 private:
  static constexpr std::size_t kSlotsMin = 16;  // a power of two, as every later size

  [[gnu::noinline]] void resize(Sn first, std::size_t count) {
    std::vector<T> slots(std::bit_ceil(std::max(count, kSlotsMin)));
    for (std::uint32_t i = 0; i < capacity_ && i < slots.size(); ++i) {
      slots[(first + i).value() & (slots.size() - 1)] = std::move(at(first + i));
    }
    slots_ = std::move(slots);
    capacity_ = static_cast<std::uint32_t>(slots_.size());
  }

  std::vector<T> slots_;
  std::uint32_t capacity_ = 0;  // slots_.size(), which costs a division
};

}  // namespace ginnel::kcp
