#include "proto/access/policy.h"

#include <gtest/gtest.h>

#include "proto/access/testing/rules.h"

namespace ginnel::access::testing {
namespace {

const Party kAlice{Id(Role::kPeer, {1}), "alice", {{"role", "ops"}}, {Address::v4(10, 66, 0, 1)}};
const Party kBob{Id(Role::kPeer, {2}), "bob", {{"role", "db"}}, {Address::v4(10, 66, 0, 2)}};

TEST(Rule, WrongWordsAreRefused) {
  for (const char* word : {"", "tcp", "tcp/", "tcp/65536", "tcp/9-1", "tcp/1-", "tcp/-1", "tcp/22x",
                           "ip/256", "channel/", "file"}) {
    EXPECT_FALSE(What::parse(word)) << word;
  }
  for (const char* word : {"", "=db", "Alice", "role:db", "10.0.0.0/33", "10.0.0"}) {
    EXPECT_FALSE(Who::parse(word)) << word;
  }
}

TEST(Rule, ANodeIsNamedByTagNameIdOrAddress) {
  for (const Who& who : words<Who>("role=ops alice 10.66.0.0/31 " + kAlice.id.text())) {
    EXPECT_TRUE(who.matches(kAlice)) << who.text;
    EXPECT_FALSE(who.matches(kBob)) << who.text;
  }
}

TEST(Rule, TheWholeInternetIncludesNoNode) {
  const Party host = Party::host(Address::v4(198, 51, 100, 1));
  EXPECT_TRUE(Who::parse("0.0.0.0/0")->matches(host));
  EXPECT_FALSE(Who::parse("::/0")->matches(host));
  EXPECT_FALSE(Who::parse("0.0.0.0/0")->matches(kAlice));
}

TEST(Rule, AllChannelsIncludeNeitherFilesNorForwardedPorts) {
  const What all = *What::parse("channel/*");
  EXPECT_TRUE(all.covers(What::stream("logs")));
  EXPECT_FALSE(all.covers(What::stream("ginnel.files")));
  EXPECT_FALSE(all.covers(What::stream("tcp:22")));
  EXPECT_TRUE(What::parse("tcp/22")->covers(What::stream("tcp:22")));
  EXPECT_FALSE(What::parse("channel/job")->covers(What::messages("jobs")));
}

TEST(Policy, BothSetsMustAllow) {
  const Policy policy{{rule("*", "*", "tcp/1-2")}, {rule("*", "*", "tcp/2-3")}};
  EXPECT_EQ(policy.refuser(kAlice, kBob, What::ip(kTcp, 1)), Set::kOwn);
  EXPECT_EQ(policy.refuser(kAlice, kBob, What::ip(kTcp, 2)), std::nullopt);
  EXPECT_EQ(policy.refuser(kAlice, kBob, What::ip(kTcp, 3)), Set::kNetwork);
  EXPECT_EQ(Policy().refuser(kAlice, kBob, What::ip(kTcp, 3)), std::nullopt);
}

TEST(Policy, AnExplanationNamesTheClosestRuleAndForgesNoLine) {
  const Policy policy{{rule("bob", "alice", "icmp"), rule("role=ops", "role=db", "files icmp")},
                      {}};
  EXPECT_EQ(
      policy.explain(Set::kNetwork, kAlice, kBob, What::messages("a\nb")),
      "no rule of the network allows channel/a\\nb from alice to bob: rule 2 allows only files, "
      "icmp");
}

}  // namespace
}  // namespace ginnel::access::testing
