// How many TCP connections the TCP switch carries. Peers and ports share them as in
// base/fair_share.h.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace ginnel::tcp_switch {

inline constexpr std::size_t kConnectionLimitMin = 256;
/// lwIP searches its connections linearly, and every tick visits all.
inline constexpr std::size_t kConnectionLimitMax = 4096;

/// A stalled connection fills about 1 MiB of buffers in the stack, the link and the TCP switch, and
/// has up to two descriptors.
constexpr std::size_t connection_limit(std::uint64_t memory_bytes, std::size_t spare_descriptors) {
  constexpr std::uint64_t kBytesPerConnection = 3 << 20;
  const auto by_memory = static_cast<std::size_t>(
      std::clamp<std::uint64_t>(memory_bytes / kBytesPerConnection, 1024, kConnectionLimitMax));
  return std::clamp(spare_descriptors / 2, kConnectionLimitMin, by_memory);
}

}  // namespace ginnel::tcp_switch
