// One node behind a simple simulated NAT, and the real STUN servers of hubs.
#include "node/paths/endpoints/nat_discovery.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "proto/stun/binding_server.h"

namespace ginnel::node {
namespace {

using stun::Filtering;
using stun::Mapping;
using stun::ServerPort;

const Endpoint kPrimaryHub = *Endpoint::parse("203.0.113.2:7700");
const Endpoint kHubProbe = *Endpoint::parse("203.0.113.2:7701");
const Endpoint kOtherHub = *Endpoint::parse("198.51.100.2:7700");
const Address kPrivate = *Address::parse("192.168.1.2");
const Address kOutside = *Address::parse("198.51.100.77");
constexpr std::uint16_t kPort = 4000;
constexpr std::uint16_t kSecondPort = 4001;

struct Nat {
  bool translates = true;
  bool port_per_target = false;  // symmetric
  bool filters = true;           // by address and port
  bool udp = true;
};

class NatDiscoveryTest : public ::testing::Test {
 protected:
  static constexpr Nanoseconds kConntrackTimeout = 30s;  // nf_conntrack_udp_timeout

  void SetUp() override { discovery_.set_local({nat_.translates ? kPrivate : kOutside}, kPort); }
  void start_behind(const Nat& nat) {
    nat_ = nat;
    SetUp();
    discovery_.set_servers(now_, {{kPrimaryHub, kHubProbe.port}});
  }
  void run(Nanoseconds time) {
    const Instant end = now_ + time;
    for (;;) {
      std::array<std::byte, 1500> slot{};
      while (const auto out = discovery_.poll_transmit(now_, slot)) {
        ++requests_[out->to];
        if (nat_.udp) send(out->path, out->to, Bytes(slot).first(out->size));
      }
      const auto next = discovery_.next_timeout();
      if (!next || *next > end) break;
      now_ = std::max(now_, *next);
      discovery_.handle_timeout(now_);
    }
    now_ = end;
  }

  bool is_live(const std::map<Endpoint, Instant>& table, const Endpoint& key) const {
    const auto it = table.find(key);
    return it != table.end() && now_ - it->second < kConntrackTimeout;
  }
  Endpoint external_endpoint(PathId socket, const Endpoint& target) {
    if (socket == kProbeSocket) return {kOutside, kSecondPort};
    if (!nat_.translates) return {kOutside, kPort};
    if (!nat_.port_per_target) return {kOutside, kPort};
    if (!ports_.contains(target))
      ports_[target] = static_cast<std::uint16_t>(50'000 + ports_.size());
    return {kOutside, ports_[target]};
  }
  void send(PathId socket, const Endpoint& to, Bytes request) {
    const Endpoint from = external_endpoint(socket, to);
    auto& open = open_[socket];
    open[to] = now_;
    stun::BindingServer& server = to.address == kPrimaryHub.address ? hub_ : other_hub_;
    std::array<std::byte, 1500> out{};
    const auto port = to.port == kHubProbe.port ? ServerPort::kProbe : ServerPort::kMain;
    const Endpoint& reported = &server == &other_hub_ && false_mapping_ ? *false_mapping_ : from;
    const auto response = server.handle_request(now_, reported, port, request, out);
    if (!response) return;
    const Endpoint source{to.address,
                          response->from == ServerPort::kProbe ? kHubProbe.port : kPrimaryHub.port};
    if (nat_.filters && !is_live(open, source)) {
      unsolicited_.insert(socket);
      return;
    }
    now_ = now_ + 1ms;
    EXPECT_TRUE(discovery_.handle_response(now_, socket, source, Bytes(out).first(response->size)));
  }

  Instant now_{1'000'000'000};
  Nat nat_;
  std::map<PathId, std::map<Endpoint, Instant>> open_;  // last send, by socket and target
  std::set<PathId> unsolicited_;  // sockets that got packets from other senders
  std::map<Endpoint, std::uint16_t> ports_;
  std::map<Endpoint, int> requests_;
  std::optional<Endpoint> false_mapping_;  // reported by the other hub
  stun::BindingServer hub_{{.address = kPrimaryHub.address, .main_port = 7700, .probe_port = 7701}};
  stun::BindingServer other_hub_{{.address = kOtherHub.address, .main_port = 7700}};
  NatDiscovery discovery_{Rng::from_seed(7)};
};

TEST_F(NatDiscoveryTest, DetectsPortRestrictedConeWithOneHub) {
  start_behind({});
  run(3s);
  EXPECT_EQ(discovery_.nat(), (stun::NatClass{Mapping::kEim, Filtering::kApdf}));
  EXPECT_EQ(discovery_.mapped(), (std::vector<Endpoint>{{kOutside, kPort}}));
  EXPECT_TRUE(discovery_.poll_event());
}

TEST_F(NatDiscoveryTest, PortIndependentFilteringStaysUnknown) {
  start_behind({.filters = false});
  run(3s);
  EXPECT_EQ(discovery_.nat(), (stun::NatClass{Mapping::kEim, Filtering::kUnknown}));
}

TEST_F(NatDiscoveryTest, DetectsSymmetricNat) {
  start_behind({.port_per_target = true});
  run(3s);
  EXPECT_EQ(discovery_.nat(), (stun::NatClass{Mapping::kApdm, Filtering::kApdf}));
  run(3min);
  EXPECT_EQ(discovery_.nat().mapping, Mapping::kApdm);
}

TEST_F(NatDiscoveryTest, DetectsFirewallWithoutNat) {
  start_behind({.translates = false});
  run(3s);
  EXPECT_EQ(discovery_.nat(), (stun::NatClass{Mapping::kNone, Filtering::kApdf}));
}

// On a Linux NAT an unsolicited packet may take the port that our own packet would have got.
TEST_F(NatDiscoveryTest, FilteringTestUsesOnlyProbeSocket) {
  start_behind({});
  run(1h);
  EXPECT_EQ(unsolicited_, std::set<PathId>{kProbeSocket});
}

TEST_F(NatDiscoveryTest, ComparesMappingsFromTwoHubs) {
  nat_ = {.port_per_target = true};
  SetUp();
  discovery_.set_servers(now_, {{kPrimaryHub, 0}, {kOtherHub, 0}});
  run(3s);
  EXPECT_EQ(discovery_.nat().mapping, Mapping::kApdm);
  EXPECT_EQ(discovery_.mapped().size(), 2u);
}

TEST_F(NatDiscoveryTest, FalseMappingDoesNotHideOthers) {
  false_mapping_ = Endpoint{Address::v4(192, 0, 2, 66), 6666};
  start_behind({});
  discovery_.set_servers(now_, {{kOtherHub, 0}, {kPrimaryHub, kHubProbe.port}});
  run(3s);
  EXPECT_EQ(discovery_.mapped(), (std::vector<Endpoint>{*false_mapping_, {kOutside, kPort}}));
}

TEST_F(NatDiscoveryTest, DetectsBlockedUdpAndRecovers) {
  start_behind({.udp = false});
  run(1s);
  EXPECT_FALSE(discovery_.udp_blocked());
  run(2s);
  EXPECT_TRUE(discovery_.udp_blocked());
  nat_.udp = true;
  run(NatDiscovery::kRetryInterval + 3s);
  EXPECT_FALSE(discovery_.udp_blocked());
  EXPECT_EQ(discovery_.nat().mapping, Mapping::kEim);
}

TEST_F(NatDiscoveryTest, NetworkChangeRestartsDiscovery) {
  start_behind({.port_per_target = true});
  run(3s);
  nat_ = {.translates = false, .filters = false};
  discovery_.set_local({kOutside}, kPort);
  open_.clear();
  discovery_.network_changed(now_);
  run(3s);
  EXPECT_EQ(discovery_.nat().mapping, Mapping::kNone);
}

TEST_F(NatDiscoveryTest, RefreshesPeriodically) {
  start_behind({});
  run(3s);
  requests_.clear();
  run(1h);
  const int per_run = 1 + NatDiscovery::kAttemptsMax;  // main port, and change-port without answer
  EXPECT_EQ(requests_[kPrimaryHub], 5 * per_run);
  EXPECT_EQ(requests_[kHubProbe], 5);
  EXPECT_EQ(discovery_.nat().filtering, Filtering::kApdf);
}

TEST_F(NatDiscoveryTest, IgnoresWrongSourceOrTransaction) {
  discovery_.set_servers(now_, {{kPrimaryHub, 0}});
  std::array<std::byte, 1500> slot{};
  std::array<std::byte, 1500> out{};
  const auto request = discovery_.poll_transmit(now_, slot);
  ASSERT_TRUE(request);
  const auto response = hub_.handle_request(now_, {kOutside, 9}, ServerPort::kMain,
                                            Bytes(slot).first(request->size), out);
  const Bytes bytes = Bytes(out).first(response->size);
  EXPECT_FALSE(discovery_.handle_response(now_, kSocket, kOtherHub, bytes));
  out[8] ^= std::byte{1};  // changes the transaction id
  EXPECT_FALSE(discovery_.handle_response(now_, kSocket, kPrimaryHub, bytes));
  out[8] ^= std::byte{1};
  EXPECT_TRUE(discovery_.handle_response(now_, kSocket, kPrimaryHub, bytes));
  EXPECT_FALSE(discovery_.handle_response(now_, kSocket, kPrimaryHub, bytes));
}

}  // namespace
}  // namespace ginnel::node
