// Two members on loopback exchange datagrams over TCP. Streams that carry no datagrams are handed
// over.
#include "gossip/tcp_datagrams.h"

#include <gtest/gtest.h>

#include "io/clock.h"

namespace ginnel::gossip {
namespace {

// One member: its listener, its connections, and everything that it received.
struct TestMember {
  explicit TestMember(io::EventLoop& event_loop)
      : loop(event_loop),
        listener(io::TcpListener::open(*Endpoint::parse("127.0.0.1:0")).value()),
        streams(loop, listener->local().port,
                {[this](const Endpoint& from, Bytes datagram) {
                   received.emplace_back(from, std::string(as_string_view(datagram)));
                   if (auto_reply) send(from, "ack");
                 },
                 [this](io::TcpStream stream, ConstBytes first) {
                   handed_over.emplace_back(std::move(stream), to_vector(first));
                 }}) {
    loop.watch(listener->fd(), {.read = true},
               [this](io::Ready) {
                 while (auto stream = listener->accept()) streams.accepted(*std::move(stream));
               })
        .value();
  }
  ~TestMember() { loop.unwatch(listener->fd()); }
  Endpoint at() const { return listener->local(); }
  void send(const Endpoint& to, std::string_view text) {
    const auto slot = streams.slot();
    std::ranges::copy(bytes_of(text), slot.begin());
    streams.commit({.to = to, .size = text.size()});
  }

  io::EventLoop& loop;
  std::unique_ptr<io::TcpListener> listener;
  TcpDatagrams streams;
  std::vector<std::pair<Endpoint, std::string>> received;
  std::vector<std::pair<io::TcpStream, ByteVector>> handed_over;
  bool auto_reply = false;
};

class DatagramsOverTcp : public testing::Test {
 protected:
  // Polls in real time, since the sockets are real.
  bool eventually(const std::function<bool()>& condition) {
    const Instant end = io::now() + 20s;
    while (!condition()) {
      if (io::now() > end) return false;
      loop->run_once(10ms);
    }
    return true;
  }
  // Opens a plain TCP connection and writes `payload`.
  io::TcpStream dial_raw(TestMember& to, std::string_view payload) {
    io::TcpStream stream = io::TcpStream::dial(to.at()).value();
    const ConstBytes bytes = bytes_of(payload);
    EXPECT_TRUE(
        eventually([&] { return stream.write(bytes).status == io::TcpStream::Status::kOk; }));
    return stream;
  }
  bool is_closed(io::TcpStream& stream) {
    return eventually([&] {
      std::array<std::byte, 64> in;
      const auto status = stream.read(in).status;
      return status == io::TcpStream::Status::kEof || status == io::TcpStream::Status::kFailed;
    });
  }

  std::unique_ptr<io::EventLoop> loop = io::EventLoop::make().value();
  TestMember a{*loop}, b{*loop};
};

TEST_F(DatagramsOverTcp, ReplyReusesConnection) {
  b.auto_reply = true;
  a.send(b.at(), "ping");
  a.send(b.at(), "ping again");
  ASSERT_TRUE(eventually([&] { return a.received.size() == 2; }));
  EXPECT_EQ(b.received[0], std::pair(a.at(), std::string("ping")));
  EXPECT_EQ(b.received[1].second, "ping again");
  EXPECT_EQ(a.received[0], std::pair(b.at(), std::string("ack")));
  EXPECT_EQ(a.streams.connection_count(), 1u);
  EXPECT_EQ(b.streams.connection_count(), 1u);
}

TEST_F(DatagramsOverTcp, HandsOverMemberlistStreamWithInitialBytes) {
  const auto connection = dial_raw(b, std::string_view("\x06 push", 6));
  ASSERT_TRUE(eventually([&] { return b.handed_over.size() == 1; }));
  EXPECT_EQ(b.handed_over[0].second, to_vector(bytes_of("\x06 push")));
  EXPECT_EQ(b.streams.connection_count(), 0u);
}

TEST_F(DatagramsOverTcp, ClosesOnFramingError) {
  io::TcpStream stream = dial_raw(b, std::string_view("\x67\x01\x1f\x0a\x00\x00", 6));
  EXPECT_TRUE(is_closed(stream));
  EXPECT_EQ(b.streams.connection_count(), 0u);
  EXPECT_TRUE(b.received.empty());
}

TEST_F(DatagramsOverTcp, SpoofedHelloCannotHijackEndpoint) {
  a.send(b.at(), "one");
  ASSERT_TRUE(eventually([&] { return b.received.size() == 1; }));
  std::string claim("\x67\x01", 2);
  claim += static_cast<char>(a.at().port >> 8);
  claim += static_cast<char>(a.at().port & 0xff);
  const auto impostor = dial_raw(b, claim + std::string("\x03\x00two", 5));
  ASSERT_TRUE(eventually([&] { return b.received.size() == 2; }));
  EXPECT_EQ(b.received[0].first, a.at());
  EXPECT_NE(b.received[1].first, a.at());
  b.send(a.at(), "for a");
  EXPECT_TRUE(eventually([&] { return a.received.size() == 1; }));
}

TEST_F(DatagramsOverTcp, RedialsAfterPeerCloses) {
  auto c = std::make_unique<TestMember>(*loop);
  const Endpoint at = c->at();
  a.send(at, "one");
  ASSERT_TRUE(eventually([&] { return c->received.size() == 1; }));
  c.reset();
  EXPECT_TRUE(eventually([&] { return a.streams.connection_count() == 0; }));
  a.send(at, "port is closed");
  EXPECT_TRUE(eventually([&] { return a.streams.connection_count() == 0; }));
  a.send(b.at(), "two");
  EXPECT_TRUE(eventually([&] { return b.received.size() == 1; }));
}

TEST_F(DatagramsOverTcp, DropsDatagramsWhenPeerStalls) {
  auto silent = io::TcpListener::open(*Endpoint::parse("127.0.0.1:0")).value();
  const std::string large(60'000, 'x');
  std::uint64_t tried = 0;
  while (a.streams.stats().failed == 0 && tried < 2000) {
    a.send(silent->local(), large);
    ++tried;
    loop->run_once(0ms);
  }
  EXPECT_EQ(a.streams.stats().failed, 1u);
  EXPECT_EQ(a.streams.stats().sent, tried - 1);
  EXPECT_EQ(a.streams.connection_count(), 1u);
}

TEST_F(DatagramsOverTcp, EvictsLeastRecentlyUsedConnection) {
  std::vector<io::TcpStream> idle;
  a.send(b.at(), "one");
  ASSERT_TRUE(eventually([&] { return b.received.size() == 1; }));
  for (std::size_t i = 0; i < TcpDatagrams::kConnectionsMax; ++i) {
    idle.push_back(dial_raw(b, "\x67"));
  }
  EXPECT_TRUE(is_closed(idle[0]));
  EXPECT_EQ(b.streams.connection_count(), TcpDatagrams::kConnectionsMax);
  a.send(b.at(), "two");
  EXPECT_TRUE(eventually([&] { return b.received.size() == 2; }));
  EXPECT_EQ(a.streams.connection_count(), 1u);
}

}  // namespace
}  // namespace ginnel::gossip
