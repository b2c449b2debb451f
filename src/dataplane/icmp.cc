#include "dataplane/icmp.h"

#include <algorithm>

#include "base/reader.h"
#include "base/token_bucket.h"
#include "base/writer.h"
#include "dataplane/checksum.h"

namespace ginnel::dataplane {
namespace {

constexpr std::size_t kIcmpHeaderBytes = 8;
constexpr std::size_t kIcmpChecksumOffset = 2;
constexpr std::uint8_t kHopLimit = 64;
constexpr TokenBucket kIcmpLimit{kIcmpBurst, Nanoseconds(1s) / kIcmpPerSecond};

constexpr std::uint8_t kV4Unreachable = 3;
constexpr std::uint8_t kV4HostUnreachable = 1;
constexpr std::uint8_t kV4PortUnreachable = 3;
constexpr std::uint8_t kV4FragmentationNeeded = 4;
constexpr std::uint8_t kV4Prohibited = 13;
constexpr std::uint8_t kV6Unreachable = 1;
constexpr std::uint8_t kV6Prohibited = 1;
constexpr std::uint8_t kV6AddressUnreachable = 3;
constexpr std::uint8_t kV6PortUnreachable = 4;
constexpr std::uint8_t kV6TooBig = 2;
constexpr std::uint8_t kV6InformationalTypes = 128;  // RFC 4443 section 2.1: lower types are errors

// RFC 1122 section 3.2.2: echo, timestamp and information messages are queries, not errors.
bool is_v4_error(std::uint8_t type) {
  return type == 3 || type == 4 || type == 5 || type == 11 || type == 12;
}

std::size_t quoted(ConstBytes packet, std::size_t limit) { return std::min(packet.size(), limit); }

}  // namespace

bool may_send_icmp_error(ConstBytes packet, const IpPacket& ip) {
  const auto is_unicast = [](const Address& address) {
    return !address.is_unspecified() && !address.is_multicast_or_broadcast();
  };
  if (!is_unicast(ip.source) || !is_unicast(ip.destination)) return false;
  if (ip.is_v4 && (u16be_at(packet, kIpv4FragmentOffset) & 0x1fff) != 0) return false;
  if (ip.protocol != (ip.is_v4 ? kProtocolIcmp : kProtocolIcmp6)) return true;
  if (ip.size <= ip.header_bytes) return false;
  const auto type = std::to_integer<std::uint8_t>(packet[ip.header_bytes]);
  return ip.is_v4 ? !is_v4_error(type) : type >= kV6InformationalTypes;
}

ConstBytes quote_of_use_stream(ConstBytes packet, const IpPacket& ip) {
  if (ip.is_fragment || ip.protocol != (ip.is_v4 ? kProtocolIcmp : kProtocolIcmp6)) return {};
  Reader reader(packet.first(ip.size).subspan(ip.header_bytes));
  if (reader.u8() != (ip.is_v4 ? kV4Unreachable : kV6Unreachable)) return {};
  if (reader.u8() != (ip.is_v4 ? kV4PortUnreachable : kV6PortUnreachable)) return {};
  reader.take(2);  // the checksum
  return reader.u32be() == kUseStreamMarker ? reader.rest() : ConstBytes();
}

ConstBytes IcmpErrorGenerator::unreachable(Instant now, ConstBytes packet, const IpPacket& ip) {
  if (!may_send_icmp_error(packet, ip) || !kIcmpLimit.try_consume(now, full_at_)) return {};
  if (ip.is_v4) return build_v4({kV4Unreachable, kV4HostUnreachable, 0}, packet, ip);
  return build_v6({kV6Unreachable, kV6AddressUnreachable, 0}, packet, ip);
}

ConstBytes IcmpErrorGenerator::prohibited(Instant now, ConstBytes packet, const IpPacket& ip) {
  if (!may_send_icmp_error(packet, ip) || !kIcmpLimit.try_consume(now, full_at_)) return {};
  if (ip.is_v4) return build_v4({kV4Unreachable, kV4Prohibited, 0}, packet, ip);
  return build_v6({kV6Unreachable, kV6Prohibited, 0}, packet, ip);
}

ConstBytes IcmpErrorGenerator::too_big(Instant now, ConstBytes packet, const IpPacket& ip,
                                       std::size_t mtu_bytes) {
  if (!may_send_icmp_error(packet, ip) || !kIcmpLimit.try_consume(now, full_at_)) return {};
  const auto mtu = static_cast<std::uint32_t>(mtu_bytes);
  // The next-hop MTU is in the second word: in its low half (RFC 1191 section 4), or in all of it
  // (RFC 4443 section 3.2).
  if (ip.is_v4) return build_v4({kV4Unreachable, kV4FragmentationNeeded, mtu}, packet, ip);
  return build_v6({kV6TooBig, 0, mtu}, packet, ip);
}

ConstBytes IcmpErrorGenerator::refused(Instant now, ConstBytes packet, const IpPacket& ip) {
  if (!may_send_icmp_error(packet, ip)) return {};
  if (ip.protocol == kProtocolTcp) return build_reset(packet, ip);
  if (ip.protocol != kProtocolUdp) return unreachable(now, packet, ip);
  return kIcmpLimit.try_consume(now, full_at_) ? port_unreachable(0, packet, ip) : ConstBytes();
}

ConstBytes IcmpErrorGenerator::use_stream(ConstBytes packet, const IpPacket& ip) {
  return port_unreachable(kUseStreamMarker, packet, ip);
}

ConstBytes IcmpErrorGenerator::port_unreachable(std::uint32_t rest, ConstBytes packet,
                                                const IpPacket& ip) {
  if (ip.is_v4) return build_v4({kV4Unreachable, kV4PortUnreachable, rest}, packet, ip);
  return build_v6({kV6Unreachable, kV6PortUnreachable, rest}, packet, ip);
}

// RFC 9293 section 3.10.7.1.
ConstBytes IcmpErrorGenerator::build_reset(ConstBytes packet, const IpPacket& ip) {
  const ConstBytes segment = packet.first(ip.size).subspan(ip.header_bytes);
  const std::size_t header_bytes = tcp_header_bytes(segment);
  if (header_bytes == 0) return {};
  const auto has = [&](std::uint8_t flag) {
    return (std::to_integer<std::uint8_t>(segment[kTcpFlagsOffset]) & flag) != 0;
  };
  if (has(kTcpRst)) return {};

  Writer w(buffer_);
  w.zeros(kVnetHeaderBytes);
  if (ip.is_v4) {
    w.u8(0x45).u8(0).u16be(kIpv4HeaderBytes + kTcpHeaderBytes).u16be(0).u16be(kIpv4DontFragment);
    w.u8(kHopLimit).u8(kProtocolTcp).u16be(0);
  } else {
    w.u32be(0x60000000).u16be(kTcpHeaderBytes).u8(kProtocolTcp).u8(kHopLimit);
  }
  w.put(ip.destination.wire()).put(ip.source.wire());
  w.u16be(u16be_at(segment, 2)).u16be(u16be_at(segment, 0));
  if (has(kTcpAck)) {
    w.u32be(u32be_at(segment, kTcpSequenceOffset + 4)).u32be(0).u8(0x50).u8(kTcpRst);
  } else {
    const std::size_t length =
        segment.size() - header_bytes + (has(kTcpSyn) ? 1 : 0) + (has(kTcpFin) ? 1 : 0);
    w.u32be(0).u32be(u32be_at(segment, kTcpSequenceOffset) + static_cast<std::uint32_t>(length));
    w.u8(0x50).u8(kTcpRst | kTcpAck);
  }
  w.zeros(6);  // the window, the checksum and the urgent pointer

  const Bytes out = w.written().subspan(kVnetHeaderBytes);
  if (ip.is_v4) {
    ChecksumSum header;
    header.add(out.first(kIpv4HeaderBytes));
    store_checksum(out, kIpv4ChecksumOffset, header.complement());
  }
  const Bytes tcp = out.last(kTcpHeaderBytes);
  ChecksumSum sum = pseudo_header(out.subspan(ip.addresses_offset(), ip.addresses_bytes()),
                                  kProtocolTcp, kTcpHeaderBytes);
  sum.add(tcp);
  store_checksum(tcp, kTcpChecksumOffset, sum.complement());
  return w.written();
}

ConstBytes IcmpErrorGenerator::build_v4(const IcmpHeader& icmp, ConstBytes packet,
                                        const IpPacket& ip) {
  // RFC 1812 section 4.3.2.3: as much of the packet as fits into a datagram of 576 bytes.
  constexpr std::size_t kV4Max = 576;
  const std::size_t quote = quoted(packet, kV4Max - kIpv4HeaderBytes - kIcmpHeaderBytes);
  const std::size_t size = kIpv4HeaderBytes + kIcmpHeaderBytes + quote;
  Writer w(buffer_);
  w.zeros(kVnetHeaderBytes);
  w.u8(0x45).u8(0xc0);  // RFC 1812 section 4.3.2.5: precedence internetwork control
  w.u16be(static_cast<std::uint16_t>(size)).u16be(0).u16be(kIpv4DontFragment);
  w.u8(kHopLimit).u8(kProtocolIcmp).u16be(0);
  w.put(ip.destination.wire()).put(ip.source.wire());
  w.u8(icmp.type).u8(icmp.code).u16be(0).u32be(icmp.rest).put(packet.first(quote));
  const Bytes out = w.written().subspan(kVnetHeaderBytes);
  ChecksumSum header;
  header.add(out.first(kIpv4HeaderBytes));
  store_checksum(out, kIpv4ChecksumOffset, header.complement());
  ChecksumSum message;
  message.add(out.subspan(kIpv4HeaderBytes));
  store_checksum(out, kIpv4HeaderBytes + kIcmpChecksumOffset, message.complement());
  return w.written();
}

ConstBytes IcmpErrorGenerator::build_v6(const IcmpHeader& icmp, ConstBytes packet,
                                        const IpPacket& ip) {
  const std::size_t quote = quoted(packet, kErrorBytesMax - kIpv6HeaderBytes - kIcmpHeaderBytes);
  const std::size_t length = kIcmpHeaderBytes + quote;
  Writer w(buffer_);
  w.zeros(kVnetHeaderBytes);
  w.u32be(0x60000000).u16be(static_cast<std::uint16_t>(length)).u8(kProtocolIcmp6).u8(kHopLimit);
  w.put(ip.destination.wire()).put(ip.source.wire());
  w.u8(icmp.type).u8(icmp.code).u16be(0).u32be(icmp.rest).put(packet.first(quote));
  const Bytes out = w.written().subspan(kVnetHeaderBytes);
  ChecksumSum sum = pseudo_header(out.subspan(kIpv6AddressesOffset, 32), kProtocolIcmp6, length);
  sum.add(out.subspan(kIpv6HeaderBytes));
  store_checksum(out, kIpv6HeaderBytes + kIcmpChecksumOffset, sum.complement());
  return w.written();
}

}  // namespace ginnel::dataplane
