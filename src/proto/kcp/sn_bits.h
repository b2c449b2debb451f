// Sets of segment numbers, as bits.
#pragma once
#include <array>

#include "proto/kcp/wire.h"

namespace ginnel::kcp {

// Some of the 64 numbers before a number sn: bit i stands for sn - 1 - i.
using SnBits = std::uint64_t;
inline constexpr std::uint32_t kSnBits = 64;

// Not in the reference: the payload of an ACK, little-endian. It has the segments before the ACK's
// own that have arrived. So one ACK stands for many, and repeats those that were lost.
using AckMap = std::array<SnBits, 2>;
inline constexpr std::uint32_t kAckMapBits = 8 * sizeof(AckMap);

inline Sn minus(Sn sn, std::uint32_t count) { return Sn(sn.value() - count); }

// Of the numbers before `sn`, those from `first` on.
inline SnBits bits_from(Sn first, Sn sn) {
  if (sn <= first) return 0;
  return sn - first < std::int64_t{kSnBits} ? (SnBits{1} << (sn - first)) - 1 : ~SnBits{0};
}

}  // namespace ginnel::kcp
