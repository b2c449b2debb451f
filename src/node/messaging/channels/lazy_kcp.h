// A KCP connection that is allocated on demand and keeps only its sequence numbers while idle. A
// hub has several streams to each of a thousand nodes, almost all of them idle.
#pragma once
#include <memory>

#include "proto/kcp/kcp.h"

namespace ginnel::node {

// Default limit on unacknowledged bytes per channel.
inline constexpr std::size_t kChannelWindowBytes = std::size_t{1} << 20;
// Limit on high-BDP paths: 100 Mbit/s at 300 ms.
inline constexpr std::size_t kChannelWindowMax = std::size_t{4} << 20;
// Limit on lossy paths, where each lost transmission blocks later data for another RTT: six RTTs at
// 100 Mbit/s and 200 ms.
inline constexpr std::size_t kLossyWindowMax = std::size_t{16} << 20;
// Default KCP packet size. Fits the minimum MTU (1280 - IPv6 40 - UDP 8 - relay 16 - WireGuard 32 -
// frame header 3 - epochs 4 - NUMBERED 7) even with WireGuard's 16-byte padding.
inline constexpr std::size_t kBaseKcpPacketBytes = 1153;

class LazyKcp {
 public:
  enum class Direction : std::uint8_t { kSending, kReceiving };
  explicit LazyKcp(std::uint32_t stream_number, Direction direction = Direction::kSending)
      : stream_number_(stream_number), direction_(direction) {}

  kcp::Kcp& activate();
  kcp::Kcp* active() const { return active_.get(); }
  void release_if_idle();
  void shrink() {
    if (active_) active_->shrink();
  }

  std::optional<Instant> next_timeout() const {
    return active_ ? active_->next_timeout() : std::nullopt;
  }
  // Bytes queued or unacknowledged.
  std::size_t bytes() const { return active_ ? active_->sender().bytes() : 0; }

 private:
  const std::uint32_t stream_number_;
  const Direction direction_;
  kcp::InitialState start_;  // saved while idle
  std::unique_ptr<kcp::Kcp> active_;
};

}  // namespace ginnel::node
