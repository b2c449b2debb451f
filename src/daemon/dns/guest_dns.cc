#include "daemon/dns/guest_dns.h"

#include <algorithm>
#include <fstream>
#include <sstream>

#include "base/reader.h"
#include "base/writer.h"
#include "io/clock.h"

namespace ginnel::runtime {
namespace {

// Each exchange needs a socket. At a limit a question is dropped, and the guest asks again.
constexpr std::size_t kExchangesMax = 256;
constexpr std::ptrdiff_t kExchangesOfGuestMax = 64;
constexpr Nanoseconds kExchangeTime = 4s;
constexpr std::size_t kLengthBytes = 2;  // before each message over TCP (RFC 1035 section 4.2.2)
constexpr std::size_t kReadBytes = 4096;

// Never empty: resolv.conf(5) says that the default is this host.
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

// Each question has a new socket, so its port is random (RFC 5452). Errors show at the first send.
io::Fd connect_to_resolver(const Address& resolver, int type) {
  const sa_family_t family = resolver.is_v4() ? AF_INET : AF_INET6;
  io::Fd out(::socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  io::SocketAddress to{};
  const socklen_t size = io::to_socket_address({resolver, kDnsPort}, family, to);
  (void)::connect(out.get(), reinterpret_cast<const sockaddr*>(&to), size);
  return out;
}

ByteVector answer_bytes(const dns::Query& query, dns::Answer answer) {
  answer.recursion_available = true;
  ByteVector out(dns::kMessageBytesMax);
  out.resize(dns::write_answer(query, answer, out));
  return out;
}

std::size_t missing_bytes(ConstBytes message) {
  const std::size_t length = message.size() < kLengthBytes ? 0 : Reader(message).u16be();
  return kLengthBytes + length - message.size();
}

}  // namespace

GuestDns::GuestDns(io::EventLoop& loop, std::string_view network, IsGuest is_guest)
    : loop_(loop),
      names_(network),
      is_guest_(std::move(is_guest)),
      alarm_(loop.add_alarm([this] { end_overdue(); })) {}

Result<std::unique_ptr<GuestDns>, Error> GuestDns::open(io::EventLoop& loop, const Address& address,
                                                        std::string_view network,
                                                        IsGuest is_guest) {
  auto socket = io::UdpSocket::open(
      {.bind = {address, kDnsPort}, .buffer_bytes = 256 << 10, .gro = false, .fragment = true});
  if (!socket) return Fail(socket.error());
  auto listener = io::TcpListener::open({address, kDnsPort});
  if (!listener) return Fail(listener.error());
  std::unique_ptr<GuestDns> out(new GuestDns(loop, network, std::move(is_guest)));
  GuestDns& dns = *out;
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

GuestDns::~GuestDns() {
  while (!exchanges_.empty()) end(exchanges_.front());
  loop_.unwatch(socket_->fd());
  loop_.unwatch(listener_->fd());
  loop_.remove(alarm_);
}

// nullopt: the question is for the resolver. Empty: it is no question.
std::optional<ByteVector> GuestDns::own_answer(ConstBytes question) const {
  const auto query = dns::parse_query(question);
  if (!query) return ByteVector();
  dns::Answer answer = names_.look_up(*query);
  if (answer.rcode == dns::Rcode::kRefused && query->trouble == dns::Rcode::kNone)
    return std::nullopt;
  return answer_bytes(*query, std::move(answer));
}

void GuestDns::send(const Endpoint& to, ConstBytes answer) {
  out_.clear();
  if (!answer.empty() && out_.add({.to = to, .bytes = answer})) (void)socket_->send(out_);
}

void GuestDns::handle_datagram(const io::Received& received) {
  if (!is_guest_(received.from.address)) return;
  if (const auto answer = own_answer(received.bytes)) return send(received.from, *answer);
  Exchange* exchange = begin(received.from);
  if (!exchange) return;
  exchange->question = to_vector(received.bytes);
  ask_resolver(*exchange);
}

void GuestDns::accept() {
  auto stream = listener_->accept();
  if (!stream && stream.error() == io::TcpListener::Refusal::kExhausted) {
    loop_.set_interest(listener_->fd(), {});  // until end_overdue()
    return loop_.set(alarm_, io::now() + kExchangeTime);
  }
  Exchange* exchange =
      stream && is_guest_(stream->peer().address) ? begin(stream->peer()) : nullptr;
  if (!exchange) return;
  exchange->stream = *std::move(stream);
  (void)loop_.watch(exchange->stream->fd(), {.read = true},
                    [this, exchange](io::Ready) { read_question(*exchange); });
}

void GuestDns::read_question(Exchange& exchange) {
  ByteVector& question = exchange.question;
  ByteVector bytes(std::min(missing_bytes(question), kReadBytes));
  const auto got = exchange.stream->read(bytes);
  if (got.status == io::TcpStream::Status::kWait) return;
  if (got.status != io::TcpStream::Status::kOk) return end(exchange);
  question.insert(question.end(), bytes.data(), bytes.data() + got.size);
  if (missing_bytes(question) > 0) return;
  const auto answer = own_answer(ConstBytes(question).subspan(kLengthBytes));
  if (!answer) return ask_resolver(exchange);
  question.clear();
  bytes.resize(kLengthBytes + answer->size());
  Writer(bytes).u16be(static_cast<std::uint16_t>(answer->size())).put(*answer);
  if (answer->empty() || exchange.stream->write(bytes).size != bytes.size()) end(exchange);
}

// The guest's next question waits in its connection until this one is sent.
void GuestDns::ask_resolver(Exchange& exchange) {
  if (exchange.stream) loop_.set_interest(exchange.stream->fd(), {});
  if (exchange.resolver) return send_question(exchange);
  const std::vector<Address> resolvers = host_resolvers();
  exchange.resolver = connect_to_resolver(resolvers[resolver_ % resolvers.size()],
                                          exchange.stream ? SOCK_STREAM : SOCK_DGRAM);
  (void)loop_.watch(exchange.resolver.get(), {.write = true}, [this, &exchange](io::Ready ready) {
    ready.read ? pass_answer(exchange) : send_question(exchange);
  });
}

void GuestDns::send_question(Exchange& exchange) {
  const ByteVector& question = exchange.question;
  const int resolver = exchange.resolver.get();
  if (::send(resolver, question.data(), question.size(), MSG_NOSIGNAL) != std::ssize(question)) {
    return fail(exchange);
  }
  loop_.set_interest(resolver, {.read = true});
  if (!exchange.stream) return;
  exchange.question.clear();
  loop_.set_interest(exchange.stream->fd(), {.read = true});
}

void GuestDns::pass_answer(Exchange& exchange) {
  std::array<std::byte, kReadBytes> bytes;
  const ssize_t got = ::recv(exchange.resolver.get(), bytes.data(), bytes.size(), 0);
  if (got < 0) return fail(exchange);
  if (got == 0) return end(exchange);
  answered_ = io::now();
  const ConstBytes answer = ConstBytes(bytes).first(static_cast<std::size_t>(got));
  if (!exchange.stream) send(exchange.guest, answer);
  if (!exchange.stream || exchange.stream->write(answer).size != answer.size()) end(exchange);
}

GuestDns::Exchange* GuestDns::begin(const Endpoint& guest) {
  const auto of_guest = std::ranges::count(exchanges_, guest.address,
                                           [](const Exchange& e) { return e.guest.address; });
  if (exchanges_.size() >= kExchangesMax || of_guest >= kExchangesOfGuestMax) return nullptr;
  exchanges_.push_back({guest, io::now() + kExchangeTime});
  loop_.set(alarm_, exchanges_.front().deadline);
  return &exchanges_.back();
}

// The guest need not wait for its timeout. Its next question goes to the next resolver.
void GuestDns::fail(Exchange& exchange) {
  ++resolver_;
  if (const auto query = dns::parse_query(exchange.question); query && !exchange.stream) {
    send(exchange.guest, answer_bytes(*query, {.rcode = dns::Rcode::kServerFailure}));
  }
  end(exchange);
}

void GuestDns::end(Exchange& exchange) {
  if (exchange.stream) loop_.unwatch(exchange.stream->fd());
  if (exchange.resolver) loop_.unwatch(exchange.resolver.get());
  exchanges_.remove_if([&](const Exchange& other) { return &other == &exchange; });
}

// If the resolver has answered nothing meanwhile, the next one gets the further questions.
void GuestDns::end_overdue() {
  const Instant now = io::now();
  while (!exchanges_.empty() && exchanges_.front().deadline <= now) {
    if (exchanges_.front().resolver && answered_ + kExchangeTime < exchanges_.front().deadline) {
      ++resolver_;
      answered_ = now;
    }
    end(exchanges_.front());
  }
  if (!exchanges_.empty()) loop_.set(alarm_, exchanges_.front().deadline);
  loop_.set_interest(listener_->fd(), {.read = true});
}

}  // namespace ginnel::runtime
