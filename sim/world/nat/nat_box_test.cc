#include "sim/world/nat/nat_box.h"

#include <gtest/gtest.h>

namespace ginnel::sim {
namespace {

const Address kOutside = Address::v4(203, 0, 113, 1);
const Endpoint kAlice{Address::v4(192, 168, 1, 2), 7700};
const Endpoint kBob{Address::v4(192, 168, 1, 3), 7700};
const Endpoint kRemote{Address::v4(198, 51, 100, 1), 1000};
const Endpoint kRemotePort{Address::v4(198, 51, 100, 1), 2000};
const Endpoint kOther{Address::v4(198, 51, 100, 2), 1000};

NatBox make_box(const NatConfig& config) { return NatBox(config, kOutside, Rng::from_seed(5)); }

// Returns the translated source endpoint, or nullopt if the packet is dropped.
std::optional<Endpoint> send_out(NatBox& box, const Endpoint& from, const Endpoint& to,
                                 Nanoseconds at = 0ns) {
  Flow flow{from, to};
  if (box.outbound(Instant{} + at, flow) != NatVerdict::kForward) return std::nullopt;
  return flow.source;
}

NatVerdict send_in(NatBox& box, const Endpoint& from, const Endpoint& to, Nanoseconds at = 0ns) {
  Flow flow{from, to};
  return box.inbound(Instant{} + at, flow);
}

// RFC 4787 section 4.1.
TEST(NatBox, AppliesMappingBehavior) {
  const auto same_port = [](Mapping mapping, const Endpoint& second) {
    NatBox box = make_box({.mapping = mapping, .allocation = PortAllocation::kRandom});
    return send_out(box, kAlice, kRemote) == send_out(box, kAlice, second);
  };
  EXPECT_TRUE(same_port(Mapping::kEndpointIndependent, kOther));
  EXPECT_TRUE(same_port(Mapping::kAddressDependent, kRemotePort));
  EXPECT_FALSE(same_port(Mapping::kAddressDependent, kOther));
  EXPECT_FALSE(same_port(Mapping::kAddressAndPortDependent, kRemotePort));
}

// RFC 4787 section 5.
TEST(NatBox, AppliesFilteringBehavior) {
  const auto admits = [](Filtering filtering, const Endpoint& from) {
    NatBox box = make_box({.filtering = filtering});
    const auto outside = send_out(box, kAlice, kRemote);
    return send_in(box, from, *outside) == NatVerdict::kForward;
  };
  EXPECT_TRUE(admits(Filtering::kEndpointIndependent, kOther));
  EXPECT_TRUE(admits(Filtering::kAddressDependent, kRemotePort));
  EXPECT_FALSE(admits(Filtering::kAddressDependent, kOther));
  EXPECT_TRUE(admits(Filtering::kAddressAndPortDependent, kRemote));
  EXPECT_FALSE(admits(Filtering::kAddressAndPortDependent, kRemotePort));
}

TEST(NatBox, TranslatesInboundDestination) {
  NatBox box = make_box({.allocation = PortAllocation::kRandom});
  Flow flow{kRemote, *send_out(box, kAlice, kRemote)};
  EXPECT_EQ(box.inbound(Instant{}, flow), NatVerdict::kForward);
  EXPECT_EQ(flow.target, kAlice);
  EXPECT_EQ(flow.source, kRemote);
}

TEST(NatBox, AppliesPortAllocationPolicy) {
  NatBox preserve = make_box({.allocation = PortAllocation::kPreserve});
  EXPECT_EQ(send_out(preserve, kAlice, kRemote), (Endpoint{kOutside, 7700}));
  NatBox sequential = make_box(
      {.mapping = Mapping::kAddressAndPortDependent, .allocation = PortAllocation::kSequential});
  EXPECT_EQ(send_out(sequential, kAlice, kRemote)->port, 30'000);
  EXPECT_EQ(send_out(sequential, kAlice, kRemotePort)->port, 30'001);
  EXPECT_EQ(send_out(sequential, kAlice, kOther)->port, 30'002);
  NatBox random = make_box(
      {.mapping = Mapping::kAddressAndPortDependent, .allocation = PortAllocation::kRandom});
  EXPECT_NE(send_out(random, kAlice, kRemote)->port + 1, send_out(random, kAlice, kOther)->port);
}

// RFC 4787 section 4.2.1: what a preserving box does when the port is taken.
TEST(NatBox, PortConflictPicksAnotherPort) {
  NatBox box = make_box({.conflict = PortConflict::kAnotherPort});
  EXPECT_EQ(send_out(box, kAlice, kRemote)->port, 7700);
  EXPECT_NE(send_out(box, kBob, kOther)->port, 7700);
}

TEST(NatBox, PerRemotePolicySharesPortAcrossRemotes) {
  NatBox box = make_box(
      {.mapping = Mapping::kAddressAndPortDependent, .conflict = PortConflict::kPerRemote});
  EXPECT_EQ(send_out(box, kAlice, kRemote)->port, 7700);
  EXPECT_EQ(send_out(box, kBob, kOther)->port, 7700);
  EXPECT_NE(send_out(box, kBob, kRemote)->port, 7700);
}

TEST(NatBox, PortOverloadingReplacesMapping) {
  NatBox box = make_box({.conflict = PortConflict::kOverload});
  send_out(box, kAlice, kRemote);
  EXPECT_EQ(send_out(box, kBob, kRemote)->port, 7700);
  Flow flow{kRemote, {kOutside, 7700}};
  EXPECT_EQ(box.inbound(Instant{}, flow), NatVerdict::kForward);
  EXPECT_EQ(flow.target, kBob);
}

TEST(NatBox, RejectPolicyDropsConflictingFlow) {
  NatBox box = make_box({.conflict = PortConflict::kReject});
  send_out(box, kAlice, kRemote);
  EXPECT_EQ(send_out(box, kBob, kRemote), std::nullopt);
}

// RFC 4787 REQ-6: outbound packets must refresh a mapping, and inbound packets may.
TEST(NatBox, MappingTimesOutUnlessRefreshed) {
  NatBox box = make_box({.timeout = 30s});
  const Endpoint outside = *send_out(box, kAlice, kRemote);
  EXPECT_EQ(send_in(box, kRemote, outside, 29s), NatVerdict::kForward);
  EXPECT_EQ(send_in(box, kRemote, outside, 30s), NatVerdict::kNoMapping);
  send_out(box, kAlice, kRemote, 40s);
  send_out(box, kAlice, kRemote, 60s);
  EXPECT_EQ(send_in(box, kRemote, outside, 89s), NatVerdict::kForward);
}

TEST(NatBox, InboundRefreshesMappingIfEnabled) {
  NatBox box = make_box({.timeout = 30s, .inbound_refreshes = true});
  const Endpoint outside = *send_out(box, kAlice, kRemote);
  for (int i = 1; i <= 10; ++i) {
    EXPECT_EQ(send_in(box, kRemote, outside, 20s * i), NatVerdict::kForward);
  }
}

// Linux uses udp_timeout until the first reply, then udp_timeout_stream.
TEST(NatBox, UsesStreamTimeoutAfterReply) {
  NatBox box = make_box({.timeout = 30s, .stream_timeout = 120s, .inbound_refreshes = true});
  const Endpoint outside = *send_out(box, kAlice, kRemote);
  EXPECT_EQ(send_in(box, kRemote, outside, 1s), NatVerdict::kForward);
  EXPECT_EQ(send_in(box, kRemote, outside, 120s), NatVerdict::kForward);
  EXPECT_EQ(send_in(box, kRemote, outside, 240s), NatVerdict::kNoMapping);
}

TEST(NatBox, PermissionExpiresIndependentlyOfMapping) {
  NatBox box = make_box({.filtering = Filtering::kAddressDependent, .timeout = 30s});
  const Endpoint outside = *send_out(box, kAlice, kRemote);
  send_out(box, kAlice, kOther, 20s);
  EXPECT_EQ(send_in(box, kRemote, outside, 35s), NatVerdict::kFiltered);
  EXPECT_EQ(send_in(box, kOther, outside, 35s), NatVerdict::kForward);
}

// Models a CGNAT that expires mappings at a fixed age, regardless of traffic.
TEST(NatBox, LifetimeExpiresActiveMapping) {
  NatBox box = make_box({.mapping = Mapping::kEndpointIndependent,
                         .allocation = PortAllocation::kRandom,
                         .lifetime = 60s,
                         .inbound_refreshes = true});
  const Endpoint outside = *send_out(box, kAlice, kRemote);
  for (int i = 1; i < 60; ++i) EXPECT_EQ(send_out(box, kAlice, kRemote, 1s * i), outside);
  EXPECT_EQ(send_in(box, kRemote, outside, 60s), NatVerdict::kNoMapping);
  EXPECT_NE(send_out(box, kAlice, kRemote, 60s), outside);
}

// RFC 4787 section 6, REQ-9: the source seen inside is the outside endpoint.
TEST(NatBox, HairpinUsesExternalSource) {
  NatBox box = make_box({.filtering = Filtering::kEndpointIndependent, .hairpin = true});
  const Endpoint bob_outside = *send_out(box, kBob, kRemote);
  Flow flow{kAlice, bob_outside};
  EXPECT_EQ(box.outbound(Instant{}, flow), NatVerdict::kHairpin);
  EXPECT_EQ(flow.target, kBob);
  EXPECT_EQ(flow.source.address, kOutside);
}

TEST(NatBox, DropsHairpinTrafficIfUnsupported) {
  NatBox box = make_box({.filtering = Filtering::kEndpointIndependent});
  Flow flow{kAlice, *send_out(box, kBob, kRemote)};
  EXPECT_EQ(box.outbound(Instant{}, flow), NatVerdict::kNoHairpin);
}

TEST(NatBox, HairpinIsFilteredLikeAnyInboundPacket) {
  NatBox box = make_box({.filtering = Filtering::kAddressAndPortDependent, .hairpin = true});
  const Endpoint bob_outside = *send_out(box, kBob, kRemote);
  Flow first{kAlice, bob_outside};
  EXPECT_EQ(box.outbound(Instant{}, first), NatVerdict::kFiltered);
  Flow reply{kBob, *send_out(box, kAlice, kRemote)};
  EXPECT_EQ(box.outbound(Instant{}, reply), NatVerdict::kHairpin);
}

TEST(NatBox, FlushDropsAllMappings) {
  NatBox box = make_box({});
  const Endpoint outside = *send_out(box, kAlice, kRemote);
  box.flush();
  EXPECT_EQ(send_in(box, kRemote, outside), NatVerdict::kNoMapping);
}

TEST(NatBox, UsesNewExternalAddress) {
  NatBox box = make_box({});
  send_out(box, kAlice, kRemote);
  box.set_outside(Address::v4(203, 0, 113, 99));
  EXPECT_EQ(send_out(box, kAlice, kRemote)->address, Address::v4(203, 0, 113, 99));
}

TEST(NatBox, FirewallFiltersWithoutTranslating) {
  NatBox box = make_box(home_nat_config(NatKind::kFirewall));
  const Endpoint host{Address::v4(203, 0, 113, 7), 7700};
  EXPECT_EQ(send_in(box, kRemote, host), NatVerdict::kNoMapping);
  EXPECT_EQ(send_out(box, host, kRemote), host);
  EXPECT_EQ(send_in(box, kRemote, host), NatVerdict::kForward);
  EXPECT_EQ(send_in(box, kOther, host), NatVerdict::kFiltered);
}

TEST(NatBox, FiltersIpv6WithoutTranslatingIt) {
  NatBox box = make_box(home_nat_config(NatKind::kSymmetric));
  const Endpoint host{*Address::parse("2001:db8:1::2"), 7700};
  const Endpoint remote{*Address::parse("2001:db8:2::2"), 7700};
  EXPECT_EQ(send_in(box, remote, host), NatVerdict::kNoMapping);
  EXPECT_EQ(send_out(box, host, remote), host);
  EXPECT_EQ(send_in(box, remote, host), NatVerdict::kForward);
}

// Conntrack clash: an early inbound packet claims the reply tuple, and retries refresh it.
TEST(NatBox, ConntrackClashRemapsPort) {
  NatBox box = make_box(home_nat_config(NatKind::kLinuxclash));
  EXPECT_EQ(send_in(box, kRemote, {kOutside, 7700}), NatVerdict::kLocal);
  EXPECT_EQ(send_out(box, kAlice, kOther)->port, 7700);
  EXPECT_NE(send_out(box, kAlice, kRemote)->port, 7700);
}

TEST(NatBox, ConntrackClashLastsWhileRefreshed) {
  NatBox box = make_box(home_nat_config(NatKind::kLinuxclash));
  for (int i = 0; i <= 10; ++i) send_in(box, kRemote, {kOutside, 7700}, 20s * i);
  EXPECT_NE(send_out(box, kAlice, kRemote, 201s)->port, 7700);
  NatBox quiet = make_box(home_nat_config(NatKind::kLinuxclash));
  send_in(quiet, kRemote, {kOutside, 7700});
  EXPECT_EQ(send_out(quiet, kAlice, kRemote, 30s)->port, 7700);
}

TEST(NatBox, OutboundFirstAvoidsConntrackClash) {
  NatBox box = make_box(home_nat_config(NatKind::kLinuxclash));
  EXPECT_EQ(send_out(box, kAlice, kRemote)->port, 7700);
  EXPECT_EQ(send_in(box, kRemote, {kOutside, 7700}), NatVerdict::kForward);
}

TEST(NatBox, UdpBlockedDropsBothDirections) {
  NatBox box = make_box(home_nat_config(NatKind::kUdpblocked));
  EXPECT_EQ(send_out(box, kAlice, kRemote), std::nullopt);
  EXPECT_EQ(send_in(box, kRemote, {kOutside, 7700}), NatVerdict::kBlocked);
}

TEST(NatBox, SweepsExpiredEntries) {
  NatBox box = make_box({.mapping = Mapping::kAddressAndPortDependent,
                         .allocation = PortAllocation::kRandom,
                         .timeout = 1s});
  for (int i = 0; i < 20'000; ++i) {
    const auto port = static_cast<std::uint16_t>(1 + i);
    ASSERT_TRUE(send_out(box, kAlice, {kRemote.address, port}, 10ms * i).has_value());
  }
  EXPECT_LE(box.entries(), 2048U);
}

}  // namespace
}  // namespace ginnel::sim
