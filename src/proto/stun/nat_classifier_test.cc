#include "proto/stun/nat_classifier.h"

#include <gtest/gtest.h>

namespace ginnel::stun {
namespace {

const Endpoint kHubA = *Endpoint::parse("203.0.113.2:7700");
const Endpoint kHubAProbe = *Endpoint::parse("203.0.113.2:7701");
const Endpoint kHubB = *Endpoint::parse("203.0.113.3:7700");
const Address kLocal = *Address::parse("192.168.1.2");

NatClassifier behind_nat() {
  NatClassifier nat;
  nat.set_local_addresses({kLocal}, 4000);
  return nat;
}
Endpoint external(std::uint16_t port) { return {*Address::parse("198.51.100.7"), port}; }

TEST(NatClassifier, OneResponseIsInconclusive) {
  auto nat = behind_nat();
  nat.record_mapped(kHubA, external(4000));
  EXPECT_EQ(nat.classify(), NatClass{});
}

TEST(NatClassifier, DetectsNoTranslation) {
  NatClassifier nat;
  nat.set_local_addresses({external(0).address}, 4000);
  nat.record_mapped(kHubA, external(4000));
  EXPECT_EQ(nat.classify().mapping, Mapping::kNone);
}

TEST(NatClassifier, DetectsEndpointIndependentMapping) {
  auto nat = behind_nat();
  nat.record_mapped(kHubA, external(4164));
  nat.record_mapped(kHubAProbe, external(4164));
  EXPECT_EQ(nat.classify().mapping, Mapping::kEim);
}

TEST(NatClassifier, DetectsPortDependentMapping) {
  auto nat = behind_nat();
  nat.record_mapped(kHubA, external(4164));
  nat.record_mapped(kHubAProbe, external(4165));
  EXPECT_EQ(nat.classify().mapping, Mapping::kApdm);
}

TEST(NatClassifier, DetectsAddressDependentMapping) {
  auto nat = behind_nat();
  nat.record_mapped(kHubA, external(4164));
  nat.record_mapped(kHubAProbe, external(4164));
  nat.record_mapped(kHubB, external(4999));
  EXPECT_EQ(nat.classify().mapping, Mapping::kAdm);
}

TEST(NatClassifier, AssumesPortDependentWithoutSecondPort) {
  auto nat = behind_nat();
  nat.record_mapped(kHubA, external(4164));
  nat.record_mapped(kHubB, external(4999));
  EXPECT_EQ(nat.classify().mapping, Mapping::kApdm);
}

TEST(NatClassifier, DoesNotCompareFamilies) {
  auto nat = behind_nat();
  nat.record_mapped(kHubA, external(4164));
  nat.record_mapped(*Endpoint::parse("[2001:db8::2]:7700"), *Endpoint::parse("[2001:db8::7]:4000"));
  EXPECT_EQ(nat.classify().mapping, Mapping::kUnknown);
}

TEST(NatClassifier, DetectsPortDependentFiltering) {
  auto nat = behind_nat();
  nat.record_change_port(false);
  EXPECT_EQ(nat.classify().filtering, Filtering::kApdf);
}

TEST(NatClassifier, TimeoutDoesNotOverrideChangePortResponse) {
  auto nat = behind_nat();
  nat.record_change_port(true);
  EXPECT_EQ(nat.classify().filtering, Filtering::kUnknown);
  nat.record_change_port(false);
  EXPECT_EQ(nat.classify().filtering, Filtering::kUnknown);
}

TEST(NatClassifier, BoundsStoredResponses) {
  auto nat = behind_nat();
  for (std::uint16_t i = 1; i < 100; ++i) nat.record_mapped({kHubA.address, i}, external(i));
  EXPECT_EQ(nat.mapped().size(), NatClassifier::kServersMax);
}

TEST(NatClassifier, ResetClearsMeasurements) {
  auto nat = behind_nat();
  nat.record_mapped(kHubA, external(4164));
  nat.record_mapped(kHubAProbe, external(4164));
  nat.record_change_port(false);
  nat.reset();
  EXPECT_EQ(nat.classify(), NatClass{});
}

}  // namespace
}  // namespace ginnel::stun
