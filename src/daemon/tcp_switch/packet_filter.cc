#include "daemon/tcp_switch/packet_filter.h"

#include "base/reader.h"

namespace ginnel::tcp_switch {
namespace {

constexpr std::uint8_t kEndOfOptions = 0, kNoOperation = 1;  // RFC 9293 section 3.2

struct IcmpNumbers {
  std::uint8_t protocol, echo_request_type, unreachable_type, prohibited_code;
};
constexpr IcmpNumbers kIcmp4{dataplane::kProtocolIcmp, 8, 3, 13};    // RFC 792, RFC 1812
constexpr IcmpNumbers kIcmp6{dataplane::kProtocolIcmp6, 128, 1, 1};  // RFC 4443

// lwIP reads past the end of the packet if the last option has no length.
bool are_valid_options(ConstBytes options) {
  Reader reader(options);
  while (reader.remaining() > 0) {
    const std::uint8_t kind = reader.u8();
    if (kind == kEndOfOptions) break;
    if (kind == kNoOperation) continue;
    const std::size_t length = reader.u8();
    if (length < 2) return false;
    reader.take(length - 2);
  }
  return reader.ok();
}

PacketKind classify_tcp(ConstBytes segment, const Address& source) {
  const std::size_t header_bytes = dataplane::tcp_header_bytes(segment);
  if (header_bytes == 0) return Unwanted();
  const auto flags = std::to_integer<std::uint8_t>(segment[dataplane::kTcpFlagsOffset]);
  const ConstBytes options = segment.first(header_bytes).subspan(dataplane::kTcpHeaderBytes);
  // lwIP negotiates no options for later segments, yet it obeys an MSS option in any of them, and
  // then fails an assertion if it has queued a larger segment.
  if (!(flags & dataplane::kTcpSyn) && !options.empty()) return Unwanted();
  if (!are_valid_options(options)) return Unwanted();
  Reader reader(segment);
  const Endpoint remote{source, reader.u16be()};
  const auto payload_bytes = static_cast<std::uint32_t>(segment.size() - header_bytes);
  return TcpSegment{{reader.u16be(), remote}, reader.u32be(), reader.u32be(), flags, payload_bytes};
}

// `quote` is the start of the packet that caused the error. lwIP sends no IP options.
PacketKind parse_unreachable(ConstBytes quote, bool is_v4, bool is_prohibited) {
  const std::size_t address_bytes = is_v4 ? 4 : 16;
  Reader reader(quote);
  reader.take((is_v4 ? dataplane::kIpv4HeaderBytes : dataplane::kIpv6HeaderBytes) - address_bytes);
  const Address remote = Address::from_wire(reader.take(address_bytes));
  const Unreachable out{{reader.u16be(), {remote, reader.u16be()}}, reader.u32be(), is_prohibited};
  return reader.ok() ? PacketKind(out) : Unwanted();
}

}  // namespace

bool is_routable(const Address& address) {
  return !address.is_unspecified() && !address.is_loopback() && !address.is_link_local() &&
         !address.is_multicast_or_broadcast();
}

PacketKind classify(ConstBytes packet, const dataplane::IpPacket& ip,
                    std::span<const Address> own) {
  // A reply to a local address would need lwIP's own thread, which is not running.
  if (!is_routable(ip.source) || std::ranges::count(own, ip.source) > 0) return Unwanted();
  if (ip.is_fragment || std::ranges::count(own, ip.destination) == 0) return Unwanted();
  if (ip.source.is_v4() != ip.is_v4 || ip.destination.is_v4() != ip.is_v4) return Unwanted();

  const ConstBytes payload = packet.first(ip.size).subspan(ip.header_bytes);
  if (ip.protocol == dataplane::kProtocolTcp) return classify_tcp(payload, ip.source);
  if (ip.protocol == dataplane::kProtocolUdp) return Stateless();

  const IcmpNumbers& icmp = ip.is_v4 ? kIcmp4 : kIcmp6;
  Reader reader(payload);
  const std::uint8_t type = reader.u8(), code = reader.u8();
  reader.take(6);  // the rest of the ICMP header
  if (ip.protocol != icmp.protocol || !reader.ok()) return Unwanted();
  if (type == icmp.echo_request_type) return Stateless();
  if (type != icmp.unreachable_type) return Unwanted();
  return parse_unreachable(reader.rest(), ip.is_v4, code == icmp.prohibited_code);
}

}  // namespace ginnel::tcp_switch
