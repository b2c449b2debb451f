#include "daemon/gateway/tun_bridge.h"

#include <sys/socket.h>

namespace ginnel::gateway {
namespace {

// After this many, other descriptors get their turn.
constexpr int kPacketsPerTurn = 1024;

PacketKind kind_of(const dataplane::TunPacket& packet) {
  return classify(packet.bytes(), packet.ip(), {&packet.ip().destination, 1});
}

// Includes the ICMP errors with which a firewall rejects a connection.
std::optional<Flow> flow_of(const dataplane::TunPacket& packet) {
  const PacketKind kind = kind_of(packet);
  if (const auto* segment = std::get_if<TcpSegment>(&kind)) return segment->flow;
  if (const auto* error = std::get_if<Unreachable>(&kind)) return error->flow;
  return std::nullopt;
}

}  // namespace

// The host can send a full window on every connection at once, which exceeds net.core.wmem_max.
TunBridge::TunBridge(const StackProcess& stack, const io::Tun& tun, DropCounters& drops)
    : stack_(stack), tun_(tun), drops_(drops) {
  const int bytes = TcpStack::kInboundMax * UINT16_MAX;
  (void)::setsockopt(stack.device().fd(), SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes);
}

void TunBridge::forward_to_host() {
  buffer_.resize(io::kTunBufferBytes);  // most nodes never need it
  for (int i = 0; i < kPacketsPerTurn; ++i) {
    const io::TunResult result = stack_.device().read(buffer_);
    if (result.status != io::TunStatus::kOk) return;
    const ConstBytes read = ConstBytes(buffer_).first(result.size);
    if (may_reach_host(read)) {
      tun_.write({&read, 1});
    } else {
      drops_.count(Drop::kBadSegment);
    }
  }
}

// These packets bypass the access rules, so the stack must not choose their addresses or ports.
bool TunBridge::may_reach_host(ConstBytes read) const {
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
  const PacketKind kind = kind_of(*packet);
  const auto* const segment = std::get_if<TcpSegment>(&kind);
  if (!segment) return false;
  const Flow& at_host = segment->flow;
  return stack_.has_flow(ip.source, {at_host.remote.port, {ip.destination, at_host.local_port}});
}

// A late packet of an ended connection goes to the peer, whose own stack responds with a reset.
bool TunBridge::divert(ConstBytes read) {
  if (!stack_.has_flows()) return false;
  const auto packet = dataplane::TunPacket::parse(read);
  const auto flow = packet ? flow_of(*packet) : std::nullopt;
  if (!flow || !stack_.has_flow(packet->ip().destination, *flow)) return false;
  if (stack_.device().write({&read, 1}).status != io::TunStatus::kOk)
    drops_.count(Drop::kQueueFull);
  return true;
}

}  // namespace ginnel::gateway
