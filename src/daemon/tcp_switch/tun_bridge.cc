#include "daemon/tcp_switch/tun_bridge.h"

#include <sys/socket.h>

#include "dataplane/icmp.h"

namespace ginnel::tcp_switch {
namespace {

// After this many, other descriptors get their turn.
constexpr int kPacketsPerTurn = 1024;

PacketKind kind_of(ConstBytes packet, const dataplane::IpPacket& ip) {
  return classify(packet, ip, {&ip.destination, 1});
}

// The flow at the sender of a packet, given the flow at its receiver.
BoundFlow at_sender(const dataplane::IpPacket& ip, const Flow& at_receiver) {
  return {ip.source, {at_receiver.remote.port, {ip.destination, at_receiver.local_port}}};
}

bool is_initial_syn(const PacketKind& kind) {
  using namespace dataplane;
  const auto* const segment = std::get_if<TcpSegment>(&kind);
  return segment && (segment->flags & (kTcpSyn | kTcpAck | kTcpRst)) == kTcpSyn;
}

}  // namespace

// The host can send a full window on every connection at once, which exceeds net.core.wmem_max.
TunBridge::TunBridge(const StackProcess& stack, const io::Tun& tun, DropCounters& drops,
                     SynHandler on_use_stream)
    : stack_(stack), tun_(tun), drops_(drops), on_use_stream_(std::move(on_use_stream)) {
  const int bytes = static_cast<int>(stack.connection_limit() * UINT16_MAX);
  (void)::setsockopt(stack.device().fd(), SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes);
}

// --- From the stack

void TunBridge::forward_from_stack() {
  buffer_.resize(io::kTunBufferBytes);  // most nodes never need it
  for (int i = 0; i < kPacketsPerTurn; ++i) {
    const io::TunResult result = stack_.device().read(buffer_);
    if (result.status != io::TunStatus::kOk) return;
    if (!forward(ConstBytes(buffer_).first(result.size))) drops_.count(Drop::kBadSegment);
  }
}

// These packets bypass the access rules, so the stack must not choose their addresses or ports.
bool TunBridge::forward(ConstBytes read) {
  const auto packet = dataplane::TunPacket::parse(read);
  if (!packet) return false;
  const dataplane::IpPacket& ip = packet->ip();
  // A source route, or a checksum in the wrong place, would change them after this check.
  if (ip.is_v4 && ip.header_bytes != dataplane::kIpv4HeaderBytes) return false;
  if (const auto vnet = dataplane::VnetHeader::parse(read);
      vnet.flags & dataplane::VnetHeader::kNeedsChecksum) {
    if (vnet.csum_start != ip.header_bytes) return false;
    if (vnet.csum_offset != dataplane::kTcpChecksumOffset) return false;
  }
  const PacketKind kind = kind_of(packet->bytes(), ip);
  const auto* const segment = std::get_if<TcpSegment>(&kind);
  if (!segment) return false;
  const auto role = stack_.role_in(at_sender(ip, segment->flow));
  if (!role) return false;
  // The rules have allowed an accepted flow only in the other direction.
  if (is_initial_syn(kind) && role != StackProcess::Role::kClient) return false;
  tun_.write({&read, 1});
  return true;
}

// --- From the tunnel

// This runs for all received traffic, so it looks at few bytes before it gives up. The sender
// chooses the quoted packet, and can thereby only start connections to its own address.
bool TunBridge::divert_received(std::span<const ConstBytes> parts) {
  using namespace dataplane;
  const ConstBytes packet = parts[1];
  const bool is_v4 = std::to_integer<int>(packet[0]) >> 4 == 4;
  if (packet[is_v4 ? 9 : 6] != std::byte{is_v4 ? kProtocolIcmp : kProtocolIcmp6}) return false;
  const auto ip = IpPacket::parse(packet);
  if (!ip) return false;
  const ConstBytes syn = quote_of_use_stream(packet, *ip);
  const auto quoted = IpPacket::parse(syn);
  if (!quoted || quoted->destination != ip->source || quoted->source != ip->destination)
    return false;
  if (!is_initial_syn(kind_of(syn, *quoted))) return false;
  on_use_stream_(to_vector(syn.first(quoted->size)));
  return true;
}

// A SYN is never coalesced.
bool SynDiverter::divert_received(std::span<const ConstBytes> parts) {
  if (parts.size() != 2) return false;
  const auto ip = dataplane::IpPacket::parse(parts[1]);
  if (!ip || !is_initial_syn(kind_of(parts[1], *ip))) return false;
  on_syn_(to_vector(parts[1].first(ip->size)));
  return true;
}

// --- From the host

// A late packet of an ended connection goes to the peer, which responds with a reset.
bool TunBridge::divert(ConstBytes read) {
  if (!stack_.has_flows()) return false;
  const auto packet = dataplane::TunPacket::parse(read);
  if (!packet) return false;
  const PacketKind kind = kind_of(packet->bytes(), packet->ip());
  // A SYN starts a new connection even if it reuses the ports of a flow.
  if (is_initial_syn(kind)) return false;
  const auto* const segment = std::get_if<TcpSegment>(&kind);
  const auto* const error = std::get_if<Unreachable>(&kind);  // a firewall rejects a connection
  if (!segment && !error) return false;
  if (!stack_.role_in({packet->ip().destination, segment ? segment->flow : error->flow}))
    return false;
  if (stack_.device().write({&read, 1}).status != io::TunStatus::kOk)
    drops_.count(Drop::kQueueFull);
  return true;
}

}  // namespace ginnel::tcp_switch
