#include "proto/acl/policy.h"

#include <gtest/gtest.h>

#include "proto/acl/testing/rules.h"

namespace ginnel::acl::testing {
namespace {

const Principal kAlice{
    Id(Role::kPeer, {1}), "alice", {{"role", "ops"}}, {Address::v4(10, 66, 0, 1)}};
const Principal kBob{Id(Role::kPeer, {2}), "bob", {{"role", "db"}}, {Address::v4(10, 66, 0, 2)}};

TEST(Rule, RejectsInvalidSelectors) {
  for (const char* spec : {"", "tcp", "tcp/", "tcp/65536", "tcp/9-1", "tcp/1-", "tcp/-1", "tcp/22x",
                           "ip/256", "channel/", "file"}) {
    EXPECT_FALSE(Service::parse(spec)) << spec;
  }
  for (const char* spec : {"", "=db", "Alice", "role:db", "10.0.0.0/33", "10.0.0"}) {
    EXPECT_FALSE(PrincipalSelector::parse(spec)) << spec;
  }
}

TEST(Rule, MatchesByTagNameIdOrAddress) {
  for (const PrincipalSelector& selector :
       parse_selectors<PrincipalSelector>("role=ops alice 10.66.0.0/31 " + kAlice.id.text())) {
    EXPECT_TRUE(selector.matches(kAlice)) << selector.text;
    EXPECT_FALSE(selector.matches(kBob)) << selector.text;
  }
}

TEST(Rule, DefaultRouteDoesNotMatchNodes) {
  const Principal host{.addresses = {Address::v4(198, 51, 100, 1)}};
  EXPECT_TRUE(PrincipalSelector::parse("0.0.0.0/0")->matches(host));
  EXPECT_FALSE(PrincipalSelector::parse("::/0")->matches(host));
  EXPECT_FALSE(PrincipalSelector::parse("0.0.0.0/0")->matches(kAlice));
}

TEST(Rule, ChannelWildcardExcludesFilesAndForwards) {
  const Service all = *Service::parse("channel/*");
  EXPECT_TRUE(all.covers(Service::stream("logs")));
  EXPECT_FALSE(all.covers(Service::stream("ginnel.files")));
  EXPECT_FALSE(all.covers(Service::stream("tcp:22")));
  EXPECT_EQ(Service::stream("tcp:22/ip6").text(), "tcp/22");
  for (const char* channel : {"tcp:22", "tcp:22/ip4", "tcp:22/ip6"})
    EXPECT_TRUE(Service::parse("tcp/22")->covers(Service::stream(channel))) << channel;
  for (const char* channel : {"tcp:", "tcp:22/", "tcp:22/ip5", "tcp:65558", "tcp:-22"})
    EXPECT_FALSE(Service::parse("tcp/*")->covers(Service::stream(channel))) << channel;
  EXPECT_FALSE(Service::parse("channel/job")->covers(Service::messages("jobs")));
}

TEST(Policy, BothSetsMustAllow) {
  const Policy policy{{rule("*", "*", "tcp/1-2")}, {rule("*", "*", "tcp/2-3")}};
  EXPECT_EQ(policy.denied_by(kAlice, kBob, Service::ip(kTcp, 1)), RuleSource::kLocal);
  EXPECT_EQ(policy.denied_by(kAlice, kBob, Service::ip(kTcp, 2)), std::nullopt);
  EXPECT_EQ(policy.denied_by(kAlice, kBob, Service::ip(kTcp, 3)), RuleSource::kNetwork);
  EXPECT_EQ(Policy().denied_by(kAlice, kBob, Service::ip(kTcp, 3)), std::nullopt);
}

TEST(Policy, ExplanationCitesClosestRuleAndEscapesInput) {
  const Policy policy{{rule("bob", "alice", "icmp"), rule("role=ops", "role=db", "files icmp")},
                      {}};
  EXPECT_EQ(policy.explain(RuleSource::kNetwork, kAlice, kBob, Service::messages("a\nb")),
            "no rule in the network ACL allows channel/a\\nb from alice to bob: rule 2 allows only "
            "files, icmp");
}

TEST(SharedStatePolicy, IgnoresLocalRulesAndOtherDestinations) {
  const Principal writer{.name = "alice"};
  const Principal replica{.name = "bob"};
  const Service key = Service::parse("metadata/db/leader").value();
  const auto denial = [&](const Rule& network) {
    return Policy{{network}, {testing::rule("carol", "bob", "icmp")}}.denied_by(writer, replica,
                                                                                key);
  };
  EXPECT_FALSE(denial(testing::rule("alice", "*", "metadata/db/*")));
  EXPECT_FALSE(denial(testing::rule("alice", "*", "*")));
  EXPECT_TRUE(denial(testing::rule("alice", "bob", "*")));
  EXPECT_TRUE(denial(testing::rule("alice", "*", "metadata/db lock/db/* channel/*")));
}

}  // namespace
}  // namespace ginnel::acl::testing
