#include "daemon/dns/name_table.h"

#include <gtest/gtest.h>

#include "base/rng.h"

namespace ginnel::daemon {
namespace {

NameTable::Sources test_sources() {
  NameTable::Sources out{
      .overlay = {*Prefix::parse("10.66.0.0/23"), *Prefix::parse("fd3a:12::/32")},
      .underlay_names = {"VPN.corp.example"}};
  out.members = {{"Bob", {{Address::v4(10, 66, 0, 3)}}},
                 {"wpad", {{Address::v4(10, 66, 0, 4)}}},
                 {"wiki", {{Address::v4(10, 66, 0, 5)}}}};
  out.settings.records = {
      {"git.corp.example", {Address::v4(10, 1, 0, 8), Address::v4(192, 0, 2, 1)}},
      {"vpn.corp.example", {Address::v4(10, 66, 0, 1)}}};
  out.settings.aliases = {{"wiki", "bob"}, {"old.example", "gone"}};
  out.settings.split["corp.example"] = {*Endpoint::parse("10.1.0.2:1")};
  out.settings.split["lab.corp.example"] = {*Endpoint::parse("10.1.0.2:2")};
  return out;
}

dns::Response resolve_name(const std::string& name) {
  NameTable names("Home", test_sources());
  names.set_short_name("bob", true);
  return names.lookup(name).value_or(dns::Response{dns::Rcode::kRefused});
}

TEST(NameTable, ResolvesKnownName) {
  const auto response = resolve_name("bob.home.ginnel.internal");
  EXPECT_EQ(response.rcode, dns::Rcode::kNoError);
  EXPECT_EQ(response.addresses, std::vector{Address::v4(10, 66, 0, 3)});
}

TEST(NameTable, ServiceHasTheAddressesOfItsMembersAndAShortTtl) {
  NameTable::Sources sources = test_sources();
  sources.settings.aliases = {{"api", "role=api"}, {"*.apps.example", "role=api"}};
  NameTable names("Home", sources);
  const std::vector addresses{Address::v4(10, 66, 0, 3), Address::v4(10, 66, 0, 9)};
  EXPECT_TRUE(names.set_member("role=api", NameTable::Member{addresses}));
  EXPECT_FALSE(names.set_member("api", NameTable::Member{{Address::v4(10, 66, 0, 7)}}));
  for (const char* name : {"api.home.ginnel.internal", "shop.apps.example"}) {
    const dns::Response response = names.lookup(name).value();
    EXPECT_EQ(response.addresses, addresses);
    EXPECT_EQ(response.alias_of, "");
    EXPECT_LT(response.ttl_seconds, dns::kTtlSeconds);
  }
  EXPECT_TRUE(names.set_member("role=api", std::nullopt));
  EXPECT_TRUE(names.lookup("api.home.ginnel.internal").value().addresses.empty());
}

TEST(NameTable, NamesOnlyTheMissingMembersThatCouldChangeAnAnswer) {
  const NameTable names("Home", test_sources());
  const auto missing = [&](const std::string& name) {
    return names.missing_member(name).value_or("");
  };
  EXPECT_EQ(missing("carol.home.ginnel.internal"), "carol");
  EXPECT_EQ(missing("carol.bare.home.ginnel.internal"), "carol");
  EXPECT_EQ(missing("old.example"), "gone");
  EXPECT_EQ(missing("9.1.66.10.in-addr.arpa"), "10.66.1.9");
  EXPECT_EQ(missing("1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.2.1.0.0.a.3.d.f.ip6.arpa"),
            "fd3a:12::1");
  for (const char* name :
       {"bob.home.ginnel.internal", "wiki.bare.home.ginnel.internal", "bare.home.ginnel.internal",
        "isatap.bare.home.ginnel.internal", "example.com.bare.home.ginnel.internal", "example.com",
        "com", "git.corp.example", "3.0.66.10.in-addr.arpa", "0.66.10.in-addr.arpa",
        "1.9.1.66.10.in-addr.arpa", "9.1.168.192.in-addr.arpa"})
    EXPECT_EQ(missing(name), "") << name;
}

TEST(NameTable, ChangingMembersEqualsRebuilding) {
  const std::vector<std::string> members{"bob", "gone", "wiki", "wpad"};
  NameTable::Sources sources = test_sources();
  sources.members.clear();
  sources.settings.records["printer"] = {Address::v4(10, 66, 0, 2)};
  NameTable table("Home", sources);
  Rng rng = Rng::from_seed(1);
  for (int step = 0; step < 300; ++step) {
    const std::size_t index = rng.below(members.size());
    const Address address =
        Address::v4(10, 66, 0, static_cast<std::uint8_t>(2 * index + rng.below(2)));
    std::optional<NameTable::Member> member;
    if (rng.chance(0.7)) member = NameTable::Member{{address}, rng.chance(0.5)};
    sources.members.erase(members[index]);
    if (member) sources.members[members[index]] = *member;
    table.set_member(members[index], member);
    EXPECT_FALSE(table.set_member(members[index], member));

    const NameTable rebuilt("Home", sources);
    ASSERT_EQ(table.names(), rebuilt.names());
    for (const std::string& name : members)
      ASSERT_EQ(table.has_short_name(name), rebuilt.has_short_name(name));
    for (int host = 0; host < 8; ++host) {
      const std::string reverse = std::to_string(host) + ".0.66.10.in-addr.arpa";
      ASSERT_EQ(table.lookup(reverse)->pointer, rebuilt.lookup(reverse)->pointer);
    }
  }
}

TEST(NameTable, UnknownNameIsNxDomain) {
  EXPECT_EQ(resolve_name("carol.home.ginnel.internal").rcode, dns::Rcode::kNxDomain);
  EXPECT_EQ(resolve_name("www.bob.home.ginnel.internal").rcode, dns::Rcode::kNxDomain);
}

// If all short names were served, a peer named `wpad` could set the proxy for this host's browsers.
TEST(NameTable, SearchDomainServesOnlyAllowedShortNames) {
  EXPECT_EQ(resolve_name("bob.bare.home.ginnel.internal").addresses.size(), 1u);
  EXPECT_EQ(resolve_name("wpad.home.ginnel.internal").addresses.size(), 1u);
  EXPECT_EQ(resolve_name("wpad.bare.home.ginnel.internal").rcode, dns::Rcode::kNxDomain);
}

// Empty non-terminals must not return NXDOMAIN (RFC 8020).
TEST(NameTable, ZoneApexYieldsNoData) {
  for (const char* name : {"home.ginnel.internal", "bare.home.ginnel.internal"}) {
    EXPECT_EQ(resolve_name(name).rcode, dns::Rcode::kNoError);
    EXPECT_TRUE(resolve_name(name).addresses.empty());
  }
}

TEST(NameTable, RejectsOtherDomains) {
  for (const char* name : {"example.net", "bob", "", "ginnel.internal",
                           "bob.nothome.ginnel.internal", "evilhome.ginnel.internal"}) {
    EXPECT_EQ(resolve_name(name).rcode, dns::Rcode::kRefused) << name;
  }
}

TEST(NameTable, MemberCannotDisplaceAlias) {
  EXPECT_EQ(resolve_name("wiki.home.ginnel.internal").alias_of, "bob.home.ginnel.internal");
  EXPECT_EQ(resolve_name("5.0.66.10.in-addr.arpa").rcode, dns::Rcode::kNxDomain);
  for (const char* name : {"wiki", "Wiki.home.ginnel.internal."})
    EXPECT_EQ(NameTable("home", test_sources()).addresses(name),
              std::vector{Address::v4(10, 66, 0, 3)});
}

TEST(NameTable, AliasWithoutTargetIsNxDomain) {
  EXPECT_EQ(resolve_name("old.example").rcode, dns::Rcode::kNxDomain);
}

TEST(NameTable, ServesReverseNames) {
  EXPECT_EQ(resolve_name("3.0.66.10.in-addr.arpa").pointer, "bob.home.ginnel.internal");
  EXPECT_EQ(resolve_name("8.0.1.10.in-addr.arpa").pointer, "git.corp.example");
  EXPECT_EQ(resolve_name("1.66.10.in-addr.arpa").rcode, dns::Rcode::kNoError);
  EXPECT_EQ(resolve_name("9.1.66.10.in-addr.arpa").rcode, dns::Rcode::kNxDomain);
  EXPECT_EQ(resolve_name("9.2.66.10.in-addr.arpa").rcode, dns::Rcode::kRefused);
}

TEST(NameTable, LongestSplitDomainWins) {
  const NameTable names("home", test_sources());
  EXPECT_EQ(names.split_resolvers("corp.example").at(0).port, 1);
  EXPECT_EQ(names.split_resolvers("a.b.lab.corp.example").at(0).port, 2);
  EXPECT_TRUE(names.split_resolvers("notcorp.example").empty());
}

TEST(NameTable, SettingsDoNotApplyToHubNames) {
  const NameTable names("home", test_sources());
  EXPECT_FALSE(names.lookup("vpn.corp.example"));
  EXPECT_TRUE(names.split_resolvers("vpn.corp.example").empty());
}

// The example zone of RFC 4592 section 2.2.1, with a split domain as its delegation.
TEST(NameTable, WildcardAnswersOnlyBelowTheClosestEncloser) {
  const std::vector wild{Address::v4(10, 1, 0, 1)}, own{Address::v4(10, 1, 0, 2)};
  NameTable::Sources sources{.underlay_names = {"hub.example"}};
  sources.settings.records = {{"*.example", wild},
                              {"host1.example", own},
                              {"ssh.tcp.host2.example", own},
                              {"*.deep.er.example", own}};
  sources.settings.split["subdel.example"] = {*Endpoint::parse("10.1.0.2:53")};
  const NameTable names("home", sources);
  for (const char* name : {"host3.example", "foo.bar.example", "*.example"})
    EXPECT_EQ(names.lookup(name).value().addresses, wild) << name;
  for (const char* name : {"host1.example", "a.b.deep.er.example"})
    EXPECT_EQ(names.lookup(name).value().addresses, own) << name;
  for (const char* name : {"example", "notexample", "a.host1.example", "host2.example",
                           "telnet.tcp.host2.example", "subdel.example", "host.subdel.example",
                           "ghost.*.example", "deep.er.example", "a.er.example", "hub.example"})
    EXPECT_FALSE(names.lookup(name)) << name;
  EXPECT_EQ(names.addresses("Host3.Example."), wild);
  EXPECT_FALSE(names.lookup("1.0.1.10.in-addr.arpa"));
}

TEST(NameTable, WildcardAliasFollowsItsMember) {
  NameTable::Sources sources;
  sources.settings.aliases["*.apps.example"] = "bob";
  sources.settings.split["apps.example"] = {*Endpoint::parse("10.1.0.2:53")};
  NameTable names("home", sources);
  EXPECT_EQ(names.routing_domains(), (std::vector<std::string>{names.domain(), "apps.example"}));
  EXPECT_EQ(names.missing_member("wiki.apps.example"), "bob");
  EXPECT_EQ(names.lookup("wiki.apps.example")->rcode, dns::Rcode::kNxDomain);
  EXPECT_FALSE(names.check_names(true).contains("ginnel-check.apps.example"));

  const std::vector bob{Address::v4(10, 66, 0, 3)};
  names.set_member("bob", NameTable::Member{bob});
  EXPECT_EQ(names.lookup("wiki.apps.example")->alias_of, "bob.home.ginnel.internal");
  EXPECT_EQ(names.lookup("wiki.apps.example")->addresses, bob);
  EXPECT_EQ(names.check_names(true).at("ginnel-check.apps.example"), bob);
  EXPECT_TRUE(names.check_names(false).empty());
}

TEST(NameTable, ListsRoutingDomainsWithinLimit) {
  NameTable::Sources sources = test_sources();
  const std::vector<std::string> expected{"home.ginnel.internal", "corp.example",
                                          "lab.corp.example",     "git.corp.example",
                                          "old.example",          "0.66.10.in-addr.arpa",
                                          "1.66.10.in-addr.arpa", "2.1.0.0.a.3.d.f.ip6.arpa",
                                          "8.0.1.10.in-addr.arpa"};
  EXPECT_EQ(NameTable("home", sources).routing_domains(), expected);
  for (std::uint32_t i = 0; i < 300; ++i)
    sources.settings.records["host" + std::to_string(i)] = {Address::v4(0x0a020000 + i)};
  const std::vector<std::string> limited = NameTable("home", sources).routing_domains();
  ASSERT_EQ(limited.size(), NameTable::kRoutingDomainsMax);
  EXPECT_TRUE(std::equal(expected.begin(), expected.end() - 1, limited.begin()));
}

}  // namespace
}  // namespace ginnel::daemon
