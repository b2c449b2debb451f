#include "daemon/tcp_switch/tcp_stack.h"

#include <cerrno>

#include <lwip/init.h>
#include <lwip/ip.h>
#include <lwip/priv/tcp_priv.h>

#include "base/assert.h"
#include "base/fair_share.h"
#include "daemon/tcp_switch/segment_guard.h"
#include "daemon/tcp_switch/stack_connection.h"
#include "dataplane/checksum.h"

namespace ginnel::tcp_switch {
namespace {

static_assert(TcpStack::kTickInterval == std::chrono::milliseconds(TCP_TMR_INTERVAL));

constexpr Nanoseconds kProbeInterval = 5s;
// Bounds the memory behind each out-of-order segment.
constexpr std::size_t kInputPacketBytesMax = 1500;

void initialize_lwip() {
  static bool is_initialized = false;
  if (std::exchange(is_initialized, true)) return;
  lwip_init();
  if (netif_list) netif_remove(netif_list);  // the loopback interface needs lwIP's own thread
}

ip_addr_t to_lwip(const Address& address) {
  ip_addr_t out{};
  out.type = address.is_v4() ? IPADDR_TYPE_V4 : IPADDR_TYPE_V6;
  std::memcpy(&out.u_addr, address.wire().data(), address.wire().size());
  return out;
}

Address from_lwip(const ip_addr_t& address) {
  const ConstBytes bytes = std::as_bytes(std::span(&address.u_addr, 1));
  return Address::from_wire(bytes.first(address.type == IPADDR_TYPE_V4 ? 4 : 16));
}

Address remote_address(const tcp_pcb& pcb) { return from_lwip(pcb.remote_ip); }

Flow flow_of(const tcp_pcb& pcb) {
  return {pcb.local_port, {remote_address(pcb), pcb.remote_port}};
}

tcp_pcb* find_pcb(tcp_pcb* list, const Address& local, const Flow& flow) {
  for (tcp_pcb* pcb = list; pcb; pcb = pcb->next) {
    if (pcb->local_port == flow.local_port && pcb->remote_port == flow.remote.port &&
        remote_address(*pcb) == flow.remote.address && from_lwip(pcb->local_ip) == local)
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

// Only a sequence number that the peer has acknowledged is certain to elicit a response.
void send_probe(tcp_pcb& pcb) {
  const u32_t next = std::exchange(pcb.snd_nxt, pcb.lastack);
  tcp_keepalive(&pcb);
  pcb.snd_nxt = next;
}

// An application's own keepalives end at the local socket, and lwIP's cover only two states. Call
// once for each value of tcp_ticks.
void detect_dead_peers() {
  for (tcp_pcb* next = tcp_active_pcbs; next;) {
    tcp_pcb* const pcb = std::exchange(next, next->next);
    const Nanoseconds silence =
        std::chrono::milliseconds(TCP_SLOW_INTERVAL) * (tcp_ticks - pcb->tmr);
    if (silence >= TcpStack::kPeerTimeout) {
      tcp_abort(pcb);
    } else if (pcb->state >= ESTABLISHED && silence >= TcpStack::kPeerTimeout / 2 &&
               silence % kProbeInterval == 0s) {
      send_probe(*pcb);
    }
  }
}

// lwIP ignores ICMP errors. Like Linux, let them end a connection attempt (RFC 5461 section 4).
void handle_unreachable(const Address& local, const Unreachable& error) {
  const tcp_pcb* const pcb = find_pcb(tcp_active_pcbs, local, error.flow);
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

TcpStack::TcpStack(Rng rng, DropCounters& drops, Mode mode)
    : drops_(drops), mode_(mode), interface_(std::make_unique<netif>()) {
  initialize_lwip();
  GINNEL_ASSERT(netif_default == nullptr);
  tcp_ticks = rng.u32();  // lwIP derives its initial sequence numbers from this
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
  while (tcp_active_pcbs) tcp_abort(tcp_active_pcbs);
  while (tcp_tw_pcbs) tcp_abort(tcp_tw_pcbs);
  set_listening_ports({});
  netif_remove(interface_.get());
}

// Unlike lwIP's setters, this keeps the connections of the previous address.
void TcpStack::assume_address(const Address& address) {
  addresses_ = {address};
  (address.is_v4() ? interface_->ip_addr : interface_->ip6_addr[0]) = to_lwip(address);
  interface_->netmask.u_addr.ip4.addr = UINT32_MAX;
  interface_->ip6_addr_state[0] = IP6_ADDR_PREFERRED;
}

// Gives the transparent stack an address during one call. An address can be local in one flow and
// remote in another, and lwIP would loop the other flow's packets back. Between calls, the stack
// therefore has the dummy addresses of RFC 7600 and RFC 6666.
class TcpStack::AssumedAddress {
 public:
  AssumedAddress(TcpStack& stack, const Address& address) : stack_(stack) {
    if (stack_.mode_ == Mode::kTransparent) stack_.assume_address(address);
  }
  AssumedAddress(const AssumedAddress&) = delete;
  ~AssumedAddress() {
    if (stack_.mode_ != Mode::kTransparent) return;
    stack_.assume_address(Address::v4(192, 0, 0, 8));
    stack_.assume_address(Address{{0x01, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}});
  }

 private:
  TcpStack& stack_;
};

void TcpStack::set_addresses(const std::vector<Address>& addresses) {
  node_addresses_ = addresses;
  if (mode_ == Mode::kTransparent) return;
  addresses_ = addresses;
  for (const Address& address : addresses_) {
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
    static_cast<TcpStack*>(self)->accepted_.push_back(
        {from_lwip(client->local_ip), flow_of(*client), std::make_unique<StackConnection>(client)});
    return ERR_OK;
  });
  return pcb;
}

DialResult TcpStack::dial(const Address& local, const Flow& flow) {
  if (mode_ == Mode::kTransparent && quarantined_.contains(local)) return Fail(ENOBUFS);
  const AssumedAddress assumed(*this, local);
  const Endpoint& to = flow.remote;
  if (!is_routable(to.address) || std::ranges::count(addresses_, to.address) > 0)
    return Fail(ENETUNREACH);
  if (tcp_pcb* const previous = find_pcb(tcp_tw_pcbs, local, flow)) tcp_abort(previous);
  limit_time_wait();
  const ip_addr_t source = to_lwip(local), remote = to_lwip(to.address);
  tcp_pcb* const pcb = tcp_new_ip_type(remote.type);
  if (!pcb) return Fail(ENOMEM);
  std::unique_ptr<Connection> out = std::make_unique<StackConnection>(pcb);
  const auto on_connected = [](void* connection, tcp_pcb*, err_t) -> err_t {
    static_cast<StackConnection*>(connection)->handle_connected();
    return ERR_OK;
  };
  pcb->so_options |= SOF_REUSEADDR;
  if (tcp_bind(pcb, &source, flow.local_port) != ERR_OK) return Fail(EADDRNOTAVAIL);
  if (tcp_connect(pcb, &remote, to.port, on_connected) != ERR_OK) return Fail(ENETUNREACH);
  return out;
}

void TcpStack::accept(ConstBytes syn) {
  const auto ip = dataplane::IpPacket::parse(syn);
  if (!ip || syn.size() > kInputPacketBytesMax) return;
  if (quarantined_.contains(peer_of(ip->destination, ip->source)))
    return drops_.count(Drop::kQuarantined);
  const AssumedAddress assumed(*this, ip->destination);
  const PacketKind kind = classify(syn, *ip, addresses_);
  const auto* const segment = std::get_if<TcpSegment>(&kind);
  if (!segment || segment->flow.local_port == 0) return;
  const std::uint16_t port = segment->flow.local_port;
  if (!listeners_.contains(port)) listeners_[port] = listen(port);
  handle_segment(syn, ip->destination, *segment);
}

// lwIP aborts a handshake whose listener is gone.
void TcpStack::close_idle_listeners() {
  std::set<std::uint16_t> needed;
  for (const tcp_pcb* pcb = tcp_active_pcbs; pcb; pcb = pcb->next) {
    if (pcb->state == SYN_RCVD && listeners_.contains(pcb->local_port))
      needed.insert(pcb->local_port);
  }
  set_listening_ports(needed);
}

// A reset needs the right sequence number. The other end responds to a wrong one with an ACK, to
// which lwIP responds with that reset (RFC 9293 section 3.5.1).
void TcpStack::reset_lost_flow(const Address& local, const Flow& flow) {
  // The previous stack may have reported anything, which must not crash this one too.
  const Address& remote = flow.remote.address;
  const AssumedAddress assumed(*this, local);
  if (std::ranges::count(addresses_, local) == 0 || local.is_v4() != remote.is_v4()) return;
  if (!is_routable(remote) || remote == local) return;
  tcp_pcb pcb{};
  pcb.local_ip = to_lwip(local);
  pcb.local_port = flow.local_port;
  pcb.remote_ip = to_lwip(remote);
  pcb.remote_port = flow.remote.port;
  pcb.ttl = TCP_TTL;
  tcp_keepalive(&pcb);
}

std::set<BoundFlow> TcpStack::open_flows() const {
  std::set<BoundFlow> out;
  for (const tcp_pcb* pcb = tcp_active_pcbs; pcb; pcb = pcb->next)
    out.insert({from_lwip(pcb->local_ip), flow_of(*pcb)});
  return out;
}

std::set<BoundFlow> TcpStack::flows_with_packets() const {
  std::set<BoundFlow> out;
  for (const ByteVector& packet : packets_) {
    const auto ip = dataplane::IpPacket::parse(packet);
    if (!ip || ip->protocol != dataplane::kProtocolTcp) continue;
    const ConstBytes tcp = ConstBytes(packet).subspan(ip->header_bytes);
    const Endpoint remote{ip->destination, dataplane::u16be_at(tcp, 2)};
    out.insert({ip->source, {dataplane::u16be_at(tcp, 0), remote}});
  }
  return out;
}

const Address& TcpStack::peer_of(const dataplane::TunPacket& packet) const {
  return peer_of(packet.ip().destination, packet.ip().source);
}

const Address& TcpStack::peer_of(const Address& destination, const Address& source) const {
  return mode_ == Mode::kHost ? source : peer_end(destination, source, node_addresses_);
}

void TcpStack::handle_packet(const dataplane::TunPacket& packet) {
  const Address& peer = peer_of(packet);
  if (quarantined_.contains(peer)) return drops_.count(Drop::kQuarantined);
  const AssumedAddress assumed(*this, packet.ip().destination);
  if (packet.segment_bytes(0) > kInputPacketBytesMax) return drops_.count(Drop::kUnsupported);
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
  tcp_pcb* const pcb = find_pcb(tcp_active_pcbs, packet.ip().destination, segment->flow);
  if (!pcb || pcb->ooseq || pcb->rcv_nxt != segment->sequence) return false;
  if (passes_guard(*pcb, *segment)) input_whole(packet);
  return true;
}

void TcpStack::handle_single(ConstBytes packet) {
  const auto ip = dataplane::IpPacket::parse(packet);
  if (!ip) return;
  const PacketKind kind = classify(packet, *ip, addresses_);
  if (const auto* segment = std::get_if<TcpSegment>(&kind))
    handle_segment(packet, ip->destination, *segment);
  if (const auto* error = std::get_if<Unreachable>(&kind))
    handle_unreachable(ip->destination, *error);
  if (std::holds_alternative<Stateless>(kind)) input(packet);
  if (std::holds_alternative<Unwanted>(kind)) drops_.count(Drop::kUnsupported);
}

bool TcpStack::passes_guard(tcp_pcb& pcb, const TcpSegment& segment) {
  if (guard_segment(pcb, segment)) return true;
  drops_.count(Drop::kBadSegment);
  return false;
}

void TcpStack::handle_segment(ConstBytes packet, const Address& local, const TcpSegment& segment) {
  tcp_pcb* pcb = find_pcb(tcp_active_pcbs, local, segment.flow);
  if (!pcb && segment.has(TCP_SYN) && !admit(local, segment.flow)) return;
  if (pcb && !passes_guard(*pcb, segment)) return;
  input(packet);
  pcb = find_pcb(tcp_active_pcbs, local, segment.flow);
  if (pcb && skip_entries(pcb->ooseq, kOutOfOrderMax)) {
    drops_.count(Drop::kQueueFull);
    tcp_free_ooseq(pcb);
  }
}

bool TcpStack::admit(const Address& local, const Flow& flow) {
  // lwIP would ignore a client that reuses its port (RFC 1122 section 4.2.2.13). The tunnel rejects
  // replayed packets, so this is not an old duplicate.
  if (tcp_pcb* const previous = find_pcb(tcp_tw_pcbs, local, flow)) tcp_abort(previous);
  if (!listeners_.contains(flow.local_port)) return true;  // lwIP responds with a reset
  limit_time_wait();
  return mode_ == Mode::kTransparent || has_capacity(flow.remote.address, flow.local_port);
}

// lwIP does not report when it frees a connection, and searches this list for each SYN anyway.
bool TcpStack::has_capacity(const Address& peer, std::uint16_t server_port) {
  std::size_t total = 0;
  ShareUsage usage;
  for (const tcp_pcb* pcb = tcp_active_pcbs; pcb; pcb = pcb->next) {
    if (!pcb->listener) continue;
    const bool has_peer = remote_address(*pcb) == peer, has_port = pcb->local_port == server_port;
    ++total;
    usage.of_peer += has_peer;
    usage.of_port += has_port;
    usage.of_peer_on_port += has_peer && has_port;
  }
  if (total + left_for_others(usage) < limit_) return true;
  drops_.count(Drop::kLimit);
  return false;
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
  if (packets_.size() == kQueuedPacketsMax) return drops_.count(Drop::kQueueFull);
  ByteVector& out = packets_.emplace_back();
  for (const pbuf* part = &packet; part; part = part->next) {
    const auto* const payload = static_cast<const std::byte*>(part->payload);
    out.insert(out.end(), payload, payload + part->len);
  }
}

// lwIP's other timers serve protocols that the packet filter excludes.
void TcpStack::tick() {
  for (auto& [address, remaining] : quarantined_) remaining -= kTickInterval;
  std::erase_if(quarantined_, [](const auto& entry) { return entry.second <= 0s; });
  for (tcp_pcb* pcb = tcp_active_pcbs; pcb; pcb = pcb->next) guard_persist_timer(*pcb);
  if (mode_ == Mode::kTransparent) close_idle_listeners();
  const u32_t before = tcp_ticks;
  tcp_tmr();
  if (tcp_ticks != before) detect_dead_peers();
}

bool TcpStack::needs_ticks() const {
  return tcp_active_pcbs || tcp_tw_pcbs || !quarantined_.empty();
}

void TcpStack::flush_acks() { tcp_fasttmr(); }

std::optional<TcpStack::Accepted> TcpStack::poll_accepted() { return pop_first(accepted_); }
std::optional<ByteVector> TcpStack::poll_packet() { return pop_first(packets_); }

}  // namespace ginnel::tcp_switch
