// A sans-I/O wrapper for the lwIP TCP/IP stack.
//
//   stack.handle_packet(packet);  // wakes connections; then read from and write to them
//   stack.flush_acks();
//   while (auto out = stack.poll_packet()) send(*out);
//
// Debian builds lwIP with malloc instead of fixed pools, so this class enforces the memory limits.
// lwIP's assertions abort the process, so the daemon uses this class through a StackProcess.
// lwIP's state is global: only one TcpStack may exist at a time. Not thread-safe.
#pragma once
#include <deque>
#include <map>
#include <set>

#include "base/rng.h"
#include "daemon/tcp_switch/connection.h"
#include "daemon/tcp_switch/connection_limit.h"
#include "daemon/tcp_switch/drops.h"
#include "daemon/tcp_switch/packet_filter.h"
#include "dataplane/tun_packet.h"

struct netif;
struct pbuf;
struct tcp_pcb;

namespace ginnel::tcp_switch {

class TcpStack {
 public:
  /// lwIP has no path MTU discovery, and the tunnel carries packets of this size on any path.
  static constexpr std::uint16_t kMtuBytes = 1280;
  static constexpr Nanoseconds kTickInterval = 250ms;
  /// Beyond this, the oldest connections leave TIME-WAIT early.
  static constexpr std::size_t kTimeWaitMax = 512;
  /// Segments per connection. Beyond this, they are discarded and must be retransmitted.
  static constexpr std::size_t kOutOfOrderMax = 128;
  /// Further outgoing packets are dropped.
  static constexpr std::size_t kQueuedPacketsMax = 8192;
  /// A connection is probed after half of this time without a segment, and then reset.
  static constexpr Nanoseconds kPeerTimeout = 60s;

  enum class Mode : std::uint8_t {
    kHost,         ///< Has this node's addresses.
    kTransparent,  ///< Acts for any address, in the flows that it is given.
  };

  struct Accepted {
    Address local;
    Flow flow;
    std::unique_ptr<Connection> connection;
  };

  TcpStack(Rng rng, DropCounters& drops, Mode mode = Mode::kHost);
  TcpStack(const TcpStack&) = delete;
  ~TcpStack();

  /// Limits the inbound connections of Mode::kHost, including half-open and closing ones. Further
  /// SYNs are dropped. In Mode::kTransparent, the caller creates every connection.
  void set_limit(std::size_t connections) { limit_ = connections; }
  /// Takes this node's address of each family. In Mode::kHost, connections of a previous one fail.
  void set_addresses(const std::vector<Address>& addresses);
  /// Other ports refuse new connections. Established connections are not affected.
  void set_listening_ports(const std::set<std::uint16_t>& ports);
  /// Drops the packets of `peer`, and does not dial on its behalf.
  void quarantine(const Address& peer, Nanoseconds time) { quarantined_[peer] = time; }
  /// Errors: ENETUNREACH (the destination is local or not unicast), EADDRNOTAVAIL, ENOMEM, and in
  /// transparent mode ENOBUFS (quarantine).
  DialResult dial(const Address& local, const Flow& flow);
  /// Handles a SYN as if its port were listening. Mode::kTransparent only.
  void accept(ConstBytes syn);
  /// Makes one attempt to reset the other end of a connection that a previous stack had.
  void reset_lost_flow(const Address& local, const Flow& flow);
  /// Excludes those in TIME-WAIT.
  std::set<BoundFlow> open_flows() const;
  /// The flows, open or not, whose segments wait for poll_packet().
  std::set<BoundFlow> flows_with_packets() const;

  /// The address of the peer that is responsible for an incoming packet.
  const Address& peer_of(const Address& destination, const Address& source) const;
  const Address& peer_of(const dataplane::TunPacket& packet) const;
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
  class AssumedAddress;

  void assume_address(const Address& address);
  void close_idle_listeners();
  bool has_capacity(const Address& peer, std::uint16_t server_port);
  bool passes_guard(tcp_pcb& pcb, const TcpSegment& segment);
  tcp_pcb* listen(std::uint16_t port);
  bool try_input_whole(const dataplane::TunPacket& packet);
  void handle_single(ConstBytes packet);
  void handle_segment(ConstBytes packet, const Address& local, const TcpSegment& segment);
  bool admit(const Address& local, const Flow& flow);
  void input(ConstBytes packet);
  void input_whole(const dataplane::TunPacket& packet);
  void output(const pbuf& packet);

  DropCounters& drops_;
  const Mode mode_;
  std::size_t limit_ = kConnectionLimitMin;
  std::unique_ptr<netif> interface_;
  std::vector<Address> node_addresses_;
  std::vector<Address> addresses_;  // the same, or in Mode::kTransparent the assumed one
  std::map<std::uint16_t, tcp_pcb*> listeners_;
  std::map<Address, Nanoseconds> quarantined_;  // the time that remains
  std::deque<Accepted> accepted_;
  std::deque<ByteVector> packets_;
};

}  // namespace ginnel::tcp_switch
