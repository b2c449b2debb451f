// A sans-I/O wrapper for the lwIP TCP/IP stack.
//
//   stack.handle_packet(packet);  // wakes connections; then read from and write to them
//   stack.flush_acks();
//   while (auto out = stack.poll_packet()) send(*out);
//
// Debian builds lwIP with malloc instead of fixed pools, so this class enforces the memory limits.
// lwIP's state is global: only one TcpStack may exist at a time. Not thread-safe.
#pragma once
#include <deque>
#include <map>
#include <set>

#include "base/rng.h"
#include "daemon/gateway/connection.h"
#include "daemon/gateway/packet_filter.h"
#include "dataplane/tun_packet.h"

struct netif;
struct pbuf;
struct tcp_pcb;

namespace ginnel::gateway {

class TcpStack {
 public:
  /// lwIP has no path MTU discovery, and the tunnel carries packets of this size on any path.
  static constexpr std::uint16_t kMtuBytes = 1280;
  static constexpr Nanoseconds kTickInterval = 250ms;
  /// Inbound connections, including half-open and closing ones. Further SYNs are dropped.
  static constexpr std::size_t kInboundMax = 512;
  static constexpr std::size_t kInboundPerAddressMax = 128;
  /// Beyond this, the oldest connections leave TIME-WAIT early.
  static constexpr std::size_t kTimeWaitMax = 512;
  /// Segments per connection. Beyond this, they are discarded and must be retransmitted.
  static constexpr std::size_t kOutOfOrderMax = 128;
  /// Further outgoing packets are dropped.
  static constexpr std::size_t kQueuedPacketsMax = 8192;

  struct Accepted {
    Flow flow;
    std::unique_ptr<Connection> connection;
  };

  explicit TcpStack(Rng rng);
  TcpStack(const TcpStack&) = delete;
  ~TcpStack();

  /// Takes one address per family. Connections of a previous address fail.
  void set_addresses(const std::vector<Address>& addresses);
  /// Other ports refuse new connections. Established connections are not affected.
  void set_listening_ports(const std::set<std::uint16_t>& ports);
  /// Errors: ENETUNREACH (`to` is local or not unicast), EADDRNOTAVAIL, ENOMEM.
  DialResult dial(const Endpoint& to);

  void handle_packet(const dataplane::TunPacket& packet);
  /// Call every kTickInterval while needs_ticks().
  void tick();
  bool needs_ticks() const;
  /// Sends delayed ACKs. Call after each batch of packets.
  void flush_acks();

  std::optional<Accepted> poll_accepted();
  std::optional<ByteVector> poll_packet();
  bool has_packets() const { return !packets_.empty(); }

 private:
  tcp_pcb* listen(std::uint16_t port);
  bool bind_ephemeral_port(tcp_pcb* pcb);
  bool try_input_whole(const dataplane::TunPacket& packet);
  void handle_single(ConstBytes packet);
  void handle_segment(ConstBytes packet, const TcpSegment& segment);
  bool admit(const Flow& flow);
  void input(ConstBytes packet);
  void input_whole(const dataplane::TunPacket& packet);
  void output(const pbuf& packet);

  std::unique_ptr<netif> interface_;
  std::vector<Address> addresses_;
  std::map<std::uint16_t, tcp_pcb*> listeners_;
  std::uint32_t port_counter_;
  std::deque<Accepted> accepted_;
  std::deque<ByteVector> packets_;
};

}  // namespace ginnel::gateway
