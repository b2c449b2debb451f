#include "proto/acl/network_policy.h"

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

TEST(NetworkPolicy, RulesGroupsAndTestsSelectAnOwner) {
  EXPECT_FALSE(PrincipalSelector::parse("owner:") || PrincipalSelector::parse("owner:Ann"));
  const auto subjects = parse_selectors<TestSubject>;
  const Service ssh = Service::ip(kTcp, 22);
  NetworkPolicy policy{
      .rules = {rule("group:staff", "owner:ops", "tcp/22")},
      .groups = {{"staff", parse_selectors<PrincipalSelector>("owner:ann@example.org")}},
      .tests = {{subjects("group:staff"), subjects("owner:ops"), {ssh}, {}},
                {subjects("owner:ann ann"), subjects("owner:ops"), {}, {ssh}}}};
  EXPECT_EQ(parse_network_policy(wire::to_bytes(policy)).value(), policy);
  EXPECT_TRUE(run_tests(policy).empty());
  policy.routes = {{{}, {kAllIpv4}, parse_selectors<PrincipalSelector>("group:staff")}};
  EXPECT_NE(policy.problem(), "") << "a router cannot be selected by its owner";
}

TEST(NetworkPolicy, SizeCheckMatchesParser) {
  Rules rules;
  const std::string tag = "k=" + std::string(250, 'v');
  while (NetworkPolicy{rules}.problem().empty()) rules.push_back(rule(tag, tag, "*"));
  EXPECT_FALSE(parse_network_policy(wire::to_bytes(NetworkPolicy{rules})));
  rules.pop_back();
  EXPECT_TRUE(parse_network_policy(wire::to_bytes(NetworkPolicy{rules})));
  EXPECT_NE(NetworkPolicy{Rules(kRulesMax + 1)}.problem(), "");
}

TEST(NetworkPolicy, ExpansionIsBounded) {
  const NetworkPolicy policy{Rules(200, rule("group:g", "*", "*")),
                             {{"g", Selectors(200, *PrincipalSelector::parse("a"))}}};
  EXPECT_FALSE(parse_network_policy(wire::to_bytes(policy)));
}

}  // namespace
}  // namespace ginnel::acl::testing
