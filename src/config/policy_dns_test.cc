#include "config/policy_file.h"

#include <gmock/gmock.h>

#include "proto/wire/signing.h"

namespace ginnel::config {
namespace {

const std::string kDnsHeader = "allow = 'all'\n[dns]\n";

std::string problem_in(const std::string& toml) {
  const auto policy = load_policy(kDnsHeader + toml);
  return policy ? "" : policy.error().text;
}

std::string many_records(std::size_t count, const std::string& suffix) {
  std::string out = "[dns.records]\n";
  for (std::size_t i = 0; i < count; ++i) out += "'h" + std::to_string(i) + suffix + "' = '::2'\n";
  return out;
}

TEST(DnsSettings, FileSurvivesEncoding) {
  const auto policy = load_policy(kDnsHeader + R"(
    records = {Printer = "10.1.0.9", "git.example.com." = ["10.1.0.8", "fd01::8"]}
    aliases = {wiki = "NAS", git = "git.example.com", API = "role=Web.v2"}
    split = {"corp.example" = ["10.1.0.2", "[fd01::2]:8600"]})");
  const wire::DnsSettings expected{
      {{"printer", {Address::v4(10, 1, 0, 9)}},
       {"git.example.com", {Address::v4(10, 1, 0, 8), *Address::parse("fd01::8")}}},
      {{"wiki", "nas"}, {"git", "git.example.com"}, {"api", "role=Web.v2"}},
      {{"corp.example", {*Endpoint::parse("10.1.0.2:53"), *Endpoint::parse("[fd01::2]:8600")}}}};
  ASSERT_EQ(policy->dns, expected);
  const ByteVector encoded = wire::to_bytes(expected);
  EXPECT_EQ(wire::parse_dns_settings(encoded).value(), expected);
  for (std::size_t size = 0; size < encoded.size(); ++size)
    EXPECT_FALSE(wire::parse_dns_settings(ConstBytes(encoded).first(size))) << size;
}

TEST(DnsSettings, RejectsMistakes) {
  const std::pair<std::string, const char*> cases[] = {
      {"[dns.record]", "expected [dns.records]"},
      {"[[dns.split]]", "expected [dns.split]"},
      {"split.corp.example = '10.1.0.2'", "needs quotes"},
      {"records = {a = '::2', A = '::3'}", "twice"},
      {"records.a = 'bob'", "IP addresses"},
      {"records.a = []", "1 to 32"},
      {"records.a = ['::2', '::2']", "distinct"},
      {"records.'*' = '::2'", "*.DOMAIN"},
      {"records.'a*.example' = '::2'", "*.DOMAIN"},
      {"records.'*.*.example' = '::2'", "*.DOMAIN"},
      {"aliases.'*.app' = 'bob'", "full domain"},
      {"records.'*..example' = '::2'", "valid host name"},
      {"records.'*.home.ginnel.internal' = '::2'", "without that domain"},
      {"records.'*.b.example' = '::2'\naliases.a = '*.b.example'", "target"},
      {"split.'*.b.example' = '10.1.0.2'", "without *"},
      {"records.'10.1.0.2' = '::2'", "valid host name"},
      {"records.'a.localhost' = '::2'", "reserved"},
      {"records.'bob.other.ginnel.internal' = '::2'", "without that domain"},
      {"records.a = '::2'\naliases.a = 'bob'", "both"},
      {"aliases.a = ['bob']", "a name"},
      {"aliases = {a = 'b', b = 'a'}", "target"},
      {"aliases.a = 'example.com'", "target"},
      {"aliases.a = '=api'", "KEY=VALUE"},
      {"split.'.' = '10.1.0.2'", "valid host name"},
      {"split.corp = '127.0.0.53'", "resolver"},
      {"split.corp = '10.66.0.1:7653'", "resolver"},
      {"split.corp = ['fd::1']", "resolver"},
      {"split.corp = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4']", "1 to 3"},
      {many_records(121, ".example"), "more than 120"},
      {many_records(500, std::string(50, 'x')), "32 KiB"}};
  for (const auto& [toml, text] : cases)
    EXPECT_THAT(problem_in(toml), ::testing::HasSubstr(text)) << toml;
  EXPECT_EQ(problem_in(many_records(120, ".example")), "");
}

// Such a name would add a line to /etc/hosts.
TEST(DnsSettings, ReceiverAlsoValidates) {
  wire::DnsSettings message;
  message.aliases["a\n192.0.2.1 localhost"] = "bob";
  EXPECT_FALSE(wire::parse_dns_settings(wire::to_bytes(message)));
}

}  // namespace
}  // namespace ginnel::config
