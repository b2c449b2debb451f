// Minimal parser for inner IP packets. Does not parse extension headers or reassemble fragments.
// Never allocates.
#pragma once
#include <ginnel/result.h>

#include <cstring>

#include "base/address.h"
#include "dataplane/drop.h"

namespace ginnel::dataplane {

inline constexpr std::size_t kIpv4HeaderBytes = 20;
inline constexpr std::size_t kIpv4LengthOffset = 2;
inline constexpr std::size_t kIpv4IdOffset = 4;
inline constexpr std::size_t kIpv4FragmentOffset = 6;
inline constexpr std::size_t kIpv4ChecksumOffset = 10;
inline constexpr std::size_t kIpv4AddressesOffset = 12;
inline constexpr std::size_t kIpv6HeaderBytes = 40;
inline constexpr std::size_t kIpv6LengthOffset = 4;
inline constexpr std::size_t kIpv6AddressesOffset = 8;
inline constexpr std::uint16_t kIpv4DontFragment = 0x4000;
inline constexpr std::uint16_t kIpv4FragmentMask = 0x3fff;  // more-fragments flag, and the offset

inline constexpr std::uint8_t kProtocolIcmp = 1;
inline constexpr std::uint8_t kProtocolTcp = 6;
inline constexpr std::uint8_t kProtocolUdp = 17;
inline constexpr std::uint8_t kProtocolIcmp6 = 58;

inline constexpr std::size_t kTcpHeaderBytes = 20;
inline constexpr std::size_t kTcpSequenceOffset = 4;
inline constexpr std::size_t kTcpFlagsOffset = 13;
inline constexpr std::size_t kTcpChecksumOffset = 16;
inline constexpr std::uint8_t kTcpFin = 0x01;
inline constexpr std::uint8_t kTcpSyn = 0x02;
inline constexpr std::uint8_t kTcpRst = 0x04;
inline constexpr std::uint8_t kTcpPush = 0x08;
inline constexpr std::uint8_t kTcpAck = 0x10;
inline constexpr std::uint8_t kTcpCwr = 0x80;

inline constexpr std::size_t kUdpHeaderBytes = 8;
inline constexpr std::size_t kUdpLengthOffset = 4;
inline constexpr std::size_t kUdpChecksumOffset = 6;

struct IpPacket {
  bool is_v4 = false;
  std::uint8_t protocol = 0;     // IPv6: the first next-header
  std::size_t header_bytes = 0;  // IPv4 with options; IPv6: 40
  std::size_t size = 0;          // total length, excluding padding
  bool dont_fragment = false;    // IPv6: always true
  bool is_fragment = false;      // IPv4: one of several fragments
  Address source;
  Address destination;

  // Errors: kNotIp, kBadLength.
  static Result<IpPacket, Drop> parse(ConstBytes bytes);
  std::size_t addresses_offset() const {
    return is_v4 ? kIpv4AddressesOffset : kIpv6AddressesOffset;
  }
  std::size_t addresses_bytes() const { return is_v4 ? 8 : 32; }
};

// Returns the TCP header length including options, or 0 if it is invalid or truncated.
std::size_t tcp_header_bytes(ConstBytes bytes);

// Use this instead of std::ranges::copy, which with g++ 12 -O2 copies spans of std::byte one byte
// at a time (450 ns per packet).
inline void copy_bytes(ConstBytes from, Bytes to) {
  if (!from.empty()) std::memcpy(to.first(from.size()).data(), from.data(), from.size());
}
inline std::uint16_t u16be_at(ConstBytes bytes, std::size_t offset) {
  const ConstBytes at = bytes.subspan(offset, 2);
  return static_cast<std::uint16_t>(std::to_integer<unsigned>(at[0]) << 8 |
                                    std::to_integer<unsigned>(at[1]));
}
inline std::uint32_t u32be_at(ConstBytes bytes, std::size_t offset) {
  return std::uint32_t{u16be_at(bytes, offset)} << 16 | u16be_at(bytes, offset + 2);
}
inline void store_u16be(Bytes bytes, std::size_t offset, std::size_t value) {
  const Bytes at = bytes.subspan(offset, 2);
  at[0] = static_cast<std::byte>(value >> 8);
  at[1] = static_cast<std::byte>(value);
}
inline void store_u32be(Bytes bytes, std::size_t offset, std::uint32_t value) {
  store_u16be(bytes, offset, value >> 16);
  store_u16be(bytes, offset + 2, value & 0xffff);
}

}  // namespace ginnel::dataplane
