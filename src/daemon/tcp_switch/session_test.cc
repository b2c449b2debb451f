#include "daemon/tcp_switch/session.h"

#include <gmock/gmock.h>

#include <deque>

namespace ginnel::tcp_switch {
namespace {

using namespace std::string_literals;
using ::testing::StartsWith;

// The state of a FakeConnection, which remains after its destruction.
struct FakeSocket {
  Endpoint to{};
  std::string input{}, output{};
  bool is_connecting = false, input_ended = false, output_ended = false, is_full = false;
  int error = 0;
};

class FakeConnection : public Connection {
 public:
  explicit FakeConnection(FakeSocket& socket) : socket_(socket) {}
  // One byte at a time, to cover every way in which a message can be split.
  IoResult read(Bytes out) override {
    if (socket_.input.empty())
      return {socket_.input_ended ? Status::kEof : error() ? Status::kFailed : Status::kWouldBlock};
    out[0] = static_cast<std::byte>(socket_.input[0]);
    socket_.input.erase(0, 1);
    return {Status::kOk, 1};
  }
  IoResult write(ConstBytes bytes) override {
    if (socket_.error != 0) return {Status::kFailed};
    if (socket_.is_full) return {Status::kWouldBlock};
    socket_.output += as_string_view(bytes);
    return {Status::kOk, bytes.size()};
  }
  void shutdown_write() override { socket_.output_ended = true; }
  bool is_connecting() const override { return socket_.is_connecting; }
  int error() const override { return socket_.error; }
  bool has_complete_input() const override { return socket_.input_ended; }
  std::size_t unacknowledged() const override { return socket_.is_full; }

 private:
  FakeSocket& socket_;
};

class SessionTest : public ::testing::Test, protected Overlay {
 protected:
  void look_up(const std::string&, std::function<void(NameInfo)> done) override { done(known); }
  DialResult dial(const Endpoint& to) override {
    servers.push_back({.to = to, .is_connecting = true});
    return std::unique_ptr<Connection>(new FakeConnection(servers.back()));
  }
  DialResult dial_preferring_stream(const Endpoint& to) override { return dial(to); }
  DialResult dial_as(const Address&, const Endpoint&) override { return Fail(EINVAL); }
  bool advance(Nanoseconds time = 0s) { return session.advance(now = now + time); }
  FakeSocket& establish() {
    advance();
    servers.at(0).is_connecting = false;
    advance();
    EXPECT_EQ(std::exchange(client.output, ""), "HTTP/1.1 200 OK\r\n\r\n");
    return servers[0];
  }

  NameInfo known{.addresses = {Address::v4(1), Address::v4(2)}};
  FakeSocket client{.input = "CONNECT bob:22 HTTP/1.1\r\n\r\n"};
  std::deque<FakeSocket> servers;
  Instant now;
  Session session{*this, [] {}, std::make_unique<FakeConnection>(client)};
};

TEST_F(SessionTest, DropsASilentClient) {
  client.input = "\5";
  EXPECT_TRUE(advance());
  EXPECT_EQ(session.next_timeout(), now + Session::kHandshakeTimeout);
  EXPECT_FALSE(advance(Session::kHandshakeTimeout));
}

TEST_F(SessionTest, TriesEachAddressAndReportsTheFirstFailure) {
  client.input = "\5\2\2\0\5\1\0\3\3bob\0\26"s;
  advance();
  servers.at(0) = {.error = ECONNREFUSED};
  EXPECT_TRUE(advance());
  EXPECT_EQ(servers.at(1).to, (Endpoint{Address::v4(2), 22}));
  EXPECT_FALSE(advance(Dialer::kAttemptTimeout));
  EXPECT_EQ(client.output, "\5\0\5\5\0\1\0\0\0\0\0\0"s);
}

TEST_F(SessionTest, SkipsASilentResolver) {
  known = {.resolvers = {{Address::v4(1), 53}, {Address::v4(2), 53}}};
  advance();
  servers.at(0).is_connecting = false;
  advance(Dialer::kAttemptTimeout);
  servers.at(1) = {.input = "\0\37\0\0\200\0\0\0\0\1\0\0\0\0\3bob\0\0\1\0\1\0\0\0\0\0\4\12\0\0\7"s};
  EXPECT_TRUE(advance());
  EXPECT_EQ(servers.at(2).to.text(), "10.0.0.7:22");
}

TEST_F(SessionTest, HalfClosedConnectionLastsWhileItMakesProgress) {
  FakeSocket& server = establish();
  EXPECT_FALSE(session.next_timeout());
  client.input_ended = true;
  EXPECT_TRUE(advance());
  EXPECT_TRUE(server.output_ended);
  server.input = "late";
  EXPECT_TRUE(advance(bridge::Splice::kHalfClosedTimeout));
  EXPECT_EQ(client.output, "late");
  EXPECT_FALSE(advance(bridge::Splice::kHalfClosedTimeout));
  EXPECT_FALSE(client.output_ended);
}

TEST_F(SessionTest, DeliversDataBeforePassingOnAReset) {
  establish() = {.input = "bye", .error = ECONNRESET};
  client.is_full = true;
  EXPECT_TRUE(advance(1min));
  client.is_full = false;
  EXPECT_FALSE(advance());
  EXPECT_EQ(client.output, "bye");
  EXPECT_FALSE(client.output_ended);
}

TEST_F(SessionTest, GivesUpOnAStalledClientAfterAReset) {
  establish().error = ECONNRESET;
  client.is_full = true;
  EXPECT_TRUE(advance());
  EXPECT_FALSE(advance(bridge::Splice::kDrainTimeout));
}

TEST_F(SessionTest, CompleteResponseWaitsForAPausedClientThatIsStillSending) {
  establish() = {.input = "bye", .input_ended = true, .error = EPIPE};
  client = {.input = "late", .is_full = true};
  EXPECT_TRUE(advance());
  EXPECT_EQ(client.input, "");
  EXPECT_TRUE(advance(2 * bridge::Splice::kDrainTimeout));
  client.is_full = false;
  EXPECT_FALSE(advance());
  EXPECT_EQ(client.output, "bye");
  EXPECT_TRUE(client.output_ended);
}

TEST_F(SessionTest, LastsUntilItsDataIsAcknowledged) {
  FakeSocket& server = establish() = {.input_ended = true, .is_full = true};
  client.input_ended = true;
  EXPECT_TRUE(advance());
  server.is_full = false;
  EXPECT_FALSE(advance());
}

TEST(ProxyHandshake, RetainsDataSentWithTheRequest) {
  for (const std::string& request : {"CONNECT [::2]:80 HTTP/1.0\r\n\r\n"s,
                                     "\5\1\0\5\1\0\4"s + std::string(15, 0) + "\2\0\120"s}) {
    ProxyHandshake handshake;
    handshake.feed(request + "hello");
    EXPECT_EQ(handshake.target(), (Target{"::2", 80}));
    EXPECT_EQ(as_string_view(handshake.early_data()), "hello");
  }
}

TEST(ProxyHandshake, RejectsUnsupportedRequests) {
  const std::pair<std::string, std::string> cases[] = {
      {"\4\1", ""},
      {"\5\1\2", "\5\xff"},
      {"\5\1\0\5\3\0\1"s, "\5\0\5\7"s},
      {"\5\1\0\5\1\0\2"s, "\5\0\5\10"s},
      {"GET http://bob/ HTTP/1.1\r\n\r\n", "HTTP/1.1 501"},
      {"CONNECT bob HTTP/1.1\r\n\r\n", "HTTP/1.1 400"},
      {std::string(16 << 10, 'C'), "HTTP/1.1 400"}};
  for (const auto& [request, response] : cases) {
    ProxyHandshake handshake;
    EXPECT_THAT(handshake.feed(request), StartsWith(response));
    EXPECT_TRUE(handshake.has_failed()) << request;
  }
}

}  // namespace
}  // namespace ginnel::tcp_switch
