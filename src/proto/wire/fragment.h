// FRAGMENT carries part of an inner packet that exceeds the path MTU.
//
//     0  packet id u32le    4  index u8    5  count u8 (2..8)    6  payload
#pragma once
#include <ginnel/result.h>

#include <array>
#include <list>
#include <optional>

#include "base/instant.h"
#include "proto/wire/frame.h"

namespace ginnel::wire {

inline constexpr std::size_t kFragmentHeaderBytes = 6;
inline constexpr std::size_t kFragmentPayloadBytesMax = 4096;
inline constexpr std::size_t kFragmentsMax = 8;  // per packet

// Borrows from the frame or the packet.
struct Fragment {
  static constexpr FrameType kType = FrameType::kFragment;

  std::uint32_t packet_id = 0;
  std::uint8_t index = 0;
  std::uint8_t count = 2;
  ConstBytes payload;

  static void layout(auto& codec, auto& x) {
    codec(x.packet_id, x.index, x.count);
    codec.rest(x.payload);
    codec.require(x.count >= 2 && x.count <= kFragmentsMax && x.index < x.count);
    codec.require(!x.payload.empty());
    codec.require(x.payload.size() <= kFragmentPayloadBytesMax, Drop::kTooLong);
  }
};

// The fragments of one packet, in order. Never allocates, because the forwarding threads use it.
class Fragments {
 public:
  void push_back(const Fragment& fragment) { parts_[size_++] = fragment; }
  std::size_t size() const { return size_; }
  const Fragment& operator[](std::size_t i) const { return parts_[i]; }
  const Fragment* begin() const { return parts_.data(); }
  const Fragment* end() const { return parts_.data() + size_; }

 private:
  std::array<Fragment, kFragmentsMax> parts_;
  std::size_t size_ = 0;
};
// Splits `packet` into two or more frames of at most `frame_bytes_max` bytes, including headers.
// Returns nullopt if it needs more than kFragmentsMax or is shorter than two bytes.
std::optional<Fragments> split(ConstBytes packet, std::uint32_t packet_id,
                               std::size_t frame_bytes_max);

// Per-session reassembly buffer. Holds up to kPacketsMax incomplete packets for kTimeout each,
// evicting the oldest when full.
class Reassembler {
 public:
  static constexpr std::size_t kPacketsMax = 16;
  static constexpr std::size_t kPacketBytesMax = 2 * kFragmentPayloadBytesMax;
  static constexpr Nanoseconds kTimeout = 1s;

  // Returns the packet once it is complete. Ignores duplicates and fragments with a mismatched
  // count.
  std::optional<ByteVector> add(Instant now, const Fragment& fragment);
  // Number of packets dropped because of a timeout or limit.
  std::uint64_t lost() const { return lost_; }

 private:
  struct Packet {
    std::uint32_t id = 0;
    std::uint8_t count = 0;
    std::uint8_t missing = 0;
    std::size_t bytes = 0;
    Instant first_seen;
    std::array<ByteVector, kFragmentsMax> parts;  // empty until received
  };

  std::list<Packet> packets_;  // oldest first
  std::uint64_t lost_ = 0;
};

}  // namespace ginnel::wire
