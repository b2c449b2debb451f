// Not in the reference: the payload of an ACK. Bit i (the lowest of the first byte is 0) says that
// segment sn - 1 - i has arrived. So one ACK stands for many, and repeats those that were lost.
//
// The ACKs of a datagram have falling numbers, so their maps overlap. Both ends look only at the
// bits that the map before did not have.
#pragma once
#include <algorithm>
#include <array>
#include <optional>

#include "proto/kcp/wire.h"

namespace ginnel::kcp {

using AckMap = std::array<std::byte, 16>;
inline constexpr std::uint32_t kAckMapBits = 8 * sizeof(AckMap);
inline Sn mapped_by(Sn sn, std::uint32_t bit) { return Sn(sn.value() - 1 - bit); }

// How many of the first bits in the map of `sn` were in the map of `before`, too.
inline std::uint32_t bits_repeated(std::optional<Sn> before, Sn sn) {
  return before ? kAckMapBits - std::min(before->value() - sn.value(), kAckMapBits) : 0;
}

// Writes the maps of one datagram.
class AckMapWriter {
 public:
  // `has_arrived`: bool(Sn).
  void write(Writer& writer, Sn sn, const auto& has_arrived) {
    const std::uint32_t known = bits_repeated(before_, sn);
    auto& [low, high] = bits_;
    for (std::uint32_t bit = known; bit < kAckMapBits; ++bit) {
      low = low >> 1 | high << 63;
      high = high >> 1 | std::uint64_t{has_arrived(mapped_by(sn, bit))} << 63;
    }
    before_ = sn;
    writer.u64le(low).u64le(high);
  }

 private:
  std::optional<Sn> before_;
  std::array<std::uint64_t, 2> bits_{};  // each new bit comes in at the top
};

}  // namespace ginnel::kcp
