#include "proto/tunnel_arq/inner_packet.h"

#include <algorithm>
#include <array>

namespace ginnel::tunnel_arq {
namespace {

constexpr std::uint8_t kTcp = 6;
constexpr std::uint8_t kUdp = 17;
constexpr std::size_t kIpv4HeaderMin = 20;
constexpr std::size_t kIpv6Header = 40;
constexpr std::size_t kTcpHeaderMin = 20;
constexpr std::size_t kUdpHeader = 8;
constexpr unsigned kTcpAckOnly = 0x10;
constexpr unsigned kTcpFlags = 0x17;  // FIN, SYN, RST, ACK
constexpr unsigned kEcnCe = 3;        // RFC 3168 section 5; 0 is Not-ECT

unsigned byte_at(ConstBytes bytes, std::size_t at) { return std::to_integer<unsigned>(bytes[at]); }

std::uint32_t hash_words(std::uint32_t hash, ConstBytes bytes) {
  std::uint32_t out = hash;
  for (std::size_t i = 0; i + 4 <= bytes.size(); i += 4) {
    const std::uint32_t word = byte_at(bytes, i) | byte_at(bytes, i + 1) << 8 |
                               byte_at(bytes, i + 2) << 16 | byte_at(bytes, i + 3) << 24;
    // Mix with the MurmurHash3 finalizer, because the low bits select the queue and must be well
    // distributed.
    out ^= word;
    out = (out ^ out >> 16) * 0x85ebca6bu;
    out = (out ^ out >> 13) * 0xc2b2ae35u;
    out ^= out >> 16;
  }
  return out;
}

struct Header {
  std::size_t bytes = 0;
  std::size_t size = 0;  // total packet length
  std::uint8_t protocol = 0;
  bool is_fragment = false;
  ConstBytes addresses;
};

std::optional<Header> parse_header(ConstBytes packet) {
  if (packet.size() < kIpv4HeaderMin) return std::nullopt;
  const unsigned version = byte_at(packet, 0) >> 4;
  if (version == 4) {
    const Header out{.bytes = (byte_at(packet, 0) & 0xf) * std::size_t{4},
                     .size = byte_at(packet, 2) << 8 | byte_at(packet, 3),
                     .protocol = std::to_integer<std::uint8_t>(packet[9]),
                     .is_fragment = ((byte_at(packet, 6) & 0x3f) | byte_at(packet, 7)) != 0,
                     .addresses = packet.subspan(12, 8)};
    if (out.bytes < kIpv4HeaderMin || out.size < out.bytes || out.size > packet.size())
      return std::nullopt;
    return out;
  }
  if (version != 6 || packet.size() < kIpv6Header) return std::nullopt;
  const Header out{.bytes = kIpv6Header,
                   .size = kIpv6Header + (byte_at(packet, 4) << 8 | byte_at(packet, 5)),
                   .protocol = std::to_integer<std::uint8_t>(packet[6]),
                   .addresses = packet.subspan(8, 32)};
  if (out.size > packet.size()) return std::nullopt;
  return out;
}

bool is_pure_tcp_ack(ConstBytes tcp) {
  const std::size_t header = (byte_at(tcp, 12) >> 4) * std::size_t{4};
  return header == tcp.size() && (byte_at(tcp, 13) & kTcpFlags) == kTcpAckOnly;
}

bool is_tunnel_protocol(std::uint8_t protocol) {
  constexpr std::array kProtocols = {4, 41, 47, 50};  // IPv4, IPv6, GRE and ESP
  return std::ranges::count(kProtocols, protocol) > 0;
}

bool is_udp_tunnel(ConstBytes udp) {
  // OpenVPN, IPsec, VXLAN, Geneve, Linux's VXLAN and WireGuard.
  constexpr std::array kPorts = {1194u, 4500u, 4789u, 6081u, 8472u, 51820u};
  const unsigned source = byte_at(udp, 0) << 8 | byte_at(udp, 1);
  const unsigned target = byte_at(udp, 2) << 8 | byte_at(udp, 3);
  return std::ranges::any_of(kPorts,
                             [&](unsigned port) { return port == source || port == target; });
}

}  // namespace

std::optional<InnerPacket> InnerPacket::parse(ConstBytes packet) {
  const auto header = parse_header(packet);
  if (!header) return std::nullopt;
  InnerPacket out;
  out.flow = hash_words(header->protocol, header->addresses);
  const ConstBytes body = packet.first(header->size).subspan(header->bytes);
  out.is_tunnel = is_tunnel_protocol(header->protocol);
  if (header->is_fragment || body.size() < kUdpHeader) return out;
  if (header->protocol != kTcp && header->protocol != kUdp) return out;
  out.flow = hash_words(out.flow, body.first(4));
  if (header->protocol == kUdp) {
    out.is_tunnel = is_udp_tunnel(body);
    out.udp_payload = body.subspan(kUdpHeader);
    return out;
  }
  if (body.size() < kTcpHeaderMin) return out;
  out.order = Ordering::kLongWait;
  if (is_pure_tcp_ack(body)) {
    out.is_pure_ack = true;
    out.ack = body;
    out.order = Ordering::kUnordered;
    out.flow = ~out.flow;
  }
  return out;
}

bool mark_congestion(Bytes packet) {
  if (packet.size() < kIpv4HeaderMin) return false;
  const unsigned version = byte_at(packet, 0) >> 4;
  if (version == 6) {
    const unsigned second = byte_at(packet, 1);  // ECN is in bits 4 and 5
    if ((second >> 4 & kEcnCe) == 0) return false;
    packet[1] = static_cast<std::byte>(second | kEcnCe << 4);
    return true;
  }
  const unsigned old = byte_at(packet, 1);
  if (version != 4 || (old & kEcnCe) == 0) return false;
  packet[1] = static_cast<std::byte>(old | kEcnCe);
  // Incremental checksum update (RFC 1624).
  std::uint32_t sum = byte_at(packet, 10) << 8 | byte_at(packet, 11);
  sum = (~sum & 0xffff) + (~old & 0xff) + 0xff00 + (old | kEcnCe);
  sum = (sum & 0xffff) + (sum >> 16);
  sum = (sum & 0xffff) + (sum >> 16);
  packet[10] = static_cast<std::byte>(~sum >> 8);
  packet[11] = static_cast<std::byte>(~sum);
  return true;
}

}  // namespace ginnel::tunnel_arq
