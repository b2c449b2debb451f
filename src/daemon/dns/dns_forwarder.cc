#include "daemon/dns/dns_forwarder.h"

#include <algorithm>
#include <fstream>
#include <sstream>

#include "base/internet.h"
#include "base/reader.h"
#include "base/writer.h"
#include "io/clock.h"

namespace ginnel::daemon {
namespace {

// Each exchange holds a socket. Queries over a limit are dropped, and the client retries.
constexpr std::size_t kExchangesMax = 256;
constexpr std::ptrdiff_t kExchangesPerClientMax = 64;
constexpr Nanoseconds kExchangeTimeout = 4s;
constexpr std::size_t kLengthBytes = 2;  // TCP length prefix (RFC 1035 section 4.2.2)
constexpr std::size_t kReadBytes = 4096;

// Defaults to localhost, as in resolv.conf(5).
std::vector<Address> host_resolvers() {
  std::vector<Address> out;
  std::ifstream file("/etc/resolv.conf");
  for (std::string line; std::getline(file, line);) {
    std::string key, value;
    std::istringstream(line) >> key >> value;
    const auto address = Address::parse(value);
    if (key == "nameserver" && address) out.push_back(*address);
  }
  if (out.empty()) out.push_back(Address::v4(127, 0, 0, 1));
  return out;
}

// A new socket per query randomizes the source port (RFC 5452). Errors surface on the first send.
io::Fd connect_to_resolver(const Address& resolver, int type) {
  const sa_family_t family = resolver.is_v4() ? AF_INET : AF_INET6;
  io::Fd out(::socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  io::SocketAddress to{};
  const socklen_t size = io::to_socket_address({resolver, kDnsPort}, family, to);
  (void)::connect(out.get(), reinterpret_cast<const sockaddr*>(&to), size);
  return out;
}

ByteVector encode_response(const dns::Query& query, dns::Response response) {
  response.recursion_available = true;
  ByteVector out(dns::kMessageBytesMax);
  out.resize(dns::write_response(query, response, out));
  return out;
}

std::size_t missing_bytes(ConstBytes message) {
  const std::size_t length = message.size() < kLengthBytes ? 0 : Reader(message).u16be();
  return kLengthBytes + length - message.size();
}

}  // namespace

DnsForwarder::DnsForwarder(io::EventLoop& loop, std::string_view network, ClientFilter is_client)
    : loop_(loop),
      names_(network),
      is_client_(std::move(is_client)),
      alarm_(loop.add_alarm([this] { expire_exchanges(); })) {}

Result<std::unique_ptr<DnsForwarder>, Error> DnsForwarder::open(io::EventLoop& loop,
                                                                const Address& address,
                                                                std::string_view network,
                                                                ClientFilter is_client) {
  auto socket = io::UdpSocket::open({.bind = {address, kOverlayDnsPort},
                                     .buffer_bytes = 256 << 10,
                                     .gro = false,
                                     .fragment = true});
  if (!socket) return Fail(socket.error());
  auto listener = io::TcpListener::open({address, kOverlayDnsPort});
  if (!listener) return Fail(listener.error());
  std::unique_ptr<DnsForwarder> out(new DnsForwarder(loop, network, std::move(is_client)));
  DnsForwarder& dns = *out;
  dns.socket_ = *std::move(socket);
  dns.listener_ = *std::move(listener);
  auto watched = loop.watch(dns.socket_->fd(), {.read = true}, [&dns](io::Ready) {
    for (const io::Received& received : dns.socket_->receive(dns.in_))
      dns.handle_datagram(received);
  });
  if (!watched) return Fail(watched.error());
  watched = loop.watch(dns.listener_->fd(), {.read = true}, [&dns](io::Ready) { dns.accept(); });
  if (!watched) return Fail(watched.error());
  return out;
}

DnsForwarder::~DnsForwarder() {
  while (!exchanges_.empty()) close_exchange(exchanges_.front());
  loop_.unwatch(socket_->fd());
  loop_.unwatch(listener_->fd());
  loop_.remove(alarm_);
}

// Returns nullopt if the query must be forwarded, or an empty vector if it must be dropped.
std::optional<ByteVector> DnsForwarder::local_response(ConstBytes request) const {
  const auto query = dns::parse_query(request);
  if (!query) return ByteVector();
  dns::Response response = names_.lookup(*query);
  if (response.rcode == dns::Rcode::kRefused && query->error == dns::Rcode::kNoError)
    return std::nullopt;
  return encode_response(*query, std::move(response));
}

void DnsForwarder::send(const Endpoint& to, ConstBytes response) {
  out_.clear();
  if (!response.empty() && out_.add({.to = to, .bytes = response})) (void)socket_->send(out_);
}

void DnsForwarder::handle_datagram(const io::Received& received) {
  if (!is_client_(received.from.address)) return;
  if (const auto response = local_response(received.bytes)) return send(received.from, *response);
  Exchange* exchange = start_exchange(received.from);
  if (!exchange) return;
  exchange->request = to_vector(received.bytes);
  forward_upstream(*exchange);
}

void DnsForwarder::accept() {
  auto stream = listener_->accept();
  if (!stream && stream.error() == io::TcpListener::AcceptError::kExhausted) {
    loop_.set_interest(listener_->fd(), {});  // until expire_exchanges()
    return loop_.set(alarm_, io::now() + kExchangeTimeout);
  }
  Exchange* exchange =
      stream && is_client_(stream->peer().address) ? start_exchange(stream->peer()) : nullptr;
  if (!exchange) return;
  exchange->stream = *std::move(stream);
  (void)loop_.watch(exchange->stream->fd(), {.read = true},
                    [this, exchange](io::Ready) { read_request(*exchange); });
}

void DnsForwarder::read_request(Exchange& exchange) {
  ByteVector& request = exchange.request;
  ByteVector bytes(std::min(missing_bytes(request), kReadBytes));
  const auto got = exchange.stream->read(bytes);
  if (got.status == io::TcpStream::Status::kWouldBlock) return;
  if (got.status != io::TcpStream::Status::kOk) return close_exchange(exchange);
  request.insert(request.end(), bytes.data(), bytes.data() + got.size);
  if (missing_bytes(request) > 0) return;
  const auto response = local_response(ConstBytes(request).subspan(kLengthBytes));
  if (!response) return forward_upstream(exchange);
  request.clear();
  bytes.resize(kLengthBytes + response->size());
  Writer(bytes).u16be(static_cast<std::uint16_t>(response->size())).put(*response);
  if (response->empty() || exchange.stream->write(bytes).size != bytes.size())
    close_exchange(exchange);
}

// Stops reading from the client until this query has been sent.
void DnsForwarder::forward_upstream(Exchange& exchange) {
  if (exchange.stream) loop_.set_interest(exchange.stream->fd(), {});
  if (exchange.resolver) return send_upstream(exchange);
  const std::vector<Address> resolvers = host_resolvers();
  exchange.resolver = connect_to_resolver(resolvers[resolver_ % resolvers.size()],
                                          exchange.stream ? SOCK_STREAM : SOCK_DGRAM);
  (void)loop_.watch(exchange.resolver.get(), {.write = true}, [this, &exchange](io::Ready ready) {
    ready.read ? relay_response(exchange) : send_upstream(exchange);
  });
}

void DnsForwarder::send_upstream(Exchange& exchange) {
  const ByteVector& request = exchange.request;
  const int resolver = exchange.resolver.get();
  if (::send(resolver, request.data(), request.size(), MSG_NOSIGNAL) != std::ssize(request)) {
    return fail(exchange);
  }
  loop_.set_interest(resolver, {.read = true});
  if (!exchange.stream) return;
  exchange.request.clear();
  loop_.set_interest(exchange.stream->fd(), {.read = true});
}

void DnsForwarder::relay_response(Exchange& exchange) {
  std::array<std::byte, kReadBytes> bytes;
  const ssize_t got = ::recv(exchange.resolver.get(), bytes.data(), bytes.size(), 0);
  if (got < 0) return fail(exchange);
  if (got == 0) return close_exchange(exchange);
  last_response_at_ = io::now();
  const ConstBytes response = ConstBytes(bytes).first(static_cast<std::size_t>(got));
  if (!exchange.stream) send(exchange.client, response);
  if (!exchange.stream || exchange.stream->write(response).size != response.size())
    close_exchange(exchange);
}

DnsForwarder::Exchange* DnsForwarder::start_exchange(const Endpoint& client) {
  const auto client_count = std::ranges::count(exchanges_, client.address,
                                               [](const Exchange& e) { return e.client.address; });
  if (exchanges_.size() >= kExchangesMax || client_count >= kExchangesPerClientMax) return nullptr;
  exchanges_.push_back({client, io::now() + kExchangeTimeout});
  loop_.set(alarm_, exchanges_.front().deadline);
  return &exchanges_.back();
}

// Responds with SERVFAIL instead of letting the client time out, and rotates to the next resolver.
void DnsForwarder::fail(Exchange& exchange) {
  ++resolver_;
  if (const auto query = dns::parse_query(exchange.request); query && !exchange.stream) {
    send(exchange.client, encode_response(*query, {.rcode = dns::Rcode::kServerFailure}));
  }
  close_exchange(exchange);
}

void DnsForwarder::close_exchange(Exchange& exchange) {
  if (exchange.stream) loop_.unwatch(exchange.stream->fd());
  if (exchange.resolver) loop_.unwatch(exchange.resolver.get());
  exchanges_.remove_if([&](const Exchange& other) { return &other == &exchange; });
}

// Rotates to the next resolver if the current one was silent for a whole exchange.
void DnsForwarder::expire_exchanges() {
  const Instant now = io::now();
  while (!exchanges_.empty() && exchanges_.front().deadline <= now) {
    if (exchanges_.front().resolver &&
        last_response_at_ + kExchangeTimeout < exchanges_.front().deadline) {
      ++resolver_;
      last_response_at_ = now;
    }
    close_exchange(exchanges_.front());
  }
  if (!exchanges_.empty()) loop_.set(alarm_, exchanges_.front().deadline);
  loop_.set_interest(listener_->fd(), {.read = true});
}

}  // namespace ginnel::daemon
