// Bitmaps of sequence numbers.
#pragma once
#include "proto/kcp/wire.h"

namespace ginnel::kcp {

// Covers the 64 sequence numbers before some sn. Bit i represents sn - 1 - i.
using SnBits = std::uint64_t;
inline constexpr std::uint32_t kSnBits = 64;

inline Sn minus(Sn sn, std::uint32_t count) { return Sn(sn.value() - count); }

// Returns the mask for [first, sn), relative to `sn`.
inline SnBits bits_from(Sn first, Sn sn) {
  if (sn <= first) return 0;
  return sn - first < std::int64_t{kSnBits} ? (SnBits{1} << (sn - first)) - 1 : ~SnBits{0};
}

}  // namespace ginnel::kcp
