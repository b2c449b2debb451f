// Real connections on loopback, both ends on one loop.
#include "runtime/tcp_transport/tcp_transport.h"

#include <gtest/gtest.h>

#include "io/clock.h"

namespace ginnel::tcp_transport {
namespace {

using tcp_fallback::TcpCommand;
using tcp_fallback::TcpEvent;

const Endpoint kAnyPort = *Endpoint::parse("127.0.0.1:0");

struct TestHost {
  explicit TestHost(io::EventLoop& loop)
      : tcp(TcpTransport::make(loop, {}, [this](const TcpEvent& r) {
              reports.push_back(r);
            }).value()) {}
  void send(const Endpoint& to, std::size_t size, std::size_t segment = 0) {
    const ByteVector bytes(size);
    const io::Outgoing message{.to = to, .bytes = bytes, .segment_size = segment};
    tcp->pool().send(io::now(), {&message, 1});
  }
  void receive() {
    for (const io::Received& batch : tcp->pool().receive(io::now())) {
      from = batch.from;
      batch.for_each_datagram([&](Bytes datagram) { sizes.push_back(datagram.size()); });
    }
  }
  bool has_report(TcpEvent::Kind kind) const {
    return std::ranges::count(reports, kind, &TcpEvent::kind) > 0;
  }

  std::unique_ptr<TcpTransport> tcp;
  std::vector<TcpEvent> reports;
  std::vector<std::size_t> sizes;
  Endpoint from;
};

class TcpTransportTest : public testing::TestWithParam<bool> {
 protected:
  bool run_until(const std::function<bool()>& is_done) {
    for (const Instant end = io::now() + 20s; io::now() < end; loop->run_once(1ms)) {
      hub.receive();
      node.receive();
      if (is_done()) return true;
    }
    return false;
  }
  void dial(const Endpoint& to) { node.tcp->dial(to, {{to, "hub.example.net:443", GetParam()}}); }
  void connect() {
    dial(hub_address);
    ASSERT_TRUE(run_until([&] { return node.has_report(TcpEvent::Kind::kOpen); }));
    node.send(hub_address, 32);
    ASSERT_TRUE(run_until([&] { return !hub.sizes.empty(); }));
    hub.tcp->execute({TcpCommand::Kind::kRenewLease, hub.from});
  }

  std::unique_ptr<io::EventLoop> loop = io::EventLoop::make().value();
  TestHost hub{*loop}, node{*loop};
  Endpoint hub_address = hub.tcp->listen({kAnyPort, true}).value();
};
INSTANTIATE_TEST_SUITE_P(WithAndWithoutTls, TcpTransportTest, testing::Bool());

TEST_P(TcpTransportTest, PreservesDatagramBoundaries) {
  connect();
  hub.send(hub.from, 60'001, 30'000);
  ASSERT_TRUE(run_until([&] { return node.sizes.size() == 3; }));
  EXPECT_EQ(node.sizes, (std::vector<std::size_t>{30'000, 30'000, 1}));
  EXPECT_EQ(node.from, hub_address);
}

TEST_P(TcpTransportTest, WriteToClosedConnectionRaisesNoSigpipe) {
  connect();
  node.tcp->execute({TcpCommand::Kind::kClose, hub_address});
  for (int i = 0; i < 3; ++i) hub.send(hub.from, 100);
  EXPECT_TRUE(run_until([&] { return hub.has_report(TcpEvent::Kind::kClosed); }));
}

// Sends 120 MB while the receiver is not reading.
TEST_P(TcpTransportTest, StalledReceiverDoesNotBlockOrExhaustSender) {
  connect();
  for (int i = 0; i < 2000; ++i) hub.send(hub.from, 60'000);
  ASSERT_TRUE(run_until([&] {
    hub.send(hub.from, 1000);
    return !node.sizes.empty() && node.sizes.back() == 1000;
  }));
  EXPECT_LT(node.sizes.size(), 500u);
}

TEST_P(TcpTransportTest, ConnectionFloodDoesNotEvictAuthenticatedPeer) {
  connect();
  std::vector<io::TcpStream> unauthenticated;
  while (unauthenticated.size() < TcpTransport::kUnauthenticatedMax + 10)
    unauthenticated.push_back(*io::TcpStream::dial(hub_address));
  std::byte byte;
  ASSERT_TRUE(run_until([&] {
    return unauthenticated[9].read({&byte, 1}).status != MaybeTlsStream::Status::kWouldBlock;
  }));
  EXPECT_EQ(unauthenticated[10].read({&byte, 1}).status, MaybeTlsStream::Status::kWouldBlock);
  node.send(hub_address, 48);
  EXPECT_TRUE(run_until([&] { return hub.sizes.back() == 48; }));
}

TEST_P(TcpTransportTest, RateLimitsUnauthenticatedDatagrams) {
  dial(hub_address);
  ASSERT_TRUE(run_until([&] { return node.has_report(TcpEvent::Kind::kOpen); }));
  for (int i = 0; i < 20; ++i) node.send(hub_address, 50 * 20, 20);
  ASSERT_TRUE(run_until([&] { return !hub.sizes.empty(); }));
  node.send(hub_address, 1);  // an undersized TCP record closes the connection
  ASSERT_TRUE(run_until([&] { return node.has_report(TcpEvent::Kind::kClosed); }));
  EXPECT_LT(hub.sizes.size(), 4 * TcpConnectionPool::kUnauthenticatedDatagramsMax);
}

TEST_P(TcpTransportTest, DetectsCaptivePortal) {
  const auto portal = io::TcpListener::open(kAnyPort).value();
  std::vector<io::TcpStream> clients;
  dial(portal->local());
  ASSERT_TRUE(run_until([&] {
    if (auto client = portal->accept()) {
      client->write(bytes_of(std::string_view("HTTP/1.1 302 Found\r\nLocation: /login\r\n\r\n")));
      clients.push_back(*std::move(client));
    }
    return !node.reports.empty();
  }));
  EXPECT_EQ(node.reports[0].reason, path::Reason::kTcpForeign);
}

TEST(DialPlanner, ProxiedNameNeedsNoDns) {
  DialPlanner planner("http://10.0.0.1:3128", nullptr);
  const auto found = planner.routes_to_hub(planner.record_name("hub.example.net:443", {}).at(0));
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].first_hop.text(), "10.0.0.1:3128");
  EXPECT_EQ(found[0].host_port, "hub.example.net:443");
  EXPECT_TRUE(DialPlanner().record_name("hub.example.net:443", {}).empty());
}

}  // namespace
}  // namespace ginnel::tcp_transport
