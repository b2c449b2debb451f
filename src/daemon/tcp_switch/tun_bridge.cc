#include "daemon/tcp_switch/tun_bridge.h"

#include <sys/socket.h>

#include "dataplane/checksum.h"
#include "dataplane/icmp.h"
#include "io/clock.h"

namespace ginnel::tcp_switch {
namespace {

// After this many, other descriptors get their turn.
constexpr int kPacketsPerTurn = 1024;
// A larger SYN goes to the host alone.
constexpr std::size_t kOfferedSynBytesMax = 1500;

PacketKind kind_of(ConstBytes packet, const dataplane::IpPacket& ip) {
  return classify(packet, ip, {&ip.destination, 1});
}

// The flow at the sender of a packet, given the flow at its receiver.
BoundFlow at_sender(const dataplane::IpPacket& ip, const Flow& at_receiver) {
  return {ip.source, {at_receiver.remote.port, {ip.destination, at_receiver.local_port}}};
}

bool is_initial_syn(std::uint8_t flags) {
  using namespace dataplane;
  return (flags & (kTcpSyn | kTcpAck | kTcpRst)) == kTcpSyn;
}

// A firewall's rule for new connections may not match a SYN that has other flags, except for ECN's.
bool is_plain_syn(std::uint8_t flags) { return (flags & 0x3f) == dataplane::kTcpSyn; }

// These read the first packet of a coalesced write, which cannot be parsed as usual, because its
// length field covers all parts.
bool is_ipv4(ConstBytes packet) { return std::to_integer<int>(packet[0]) >> 4 == 4; }

std::size_t ip_header_bytes(ConstBytes packet) {
  return is_ipv4(packet) ? 4 * (std::to_integer<std::size_t>(packet[0]) & 0xf)
                         : dataplane::kIpv6HeaderBytes;
}

Address destination_of(ConstBytes packet) {
  return Address::from_wire(is_ipv4(packet)
                                ? packet.subspan(dataplane::kIpv4AddressesOffset + 4, 4)
                                : packet.subspan(dataplane::kIpv6AddressesOffset + 16, 16));
}

// Both a closed port and a firewall's `reject with tcp reset` respond to a SYN with a reset, but
// only the closed port's copies the DSCP of the SYN. These are the bits of the pool for local use
// (RFC 2474 section 6), in the second byte of the header.
std::byte dscp_mark(ConstBytes packet) { return std::byte(is_ipv4(packet) ? 0x0c : 0xc0); }

bool has_dscp_mark(ConstBytes packet) {
  return (packet[1] & dscp_mark(packet)) == dscp_mark(packet);
}

ByteVector with_dscp_mark(ConstBytes original, bool is_set) {
  ByteVector packet = to_vector(original);
  packet[1] = is_set ? packet[1] | dscp_mark(packet) : packet[1] & ~dscp_mark(packet);
  if (!is_ipv4(packet)) return packet;
  dataplane::store_checksum(packet, dataplane::kIpv4ChecksumOffset, 0);
  dataplane::ChecksumSum sum;
  sum.add(ConstBytes(packet).first(ip_header_bytes(packet)));
  dataplane::store_checksum(packet, dataplane::kIpv4ChecksumOffset, sum.complement());
  return packet;
}

std::vector<ByteVector> split_segments(const dataplane::TunPacket& packet) {
  std::vector<ByteVector> out(packet.segments());
  for (std::size_t i = 0; i < out.size(); ++i) {
    out[i].resize(packet.segment_bytes(i));
    packet.write_segment(i, out[i]);
  }
  return out;
}

}  // namespace

// The host can send a full window on every connection at once, which exceeds net.core.wmem_max.
TunBridge::TunBridge(const StackProcess& stack, const io::Tun& tun, DropCounters& drops,
                     Handlers handlers)
    : stack_(stack), tun_(tun), drops_(drops), handlers_(std::move(handlers)) {
  const int bytes = static_cast<int>(stack.limits().inbound * UINT16_MAX);
  (void)::setsockopt(stack.device().fd(), SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes);
}

void TunBridge::configure(std::vector<Address> addresses, std::set<std::uint16_t> ports) {
  const std::lock_guard lock(mutex_);
  addresses_ = std::move(addresses);
  ports_ = std::move(ports);
  has_ports_ = !ports_.empty();
}

// A running node that has been forgotten returns with its next connection.
void TunBridge::remember_embedded(const Address& node) {
  const std::lock_guard lock(mutex_);
  const auto next = std::next(embedded_.insert(node).first);
  if (embedded_.size() > kOfferedMax)
    embedded_.erase(next == embedded_.end() ? embedded_.begin() : next);
  has_embedded_ = true;
}

bool TunBridge::is_own(const Address& address) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::count(addresses_, address) > 0;
}

void TunBridge::write_to_stack(std::span<const ConstBytes> parts) {
  if (stack_.device().write(parts).status != io::TunStatus::kOk) drops_.count(Drop::kQueueFull);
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
  if (is_initial_syn(segment->flags)) {
    // The rules have allowed an accepted flow only in the other direction.
    if (role != StackProcess::Role::kClient) return false;
    if (offer_to_host(packet->bytes())) return true;
  }
  if (is_own(ip.source)) {
    handlers_.send_to_peer(split_segments(*packet));
  } else {
    tun_.write({&read, 1});
  }
  return true;
}

// --- From the tunnel

bool TunBridge::divert_received(std::span<const ConstBytes> parts) {
  return take_received(parts) || write_without_mark(parts);
}

// A peer could send a SYN that the firewall drops, and a marked FIN that it lets pass. The reset
// for the FIN would then look like one for the SYN, so only offered SYNs may reach the host marked.
bool TunBridge::write_without_mark(std::span<const ConstBytes> parts) {
  if (!has_ports_ || !has_dscp_mark(parts[1]) || !is_own(destination_of(parts[1]))) return false;
  const ByteVector first = with_dscp_mark(parts[1], false);
  std::vector<ConstBytes> changed(parts.begin(), parts.end());
  changed[1] = first;
  tun_.write(changed);
  return true;
}

// This runs for all received traffic, so it looks at few bytes before it gives up.
bool TunBridge::take_received(std::span<const ConstBytes> parts) {
  using namespace dataplane;
  const ConstBytes first = parts[1];
  const bool is_v4 = is_ipv4(first);
  const auto protocol = std::to_integer<std::uint8_t>(first[is_v4 ? 9 : 6]);
  if (protocol == (is_v4 ? kProtocolIcmp : kProtocolIcmp6)) return handle_icmp(first);
  if (protocol != kProtocolTcp || (!has_ports_ && !has_embedded_ && !stack_.has_flows()))
    return false;

  if (is_v4 && (u16be_at(first, kIpv4FragmentOffset) & kIpv4FragmentMask) != 0) return false;
  const ConstBytes tcp = first.subspan(ip_header_bytes(first));
  if (tcp.size() < kTcpHeaderBytes) return false;
  if (is_initial_syn(std::to_integer<std::uint8_t>(tcp[kTcpFlagsOffset])))
    return offer_to_host(first);
  const std::size_t size = is_v4 ? 4 : 16;
  const ConstBytes addresses = first.subspan(is_v4 ? kIpv4AddressesOffset : kIpv6AddressesOffset);
  const Endpoint source{Address::from_wire(addresses.first(size)), u16be_at(tcp, 0)};
  if (has_embedded_ && (tcp[kTcpFlagsOffset] & std::byte{kTcpSyn}) != std::byte{0}) {
    const std::lock_guard lock(mutex_);
    embedded_.erase(source.address);  // it now belongs to a node with an IP stack
  }
  if (!stack_.role_in({destination_of(first), {u16be_at(tcp, 2), source}})) return false;
  write_to_stack(parts);
  return true;
}

// The host's firewall and its own servers come before a published port, so the kernel gets the SYN
// first. Returns false, without writing it, if the port is not published.
bool TunBridge::offer_to_host(ConstBytes syn) {
  if (!has_ports_ || syn.size() > kOfferedSynBytesMax) return false;
  const auto ip = dataplane::IpPacket::parse(syn);
  const PacketKind kind = ip ? kind_of(syn, *ip) : PacketKind();
  const auto* const segment = std::get_if<TcpSegment>(&kind);
  if (!segment || !is_plain_syn(segment->flags) || !is_own(ip->destination)) return false;
  {
    const std::lock_guard lock(mutex_);
    if (!ports_.contains(segment->flow.local_port)) return false;
    // The SYNs that a firewall drops are never answered. A flood of them displaces its own.
    if (offered_.size() == kOfferedMax) {
      const auto own = offered_.lower_bound({ip->source, {}});
      offered_.erase(own == offered_.end() ? offered_.begin() : own);
    }
    offered_[at_sender(*ip, segment->flow)] = to_vector(syn);
  }
  const std::array<std::byte, dataplane::kVnetHeaderBytes> no_offloads{};
  const ByteVector marked = with_dscp_mark(syn, true);
  tun_.write(std::array{ConstBytes(no_offloads), ConstBytes(marked)});
  return true;
}

// The sender chooses the quoted packet, and can thereby only start connections to its own address.
bool TunBridge::handle_icmp(ConstBytes packet) {
  const auto ip = dataplane::IpPacket::parse(packet);
  if (!ip) return false;
  const ConstBytes syn = dataplane::quote_of_use_stream(packet, *ip);
  const auto quoted = dataplane::IpPacket::parse(syn);
  if (!quoted || quoted->destination != ip->source || quoted->source != ip->destination)
    return false;
  const PacketKind kind = kind_of(syn, *quoted);
  const auto* const segment = std::get_if<TcpSegment>(&kind);
  if (!segment || !is_initial_syn(segment->flags) || !is_own(quoted->source)) return false;
  handlers_.on_use_stream(to_vector(syn.first(quoted->size)));
  return true;
}

// --- From the host

// A late packet of an ended connection goes to the peer, which responds with a reset.
bool TunBridge::divert(ConstBytes read) {
  if (!has_ports_ && !has_embedded_ && !stack_.has_flows()) return false;
  const auto packet = dataplane::TunPacket::parse(read);
  if (!packet) return false;
  const PacketKind kind = kind_of(packet->bytes(), packet->ip());
  BoundFlow flow{packet->ip().destination, {}};
  if (const auto* error = std::get_if<Unreachable>(&kind)) {  // a firewall rejects a connection
    flow.flow = error->flow;
  } else if (const auto* segment = std::get_if<TcpSegment>(&kind)) {
    // It starts a new connection even if it reuses the ports of a flow.
    if (is_initial_syn(segment->flags)) return take_unanswered(*packet, *segment);
    flow.flow = segment->flow;
    if (segment->has(dataplane::kTcpSyn | dataplane::kTcpRst)) {
      ByteVector syn = take_offered(flow);
      const bool is_refusal = !syn.empty() && segment->has(dataplane::kTcpRst);
      if (is_refusal && handle_host_reset(*packet, flow, std::move(syn))) return true;
    }
  } else {
    return false;
  }
  if (!stack_.role_in(flow)) return false;
  write_to_stack({&read, 1});
  return true;
}

// A running embedded node responds to every SYN, so a repeated one suggests that it was killed. TCP
// would keep trying for minutes, but a stream finds out within seconds.
bool TunBridge::take_unanswered(const dataplane::TunPacket& syn, const TcpSegment& segment) {
  if (!has_embedded_ || !is_own(syn.ip().source)) return false;
  {
    const std::lock_guard lock(mutex_);
    if (!embedded_.contains(syn.ip().destination)) return false;
    if (sent_syns_.size() == kOfferedMax) sent_syns_.clear();
    const BoundFlow flow{syn.ip().destination, segment.flow};
    const auto [sent, is_first] = sent_syns_.try_emplace(flow, segment.sequence);
    if (is_first || std::exchange(sent->second, segment.sequence) != segment.sequence) return false;
  }
  handlers_.on_use_stream(split_segments(syn).front());
  return true;
}

ByteVector TunBridge::take_offered(const BoundFlow& reply) {
  const std::lock_guard lock(mutex_);
  auto entry = offered_.extract(reply);
  return entry.empty() ? ByteVector() : std::move(entry.mapped());
}

// Returns false if the reset is to be delivered to the sender of the SYN.
bool TunBridge::handle_host_reset(const dataplane::TunPacket& reset, const BoundFlow& flow,
                                  ByteVector syn) {
  const bool is_port_closed = has_dscp_mark(reset.bytes());
  if (stack_.role_in(flow) != StackProcess::Role::kClient) {
    if (is_port_closed) handlers_.on_no_listener(std::move(syn), split_segments(reset).front());
    return is_port_closed;
  }
  // After a refusal the Dialer tries the published port, so the firewall's must look different.
  if (is_port_closed) return false;
  dataplane::IcmpErrorGenerator icmp;
  const ConstBytes error = icmp.prohibited(io::now(), syn, *dataplane::IpPacket::parse(syn));
  write_to_stack({&error, 1});
  return true;
}

}  // namespace ginnel::tcp_switch
