#include "proto/acl/network_policy.h"

#include "proto/wire/fields.h"
#include "proto/wire/signing.h"

namespace ginnel::acl {
namespace {

using SelectorKind = PrincipalSelector::Kind;

// Calls `visit` with the fields of a policy's entry in wire order.
template <class Entry>
void visit_fields(Entry& x, auto visit) {
  if constexpr (requires { x.what; }) visit(x.from, x.to, x.what);
  if constexpr (requires { x.members; }) visit(x.name, x.members);
  if constexpr (requires { x.via; }) visit(x.nodes, x.ranges, x.via);
  if constexpr (requires { x.deny; }) visit(x.from, x.to, x.allow, x.deny);
  if constexpr (requires { x.rules; }) visit(x.rules, x.groups, x.routes, x.tests);
}

template <class T>
void write_value(Writer& w, const T& value) {
  if constexpr (std::is_same_v<T, std::string>) {
    wire::write_text8(w, value);
  } else if constexpr (requires { T::parse(""); }) {
    wire::write_text8(w, std::invoke(&T::text, value));
  } else if constexpr (std::ranges::range<T>) {
    w.u16le(static_cast<std::uint16_t>(value.size()));
    for (const auto& item : value) write_value(w, item);
  } else {
    visit_fields(value, [&](const auto&... field) { (write_value(w, field), ...); });
  }
}

// Requires canonical text, because signatures are verified over the re-encoded bytes.
template <class T>
void read_value(Reader& r, T& value) {
  if constexpr (std::is_same_v<T, std::string>) {
    value = as_string_view(wire::read_text8(r));
  } else if constexpr (requires { T::parse(""); }) {
    const std::string_view text = as_string_view(wire::read_text8(r));
    const auto parsed = T::parse(text);
    if (!parsed || std::invoke(&T::text, *parsed) != text) return r.fail();
    value = *parsed;
  } else if constexpr (std::ranges::range<T>) {
    for (std::size_t count = r.u16le(); count > 0 && r.ok(); --count)
      read_value(r, value.emplace_back());
  } else {
    visit_fields(value, [&](auto&... field) { (read_value(r, field), ...); });
  }
}

std::size_t expanded_size(const NetworkPolicy& policy, const Selectors& selectors) {
  std::size_t out = 0;
  for (const PrincipalSelector& selector : selectors) {
    const Group* group = policy.find_group(selector);
    out += group ? group->members.size() : 1;
  }
  return out;
}

std::string rule_problem(const NetworkPolicy& policy) {
  for (const Rule& rule : policy.rules) {
    if (has_kind(rule.from, SelectorKind::kSameOwner)) return kMisplacedSameOwner;
  }
  return "";
}

// No member can hold the name of a service, so such a selector would silently match nothing.
std::string service_problem(const NetworkPolicy& policy) {
  for (const PrincipalSelector& selector : policy.selectors()) {
    const std::string_view tag = policy.dns.service_tag(selector.text);
    if (selector.kind == SelectorKind::kName && !tag.empty())
      return selector.text + " is a service; select its nodes with " + std::string(tag);
  }
  return "";
}

std::string group_problem(const NetworkPolicy& policy) {
  for (const Group& group : policy.groups) {
    if (has_kind(group.members, SelectorKind::kSameOwner)) return kMisplacedSameOwner;
    if (!wire::is_valid_name(group.name))
      return "group names have 1 to 63 characters from a-z, 0-9 and -";
    if (std::ranges::count(policy.groups, group.name, &Group::name) > 1)
      return "group " + group.name + " is defined twice";
    for (const PrincipalSelector& member : group.members) {
      if (member.kind == SelectorKind::kGroup || member.kind == SelectorKind::kAny)
        return "group " + group.name + " cannot contain " + member.text;
    }
  }
  const Selectors all = policy.selectors();
  for (const PrincipalSelector& selector : all) {
    if (selector.kind == SelectorKind::kGroup && !policy.find_group(selector))
      return selector.text + " is not defined in [groups]";
  }
  return expanded_size(policy, all) <= kExpandedSelectorsMax
             ? ""
             : "more than 16384 selectors after expanding groups; use tags";
}

std::string route_problem(const NetworkPolicy& policy) {
  std::size_t count = 0;
  for (const RouteAssignment& route : policy.routes) {
    for (const Prefix& range : route.ranges) {
      if (!is_routable(range))
        return range.text() + " is neither a default route nor a unicast subnet of at most /8";
    }
    for (const PrincipalSelector& node : policy.expand(route.nodes)) {
      if (!node.is_for_members() && node.kind != SelectorKind::kAny)
        return "a route's nodes must be names, Ids, tags, owners or *, not " + node.text;
    }
    // With *, any member could take the traffic by advertising the range.
    for (const PrincipalSelector& router : policy.expand(route.via)) {
      if (!router.is_for_members() || router.kind == SelectorKind::kOwner ||
          router.kind == SelectorKind::kAnyOwner)
        return "a route's via must be names, Ids or tags, not " + router.text;
      count += route.ranges.size();
    }
  }
  return count <= kAssignedRoutesMax ? "" : "more than 1024 combinations of range and router";
}

std::string test_problem(const NetworkPolicy& policy) {
  std::uint64_t cases = 0;
  for (const AccessTest& test : policy.tests) {
    std::uint64_t product = test.allow.size() + test.deny.size();
    for (const auto* subjects : {&test.from, &test.to}) {
      Selectors firsts;
      for (const TestSubject& subject : *subjects) {
        const PrincipalSelector& first = firsts.emplace_back(subject.attributes.front());
        if (first.kind == SelectorKind::kGroup && !policy.find_group(first))
          return first.text + " is not defined in [groups]";
      }
      product *= std::min(expanded_size(policy, firsts), kTestCasesMax + 1);
    }
    if (product == 0) return "a test needs a source, a destination, and allow or deny";
    cases += product;
    for (const auto* services : {&test.allow, &test.deny}) {
      for (const Service& service : *services) {
        if (!service.is_concrete()) return "a test takes single services, not " + service.text();
      }
    }
  }
  return cases <= kTestCasesMax ? "" : "more than 16384 test cases";
}

}  // namespace

std::string NetworkPolicy::problem() const {
  if (std::max(rules.size(), groups.size()) > kRulesMax) return "more than 256 rules or groups";
  if (const std::string text = dns.problem(); !text.empty()) return "dns: " + text;
  for (const auto check :
       {rule_problem, service_problem, group_problem, route_problem, test_problem}) {
    if (std::string text = check(*this); !text.empty()) return text;
  }
  return wire::to_bytes(*this).empty() ? "larger than 80 KiB when encoded" : "";
}

const Group* NetworkPolicy::find_group(const PrincipalSelector& selector) const {
  if (selector.kind != SelectorKind::kGroup) return nullptr;
  const auto found =
      std::ranges::find(groups, selector.text.substr(kGroupPrefix.size()), &Group::name);
  return found == groups.end() ? nullptr : &*found;
}

Selectors NetworkPolicy::expand(const Selectors& list) const {
  Selectors out;
  for (const PrincipalSelector& selector : list) {
    if (const Group* group = find_group(selector)) {
      out.insert(out.end(), group->members.begin(), group->members.end());
    } else {
      out.push_back(selector);
    }
  }
  return out;
}

Rules NetworkPolicy::expanded_rules() const {
  Rules out;
  for (const Rule& rule : rules) out.push_back({expand(rule.from), expand(rule.to), rule.what});
  return out;
}

Selectors NetworkPolicy::selectors() const {
  Selectors out;
  const auto add = [&](const auto&... list) {
    (out.insert(out.end(), list.begin(), list.end()), ...);
  };
  for (const Rule& rule : rules) add(rule.from, rule.to);
  for (const Group& group : groups) add(group.members);
  for (const RouteAssignment& route : routes) add(route.nodes, route.via);
  return out;
}

std::vector<AcceptRule> NetworkPolicy::routes_for(const Principal& node) const {
  // This runs for every WireGuard client, so it does not copy the groups with expand().
  const auto selects_node = [&](const PrincipalSelector& selector) {
    const Group* group = find_group(selector);
    return group ? any_matches(group->members, node) : selector.matches(node);
  };
  std::vector<AcceptRule> out;
  for (const RouteAssignment& route : routes) {
    if (std::ranges::none_of(route.nodes, selects_node)) continue;
    Selectors routers = expand(route.via);
    // A name or an Id selects no other router. As an exit rule, it would only cut the node off.
    std::erase_if(routers, [&](const PrincipalSelector& router) {
      return router.kind != SelectorKind::kTag && router.matches(node);
    });
    for (const Prefix& range : route.ranges) {
      for (const PrincipalSelector& router : routers) {
        const AcceptRule rule{.range = range, .via = router.text};
        if (std::ranges::count(out, rule) == 0) out.push_back(rule);
      }
    }
  }
  return out;
}

std::set<std::string> NetworkPolicy::names() const {
  std::set<std::string> out;
  for (const PrincipalSelector& selector : selectors()) {
    if (selector.kind == SelectorKind::kName) out.insert(selector.text);
  }
  for (const auto& [alias, target] : dns.aliases) {
    if (!dns.records.contains(target) && !wire::is_tag_target(target)) out.insert(target);
  }
  return out;
}

Result<NetworkPolicy, wire::Drop> parse_network_policy(ConstBytes body) {
  if (body.size() > NetworkPolicy::kBytesMax) return Fail(wire::Drop::kTooLong);
  Reader r(body);
  NetworkPolicy out;
  out.origin = static_cast<NetworkPolicy::Origin>(r.u8());
  read_value(r, out);
  if (!r.ok() || out.origin > NetworkPolicy::Origin::kRollback) return Fail(wire::Drop::kBadField);
  auto dns = wire::parse_dns_settings(r.take(r.remaining()));
  if (!dns) return Fail(dns.error());
  out.dns = *std::move(dns);
  if (!out.problem().empty()) return Fail(wire::Drop::kBadField);
  return out;
}

void encode(const NetworkPolicy& policy, Writer& w) {
  w.u8(static_cast<std::uint8_t>(policy.origin));
  write_value(w, policy);
  wire::encode(policy.dns, w);
}

}  // namespace ginnel::acl
