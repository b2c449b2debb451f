// Real connections on loopback, both ends on one loop.
#include "runtime/carrier/carrier.h"

#include <gtest/gtest.h>

#include "io/clock.h"

namespace ginnel::carrier {
namespace {

using transport::Order;
using transport::Report;

const Endpoint kAnyPort = *Endpoint::parse("127.0.0.1:0");

struct End {
  explicit End(io::EventLoop& loop)
      : carrier(
            Carrier::make(loop, {}, [this](const Report& r) { reports.push_back(r); }).value()) {}
  void send(const Endpoint& to, std::size_t size, std::size_t segment = 0) {
    const ByteVector bytes(size);
    const io::Outgoing message{.to = to, .bytes = bytes, .segment_size = segment};
    carrier->bundles().send(io::now(), {&message, 1});
  }
  void receive() {
    for (const io::Received& run : carrier->bundles().receive(io::now())) {
      from = run.from;
      run.for_each_datagram([&](Bytes one) { sizes.push_back(one.size()); });
    }
  }
  bool was_told(Report::Kind kind) const {
    return std::ranges::count(reports, kind, &Report::kind) > 0;
  }

  std::unique_ptr<Carrier> carrier;
  std::vector<Report> reports;
  std::vector<std::size_t> sizes;
  Endpoint from;
};

class Carriers : public testing::TestWithParam<bool> {
 protected:
  bool until(const std::function<bool()>& is_done) {
    for (const Instant end = io::now() + 20s; io::now() < end; loop->run_once(1ms)) {
      hub.receive();
      node.receive();
      if (is_done()) return true;
    }
    return false;
  }
  void dial(const Endpoint& to) {
    node.carrier->dial(to, {{to, "hub.example.net:443", GetParam()}});
  }
  void connect() {
    dial(at);
    ASSERT_TRUE(until([&] { return node.was_told(Report::Kind::kOpen); }));
    node.send(at, 32);
    ASSERT_TRUE(until([&] { return !hub.sizes.empty(); }));
    hub.carrier->take({Order::Kind::kKeep, hub.from});
  }

  std::unique_ptr<io::EventLoop> loop = io::EventLoop::make().value();
  End hub{*loop}, node{*loop};
  Endpoint at = hub.carrier->listen({kAnyPort, true}).value();
};
INSTANTIATE_TEST_SUITE_P(WithAndWithoutTls, Carriers, testing::Bool());

TEST_P(Carriers, DatagramsKeepTheirSizes) {
  connect();
  hub.send(hub.from, 60'001, 30'000);
  ASSERT_TRUE(until([&] { return node.sizes.size() == 3; }));
  EXPECT_EQ(node.sizes, (std::vector<std::size_t>{30'000, 30'000, 1}));
  EXPECT_EQ(node.from, at);
}

TEST_P(Carriers, FillerIsReportedAndNotDelivered) {
  connect();
  node.carrier->take({Order::Kind::kFill, at, 3 << 20, io::now() + 1min});
  EXPECT_TRUE(until([&] { return hub.was_told(Report::Kind::kFilled); }));
  EXPECT_EQ(hub.sizes.size(), 1u);
}

TEST_P(Carriers, WritingToAClosedConnectionRaisesNoSignal) {
  connect();
  node.carrier->take({Order::Kind::kClose, at});
  for (int i = 0; i < 3; ++i) hub.send(hub.from, 100);
  EXPECT_TRUE(until([&] { return hub.was_told(Report::Kind::kClosed); }));
}

// Attack case 11: 120 MB are sent to a receiver that does not read meanwhile.
TEST_P(Carriers, AReceiverThatDoesNotReadNeitherStopsNorFillsTheSender) {
  connect();
  for (int i = 0; i < 2000; ++i) hub.send(hub.from, 60'000);
  ASSERT_TRUE(until([&] {
    hub.send(hub.from, 1000);
    return !node.sizes.empty() && node.sizes.back() == 1000;
  }));
  EXPECT_LT(node.sizes.size(), 500u);
}

TEST_P(Carriers, StrangersPushOutNoMember) {
  connect();
  std::vector<io::TcpStream> strangers;
  while (strangers.size() < Carrier::kStrangersMax + 10)
    strangers.push_back(*io::TcpStream::dial(at));
  std::byte byte;
  ASSERT_TRUE(until([&] { return strangers[9].read({&byte, 1}).status != Stream::Status::kWait; }));
  EXPECT_EQ(strangers[10].read({&byte, 1}).status, Stream::Status::kWait);
  node.send(at, 48);
  EXPECT_TRUE(until([&] { return hub.sizes.back() == 48; }));
}

TEST_P(Carriers, AStrangerGetsFewDatagramsThrough) {
  dial(at);
  ASSERT_TRUE(until([&] { return node.was_told(Report::Kind::kOpen); }));
  for (int i = 0; i < 20; ++i) node.send(at, 50 * 20, 20);
  ASSERT_TRUE(until([&] { return !hub.sizes.empty(); }));
  node.send(at, 1);  // too short: it ends the connection
  ASSERT_TRUE(until([&] { return node.was_told(Report::Kind::kClosed); }));
  EXPECT_LT(hub.sizes.size(), 4 * Bundles::kStrangerDatagramsMax);
}

// Attack case 19.
TEST_P(Carriers, ALoginPageIsNoHub) {
  const auto portal = io::TcpListener::open(kAnyPort).value();
  std::vector<io::TcpStream> visitors;
  dial(portal->local());
  ASSERT_TRUE(until([&] {
    if (auto visitor = portal->accept()) {
      visitor->write(bytes_of(std::string_view("HTTP/1.1 302 Found\r\nLocation: /login\r\n\r\n")));
      visitors.push_back(*std::move(visitor));
    }
    return !node.reports.empty();
  }));
  EXPECT_EQ(node.reports[0].why, path::Reason::kTcpForeign);
}

TEST(Ways, BehindAProxyANameNeedsNoAddress) {
  Ways ways("http://10.0.0.1:3128", nullptr);
  const auto found = ways.to_hub(ways.name("hub.example.net:443", {}).at(0));
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].first.text(), "10.0.0.1:3128");
  EXPECT_EQ(found[0].place, "hub.example.net:443");
  EXPECT_TRUE(Ways().name("hub.example.net:443", {}).empty());
}

}  // namespace
}  // namespace ginnel::carrier
