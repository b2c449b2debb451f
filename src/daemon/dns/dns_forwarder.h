// DNS server for this node's WireGuard clients and for the users of an exit node. Listens on
// kOverlayDnsPort, serves the network's names and forwards the rest to the host's resolver.
//
// Event loop thread only. The loop must outlive this object.
#pragma once
#include <list>

#include "daemon/dns/name_table.h"
#include "io/event_loop.h"
#include "io/tcp.h"
#include "io/udp_socket.h"

namespace ginnel::daemon {

class DnsForwarder {
 public:
  using ClientFilter = std::function<bool(const Address&)>;

  // Errors: kPortBusy, kPermission, kConfigValue (not a local address), kInternal.
  static Result<std::unique_ptr<DnsForwarder>, Error> open(io::EventLoop& loop,
                                                           const Address& address,
                                                           std::string_view network,
                                                           ClientFilter is_client);
  ~DnsForwarder();
  DnsForwarder(const DnsForwarder&) = delete;

  NameTable& names() { return names_; }
  const Address& address() const { return socket_->local().address; }

 private:
  // A forwarded UDP query or a client's TCP connection.
  struct Exchange {
    Endpoint client;
    Instant deadline;
    std::optional<io::TcpStream> stream{};  // unset for UDP
    ByteVector request{};                   // for TCP: length-prefixed, possibly partial
    io::Fd resolver{};
  };

  DnsForwarder(io::EventLoop& loop, std::string_view network, ClientFilter is_client);
  std::optional<ByteVector> local_response(ConstBytes request) const;
  void send(const Endpoint& to, ConstBytes response);
  void handle_datagram(const io::Received& received);
  void accept();
  void read_request(Exchange& exchange);
  void forward_upstream(Exchange& exchange);
  void send_upstream(Exchange& exchange);
  void relay_response(Exchange& exchange);
  Exchange* start_exchange(const Endpoint& client);
  void fail(Exchange& exchange);
  void close_exchange(Exchange& exchange);
  void expire_exchanges();

  io::EventLoop& loop_;
  NameTable names_;
  ClientFilter is_client_;
  io::Alarm alarm_;
  std::unique_ptr<io::UdpSocket> socket_;
  std::unique_ptr<io::TcpListener> listener_;
  std::list<Exchange> exchanges_;  // oldest first
  std::size_t resolver_ = 0;       // index into resolv.conf
  Instant last_response_at_;       // also reset when switching resolvers
  io::ReceiveBatch in_{16, 2048};
  io::SendBatch out_{1};
};

}  // namespace ginnel::daemon
