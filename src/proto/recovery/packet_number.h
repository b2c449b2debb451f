// Packet numbers are 64 bits internally, so they never wrap. Only the low 32 bits are sent.
#pragma once
#include <cstdint>

namespace ginnel::recovery {

// Starts at 1 and increases with every transmission, including retransmissions.
using PacketNumber = std::uint64_t;

// Whether a packet was acknowledged or lost. Reported exactly once per packet.
struct PacketOutcome {
  PacketNumber number = 0;
  bool is_lost = false;
  std::uint8_t mark = 0;  // as passed to SentPacketTracker::on_packet_sent()
};

// Returns the number closest to `expected` with the given low bits (RFC 9000 appendix A.3).
constexpr PacketNumber decode_packet_number(std::uint32_t truncated, PacketNumber expected) {
  const auto step = static_cast<std::int32_t>(truncated - static_cast<std::uint32_t>(expected));
  const auto out = static_cast<std::int64_t>(expected) + step;
  return static_cast<PacketNumber>(out < 0 ? out + (std::int64_t{1} << 32) : out);
}

}  // namespace ginnel::recovery
