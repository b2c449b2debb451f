// The contents of the policy file, as an admin key signs them. The text itself is not distributed,
// so what an administrator is shown cannot differ from what the nodes enforce.
//
//   policy   origin u8, rules, groups, routes, tests, DNS settings (see dns_settings.h)
//   rule     from, to, what
//   group    name text8, members
//   route    nodes, ranges, via
//   test     from, to, allow, deny
//
// Each list has a count u16le. Selectors, services, ranges and test subjects are text8.
#pragma once
#include <functional>
#include <set>
#include <tuple>

#include "base/route_rule.h"
#include "proto/acl/rule.h"
#include "proto/wire/dns_settings.h"

namespace ginnel::acl {

inline constexpr std::uint32_t kRollbackSecondsMax = 3600;
// In all rules and routes together, with each group counted as its members.
inline constexpr std::size_t kExpandedSelectorsMax = 16'384;
// The combinations of a range and a router, in all routes together.
inline constexpr std::size_t kAssignedRoutesMax = 1024;
// The combinations of a source, a destination and a service, in all tests together.
inline constexpr std::size_t kTestCasesMax = 16'384;

using Selectors = std::vector<PrincipalSelector>;

struct Group {
  std::string name;
  Selectors members;  // no groups
  friend bool operator==(const Group&, const Group&) = default;
};

// Makes `nodes` accept routes within `ranges` from the routers `via`.
struct RouteAssignment {
  Selectors nodes;
  std::vector<Prefix> ranges;
  Selectors via;
  friend bool operator==(const RouteAssignment&, const RouteAssignment&) = default;
};

// One source or destination of a test, such as "role=ops" or "alice role=ops site=lab". A group
// stands for each of its members.
struct TestSubject {
  Selectors attributes;

  static std::optional<TestSubject> parse(std::string_view spec);
  std::string text() const;
  friend bool operator==(const TestSubject&, const TestSubject&) = default;
};

struct AccessTest {
  std::vector<TestSubject> from;
  std::vector<TestSubject> to;
  std::vector<Service> allow;
  std::vector<Service> deny;
  friend bool operator==(const AccessTest&, const AccessTest&) = default;
};

struct NetworkPolicy {
  static constexpr std::size_t kBytesMax = std::size_t{80} << 10;
  enum class Origin : std::uint8_t { kApply, kConfirm, kRollback };

  Rules rules{};
  std::vector<Group> groups{};
  std::vector<RouteAssignment> routes{};
  std::vector<AccessTest> tests{};
  wire::DnsSettings dns{};
  Origin origin = Origin::kApply;  // the command, for the audit log; not compared

  // Describes the first violated constraint. Empty if the policy is valid. Does not run the tests.
  std::string problem() const;
  // Returns null unless `selector` refers to a group that exists.
  const Group* find_group(const PrincipalSelector& selector) const;
  // These replace each group by its members.
  Selectors expand(const Selectors& selectors) const;
  Rules expanded_rules() const;
  // All selectors in rules, groups and routes.
  Selectors selectors() const;
  // The routes that a node or a WireGuard client is to use. A router gets those of the other
  // routers, and must itself leave out what it advertises; see without_advertised().
  std::vector<AcceptRule> routes_for(const Principal& node) const;
  // The names with which a member gains access, traffic or a DNS alias. Only an admin can assign
  // them, because a token's holder can choose any name, and a hub can grant it.
  std::set<std::string> names() const;
  bool relies_on(std::string_view name) const { return names().contains(std::string(name)); }
  friend bool operator==(const NetworkPolicy& a, const NetworkPolicy& b) {
    return std::tie(a.rules, a.groups, a.routes, a.tests, a.dns) ==
           std::tie(b.rules, b.groups, b.routes, b.tests, b.dns);
  }
};
// Errors: kTooLong, kBadField (a selector that is invalid or not canonical, or any problem()).
Result<NetworkPolicy, wire::Drop> parse_network_policy(ConstBytes body);
void encode(const NetworkPolicy& policy, Writer& w);

// Describes each rule, group, route, DNS entry and test on one self-contained line.
std::vector<std::string> policy_lines(const NetworkPolicy& policy);
// The lines that were removed ("- ") and added ("+ "). Ignores their order, which has no effect.
std::string policy_diff(const NetworkPolicy& before, const NetworkPolicy& after);

// Finds the actual member with a name, Id or address.
using MemberLookup = std::function<std::optional<Principal>(const std::string&)>;
// Describes each failed case of a valid policy's tests. A subject has only the attributes that the
// test gives it, unless `lookup` finds it.
std::vector<std::string> run_tests(const NetworkPolicy& policy, const MemberLookup& lookup = {});

}  // namespace ginnel::acl
