#include "daemon/dns/dns_server.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include "io/clock.h"

namespace ginnel::daemon {
namespace {

using dns::Transport;

constexpr Address kDnsLoopback = Address::v4(127, 0, 0, 1);
// Queries for the addresses of a.corp and b.test.
constexpr const char* kCorpQuery = "123401000001000000000000016104636f72700000010001";
constexpr const char* kOwnQuery = "567801000001000000000000016204746573740000010001";

// The server under test has the DNS record b.test, and forwards `corp` to a second server.
class DnsServerTest : public ::testing::TestWithParam<Transport> {
 protected:
  void SetUp() override {
    wire::DnsSettings settings;
    settings.records["a.corp"] = {Address::v4(10, 1, 0, 9)};
    office_ = start(std::move(settings));
    forward_to({office_->local()});
  }
  void forward_to(std::vector<Endpoint> resolvers) {
    wire::DnsSettings settings;
    settings.records["b.test"] = {Address::v4(10, 66, 0, 3)};
    settings.split["corp"] = std::move(resolvers);
    server_ = start(std::move(settings));
  }
  std::unique_ptr<DnsServer> start(wire::DnsSettings settings) {
    const NameTable table("home", {.settings = std::move(settings)});
    return DnsServer::open(*loop_,
                           {.bind = {kDnsLoopback, 0},
                            .names = [table]() -> const NameTable& { return table; },
                            .is_client = [](const Address&) { return true; },
                            .may_forward = [this](const auto&...) { return may_forward_; },
                            .host_resolvers = [this] { return std::vector{office_->local()}; },
                            .prepare =
                                [this](const auto&) {
                                  ++preparations_;
                                  return is_prepared_;
                                }})
        .value();
  }
  DnsSocket connect() { return DnsSocket::connect(server_->local(), GetParam()); }
  // Returns the next message in hexadecimal.
  std::string receive(DnsSocket& client) {
    for (const Instant end = io::now() + 30s; io::now() < end; loop_->run_once(1ms)) {
      const auto response = client.poll(dns::kMessageBytesMax);
      if (response) return to_hex(*response);
      if (response.error() == DnsSocket::Pending::kClosed) return "closed";
    }
    return "timeout";
  }
  std::string ask(DnsSocket& client, const char* hex) {
    client.queue(from_hex(hex).value());
    return receive(client);
  }
  std::string ask(const char* hex) {
    DnsSocket client = connect();
    return ask(client, hex);
  }

  std::unique_ptr<io::EventLoop> loop_ = io::EventLoop::make().value();
  std::unique_ptr<DnsServer> office_, server_;
  bool may_forward_ = true;
  bool is_prepared_ = true;
  int preparations_ = 0;
};
class DnsServerUdpTest : public DnsServerTest {};
class DnsServerTcpTest : public DnsServerTest {};
INSTANTIATE_TEST_SUITE_P(, DnsServerTest, ::testing::Values(Transport::kUdp, Transport::kTcp));
INSTANTIATE_TEST_SUITE_P(, DnsServerUdpTest, ::testing::Values(Transport::kUdp));
INSTANTIATE_TEST_SUITE_P(, DnsServerTcpTest, ::testing::Values(Transport::kTcp));

TEST_P(DnsServerTest, AnswersAndForwards) {
  EXPECT_TRUE(ask(kOwnQuery).ends_with("0a420003"));
  EXPECT_TRUE(ask(kCorpQuery).ends_with("0a010009"));
}

TEST_P(DnsServerTest, QueryWaitsUntilItsNameIsPrepared) {
  is_prepared_ = false;
  DnsSocket client = connect();
  client.queue(from_hex(kOwnQuery).value());
  while (preparations_ == 0) {
    ASSERT_FALSE(client.poll(dns::kMessageBytesMax));
    loop_->run_once(1ms);
  }
  server_->resume();
  loop_->run_once(1ms);
  EXPECT_FALSE(client.poll(dns::kMessageBytesMax));
  is_prepared_ = true;
  server_->resume();
  EXPECT_TRUE(receive(client).ends_with("0a420003"));
  EXPECT_TRUE(ask(client, kCorpQuery).ends_with("0a010009"));
}

TEST_P(DnsServerTest, SplitDomainNeverFallsBackToHostResolvers) {
  forward_to({{kDnsLoopback, 1}});
  EXPECT_EQ(ask(kCorpQuery).substr(0, 8), "12348182") << "SERVFAIL";
  may_forward_ = false;
  EXPECT_EQ(ask(kCorpQuery).substr(0, 8), "12348185") << "REFUSED";
}

TEST_P(DnsServerTest, SkipsResolverWithClosedPort) {
  forward_to({{kDnsLoopback, 1}, office_->local()});
  EXPECT_TRUE(ask(kCorpQuery).ends_with("0a010009"));
}

TEST_P(DnsServerTest, SkipsResolverThatReportsFailure) {
  forward_to({{kDnsLoopback, 1}});
  const auto broken = std::exchange(server_, nullptr);
  forward_to({broken->local(), office_->local()});
  EXPECT_TRUE(ask(kCorpQuery).ends_with("0a010009"));
}

TEST(ResolverHealthTest, RestoresConfiguredOrderAfterHoldDown) {
  const std::vector<Endpoint> resolvers{{kDnsLoopback, 1}, {kDnsLoopback, 2}};
  const Instant start{};
  ResolverHealth health;
  health.record_failure(start, resolvers.front());
  EXPECT_EQ(health.best_first(start + 1s, resolvers).front().port, 2);
  EXPECT_EQ(health.best_first(start + ResolverHealth::kHoldDown, resolvers).front().port, 1);
}

TEST_P(DnsServerUdpTest, SkipsAndRemembersSilentResolver) {
  const auto silent = io::UdpSocket::open({.bind = {kDnsLoopback, 0}}).value();
  forward_to({silent->local(), office_->local()});
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(ask(kCorpQuery).ends_with("0a010009"));
  io::ReceiveBatch in(4);
  EXPECT_EQ(silent->receive(in).size(), 1u);
}

TEST_P(DnsServerUdpTest, IgnoresGarbage) {
  DnsSocket client = connect();
  ASSERT_EQ(::send(client.fd(), "noise", 5, 0), 5);
  EXPECT_EQ(ask(client, kOwnQuery).substr(0, 16), "5678858000010001");
}

TEST_P(DnsServerTcpTest, HandlesFragmentedAndPipelinedQueriesAfterHalfClose) {
  DnsSocket client = connect();
  ASSERT_TRUE(ask(client, kOwnQuery).ends_with("0a420003"));
  const ByteVector both = from_hex(std::string("0018") + kCorpQuery + "0018" + kOwnQuery).value();
  ASSERT_EQ(::send(client.fd(), both.data(), 1, 0), 1);
  loop_->run_once(1s);
  ASSERT_EQ(::send(client.fd(), &both[1], both.size() - 1, 0), std::ssize(both) - 1);
  ::shutdown(client.fd(), SHUT_WR);
  EXPECT_TRUE(receive(client).ends_with("0a010009"));
  EXPECT_TRUE(receive(client).ends_with("0a420003"));
  EXPECT_EQ(receive(client), "closed");
}

TEST_P(DnsServerTcpTest, LimitsQuerySizeAndConnections) {
  EXPECT_EQ(ask((kOwnQuery + std::string(2 * dns::kQueryBytesMax, '0')).c_str()), "closed");
  std::vector<DnsSocket> clients;
  while (std::ssize(clients) < DnsServer::kExchangesPerClientMax)
    ASSERT_TRUE(ask(clients.emplace_back(connect()), kOwnQuery).ends_with("0a420003"));
  EXPECT_EQ(ask(kOwnQuery), "closed");
}

}  // namespace
}  // namespace ginnel::daemon
