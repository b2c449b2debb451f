// Dataplane drop reasons and per-thread drop counters.
#pragma once
#include <array>
#include <atomic>
#include <cstdint>

namespace ginnel::dataplane {

enum class Drop : std::uint8_t {
  // Inner packets.
  kNotIp,       // neither IPv4 nor IPv6, or shorter than its header
  kBadLength,   // truncated
  kBadOffload,  // virtio header inconsistent with the packet
  kNoRoute,     // no peer has the destination address
  kTooBig,      // exceeds the path MTU and cannot be fragmented
  // Received from the network.
  kAuthFailed,     // AEAD failure, expired keys or malformed message
  kReplayed,       // duplicate counter
  kNotReady,       // IP before mutual authentication, or a frame from a WireGuard client
  kWrongSource,    // the inner source address does not belong to this peer
  kUnknownInner,   // neither an IP packet nor a frame
  kReservedOuter,  // first byte 0x81..0xff
  kRelay,          // misaddressed or rejected relay header
  kRelayRate,      // the sender exceeded its share of the relay's rate
  // In both directions.
  kAclDenied,
  kCount,
};

// One thread writes the counters; any thread may read them.
class DropCounters {
 public:
  void count(Drop reason) {
    auto& counter = counts_[static_cast<std::size_t>(reason)];
    counter.store(counter.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  }
  std::uint64_t operator[](Drop reason) const {
    return counts_[static_cast<std::size_t>(reason)].load(std::memory_order_relaxed);
  }

 private:
  std::array<std::atomic<std::uint64_t>, static_cast<std::size_t>(Drop::kCount)> counts_{};
};

}  // namespace ginnel::dataplane
