// Verifies each preset with NatClassifier, against the same expectations as the kernel NATs.
#include <gtest/gtest.h>

#include "sim/world/nat/nat_classifier.h"
#include "sim/world/site_builder.h"

namespace ginnel::sim {
namespace {

NatClassifier::Result classify(NatKind kind, std::uint64_t seed = 11) {
  World world({.seed = seed});
  SiteBuilder sites(world);
  const auto server = world.add_machine("server", std::make_unique<ReflectorServer>());
  sites.attach(server, sites.add_site(NatKind::kOpen), {.addresses = 2});
  const auto addresses = world.machine(server).addresses();
  const auto client = world.add_machine(
      "client", std::make_unique<NatClassifier>(std::array{addresses[0], addresses[1]}));
  sites.attach(client, sites.add_site(kind, {.wan = symmetric_link({.delay = 20ms})}));
  world.start(server);
  world.start(client);
  world.run_for(NatClassifier::kDuration);
  return world.host<NatClassifier>(client).result();
}

struct Expected {
  NatKind kind;
  Mapping mapping;
  Filtering filtering;
  bool hairpin = false;
};
constexpr auto kNone = Mapping::kNone;
constexpr auto kEim = Mapping::kEndpointIndependent;
constexpr auto kApdm = Mapping::kAddressAndPortDependent;
constexpr auto kEif = Filtering::kEndpointIndependent;
constexpr auto kAdf = Filtering::kAddressDependent;
constexpr auto kApdf = Filtering::kAddressAndPortDependent;

class NatPreset : public testing::TestWithParam<Expected> {};

TEST_P(NatPreset, MatchesExpectedBehavior) {
  const NatClassifier::Result result = classify(GetParam().kind);
  ASSERT_TRUE(result.udp);
  EXPECT_EQ(result.mapping, GetParam().mapping);
  EXPECT_EQ(result.filtering, GetParam().filtering);
  EXPECT_EQ(result.hairpin, GetParam().hairpin);
}

INSTANTIATE_TEST_SUITE_P(OwnedMap, NatPreset,
                         testing::Values(Expected{NatKind::kOpen, kNone, kEif},
                                         Expected{NatKind::kFirewall, kNone, kApdf},
                                         Expected{NatKind::kFullcone, kEim, kEif},
                                         Expected{NatKind::kRestricted, kEim, kAdf},
                                         Expected{NatKind::kPortrestricted, kEim, kApdf},
                                         Expected{NatKind::kLinuxclash, kEim, kApdf},
                                         Expected{NatKind::kSymmetric, kApdm, kApdf},
                                         Expected{NatKind::kSymseq, kApdm, kApdf},
                                         Expected{NatKind::kCgnat, kEim, kApdf},
                                         Expected{NatKind::kCgnatsym, kApdm, kApdf},
                                         Expected{NatKind::kSamelan, kEim, kApdf},
                                         Expected{NatKind::kSamelanhp, kEim, kEif, true},
                                         Expected{NatKind::kCgnatpair, kEim, kApdf}),
                         [](const auto& each) { return std::string(nat_name(each.param.kind)); });

TEST(NatPresets, UdpblockedDropsAllProbes) { EXPECT_FALSE(classify(NatKind::kUdpblocked).udp); }

TEST(NatPresets, SymseqAllocatesSequentialPorts) {
  EXPECT_EQ(classify(NatKind::kSymseq).ports, (std::vector<std::uint16_t>{30'000, 30'001, 30'002}));
}

TEST(NatPresets, SymmetricPortsDependOnSeed) {
  EXPECT_EQ(classify(NatKind::kSymmetric, 1).ports, classify(NatKind::kSymmetric, 1).ports);
  EXPECT_NE(classify(NatKind::kSymmetric, 1).ports, classify(NatKind::kSymmetric, 2).ports);
}

TEST(NatPresets, NamesRoundTrip) {
  for (std::size_t i = 0; i < static_cast<std::size_t>(NatKind::kCount); ++i) {
    const auto kind = static_cast<NatKind>(i);
    EXPECT_EQ(nat_kind(nat_name(kind)), kind);
  }
  EXPECT_EQ(nat_kind("cone"), std::nullopt);
}

}  // namespace
}  // namespace ginnel::sim
