#include "daemon/gateway/tcp_stack.h"

#include <cerrno>

#include <lwip/init.h>
#include <lwip/ip.h>
#include <lwip/priv/tcp_priv.h>

#include "base/assert.h"
#include "daemon/gateway/segment_guard.h"
#include "daemon/gateway/stack_connection.h"
#include "dataplane/checksum.h"

namespace ginnel::gateway {
namespace {

static_assert(TcpStack::kTickInterval == std::chrono::milliseconds(TCP_TMR_INTERVAL));

// RFC 6335 section 6.
constexpr std::uint32_t kFirstEphemeralPort = 49152;
constexpr std::uint32_t kEphemeralPorts = 16384;
// Bounds the memory behind each out-of-order segment.
constexpr std::size_t kInputPacketBytesMax = 1500;

ip_addr_t to_lwip(const Address& address) {
  ip_addr_t out{};
  out.type = address.is_v4() ? IPADDR_TYPE_V4 : IPADDR_TYPE_V6;
  std::memcpy(&out.u_addr, address.wire().data(), address.wire().size());
  return out;
}

Address remote_address(const tcp_pcb& pcb) {
  const ConstBytes bytes = std::as_bytes(std::span(&pcb.remote_ip.u_addr, 1));
  return Address::from_wire(bytes.first(pcb.remote_ip.type == IPADDR_TYPE_V4 ? 4 : 16));
}

tcp_pcb* find_pcb(tcp_pcb* list, const Flow& flow) {
  for (tcp_pcb* pcb = list; pcb; pcb = pcb->next) {
    if (pcb->local_port == flow.local_port && pcb->remote_port == flow.remote.port &&
        remote_address(*pcb) == flow.remote.address)
      return pcb;
  }
  return nullptr;
}

// Returns what follows the first `count` entries of an lwIP list.
template <class Entry>
Entry* skip_entries(Entry* list, std::size_t count) {
  for (; list && count > 0; --count) list = list->next;
  return list;
}

// Call before creating a connection. The list starts with the newest entry.
void limit_time_wait() {
  while (tcp_pcb* old = skip_entries(tcp_tw_pcbs, TcpStack::kTimeWaitMax)) tcp_abort(old);
}

void guard_persist_timer(tcp_pcb& pcb) {
  // If a window probe delivers the last byte, lwIP leaves the timer running, then aborts.
  if (!pcb.unsent) pcb.persist_backoff = 0;
  // The timer truncates the scaled window to 16 bits, and aborts if that leaves zero.
  if (pcb.persist_backoff > 0) pcb.snd_wnd = std::min<tcpwnd_size_t>(pcb.snd_wnd, UINT16_MAX);
}

// A connection in CLOSING has no owner, and lwIP stops retransmitting if a peer acknowledges part
// of a segment and shrinks its window. This applies the timeout that lwIP has for LAST-ACK.
void expire_closing() {
  for (tcp_pcb* next = tcp_active_pcbs; next;) {
    tcp_pcb* const pcb = std::exchange(next, next->next);
    if (pcb->state == CLOSING && tcp_ticks - pcb->tmr > 2 * TCP_MSL / TCP_SLOW_INTERVAL)
      tcp_abort(pcb);
  }
}

// lwIP ignores ICMP errors. Like Linux, let them end a connection attempt (RFC 5461 section 4).
void handle_unreachable(const Unreachable& error) {
  const tcp_pcb* const pcb = find_pcb(tcp_active_pcbs, error.flow);
  if (!pcb || pcb->state != SYN_SENT || pcb->lastack != error.sequence) return;
  static_cast<StackConnection*>(pcb->callback_arg)
      ->abandon(error.is_prohibited ? EACCES : EHOSTUNREACH);
}

// Passes lwIP a packet of `size` bytes, which `write` fills in.
template <class Write>
void input_packet(netif& interface, std::size_t size, const Write& write) {
  pbuf* const buffer = pbuf_alloc(PBUF_LINK, static_cast<u16_t>(size), PBUF_RAM);
  if (!buffer) return;
  write(Bytes(static_cast<std::byte*>(buffer->payload), size));
  if (ip_input(buffer, &interface) != ERR_OK) pbuf_free(buffer);
}

template <class T>
std::optional<T> pop_first(std::deque<T>& queue) {
  if (queue.empty()) return std::nullopt;
  std::optional<T> out = std::move(queue.front());
  queue.pop_front();
  return out;
}

}  // namespace

// lwIP's ports and initial sequence numbers would be the same after every restart. It derives the
// latter from its tick count.
TcpStack::TcpStack(Rng rng) : interface_(std::make_unique<netif>()), port_counter_(rng.u32()) {
  [[maybe_unused]] static const bool kInitialized = (lwip_init(), true);
  GINNEL_ASSERT(netif_default == nullptr);
  tcp_ticks = rng.u32();
  const auto initialize = [](netif* interface) -> err_t {
    const auto send = [](netif* from, pbuf* packet, const auto* /*next_hop*/) -> err_t {
      static_cast<TcpStack*>(from->state)->output(*packet);
      return ERR_OK;
    };
    interface->output = send;
    interface->output_ip6 = send;
    interface->mtu = kMtuBytes;
    return ERR_OK;
  };
  netif_add_noaddr(interface_.get(), this, initialize, ip_input);
  netif_set_default(interface_.get());
  netif_set_link_up(interface_.get());
  netif_set_up(interface_.get());
}

TcpStack::~TcpStack() {
  accepted_.clear();
  set_listening_ports({});
  while (tcp_active_pcbs) tcp_abort(tcp_active_pcbs);
  while (tcp_tw_pcbs) tcp_abort(tcp_tw_pcbs);
  netif_remove(interface_.get());
}

void TcpStack::set_addresses(const std::vector<Address>& addresses) {
  addresses_ = addresses;
  for (const Address& address : addresses) {
    const ip_addr_t own = to_lwip(address);
    if (address.is_v4()) {
      const ip4_addr_t host_mask{UINT32_MAX};
      netif_set_addr(interface_.get(), &own.u_addr.ip4, &host_mask, nullptr);
    } else {
      netif_ip6_addr_set(interface_.get(), 0, &own.u_addr.ip6);
      netif_ip6_addr_set_state(interface_.get(), 0, IP6_ADDR_PREFERRED);
    }
  }
}

void TcpStack::set_listening_ports(const std::set<std::uint16_t>& ports) {
  std::erase_if(listeners_, [&](const auto& entry) {
    return !ports.contains(entry.first) && tcp_close(entry.second) == ERR_OK;
  });
  for (const std::uint16_t port : ports) {
    if (!listeners_.contains(port)) listeners_[port] = listen(port);
  }
}

// Every control block has SOF_REUSEADDR, so this can only fail if memory is exhausted.
tcp_pcb* TcpStack::listen(std::uint16_t port) {
  tcp_pcb* pcb = tcp_new_ip_type(IPADDR_TYPE_ANY);
  GINNEL_ASSERT(pcb != nullptr);
  pcb->so_options |= SOF_REUSEADDR;
  GINNEL_ASSERT(tcp_bind(pcb, IP_ANY_TYPE, port) == ERR_OK);
  pcb = tcp_listen(pcb);
  GINNEL_ASSERT(pcb != nullptr);
  tcp_arg(pcb, this);
  tcp_accept(pcb, [](void* self, tcp_pcb* client, err_t error) -> err_t {
    if (error != ERR_OK) return error;
    const Flow flow{client->local_port, {remote_address(*client), client->remote_port}};
    static_cast<TcpStack*>(self)->accepted_.push_back(
        {flow, std::make_unique<StackConnection>(client)});
    return ERR_OK;
  });
  return pcb;
}

DialResult TcpStack::dial(const Endpoint& to) {
  if (!is_routable(to.address) || std::ranges::count(addresses_, to.address) > 0)
    return Fail(ENETUNREACH);
  limit_time_wait();
  const ip_addr_t remote = to_lwip(to.address);
  tcp_pcb* const pcb = tcp_new_ip_type(remote.type);
  if (!pcb) return Fail(ENOMEM);
  std::unique_ptr<Connection> out = std::make_unique<StackConnection>(pcb);
  if (!bind_ephemeral_port(pcb)) return Fail(EADDRNOTAVAIL);
  pcb->so_options |= SOF_REUSEADDR;
  const auto on_connected = [](void* connection, tcp_pcb*, err_t) -> err_t {
    static_cast<StackConnection*>(connection)->handle_connected();
    return ERR_OK;
  };
  if (tcp_connect(pcb, &remote, to.port, on_connected) != ERR_OK) return Fail(ENETUNREACH);
  return out;
}

bool TcpStack::bind_ephemeral_port(tcp_pcb* pcb) {
  const ip_addr_t any = pcb->local_ip;
  for (std::uint32_t i = 0; i < kEphemeralPorts; ++i) {
    const auto port = static_cast<u16_t>(kFirstEphemeralPort + port_counter_++ % kEphemeralPorts);
    if (!listeners_.contains(port) && tcp_bind(pcb, &any, port) == ERR_OK) return true;
  }
  return false;
}

void TcpStack::handle_packet(const dataplane::TunPacket& packet) {
  if (packet.segment_bytes(0) > kInputPacketBytesMax) return;
  if (packet.segments() > 1 && try_input_whole(packet)) return;
  std::array<std::byte, kInputPacketBytesMax> buffer;
  for (std::size_t i = 0; i < packet.segments(); ++i)
    handle_single(ConstBytes(buffer).first(packet.write_segment(i, buffer)));
}

// Coalesced segments are cheaper to process as one. After a loss, however, the sender needs a
// duplicate ACK for each of them (RFC 5681 section 3.2).
bool TcpStack::try_input_whole(const dataplane::TunPacket& packet) {
  const PacketKind kind = classify(packet.bytes(), packet.ip(), addresses_);
  const auto* const segment = std::get_if<TcpSegment>(&kind);
  if (!segment || packet.bytes().size() > UINT16_MAX) return false;
  tcp_pcb* const pcb = find_pcb(tcp_active_pcbs, segment->flow);
  if (!pcb || pcb->ooseq || pcb->rcv_nxt != segment->sequence) return false;
  if (guard_segment(*pcb, *segment)) input_whole(packet);
  return true;
}

void TcpStack::handle_single(ConstBytes packet) {
  const auto ip = dataplane::IpPacket::parse(packet);
  if (!ip) return;
  const PacketKind kind = classify(packet, *ip, addresses_);
  if (const auto* segment = std::get_if<TcpSegment>(&kind)) handle_segment(packet, *segment);
  if (const auto* error = std::get_if<Unreachable>(&kind)) handle_unreachable(*error);
  if (std::holds_alternative<Stateless>(kind)) input(packet);
}

void TcpStack::handle_segment(ConstBytes packet, const TcpSegment& segment) {
  tcp_pcb* pcb = find_pcb(tcp_active_pcbs, segment.flow);
  if (!pcb && segment.has(TCP_SYN) && !admit(segment.flow)) return;
  if (pcb && !guard_segment(*pcb, segment)) return;
  input(packet);
  pcb = find_pcb(tcp_active_pcbs, segment.flow);
  if (pcb && skip_entries(pcb->ooseq, kOutOfOrderMax)) tcp_free_ooseq(pcb);
}

bool TcpStack::admit(const Flow& flow) {
  // lwIP would ignore a client that reuses its port (RFC 1122 section 4.2.2.13). The tunnel rejects
  // replayed packets, so this is not an old duplicate.
  if (tcp_pcb* const previous = find_pcb(tcp_tw_pcbs, flow)) tcp_abort(previous);
  if (!listeners_.contains(flow.local_port)) return true;  // lwIP responds with a reset
  limit_time_wait();
  std::size_t total = 0, from_address = 0;
  for (const tcp_pcb* pcb = tcp_active_pcbs; pcb; pcb = pcb->next) {
    if (!pcb->listener) continue;
    ++total;
    if (remote_address(*pcb) == flow.remote.address) ++from_address;
  }
  return total < kInboundMax && from_address < kInboundPerAddressMax;
}

void TcpStack::input(ConstBytes packet) {
  input_packet(*interface_, packet.size(), [&](Bytes out) { dataplane::copy_bytes(packet, out); });
}

// The coalescer has verified the segments, and left the pseudo-header's sum in the checksum field.
void TcpStack::input_whole(const dataplane::TunPacket& packet) {
  input_packet(*interface_, packet.bytes().size(), [&](Bytes out) {
    dataplane::copy_bytes(packet.bytes(), out);
    const Bytes segment = out.subspan(packet.ip().header_bytes);
    dataplane::ChecksumSum sum;
    sum.add(segment);
    dataplane::store_checksum(segment, dataplane::kTcpChecksumOffset, sum.complement());
  });
}

void TcpStack::output(const pbuf& packet) {
  if (packets_.size() == kQueuedPacketsMax) return;
  pbuf_copy_partial(&packet, packets_.emplace_back(packet.tot_len).data(), packet.tot_len, 0);
}

// lwIP's other timers serve protocols that the packet filter excludes.
void TcpStack::tick() {
  for (tcp_pcb* pcb = tcp_active_pcbs; pcb; pcb = pcb->next) guard_persist_timer(*pcb);
  expire_closing();
  tcp_tmr();
}

bool TcpStack::needs_ticks() const { return tcp_active_pcbs || tcp_tw_pcbs; }
void TcpStack::flush_acks() { tcp_fasttmr(); }

std::optional<TcpStack::Accepted> TcpStack::poll_accepted() { return pop_first(accepted_); }
std::optional<ByteVector> TcpStack::poll_packet() { return pop_first(packets_); }

}  // namespace ginnel::gateway
