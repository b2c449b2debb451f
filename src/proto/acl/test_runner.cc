// Runs the [[test]] sections of a policy.
#include "base/internet.h"
#include "proto/acl/network_policy.h"
#include "proto/acl/policy.h"

namespace ginnel::acl {
namespace {

using enum PrincipalSelector::Kind;

struct TestedPrincipal {
  std::string label;
  Principal principal;
};

bool is_in_assigned_subnet(const NetworkPolicy& policy, const Prefix& host) {
  return std::ranges::any_of(policy.routes, [&](const RouteAssignment& route) {
    return std::ranges::any_of(
        route.ranges, [&](const Prefix& range) { return !is_exit(range) && covers(range, host); });
  });
}

Principal describe_subject(const NetworkPolicy& policy, const TestSubject& subject,
                           const MemberLookup& lookup) {
  Principal out;
  for (const PrincipalSelector& attribute : subject.attributes) {
    const auto& [kind, text, id, range] = attribute;
    if (kind == kInternet) return Principal::internet_host();
    if (lookup && (kind == kName || kind == kId || kind == kRange)) {
      if (auto member = lookup(text)) return *std::move(member);
    }
    if (kind == kName) out.name = text;
    if (kind == kId) out.id = id;
    if (kind == kOwner) out.owner = text.substr(kOwnerPrefix.size());
    if (kind == kRange) out.addresses.push_back(range.address);
    if (kind == kTag)
      out.tags.emplace_back(text.substr(0, text.find('=')), text.substr(text.find('=') + 1));
  }
  if (out.addresses.size() == subject.attributes.size()) {
    const Address& address = out.addresses.front();
    out.is_internet = is_public(address) && !is_in_assigned_subnet(policy, Prefix::host(address));
  } else if (out.name.empty()) {
    out.name = "a node";  // no selector can match a name with spaces
  }
  return out;
}

std::vector<TestedPrincipal> describe_subjects(const NetworkPolicy& policy,
                                               const std::vector<TestSubject>& subjects,
                                               const MemberLookup& lookup,
                                               const char* sample_owner) {
  std::vector<TestedPrincipal> out;
  const auto add = [&](const TestSubject& subject) {
    out.push_back({subject.text(), describe_subject(policy, subject, lookup)});
    // A group can contain owner:*, which stands for somebody other than the owner at the other end.
    if (has_kind(subject.attributes, kAnyOwner)) out.back().principal.owner = sample_owner;
  };
  for (const TestSubject& subject : subjects) {
    if (const Group* group = policy.find_group(subject.attributes.front())) {
      for (const PrincipalSelector& member : group->members) add(TestSubject{{member}});
    } else {
      add(subject);
    }
  }
  return out;
}

// Returns an empty string if the verdict is as expected.
std::string unexpected_verdict(const Rules& rules, const Principal& from, const Principal& to,
                               const Service& service, bool should_allow) {
  const auto number = find_allowing_rule(rules, from, to, service);
  if ((number || rules.empty()) == should_allow) return "";
  if (should_allow) return "should be allowed, but no rule allows it";
  return "should be denied, but " +
         (number ? "rule " + std::to_string(*number) + " allows it" : "all traffic is allowed");
}

}  // namespace

std::optional<TestSubject> TestSubject::parse(std::string_view spec) {
  if (spec.size() > kSelectorBytesMax) return std::nullopt;
  TestSubject out;
  for (std::size_t begin = 0; begin <= spec.size();) {
    const std::string_view word = spec.substr(begin, spec.find(' ', begin) - begin);
    const auto attribute = PrincipalSelector::parse(word);
    if (!attribute || (word != spec && !attribute->is_for_members() && attribute->kind != kRange))
      return std::nullopt;
    // Whether two subjects have the same owner matters, so a test has to name the owners.
    if (attribute->kind == kAnyOwner || attribute->kind == kSameOwner) return std::nullopt;
    if (attribute->kind == kRange && !attribute->range.is_host()) return std::nullopt;
    out.attributes.push_back(*attribute);
    begin += word.size() + 1;
  }
  for (const auto unique : {kName, kId, kOwner}) {
    if (std::ranges::count(out.attributes, unique, &PrincipalSelector::kind) > 1)
      return std::nullopt;
  }
  return out;
}

std::string TestSubject::text() const {
  std::string out;
  for (const PrincipalSelector& attribute : attributes)
    out += (out.empty() ? "" : " ") + attribute.text;
  return out;
}

std::vector<std::string> run_tests(const NetworkPolicy& policy, const MemberLookup& lookup) {
  const Rules rules = policy.expanded_rules();
  std::vector<std::string> out;
  std::size_t number = 0;
  const auto check = [&](const TestedPrincipal& from, const TestedPrincipal& to,
                         const Service& service, bool should_allow) {
    const std::string text =
        // One sample node would pass a test that reads as if it covered every node.
        from.label == "*" || (to.label == "*" && !service.is_network_wide())
            ? "cannot be tested: * is only the destination of keys and locks"
            : unexpected_verdict(rules, from.principal, to.principal, service, should_allow);
    if (text.empty()) return;
    out.push_back("test " + std::to_string(number) + ": " + service.text() + " from " + from.label +
                  " to " + to.label + " " + text);
  };
  for (const AccessTest& test : policy.tests) {
    ++number;
    const auto destinations = describe_subjects(policy, test.to, lookup, "one owner");
    for (const TestedPrincipal& from :
         describe_subjects(policy, test.from, lookup, "another owner")) {
      for (const TestedPrincipal& to : destinations) {
        for (const Service& service : test.allow) check(from, to, service, true);
        for (const Service& service : test.deny) check(from, to, service, false);
      }
    }
  }
  return out;
}

}  // namespace ginnel::acl
