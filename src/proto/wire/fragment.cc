#include "proto/wire/fragment.h"

#include <algorithm>

#include "proto/wire/fields.h"

namespace ginnel::wire {

std::optional<Fragments> split(ConstBytes packet, std::uint32_t packet_id,
                               std::size_t frame_bytes_max) {
  constexpr std::size_t kOverhead = kFrameHeaderBytes + kFragmentHeaderBytes;
  if (frame_bytes_max <= kOverhead || packet.size() < 2) return std::nullopt;
  const std::size_t payload_max =
      std::min({frame_bytes_max - kOverhead, kFragmentPayloadBytesMax, packet.size() - 1});
  const std::size_t count = (packet.size() + payload_max - 1) / payload_max;
  if (count > kFragmentsMax) return std::nullopt;
  Fragments out;
  for (std::size_t i = 0; i < count; ++i) {
    const ConstBytes rest = packet.subspan(i * payload_max);
    out.push_back({.packet_id = packet_id,
                   .index = static_cast<std::uint8_t>(i),
                   .count = static_cast<std::uint8_t>(count),
                   .payload = rest.first(std::min(payload_max, rest.size()))});
  }
  return out;
}

std::optional<ByteVector> Reassembler::add(Instant now, const Fragment& fragment) {
  lost_ +=
      packets_.remove_if([&](const Packet& packet) { return now - packet.first_seen >= kTimeout; });
  auto packet = std::ranges::find(packets_, fragment.packet_id, &Packet::id);
  if (packet == packets_.end()) {
    if (packets_.size() >= kPacketsMax) {
      packets_.pop_front();
      ++lost_;
    }
    packets_.push_back({.id = fragment.packet_id,
                        .count = fragment.count,
                        .missing = fragment.count,
                        .first_seen = now});
    packet = std::prev(packets_.end());
  }
  ByteVector& part = packet->parts[fragment.index];
  if (fragment.count != packet->count || !part.empty()) return std::nullopt;
  part = to_vector(fragment.payload);
  packet->bytes += part.size();
  if (packet->bytes > kPacketBytesMax) {
    packets_.erase(packet);
    ++lost_;
    return std::nullopt;
  }
  if (--packet->missing > 0) return std::nullopt;
  ByteVector out;
  out.reserve(packet->bytes);
  for (const ByteVector& payload : packet->parts)
    out.insert(out.end(), payload.begin(), payload.end());
  packets_.erase(packet);
  return out;
}

}  // namespace ginnel::wire
