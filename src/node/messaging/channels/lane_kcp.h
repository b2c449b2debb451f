// The KCP connection of one lane. While nothing is under way, it keeps only the numbers for the
// next segment: a hub has several lanes with each of a thousand nodes, and nearly all lanes are
// idle nearly always.
//
//   LaneKcp kcp(lane);
//   kcp.wake().send(bytes);
//   if (kcp::Kcp* live = kcp.live()) ...     // nullptr: it is idle
//   kcp.rest();                              // idle again, if nothing is under way
#pragma once
#include <memory>

#include "proto/kcp/kcp.h"

namespace ginnel::node {

// Bytes per channel that are accepted but not yet known to have arrived.
inline constexpr std::size_t kChannelWindowBytes = std::size_t{1} << 20;
// The same on a path that has more under way: 100 Mbit/s for 300 ms.
inline constexpr std::size_t kChannelWindowMax = std::size_t{4} << 20;
// The same where packets are lost. What comes behind a hole waits for a round trip, and for one
// more each time the repetition is lost too: six round trips of 100 Mbit/s and 200 ms.
inline constexpr std::size_t kLossyWindowMax = std::size_t{16} << 20;
// The usual size of a lane's KCP packet. With the headers of frame, session and relay it fits into
// the smallest path (1280 bytes - IPv6 40 - UDP 8 - relay 16 - WireGuard 32 - frame header 3 -
// epochs 4 - NUMBERED 7), also after WireGuard's padding to 16 bytes.
inline constexpr std::size_t kLanePacketBytes = 1153;

class LaneKcp {
 public:
  enum class End : std::uint8_t { kSending, kReceiving };
  explicit LaneKcp(std::uint32_t lane, End end = End::kSending) : lane_(lane), end_(end) {}

  kcp::Kcp& wake();
  kcp::Kcp* live() const { return live_.get(); }
  void rest();
  void shrink() {
    if (live_) live_->shrink();
  }

  std::optional<Instant> next_timeout() const {
    return live_ ? live_->next_timeout() : std::nullopt;
  }
  // Bytes that send() took and that are not known to have arrived.
  std::size_t bytes() const { return live_ ? live_->sender().bytes() : 0; }
  std::size_t in_flight_bytes() const { return live_ ? live_->sender().in_flight_bytes() : 0; }

 private:
  const std::uint32_t lane_;
  const End end_;
  kcp::Start start_;  // while it is idle
  std::unique_ptr<kcp::Kcp> live_;
};

}  // namespace ginnel::node
