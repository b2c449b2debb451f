#include "config/policy_file.h"

#include <gmock/gmock.h>

#include "proto/acl/policy.h"
#include "proto/wire/signing.h"

namespace ginnel::config {
namespace {

using ::testing::HasSubstr;

const std::string kOfficePolicy = R"(
[groups]
staff = ["alice", "role=ops"]
nobody = []
[[allow]]
from = ["group:staff"]
to = ["role=db", "10.1.0.0/24"]
what = ["tcp/5432"]
[[allow]]
from = ["group:nobody", "bob"]
to = ["0.0.0.0/0"]
what = ["*"]
[[route]]
nodes = ["group:staff"]
ranges = ["10.1.0.0/24"]
via = ["gw"]
[dns]
records = {"git.example.com" = "10.1.0.8", printer = "10.1.0.9"}
aliases = {wiki = "nas", lp = "printer"}
split = {corp = "10.1.0.2"}
[[test]]
from = ["group:staff", "carol role=ops"]
to = ["role=db", "10.1.0.7"]
allow = ["tcp/5432"]
deny = ["tcp/22"]
)";

std::string policy_error(const std::string& text, const acl::MemberLookup& lookup = {}) {
  const auto policy = load_policy(text, "f", lookup);
  return policy ? "" : policy.error().text;
}

std::string with_test(const std::string& from, const std::string& to, const std::string& rest) {
  return kOfficePolicy + "[[test]]\nfrom = ['" + from + "']\nto = ['" + to + "']\n" + rest;
}

TEST(PolicyFile, SurvivesEncodingAndFormatting) {
  for (const std::string& text : {kOfficePolicy, std::string("allow = 'all'\ngroups.a = ['b']")}) {
    const auto policy = load_policy(text).value();
    EXPECT_EQ(load_policy(policy_toml(policy)).value(), policy);
    const ByteVector bytes = wire::to_bytes(policy);
    EXPECT_EQ(acl::parse_network_policy(bytes).value(), policy);
    for (std::size_t size = 0; size < bytes.size(); ++size)
      EXPECT_FALSE(acl::parse_network_policy(ConstBytes(bytes).first(size))) << size;
  }
}

TEST(PolicyFile, NoTruncationGrantsMoreAccess) {
  const acl::Rules all = load_policy(kOfficePolicy)->expanded_rules();
  for (std::size_t size = 0; size < kOfficePolicy.size(); ++size) {
    const auto policy = load_policy(kOfficePolicy.substr(0, size));
    if (!policy) continue;
    EXPECT_FALSE(policy->rules.empty()) << size;
    EXPECT_THAT(policy->expanded_rules(), ::testing::IsSubsetOf(all)) << size;
  }
}

TEST(PolicyFile, RejectsMistakes) {
  const std::string open = "allow = 'all'\n", route = open + "[[route]]\nnodes = ['*']\n";
  const std::pair<std::string, const char*> cases[] = {
      {"allow = 'none'", "f:1:1: expected [[allow]]"},
      {"dns.records.a = '::2'", "expected [[allow]]"},
      {open + "[[routes]]", "did you mean \"route\""},
      {open + "groups = 1", "expected [groups]"},
      {open + "dns = 1", "expected [dns.records]"},
      {open + "groups.a = 'b'", "list of strings"},
      {open + "groups.a = ['group:a']", "cannot contain"},
      {"allow = [{from = ['group:a'], to = ['*'], what = ['*']}]", "not defined"},
      {route + "ranges = ['10.0.0.0/8']\nvia = ['*']", "via must be"},
      {route + "ranges = ['0.0.0.0/1']\nvia = ['gw']", "at most /8"},
      {route + "ranges = ['10.0.0.0/8']", "requires via"},
      {with_test("a", "b", ""), "allow or deny"},
      {with_test("a b", "c", "deny = ['icmp']"), "in from must be"},
      {with_test("group:nobody", "b", "deny = ['icmp']"), "needs a source"},
      {with_test("group:typo", "b", "deny = ['icmp']"), "not defined"},
      {with_test("*", "b", "deny = ['icmp']"), "cannot be tested"},
      {with_test("a", "b", "deny = ['tcp/*']"), "single services"}};
  for (const auto& [text, expected] : cases)
    EXPECT_THAT(policy_error(text), HasSubstr(expected)) << text;
}

TEST(PolicyFile, ExactlyOneExpectationHolds) {
  const std::tuple<const char*, const char*, bool> cases[] = {
      {"alice", "role=db", true},     {"role=ops a=b", "db role=db", true},
      {"role=dev", "role=db", false}, {"alice", "10.2.0.1", false},
      {"bob", "internet", true},      {"bob", "role=db 10.66.0.1", false}};
  for (const auto& [from, to, is_allowed] : cases) {
    EXPECT_EQ(policy_error(with_test(from, to, "allow = ['tcp/5432']")).empty(), is_allowed) << to;
    EXPECT_NE(policy_error(with_test(from, to, "deny = ['tcp/5432']")).empty(), is_allowed) << to;
  }
}

TEST(PolicyFile, TestsMustAlsoHoldForActualTags) {
  const std::string text = with_test("dave", "role=db", "deny = ['tcp/5432']");
  const auto lookup = [](const std::string& name) -> std::optional<acl::Principal> {
    if (name != "dave") return std::nullopt;
    return acl::Principal{.name = name, .tags = {{"role", "ops"}}};
  };
  EXPECT_EQ(policy_error(text), "");
  EXPECT_THAT(policy_error(text, lookup),
              HasSubstr("test 2: tcp/5432 from dave to role=db should be denied, but rule 1"));
}

TEST(PolicyFile, ReliesOnNamesThatGainSomething) {
  const auto policy = load_policy(kOfficePolicy).value();
  for (const char* name : {"alice", "bob", "gw", "nas"})
    EXPECT_TRUE(policy.relies_on(name)) << name;
  for (const char* name : {"carol", "staff", "printer"})
    EXPECT_FALSE(policy.relies_on(name)) << name;
}

TEST(PolicyFile, DiffIgnoresOrder) {
  const auto before = load_policy(kOfficePolicy).value();
  auto after = before;
  std::ranges::reverse(after.rules);
  EXPECT_EQ(acl::policy_diff(before, after), "");
  after.groups[0].members.pop_back();
  after.routes.clear();
  EXPECT_EQ(acl::policy_diff(before, after),
            "- group staff = alice, role=ops\n"
            "- route 10.1.0.0/24 via gw for group:staff\n"
            "+ group staff = alice\n");
}

}  // namespace
}  // namespace ginnel::config
