// What sockets and pollers do on every platform.
#include <set>

#include "base/rng.h"
#include "io/free_port.h"
#include "io/network_reader.h"
#include "io/tcp.h"
#include "io/testing/udp.h"
#include "io/wakeup.h"

namespace ginnel::io {
namespace {

constexpr Endpoint kAnyLoopbackPort{Address::v4(127, 0, 0, 1), 0};

TEST(UdpSocket, SupportsDualStack) {
  const auto hub = open_at("[::]:0");
  const auto v4 = open_at("127.0.0.1:0");
  const auto v6 = open_at("[::1]:0");
  SendBatch batch(4);
  const ByteVector hello = pattern(100);
  send(*v4, batch, {.to = {Address::v4(127, 0, 0, 1), hub->local().port}, .bytes = hello});
  send(*v6, batch, {.to = {*Address::parse("::1"), hub->local().port}, .bytes = hello});
  const ReceivedMessages in = receive(*hub, 2);
  ASSERT_EQ(in.datagrams, 2u);
  EXPECT_EQ(in.messages[0].from, v4->local());
  EXPECT_EQ(in.messages[0].local, Address::v4(127, 0, 0, 1));
  EXPECT_EQ(in.messages[1].from, v6->local());
  EXPECT_EQ(in.messages[1].local, *Address::parse("::1"));
  for (const Received& r : in.messages) {
    EXPECT_TRUE(equal(r.bytes, hello));
    EXPECT_EQ(r.segment_size, 0u);
    send(*hub, batch, {.to = r.from, .source = r.local, .bytes = hello});
  }
  EXPECT_EQ(receive(*v4, 1).messages.at(0).from.address, Address::v4(127, 0, 0, 1));
  EXPECT_EQ(receive(*v6, 1).messages.at(0).from.address, *Address::parse("::1"));
}

TEST(UdpSocket, ReportsOversizedDatagramAndContinues) {
  const auto a = open_at("[::]:0");
  const auto b = open_at("[::]:0");
  const Endpoint v4{Address::v4(127, 0, 0, 1), b->local().port};
  const ByteVector bytes = pattern(65507);
  SendBatch batch(3);
  batch.add({.to = v4, .bytes = std::span(bytes).first(20)});
  ByteVector huge(65536);  // no UDP datagram can be this long
  batch.add({.to = v4, .bytes = huge});
  batch.add({.to = v4, .bytes = std::span(bytes).first(30)});
  const SendReport report = a->send(batch);
  EXPECT_EQ(report.messages, 3u);
  ASSERT_EQ(report.failures.size(), 1u);
  EXPECT_EQ(report.failures[0].reason, SendError::kTooBig);
  EXPECT_EQ(report.failures[0].to, v4);
  EXPECT_EQ(report.failures[0].datagram_bytes, 65536u);
  const ReceivedMessages in = receive(*b, 2);
  ASSERT_EQ(in.messages.size(), 2u);
  EXPECT_EQ(in.messages[1].bytes.size(), 30u);
}

TEST(UdpSocket, DropsAndCountsTruncatedDatagram) {
  const auto a = open_at("127.0.0.1:0");
  const auto b = open_at("127.0.0.1:0", {.gro = false});
  SendBatch batch(2);
  const ByteVector bytes = pattern(200);
  batch.add({.to = b->local(), .bytes = bytes});
  batch.add({.to = b->local(), .bytes = std::span(bytes).first(100)});
  a->send(batch);
  ReceiveBatch small(4, 100);
  ASSERT_TRUE(wait_readable(b->fd(), 5s));
  const auto in = b->receive(small);
  ASSERT_EQ(in.size(), 1u);
  EXPECT_EQ(in[0].bytes.size(), 100u);
  EXPECT_EQ(b->truncated(), 1u);
}

TEST(UdpSocket, ReceivesSegmentsAfterAnIcmpError) {
  const auto socket = open_at("127.0.0.1:0");
  const Endpoint closed = open_at("127.0.0.1:0")->local();
  const ByteVector bytes = pattern(250);
  SendBatch batch(1);
  send(*socket, batch, {.to = closed, .bytes = bytes, .ttl = 2});
  send(*socket, batch, {.to = socket->local(), .bytes = bytes, .segment_size = 100});
  EXPECT_EQ(receive(*socket, 3).datagrams, 3u);
}

TEST(Sockets, PortsAreExclusive) {
  const auto udp = open_at("127.0.0.1:0");
  EXPECT_EQ(UdpSocket::open({.bind = udp->local(), .broadcast = true}).error().code,
            Errc::kPortBusy);
  const auto tcp = TcpListener::open(kAnyLoopbackPort).value();
  tcp->enable_reuse_port();
  EXPECT_EQ(TcpListener::open(tcp->local()).error().code, Errc::kPortBusy);
}

TEST(FreePort, EscapesAReservedRange) {
  int next_ephemeral = 49152;
  EXPECT_TRUE(with_free_port([&](std::uint16_t port) -> Result<void, Error> {
    if ((port == 0 ? next_ephemeral++ : port) >= 54000) return {};
    return Fail(Error{Errc::kPortBusy, "reserved", ""});
  }));
}

TEST(FreePort, RetriesOnlyBusyPortsAndGivesUp) {
  for (const Errc code : {Errc::kPortBusy, Errc::kPermission}) {
    int attempts = 0;
    const auto result = with_free_port([&](std::uint16_t) -> Result<void, Error> {
      ++attempts;
      return Fail(Error{code, "failed", ""});
    });
    EXPECT_EQ(result.error().code, code);
    EXPECT_EQ(attempts > 1, code == Errc::kPortBusy);
  }
}

TEST(TcpStream, ReportsARefusedConnection) {
  const Endpoint closed = TcpListener::open(kAnyLoopbackPort).value()->local();
  auto stream = TcpStream::dial(closed).value();
  const auto poller = Poller::make().value();
  ASSERT_TRUE(poller->add(stream.fd(), {.write = true}, 0));
  Poller::Event event;
  ASSERT_EQ(poller->wait({&event, 1}, 20s).size(), 1u);
  EXPECT_TRUE(event.ready.read && event.ready.write);
  EXPECT_EQ(stream.write(bytes_of("x")).status, TcpStream::Status::kFailed);
}

TEST(TcpListener, ReopensWhileAConnectionLingers) {
  auto listener = TcpListener::open(kAnyLoopbackPort).value();
  const Endpoint address = listener->local();
  auto client = TcpStream::dial(address);
  ASSERT_TRUE(wait_readable(listener->fd(), 20s));
  ASSERT_TRUE(listener->accept());
  ASSERT_TRUE(wait_readable(client->fd(), 20s));
  std::byte byte{};
  EXPECT_EQ(client->read({&byte, 1}).status, TcpStream::Status::kEof);
  listener.reset();
  EXPECT_TRUE(TcpListener::open(address));  // half-closed
  client.reset();
  EXPECT_TRUE(TcpListener::open(address));
}

// With more sockets than FD_SETSIZE on Windows, and a poller nested in another one.
TEST(Poller, ReportsEachReadyMemberInTurn) {
  std::vector<Wakeup> sources;
  for (int i = 0; i < 150; ++i) sources.push_back(Wakeup::make().value());
  const auto inner = Poller::make().value();
  const auto outer = Poller::make().value();
  ASSERT_TRUE(outer->add(inner->fd(), {.read = true}, 0));
  std::set<std::uint64_t> members;
  std::set<std::uint64_t> notified;
  Rng rng = Rng::from_seed(1);
  for (int step = 0; step < 300; ++step) {
    const std::size_t i = rng.index(sources.size());
    if (rng.index(20) == 0) {
      sources[i].notify();
      ASSERT_TRUE(wait_readable(sources[i].fd(), 20s));
      notified.insert(i);
    } else if (members.insert(i).second) {
      ASSERT_TRUE(inner->add(sources[i].fd(), {.read = true}, i));
    } else {
      inner->remove(sources[i].fd());
      members.erase(i);
    }
    auto expected = notified;
    std::erase_if(expected, [&](std::uint64_t tag) { return !members.contains(tag); });
    Poller::Event event;
    ASSERT_EQ(outer->wait({&event, 1}, expected.empty() ? 0s : 20s).empty(), expected.empty());
    while (!expected.empty()) {
      ASSERT_EQ(inner->wait({&event, 1}, 0s).size(), 1u);
      ASSERT_EQ(expected.erase(event.tag), 1u);
    }
  }
}

TEST(NetworkReader, RoutesLoopbackThroughItsInterface) {
  const auto reader = NetworkReader::open().value();
  const Route route = reader->look_up({.to = kAnyLoopbackPort.address}).value();
  EXPECT_EQ(route.source, kAnyLoopbackPort.address);
  const auto interfaces = reader->interfaces().value();
  const auto found = std::ranges::find(interfaces, route.index, &Interface::index);
  ASSERT_NE(found, interfaces.end());
  EXPECT_TRUE(found->loopback);
  EXPECT_TRUE(reader->routes());
}

}  // namespace
}  // namespace ginnel::io
