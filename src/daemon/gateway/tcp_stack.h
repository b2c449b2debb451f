// A sans-I/O wrapper for the lwIP TCP/IP stack.
//
//   stack.handle_packet(packet);  // wakes connections; then read from and write to them
//   stack.flush_acks();
//   while (auto out = stack.poll_packet()) send(*out);
//
// Debian builds lwIP with malloc instead of fixed pools, so this class enforces the memory limits.
// If lwIP fails an assertion, the stack restarts and its connections fail with ECONNABORTED.
// lwIP's state is global: only one TcpStack may exist at a time. Not thread-safe.
#pragma once
#include <deque>
#include <map>
#include <set>

#include "base/rng.h"
#include "daemon/gateway/connection.h"
#include "daemon/gateway/drops.h"
#include "daemon/gateway/packet_filter.h"
#include "dataplane/tun_packet.h"

struct netif;
struct pbuf;
struct tcp_pcb;

namespace ginnel::gateway {

class StackConnection;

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
  /// A connection is probed after half of this time without a segment, and then reset.
  static constexpr Nanoseconds kPeerTimeout = 60s;
  /// A peer whose packet restarts the stack is ignored for this long.
  static constexpr Nanoseconds kQuarantineTime = 10min;
  /// Further addresses are not quarantined.
  static constexpr std::size_t kQuarantinedMax = 1024;

  enum class Mode : std::uint8_t {
    kHost,         ///< Has this node's addresses.
    kTransparent,  ///< Acts for any address, and only supports dial_as().
  };
  /// Local and remote.
  using Endpoints = std::pair<Endpoint, Endpoint>;

  struct Accepted {
    Flow flow;
    std::unique_ptr<Connection> connection;
  };

  TcpStack(Rng rng, DropCounters& drops, Mode mode = Mode::kHost);
  TcpStack(const TcpStack&) = delete;
  ~TcpStack();

  /// Takes one address per family. Connections of a previous address fail.
  void set_addresses(const std::vector<Address>& addresses);
  /// Other ports refuse new connections. Established connections are not affected.
  void set_listening_ports(const std::set<std::uint16_t>& ports);
  /// Errors: ENETUNREACH (`to` is local or not unicast), EADDRNOTAVAIL, ENOMEM.
  DialResult dial(const Endpoint& to);
  /// Connects from the address of a peer. Errors: ENOBUFS (an inbound limit, or quarantine).
  DialResult dial_as(const Address& source, const Endpoint& to);
  /// Whether dial_as() can choose this source port.
  static bool is_transparent_port(std::uint16_t port);
  /// Excludes those in TIME-WAIT.
  std::set<Endpoints> open_connections();

  void handle_packet(const dataplane::TunPacket& packet);
  /// Call every kTickInterval while needs_ticks().
  void tick();
  bool needs_ticks() const;
  /// Sends delayed ACKs. Call after each batch of packets or of calls to connections.
  void flush_acks();

  std::optional<Accepted> poll_accepted();
  std::optional<ByteVector> poll_packet();
  bool has_packets() const { return !packets_.empty(); }

 private:
  void start();
  void restart_if_failed();
  bool run(const auto& function);
  void apply_addresses();
  void apply_ports();
  void assume_address(const Address& address);
  DialResult connect(const std::optional<Address>& source, const Endpoint& to);
  bool has_capacity(const Address& peer);
  void handle_segments(const dataplane::TunPacket& packet);
  bool passes_guard(tcp_pcb& pcb, const TcpSegment& segment);
  tcp_pcb* listen(std::uint16_t port);
  bool bind_ephemeral_port(tcp_pcb* pcb);
  bool try_input_whole(const dataplane::TunPacket& packet);
  void handle_single(ConstBytes packet);
  void handle_segment(ConstBytes packet, const TcpSegment& segment);
  bool admit(const Flow& flow);
  void input(ConstBytes packet);
  void input_whole(const dataplane::TunPacket& packet);
  void output(const pbuf& packet);

  DropCounters& drops_;
  const Mode mode_;
  std::unique_ptr<netif> interface_;
  std::vector<Address> addresses_;
  std::set<std::uint16_t> ports_;
  std::map<std::uint16_t, tcp_pcb*> listeners_;
  std::uint32_t port_counter_;
  std::map<Address, Nanoseconds> quarantined_;  // the time that remains
  std::set<StackConnection*> connections_;
  std::deque<Accepted> accepted_;
  std::deque<ByteVector> packets_;
};

}  // namespace ginnel::gateway
