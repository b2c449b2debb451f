#include "proto/acl/filter.h"

#include <gtest/gtest.h>

#include <map>

#include "base/internet.h"
#include "base/rng.h"
#include "proto/acl/testing/rules.h"

namespace ginnel::acl::testing {
namespace {

const Address kLocal = Address::v4(10, 66, 0, 1), kLocal6 = *Address::parse("fd66::1");
const Address kPeer = Address::v4(10, 66, 0, 2), kPeer6 = *Address::parse("fd66::2");
const Address kWgClient = Address::v4(10, 66, 0, 3);

struct FilterTest : ::testing::Test {
  void set(Rules network, Rules local = {}) {
    filter.emplace(Policy{std::move(network), std::move(local)},
                   std::vector<Principal>{{{}, "us", {{"role", "db"}}, {kLocal, kLocal6}},
                                          {{}, "them", {}, {kPeer, kPeer6}},
                                          {{}, "phone", {}, {kWgClient}, true}},
                   flows, host);
  }
  bool in(ConstBytes packet) { return filter->evaluate(now, Direction::kIn, packet).allowed; }
  bool out(ConstBytes packet) { return filter->evaluate(now, Direction::kOut, packet).allowed; }

  Instant now{1'000'000'000};
  std::shared_ptr<FlowTables> flows = std::make_shared<FlowTables>(crypto::SipKey{1});
  HostRanges host;
  std::optional<Filter> filter;
  const ByteVector query = ip(kLocal, kPeer, kUdp, udp(4000, 53));
  const ByteVector reply = ip(kPeer, kLocal, kUdp, udp(53, 4000));
};

TEST_F(FilterTest, ServerCanReplyButNotInitiate) {
  set({rule("us", "them", "tcp/22")});
  EXPECT_TRUE(in(ip(kPeer, kLocal, kTcp, tcp(22, 80, kSynFlag | kAckFlag))));
  EXPECT_FALSE(in(ip(kPeer, kLocal, kTcp, tcp(22, 80, kSynFlag))));
  EXPECT_FALSE(in(ip(kPeer, kLocal, kTcp, tcp(22, 80, 0xff - kAckFlag))));
  EXPECT_FALSE(in(ip(kPeer, kLocal, kTcp, tcp(23, 80, kAckFlag))));
}

TEST_F(FilterTest, OwnerSelectorsMatchOnlyDevicesThatHaveAnOwner) {
  const Policy policy{{rule("*", "owner:@same", "tcp/22"), rule("owner:*", "*", "tcp/80")}, {}};
  for (const std::string ours : {"", "ann"}) {
    for (const std::string theirs : {"", "ann", "ben"}) {
      const Principal us{.name = "us", .addresses = {kLocal}, .owner = ours};
      const Principal them{.name = "them", .addresses = {kPeer}, .owner = theirs};
      filter.emplace(policy, std::vector{us, them}, flows);
      const bool is_same = ours == "ann" && theirs == "ann";
      EXPECT_EQ(in(ip(kPeer, kLocal, kTcp, tcp(4000, 22, kSynFlag))), is_same);
      EXPECT_EQ(out(ip(kLocal, kPeer, kTcp, tcp(22, 4000, kAckFlag))), is_same);
      EXPECT_EQ(!policy.denied_by(them, us, Service::ip(kTcp, 22)), is_same);
      EXPECT_EQ(in(ip(kPeer, kLocal, kTcp, tcp(4000, 80, kSynFlag))), !theirs.empty());
      EXPECT_FALSE(in(ip(Address::v4(192, 0, 2, 1), kLocal, kTcp, tcp(4000, 22, kSynFlag))));
    }
  }
}

TEST_F(FilterTest, ChangingNodesEqualsRebuilding) {
  const Policy policy{{rule("alice", "us", "tcp/22")}, {}};
  const auto address_of = [](std::uint64_t n) {
    return Address::v4(10, 66, 0, static_cast<std::uint8_t>(1 + n));
  };
  std::map<Id, Principal> nodes;
  const auto rebuild = [&] {
    std::vector<Principal> all{{{}, "us", {}, {kLocal}}};
    for (const auto& [id, node] : nodes) all.push_back(node);
    return Filter(policy, all, flows);
  };
  Filter updated = rebuild();
  Rng rng = Rng::from_seed(1);
  for (int step = 0; step < 500; ++step) {
    const Id id(Role::kPeer, {static_cast<std::uint8_t>(1 + rng.below(4))});
    std::optional<Principal> node;
    if (rng.chance(0.7))
      node = Principal{id, rng.chance(0.5) ? "alice" : "bob", {}, {address_of(rng.below(12))}};
    nodes.erase(id);
    if (node) nodes[id] = *node;
    const Filter expected = rebuild();
    if (!updated.set_node(id, node)) updated = expected;
    for (std::uint64_t n = 0; n < 12; ++n) {
      const ByteVector syn = ip(address_of(n), kLocal, kTcp, tcp(4000, 22, kSynFlag));
      ASSERT_EQ(updated.principal_at(address_of(n)), expected.principal_at(address_of(n)));
      ASSERT_EQ(updated.evaluate(now, Direction::kIn, syn).allowed,
                expected.evaluate(now, Direction::kIn, syn).allowed);
    }
  }
}

TEST_F(FilterTest, AllowsUdpRepliesUntilIdleTimeout) {
  set({rule("us", "them", "udp/53")});
  EXPECT_FALSE(in(reply));
  EXPECT_TRUE(out(query));
  EXPECT_FALSE(in(ip(kPeer, kLocal, kUdp, udp(53, 4001))));
  for (const auto step : {-1s, FlowTable::kIdleTimeout, FlowTable::kIdleTimeout}) {
    now = now + step;
    EXPECT_TRUE(in(reply));
  }
  now = now + FlowTable::kIdleTimeout + 1s;
  EXPECT_FALSE(in(reply));
}

TEST_F(FilterTest, TrackedFlowRequiresCurrentRule) {
  set({rule("us", "them", "udp/53")});
  EXPECT_TRUE(out(query));
  set({rule("us", "*", "udp/*")});
  EXPECT_TRUE(in(reply));
  set({rule("us", "them", "udp/54")});
  EXPECT_FALSE(in(reply));
}

TEST_F(FilterTest, InboundFloodDoesNotEvictOutboundFlows) {
  set({rule("us", "them", "udp/53"), rule("phone", "us", "udp/*")});
  EXPECT_TRUE(out(query));
  now = now + 5s;
  for (std::uint16_t from = 0; from < 400; ++from) {
    for (std::uint16_t to = 0; to < 400; ++to) in(ip(kWgClient, kLocal, kUdp, udp(from, to)));
  }
  EXPECT_TRUE(in(reply));
}

TEST_F(FilterTest, FloodDoesNotEvictOtherPeersFlows) {
  set({rule("them phone", "us", "udp/4000")});
  EXPECT_TRUE(in(reply));
  now = now + 5s;
  for (std::uint16_t from = 1; from != 0; ++from) in(ip(kWgClient, kLocal, kUdp, udp(from, 4000)));
  EXPECT_TRUE(out(query));
}

TEST_F(FilterTest, InternetRuleDoesNotExposeLocalAddresses) {
  const Prefix lan = *Prefix::parse("192.168.7.0/24");
  host = {{lan, *Prefix::parse("172.17.0.1")}, {lan, *Prefix::parse("0.0.0.0/0")}};
  set({rule("*", "0.0.0.0/0", "*")});
  const auto reaches = [&](const char* to) {
    return in(ip(kPeer, *Address::parse(to), kUdp, udp(1, 2)));
  };
  EXPECT_TRUE(reaches("198.51.100.1"));
  EXPECT_TRUE(reaches("192.168.7.1"));
  EXPECT_FALSE(reaches("172.17.0.1"));
  EXPECT_FALSE(reaches("255.255.255.255"));
}

TEST_F(FilterTest, InternetSelectorExcludesNodesAndSubnets) {
  const Prefix lan = *Prefix::parse("198.51.100.0/24"), lan6 = *Prefix::parse("2001:db8:1::/64");
  host = {.local = {*Prefix::parse("203.0.113.0/24"), *Prefix::parse("203.0.113.2")},
          .advertised = {lan, lan6, kAllIpv4, kAllIpv6},
          .subnets = {lan, lan6}};
  set({rule("them", "internet", "*")});
  const auto reaches = [&](const char* text) {
    const Address to = *Address::parse(text);
    return in(ip(to.is_v4() ? kPeer : kPeer6, to, kUdp, udp(1, 2)));
  };
  for (const char* to : {"192.0.2.1", "172.32.0.1", "2001:db8::1", "203.0.113.2"})
    EXPECT_TRUE(reaches(to)) << to;
  for (const char* to : {"10.66.0.1", "172.31.0.1", "100.64.0.1", "169.254.169.254", "fd00::1",
                         "64:ff9b::a00:1", "198.51.100.1", "2001:db8:1::1", "203.0.113.3"})
    EXPECT_FALSE(reaches(to)) << to;
}

TEST_F(FilterTest, InternetAccessIncludesTheResolverOfAnExitNode) {
  const ByteVector lookup = ip(kPeer, kLocal, kUdp, udp(9, kOverlayDnsPort));
  set({rule("them", "internet", "tcp/443")});
  EXPECT_FALSE(in(lookup));
  host.exit_nodes = {kLocal};
  for (const char* to : {"internet", "0.0.0.0/0"}) {
    set({rule("them", to, "tcp/443")});
    EXPECT_TRUE(in(lookup));
    EXPECT_TRUE(out(ip(kLocal, kPeer, kUdp, udp(kOverlayDnsPort, 9))));
  }
  set({rule("them", "192.168.7.0/24", "*")});
  EXPECT_FALSE(in(lookup));
}

// RFC 1858 sections 3 and 4.
TEST_F(FilterTest, DropsTinyAndOverlappingTcpFragments) {
  set({rule("us", "them", "tcp/22")});
  EXPECT_FALSE(in(ip(kPeer, kLocal, kTcp, udp(22, 80), 0x2000)));
  EXPECT_FALSE(in(ip(kPeer, kLocal, kTcp, ByteVector(16), 1)));
  EXPECT_TRUE(in(ip(kPeer, kLocal, kTcp, ByteVector(16), 3)));
  EXPECT_FALSE(in(ip(kWgClient, kLocal, kTcp, ByteVector(16), 3)));
}

TEST_F(FilterTest, ExtensionHeadersCannotBypassPortRules) {
  set({rule("them", "us", "tcp/22")});
  EXPECT_TRUE(in(ip(kPeer6, kLocal6, 60, header(44, header(kTcp, tcp(9, 22, kSynFlag), 1)))));
  EXPECT_FALSE(in(ip(kPeer6, kLocal6, 60, header(44, header(kTcp, tcp(9, 23, kSynFlag), 1)))));
  EXPECT_FALSE(in(ip(kPeer6, kLocal6, 44, header(60, header(kTcp), 1))));
  EXPECT_FALSE(in(ip(kPeer6, kLocal6, 43, header(kTcp, tcp(9, 22, kSynFlag)))));
}

TEST_F(FilterTest, AllowsRelatedIcmpErrorsWithoutCreatingFlow) {
  set({rule("us", "them", "udp/53")});
  EXPECT_TRUE(in(ip(kPeer, kLocal, kIcmp, header(3, query))));
  EXPECT_FALSE(in(reply));
  EXPECT_FALSE(in(ip(kPeer, kLocal, kIcmp, header(5, query))));
  EXPECT_FALSE(in(ip(kPeer, kWgClient, kIcmp, header(3, query))));
  EXPECT_FALSE(in(ip(kPeer, kLocal, kIcmp, header(3, ip(kLocal, kPeer, kUdp, udp(1, 2))))));
  EXPECT_TRUE(in(ip(kPeer6, kLocal6, kIcmp6, header(2, ip(kLocal6, kPeer6, kUdp, udp(1, 53))))));
}

TEST_F(FilterTest, ImplicitlyAllowsDnsOnlyFromOwnWgClients) {
  set({rule("us", "them", "icmp")});
  EXPECT_TRUE(in(ip(kWgClient, kLocal, kUdp, udp(9, 53))));
  EXPECT_TRUE(out(ip(kLocal, kWgClient, kUdp, udp(53, 9))));
  EXPECT_FALSE(in(ip(kWgClient, kPeer, kUdp, udp(9, 53))));
  EXPECT_FALSE(in(ip(kPeer, kLocal, kUdp, udp(9, 53))));
}

// Policy and Filter must agree, because `policy test` and messaging use Policy while IP packets use
// Filter.
TEST_F(FilterTest, AgreesWithPolicy) {
  Rng rng = Rng::from_seed(3);
  const auto choices = parse_selectors<PrincipalSelector>(
      "* us them role=db 10.66.0.0/16 192.168.7.0/24 0.0.0.0/0 ::/0 internet");
  const std::array hosts{kLocal, kPeer, Address::v4(192, 168, 7, 1), Address::v4(198, 51, 100, 1)};
  const auto port = [&] { return static_cast<std::uint16_t>(rng.below(20)); };
  const auto rules = [&] {
    Rules all(rng.below(5) * 64);
    for (Rule& entry : all)
      entry = {{choices[rng.below(9)]}, {choices[rng.below(9)]}, {Service::ip(kTcp, port())}};
    return all;
  };
  for (int i = 0; i < 5000; ++i) {
    if (i % 200 == 0) set(rules(), rules());
    const Address from = hosts[rng.below(4)], to = hosts[rng.below(4)];
    const Service service = Service::ip(kTcp, port());
    ASSERT_EQ(
        in(ip(from, to, kTcp, tcp(1, service.first_port, kSynFlag))),
        !filter->policy().denied_by(filter->principal_at(from), filter->principal_at(to), service));
  }
}

}  // namespace
}  // namespace ginnel::acl::testing
