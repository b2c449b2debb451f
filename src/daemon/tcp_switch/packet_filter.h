// Decides which packets reach lwIP. It would otherwise forward packets, obey router advertisements
// and reassemble fragments, and some packets make it abort the process. Sans-I/O.
#pragma once
#include <algorithm>
#include <variant>

#include "dataplane/ip_packet.h"

namespace ginnel::tcp_switch {

struct Flow {
  std::uint16_t local_port = 0;
  Endpoint remote;

  friend auto operator<=>(const Flow&, const Flow&) = default;
};

/// The transparent stack acts for many addresses, whose flows may otherwise be equal.
struct BoundFlow {
  Address local;
  Flow flow;

  friend auto operator<=>(const BoundFlow&, const BoundFlow&) = default;
};

/// Returns the end of a flow that is a peer. `own` lists this node's addresses. Where the
/// transparent stack acts for a peer, that is the local end, and the remote one is this host.
inline const Address& peer_end(const Address& local, const Address& remote,
                               std::span<const Address> own) {
  return std::ranges::count(own, local) > 0 ? remote : local;
}

struct TcpSegment {
  Flow flow;
  std::uint32_t sequence = 0;
  std::uint32_t acknowledged = 0;
  std::uint8_t flags = 0;
  std::uint32_t payload_bytes = 0;

  bool has(std::uint8_t flag) const { return (flags & flag) != 0; }
};
/// An ICMP "destination unreachable" message about a segment that this node sent.
struct Unreachable {
  Flow flow;
  std::uint32_t sequence = 0;
  bool is_prohibited = false;  ///< By an access rule.
};
/// An echo request or a UDP datagram, which lwIP answers without keeping state.
struct Stateless {};
struct Unwanted {};
using PacketKind = std::variant<Unwanted, Stateless, TcpSegment, Unreachable>;

/// `ip` is the header of `packet`, and `own` lists this node's addresses.
PacketKind classify(ConstBytes packet, const dataplane::IpPacket& ip, std::span<const Address> own);

/// Returns false for addresses that cannot be at the other end of a tunnel, such as loopback.
bool is_routable(const Address& address);

}  // namespace ginnel::tcp_switch
