// A DNS server on UDP and TCP. It answers from a NameTable, and forwards other queries to the
// resolvers of their split domain or else to the host's. It does not cache.
//
// Event loop thread only. The loop must outlive this object.
#pragma once
#include <list>

#include "daemon/dns/name_table.h"
#include "daemon/dns/upstream_query.h"
#include "io/udp_socket.h"

namespace ginnel::daemon {

// Decides whether a client's queries may go to this resolver of a split domain.
using ResolverFilter = std::function<bool(const Address& client, const Endpoint& resolver)>;

struct DnsServerOptions {
  Endpoint bind;  // port 0 selects an ephemeral port
  std::function<const NameTable&()> names;
  std::function<bool(const Address&)> is_client;  // other sources are ignored
  ResolverFilter may_forward;
  std::function<std::vector<Endpoint>()> host_resolvers;
  // If set, the clients that it rejects get answers only from `names`.
  std::function<bool(const Address&)> may_recurse{};
  // If set, called with the name of each query for which no resolver was usable or responded.
  std::function<void(const std::string&)> on_no_response{};
  // If set, called before `names` is asked for a name. If it returns false, the query waits for
  // DnsServer::resume().
  std::function<bool(const std::string&)> prepare{};
  // If set, and if it returns a list, the client's queries go there instead of `host_resolvers`.
  std::function<std::optional<std::vector<Endpoint>>(const Address& client)> exit_resolvers{};
  // If set, returns the relay for a client's queries to split and exit resolvers, or nothing.
  std::function<UpstreamQuery::Relay(const Address& client)> relay_for{};
  // If set, and if it returns the server from which a query was redirected, that one replaces
  // `host_resolvers`.
  std::function<std::optional<Endpoint>(const Endpoint& client, dns::Transport)> original_server{};
};

// The servers behind systemd-resolved. Those in /etc/resolv.conf would send a query back to us.
inline constexpr const char* kUplinkResolvConf = "/run/systemd/resolve/resolv.conf";

// Those of /etc/resolv.conf, or else the local host, as in resolv.conf(5).
std::vector<Endpoint> host_resolvers();
// Those of /etc/resolv.conf, and those behind systemd-resolved.
std::vector<Address> host_resolver_addresses();
// Reads the servers from a file in the format of resolv.conf(5).
std::vector<Endpoint> read_resolv_conf(const char* path);

class DnsServer {
 public:
  // Limits on TCP connections and unanswered UDP queries together. More are dropped.
  static constexpr std::size_t kExchangesMax = 256;
  static constexpr std::ptrdiff_t kExchangesPerClientMax = 64;

  struct Drops {
    std::uint64_t over_limit = 0;
    std::uint64_t not_a_client = 0;
    std::uint64_t malformed = 0;
    std::uint64_t refused = 0;
  };

  // Errors: kPortBusy, kPermission, kConfigValue (not a local address), kInternal.
  static Result<std::unique_ptr<DnsServer>, Error> open(io::EventLoop& loop,
                                                        DnsServerOptions options);
  ~DnsServer();
  DnsServer(const DnsServer&) = delete;

  // Retries the queries that are waiting; see DnsServerOptions::prepare.
  void resume();

  const Endpoint& local() const { return socket_->local(); }
  const Drops& drops() const { return drops_; }

 private:
  // A forwarded or waiting UDP query, or a TCP connection, which handles one query at a time.
  struct Exchange {
    Endpoint client;
    Instant deadline;
    std::optional<DnsSocket> connection{};
    std::unique_ptr<UpstreamQuery> upstream{};
    ByteVector waiting{};  // the request
  };
  struct Decision {
    dns::Response response{};  // applies if there are no resolvers
    std::vector<Endpoint> resolvers{};
    bool are_hosts = false;  // the host's own resolvers, which are never reached through a relay
  };

  DnsServer(io::EventLoop& loop, DnsServerOptions options);
  Result<void, Error> bind();
  Decision decide(const Endpoint& from, dns::Transport transport, const dns::Query& query);
  Decision refuse();
  void handle_datagram(const io::Received& received);
  void accept();
  bool admit(const Address& source);
  void handle_connection(Exchange& exchange);
  bool is_prepared(const dns::Query& query) const;
  void answer(Exchange& exchange, const dns::Query& query, ConstBytes request);
  void forward(Exchange& exchange, const dns::Query& query, ConstBytes request, Decision decision);
  void respond(Exchange& exchange, ConstBytes response);
  void send(const Endpoint& to, ConstBytes response);
  Exchange* start_exchange(const Endpoint& client);
  void close_exchange(Exchange& exchange);
  void expire_exchanges();

  io::EventLoop& loop_;
  DnsServerOptions options_;
  io::Alarm alarm_;
  std::unique_ptr<io::UdpSocket> socket_;
  std::unique_ptr<io::TcpListener> listener_;
  ResolverHealth health_;
  Drops drops_;
  std::list<Exchange> exchanges_;
  io::ReceiveBatch in_{16, dns::kQueryBytesMax};
  io::SendBatch out_{1};
};

}  // namespace ginnel::daemon
