// The 16-byte header that precedes a relayed packet. Never allocates.
//
//    0         1              4          5              8                        16
//    +---------+--------------+----------+--------------+------------------------+--------
//    | 0x80    | source u24le | flags u8 | dest. u24le  | tag u64le              | payload
//    +---------+--------------+----------+--------------+------------------------+--------
#pragma once
#include <ginnel/result.h>

#include <cstdint>

#include "base/bytes.h"
#include "base/strong_int.h"
#include "crypto/siphash.h"

namespace ginnel::relay {

inline constexpr std::size_t kHeaderBytes = 16;
inline constexpr std::uint8_t kType = 0x80;
inline constexpr std::size_t kTaggedPayloadBytes = 32;  // payload prefix covered by the tag
// A packet is relayed at most once.
inline constexpr std::uint8_t kHopsFromNode = 0;
inline constexpr std::uint8_t kHopsFromHub = 1;
inline constexpr std::uint32_t kIndexMax = 0xffffff;

// Identifies a node at a hub. 1..kIndexMax; 0 is invalid.
using Index = StrongInt<struct RelayIndexTag, std::uint32_t>;

enum class Drop : std::uint8_t {
  kTooShort,  // no payload
  kBadType,   // no relay header, or reserved bits are set
  kHops,      // unexpected hop count
  kUnknownSource,
  kBadTag,
  kOverQuota,
  kUnknownDestination,
  kSelfAddressed,
  kNotForUs,  // a node received another node's packet
  kCount,
};

struct Header {
  Index source;
  std::uint8_t hops = kHopsFromNode;
  Index destination;
  std::uint64_t tag = 0;
  bool is_to_standby = false;  // for the destination's standby uplink; only toward the relay
  friend bool operator==(const Header&, const Header&) = default;
};

inline bool is_relay(ConstBytes datagram) {
  return !datagram.empty() && datagram[0] == std::byte{kType};
}

// Returns true if the payload also has a relay header.
inline bool is_nested(ConstBytes packet) {
  return packet.size() > kHeaderBytes && is_relay(packet.subspan(kHeaderBytes));
}

// Errors: kTooShort, kBadType. The tag is not checked.
Result<Header, Drop> parse_header(ConstBytes packet);

// SipHash of header bytes 0..7, the payload length and the first 32 payload bytes.
std::uint64_t compute_tag(ConstBytes packet, const crypto::SipKey& key);

// Writes the header in front of the payload (1 to 65535 bytes) already in `packet`. Computes the
// tag, ignoring header.tag.
void write_header(const Header& header, const crypto::SipKey& key, Bytes packet);

struct Opened {
  Index source;
  Bytes payload;  // within the packet
};
// Validates a packet received from a hub. Errors: kTooShort, kBadType, kHops, kNotForUs, kBadTag.
Result<Opened, Drop> open(Bytes packet, Index local_index, const crypto::SipKey& key);

}  // namespace ginnel::relay
