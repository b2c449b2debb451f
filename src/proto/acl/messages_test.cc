#include "proto/acl/messages.h"

#include <gtest/gtest.h>

#include "proto/acl/testing/rules.h"
#include "proto/wire/signing.h"

namespace ginnel::acl::testing {
namespace {

TEST(NetworkPolicy, RoundTrips) {
  const NetworkPolicy policy{
      {rule("a=b", "10.0.0.0/8", "tcp/* ip/47"), rule("*", "c", "channel/d*")}};
  EXPECT_EQ(parse_network_policy(wire::to_bytes(policy)).value(), policy);
}

TEST(NetworkPolicy, SizeCheckMatchesParser) {
  Rules rules;
  while (within_size_limits(rules)) rules.push_back(rule("k=" + std::string(250, 'v'), "*", "*"));
  EXPECT_FALSE(parse_network_policy(wire::to_bytes(NetworkPolicy{rules})));
  rules.pop_back();
  EXPECT_TRUE(parse_network_policy(wire::to_bytes(NetworkPolicy{rules})));
  EXPECT_FALSE(within_size_limits(Rules(kRulesMax + 1)));
}

}  // namespace
}  // namespace ginnel::acl::testing
