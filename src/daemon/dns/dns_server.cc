#include "daemon/dns/dns_server.h"

#include <algorithm>
#include <fstream>
#include <sstream>

#include "io/clock.h"

namespace ginnel::daemon {
namespace {

// Counted from the last complete query (RFC 7766 section 6.2.3).
constexpr Nanoseconds kIdleTimeout = 2 * UpstreamQuery::kTimeout;
// An ephemeral UDP port may be taken for TCP.
constexpr int kBindAttemptsMax = 16;

}  // namespace

std::vector<Endpoint> read_resolv_conf(const char* path) {
  constexpr std::size_t kServersMax = 3;  // as in the C library
  std::vector<Endpoint> out;
  std::ifstream file(path);
  for (std::string line; out.size() < kServersMax && std::getline(file, line);) {
    std::string key, value;
    std::istringstream(line) >> key >> value;
    const auto address = Address::parse(value);
    if (key == "nameserver" && address) out.push_back({*address, kDnsPort});
  }
  return out;
}

std::vector<Endpoint> host_resolvers() {
  std::vector<Endpoint> out = read_resolv_conf("/etc/resolv.conf");
  if (out.empty()) out.push_back({Address::v4(127, 0, 0, 1), kDnsPort});
  return out;
}

std::vector<Address> host_resolver_addresses() {
  std::vector<Address> out;
  for (const char* file : {"/etc/resolv.conf", kUplinkResolvConf}) {
    for (const Endpoint& server : read_resolv_conf(file)) out.push_back(server.address);
  }
  return out;
}

DnsServer::DnsServer(io::EventLoop& loop, DnsServerOptions options)
    : loop_(loop),
      options_(std::move(options)),
      alarm_(loop.add_alarm([this] { expire_exchanges(); })) {}

Result<std::unique_ptr<DnsServer>, Error> DnsServer::open(io::EventLoop& loop,
                                                          DnsServerOptions options) {
  const int attempts = options.bind.port == 0 ? kBindAttemptsMax : 1;
  std::unique_ptr<DnsServer> out(new DnsServer(loop, std::move(options)));
  DnsServer& server = *out;
  auto done = server.bind();
  for (int i = 1; !done && i < attempts; ++i) done = server.bind();
  if (!done) return Fail(done.error());
  done = loop.watch(server.socket_->fd(), {.read = true}, [&server](io::Ready) {
    for (const io::Received& received : server.socket_->receive(server.in_))
      server.handle_datagram(received);
  });
  if (!done) return Fail(done.error());
  done =
      loop.watch(server.listener_->fd(), {.read = true}, [&server](io::Ready) { server.accept(); });
  if (!done) return Fail(done.error());
  return out;
}

Result<void, Error> DnsServer::bind() {
  auto socket = io::UdpSocket::open(
      {.bind = options_.bind, .buffer_bytes = 256 << 10, .gro = false, .fragment = true});
  if (!socket) return Fail(socket.error());
  auto listener = io::TcpListener::open((*socket)->local());
  if (!listener) return Fail(listener.error());
  socket_ = *std::move(socket);
  listener_ = *std::move(listener);
  return {};
}

DnsServer::~DnsServer() {
  while (!exchanges_.empty()) close_exchange(exchanges_.front());
  if (socket_) loop_.unwatch(socket_->fd());
  if (listener_) loop_.unwatch(listener_->fd());
  loop_.remove(alarm_);
}

// A name in a split domain never goes to the host's resolvers, which would leak it.
DnsServer::Decision DnsServer::decide(const Endpoint& from, dns::Transport transport,
                                      const dns::Query& query) {
  const Address& client = from.address;
  if (query.error != dns::Rcode::kNoError) return {};
  const NameTable& names = options_.names();
  if (auto response = names.lookup(query.name)) return {*std::move(response)};
  if (options_.may_recurse && !options_.may_recurse(client)) return refuse();
  std::vector<Endpoint> resolvers = names.split_resolvers(query.name);
  if (resolvers.empty()) {
    auto exit = options_.exit_resolvers ? options_.exit_resolvers(client) : std::nullopt;
    if (exit) return {{dns::Rcode::kRefused}, *std::move(exit)};
    const auto original =
        options_.original_server ? options_.original_server(from, transport) : std::nullopt;
    return {{dns::Rcode::kRefused},
            original ? std::vector{*original} : options_.host_resolvers(),
            true};
  }
  std::erase_if(resolvers, [&](const Endpoint& to) { return !options_.may_forward(client, to); });
  if (!resolvers.empty()) return {{dns::Rcode::kRefused}, std::move(resolvers)};
  if (options_.on_no_response) options_.on_no_response(query.name);
  return refuse();
}

DnsServer::Decision DnsServer::refuse() {
  ++drops_.refused;
  return {{dns::Rcode::kRefused}, {}};
}

bool DnsServer::admit(const Address& source) {
  if (options_.is_client(source)) return true;
  ++drops_.not_a_client;
  return false;
}

void DnsServer::handle_datagram(const io::Received& received) {
  if (!admit(received.from.address)) return;
  const auto query = dns::parse_query(received.bytes);
  if (!query) {
    ++drops_.malformed;
    return;
  }
  if (!is_prepared(*query)) {
    if (Exchange* exchange = start_exchange(received.from))
      exchange->waiting = to_vector(received.bytes);
    return;
  }
  Decision decision = decide(received.from, dns::Transport::kUdp, *query);
  if (decision.resolvers.empty()) {
    send(received.from, dns::write_response(*query, decision.response, dns::Transport::kUdp));
  } else if (Exchange* exchange = start_exchange(received.from)) {
    forward(*exchange, *query, received.bytes, std::move(decision));
  }
}

void DnsServer::accept() {
  auto stream = listener_->accept();
  if (!stream && stream.error() == io::TcpListener::AcceptError::kExhausted) {
    loop_.set_interest(listener_->fd(), {});  // until expire_exchanges()
    return loop_.set_if_earlier(alarm_, io::now() + kIdleTimeout);
  }
  if (!stream || !admit(stream->peer().address)) return;
  Exchange* exchange = start_exchange(stream->peer());
  if (!exchange) return;
  exchange->connection.emplace(*std::move(stream), dns::Transport::kTcp);
  const auto on_ready = [this, exchange](io::Ready) { handle_connection(*exchange); };
  if (!loop_.watch(exchange->connection->fd(), {.read = true}, on_ready)) close_exchange(*exchange);
}

void DnsServer::handle_connection(Exchange& exchange) {
  // While a query is forwarded or waiting, only errors are reported.
  if (exchange.upstream || !exchange.waiting.empty()) return close_exchange(exchange);
  DnsSocket& connection = *exchange.connection;
  const auto request = connection.poll(dns::kQueryBytesMax);
  if (!request && request.error() == DnsSocket::Pending::kClosed) return close_exchange(exchange);
  if (!request) return loop_.set_interest(connection.fd(), connection.interest());
  const auto query = dns::parse_query(*request);
  if (!query) {
    ++drops_.malformed;
    return close_exchange(exchange);
  }
  exchange.deadline = io::now() + kIdleTimeout;
  loop_.set_interest(connection.fd(), {});
  if (is_prepared(*query)) return answer(exchange, *query, *request);
  exchange.waiting = to_vector(*request);
}

bool DnsServer::is_prepared(const dns::Query& query) const {
  return !options_.prepare || options_.prepare(query.name);
}

void DnsServer::resume() {
  for (auto next = exchanges_.begin(); next != exchanges_.end();) {
    Exchange& exchange = *next++;
    const auto query = dns::parse_query(exchange.waiting);
    if (query && is_prepared(*query)) answer(exchange, *query, std::exchange(exchange.waiting, {}));
  }
}

void DnsServer::answer(Exchange& exchange, const dns::Query& query, ConstBytes request) {
  const auto transport = exchange.connection ? dns::Transport::kTcp : dns::Transport::kUdp;
  Decision decision = decide(exchange.client, transport, query);
  if (!decision.resolvers.empty()) return forward(exchange, query, request, std::move(decision));
  respond(exchange, dns::write_response(query, decision.response, transport));
}

// Uses the client's transport, so that the client handles truncation.
void DnsServer::forward(Exchange& exchange, const dns::Query& query, ConstBytes request,
                        Decision decision) {
  const auto transport = exchange.connection ? dns::Transport::kTcp : dns::Transport::kUdp;
  const auto done = [this, &exchange, query, transport](ConstBytes response) {
    if (!response.empty()) return respond(exchange, response);
    if (options_.on_no_response) options_.on_no_response(query.name);
    respond(exchange, dns::write_response(query, {dns::Rcode::kServerFailure}, transport));
  };
  UpstreamQuery::Relay relay;
  if (options_.relay_for && !decision.are_hosts)
    relay = options_.relay_for(exchange.client.address);
  exchange.upstream = std::make_unique<UpstreamQuery>(loop_, health_, std::move(decision.resolvers),
                                                      transport, request, done, std::move(relay));
}

void DnsServer::respond(Exchange& exchange, ConstBytes response) {
  if (!exchange.connection) {
    send(exchange.client, response);
    return close_exchange(exchange);
  }
  exchange.connection->queue(response);
  exchange.upstream.reset();
  loop_.set_interest(exchange.connection->fd(), exchange.connection->interest());
}

// Send errors are ignored; the client retries.
void DnsServer::send(const Endpoint& to, ConstBytes response) {
  out_.clear();
  if (out_.add({.to = to, .bytes = response})) (void)socket_->send(out_);
}

DnsServer::Exchange* DnsServer::start_exchange(const Endpoint& client) {
  const auto client_count = std::ranges::count(exchanges_, client.address,
                                               [](const Exchange& e) { return e.client.address; });
  if (exchanges_.size() >= kExchangesMax || client_count >= kExchangesPerClientMax) {
    ++drops_.over_limit;
    return nullptr;
  }
  exchanges_.push_back({client, io::now() + kIdleTimeout});
  loop_.set_if_earlier(alarm_, exchanges_.back().deadline);
  return &exchanges_.back();
}

void DnsServer::close_exchange(Exchange& exchange) {
  if (exchange.connection) loop_.unwatch(exchange.connection->fd());
  exchanges_.remove_if([&](const Exchange& other) { return &other == &exchange; });
}

void DnsServer::expire_exchanges() {
  const Instant now = io::now();
  for (auto next = exchanges_.begin(); next != exchanges_.end();) {
    Exchange& exchange = *next++;
    if (exchange.deadline <= now) {
      close_exchange(exchange);
    } else {
      loop_.set_if_earlier(alarm_, exchange.deadline);
    }
  }
  loop_.set_interest(listener_->fd(), {.read = true});
}

}  // namespace ginnel::daemon
