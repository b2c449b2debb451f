// Generates ICMP errors for packets that cannot be forwarded (RFC 792, RFC 1191, RFC 4443), with a
// virtio header for the TUN device.
//
// The error's source address is the offending packet's destination, because Linux drops incoming
// packets from a local address as martians.
//
// Results are valid until the next call. Not thread-safe; never allocates.
#pragma once
#include "base/instant.h"
#include "dataplane/ip_packet.h"
#include "dataplane/vnet_header.h"

namespace ginnel::dataplane {

// Rate limit required by RFC 4443 section 2.4 (f).
inline constexpr std::uint64_t kIcmpPerSecond = 1000;
inline constexpr std::uint64_t kIcmpBurst = 50;

// In the unused word of a "port unreachable" error: the sender has no IP stack, but accepts a
// stream in place of the quoted connection (docs/protocol.md section 13.1).
inline constexpr std::uint32_t kUseStreamMarker = 0x474e;

// Returns the quoted packet of such an error, and nothing for any other packet.
ConstBytes quote_of_use_stream(ConstBytes packet, const IpPacket& ip);

// Returns false for ICMP errors, non-initial fragments and non-unicast packets (RFC 1122 section
// 3.2.2, RFC 4443 section 2.4 (e)).
bool may_send_icmp_error(ConstBytes packet, const IpPacket& ip);

class IcmpErrorGenerator {
 public:
  // Each returns an empty span if an error is not permitted or is rate-limited.
  ConstBytes unreachable(Instant now, ConstBytes packet, const IpPacket& ip);
  // "Communication administratively prohibited".
  ConstBytes prohibited(Instant now, ConstBytes packet, const IpPacket& ip);
  // `mtu_bytes` must be at least 1280 for IPv6.
  ConstBytes too_big(Instant now, ConstBytes packet, const IpPacket& ip, std::size_t mtu_bytes);
  // What a host without servers responds: a reset for TCP, and an ICMP error otherwise.
  ConstBytes refused(Instant now, ConstBytes packet, const IpPacket& ip);
  // See kUseStreamMarker. Like a reset, it stands for a SYN-ACK, and so has no rate limit.
  ConstBytes use_stream(ConstBytes packet, const IpPacket& ip);

 private:
  // RFC 4443 section 2.4 (c): an error must fit the minimum IPv6 MTU.
  static constexpr std::size_t kErrorBytesMax = 1280;
  struct IcmpHeader {
    std::uint8_t type = 0;
    std::uint8_t code = 0;
    std::uint32_t rest = 0;  // the second word of the ICMP header
  };
  ConstBytes port_unreachable(std::uint32_t rest, ConstBytes packet, const IpPacket& ip);
  ConstBytes build_reset(ConstBytes packet, const IpPacket& ip);
  ConstBytes build_v4(const IcmpHeader& icmp, ConstBytes packet, const IpPacket& ip);
  ConstBytes build_v6(const IcmpHeader& icmp, ConstBytes packet, const IpPacket& ip);

  std::array<std::byte, kVnetHeaderBytes + kErrorBytesMax> buffer_{};
  Instant full_at_;  // of the rate limit
};

}  // namespace ginnel::dataplane
