// The TCP fallback transport. Listens, dials and expires connections; established ones are handed
// to TcpConnectionPool.
//
// A connection counts as unauthenticated until the core renews its lease, and the number of those
// is limited. Runs on the loop thread; the loop must outlive this object.
#pragma once
#include "base/rng.h"
#include "io/network_state.h"
#include "proto/tcp_fallback/tcp_command.h"
#include "runtime/tcp_transport/connection_pool.h"
#include "runtime/tcp_transport/dial_planner.h"

namespace ginnel::tcp_transport {

class TcpTransport {
 public:
  using ReportHandler = std::function<void(const tcp_fallback::TcpEvent&)>;
  // Returns the uplink for a destination, or nullopt if none may be used.
  using EgressLookup = std::function<std::optional<io::Egress>(const Address&)>;
  // At the limit, the source network with the most connections loses its oldest.
  static constexpr std::size_t kUnauthenticatedMax = 256;
  static constexpr Nanoseconds kHandshakeTimeout = 6s;
  // Accept rate limit, since a TLS handshake blocks the loop for about 0.3 ms.
  static constexpr int kAcceptsMax = 20;
  static constexpr Nanoseconds kAcceptPause = 20ms;

  // Errors: kInternal.
  static Result<std::unique_ptr<TcpTransport>, Error> make(io::EventLoop& loop, DialPlanner planner,
                                                           ReportHandler on_report);
  TcpTransport(const TcpTransport&) = delete;
  ~TcpTransport();

  // If `is_udp_port`, the port matches the UDP socket's and is also used for dialing, so that NATs
  // map it.
  struct Port {
    Endpoint address;
    bool accepts_http = false;
    bool is_udp_port = false;
  };
  Result<Endpoint, Error> listen(const Port& port);
  void execute(const tcp_fallback::TcpCommand& command);
  // Races `routes` and uses the first that succeeds.
  void dial(const Endpoint& to, const std::vector<DialRoute>& routes);
  // Closes connections whose local address no longer exists, or that are on the wrong uplink.
  void set_addresses(const std::vector<io::InterfaceAddress>& own);
  void set_egress_lookup(EgressLookup lookup) { egress_lookup_ = std::move(lookup); }

  DialPlanner& planner() { return planner_; }
  TcpConnectionPool& pool() { return *pool_; }

 private:
  struct Pending {
    TcpHandshake handshake;
    Endpoint to;
    Instant expires_at;
    io::Egress egress{};
  };
  struct Established {
    tcp_fallback::PoolId group_id;
    std::optional<DialRoute> route;  // unset for inbound connections
    Address local;
    Instant expires_at;
    io::Egress egress{};
    std::optional<std::uint32_t> owner{};
  };

  TcpTransport(io::EventLoop& loop, DialPlanner planner, ReportHandler on_report,
               std::unique_ptr<TcpConnectionPool> pool, Rng rng);
  void accept(io::TcpListener& listener, bool accepts_http);
  void set_accepting(bool accepts);
  void evict_unauthenticated();
  bool start_dial(const Endpoint& to, const DialRoute& route, const tcp_fallback::Preface& preface);
  bool add_pending(Pending pending);
  void advance(int fd);
  Pending take_pending(int fd);
  void handle_established(Pending done);
  void handle_failed(const Pending& done);
  void report_failure(const Endpoint& to, path::Reason reason);
  std::vector<int> dials_to(const Endpoint& to) const;
  void renew_lease(const Endpoint& to, std::uint32_t owner);
  void close(const Endpoint& to);
  void close_if(const std::function<bool(const Established&)>& predicate);
  void handle_pool_events();
  void sweep();

  io::EventLoop& loop_;
  DialPlanner planner_;
  ReportHandler on_report_;
  EgressLookup egress_lookup_;
  std::unique_ptr<TcpConnectionPool> pool_;
  Rng rng_;
  TlsContexts tls_;
  std::vector<std::unique_ptr<io::TcpListener>> listeners_;
  std::optional<Endpoint> source_port_;
  std::map<int, Pending> pending_;  // by descriptor
  std::map<Endpoint, Established> established_;
  int accepts_ = 0;  // since the last pause
  io::Alarm accept_alarm_, sweep_alarm_;
  bool is_sweeping_ = false;
};

}  // namespace ginnel::tcp_transport
