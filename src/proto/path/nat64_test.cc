#include "proto/path/nat64.h"

#include <gtest/gtest.h>

namespace ginnel::path {
namespace {

Endpoint nat64_endpoint(const char* address) { return {Address::parse(address).value(), 7700}; }

// The examples of RFC 6052 section 2.4, and a prefix that contains a well-known address.
TEST(Nat64, TranslatesWithEveryPrefixLength) {
  const Endpoint v4 = nat64_endpoint("192.0.2.33");
  for (const auto& [discovered, expected] : std::to_array<std::pair<const char*, const char*>>({
           {"2001:db8:c000:aa::", "2001:db8:c000:221::"},
           {"2001:db8:1c0:0:aa::", "2001:db8:1c0:2:21::"},
           {"2001:db8:122:c000:0:aa00::", "2001:db8:122:c000:2:2100::"},
           {"2001:db8:122:3c0:0:ab::", "2001:db8:122:3c0:0:221::"},
           {"2001:db8:122:344:c0:0:aa00:0", "2001:db8:122:344:c0:2:2100:0"},
           {"64:ff9b::c000:ab", "64:ff9b::c000:221"},
           {"2001:db8:c000:aa::c000:aa", "2001:db8:c000:aa::c000:221"},
       })) {
    const Nat64 nat64 = Nat64::discover({nat64_endpoint(discovered), nat64_endpoint(discovered)});
    EXPECT_EQ(nat64.expand({v4}), (std::vector{nat64_endpoint(expected), v4})) << discovered;
    EXPECT_EQ(nat64.original(nat64_endpoint(expected)), v4) << discovered;
  }
}

TEST(Nat64, IgnoresRecordsThatAreNotSynthesized) {
  EXPECT_EQ(Nat64::discover({nat64_endpoint("192.0.0.170"), nat64_endpoint("2001:db8::1")}),
            Nat64());
}

TEST(Nat64, TranslatesOnlyPublicIpv4) {
  const std::vector others{nat64_endpoint("192.168.1.2"), nat64_endpoint("2001:db8::1")};
  EXPECT_EQ(Nat64::discover({nat64_endpoint("64:ff9b::c000:aa")}).expand(others), others);
}

}  // namespace
}  // namespace ginnel::path
