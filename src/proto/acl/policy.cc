#include "proto/acl/policy.h"

#include <functional>

#include "base/printable.h"

namespace ginnel::acl {
namespace {

// Longer lists are truncated.
constexpr std::size_t kSelectorsShown = 8;

template <class Selector>
std::string format_selectors(const std::vector<Selector>& selectors) {
  std::string out;
  for (std::size_t i = 0; i < selectors.size(); ++i) {
    if (i == kSelectorsShown) return out + ", …";
    if (i > 0) out += ", ";
    out += std::invoke(&Selector::text, selectors[i]);
  }
  return out;
}

// Describes a rule that matches on two of its three fields, or returns an empty string.
std::string closest_rule(const Rules& rules, const Principal& from, const Principal& to,
                         const Service& service) {
  const auto rule = [](std::size_t i) { return ": rule " + std::to_string(i + 1) + " allows "; };
  for (std::size_t i = 0; i < rules.size(); ++i) {
    if (!rules[i].covers(service) || !any_matches(rules[i].to, to)) continue;
    return rule(i) + "it only from " + format_selectors(rules[i].from);
  }
  for (std::size_t i = 0; i < rules.size(); ++i) {
    if (rules[i].connects(from, to)) return rule(i) + "only " + format_selectors(rules[i].what);
  }
  for (std::size_t i = 0; i < rules.size(); ++i) {
    if (!rules[i].covers(service) || !any_matches(rules[i].from, from)) continue;
    return rule(i) + "it only to " + format_selectors(rules[i].to);
  }
  return "";
}

// Returns the end of a denied connection that lacks only the approval of its name, or null.
const Principal* find_unapproved(const Rules& rules, const Principal& from, const Principal& to,
                                 const Service& service) {
  Principal source = from, destination = to;
  source.holds_name = destination.holds_name = true;
  if (find_allowing_rule(rules, source, to, service)) return &from;
  return find_allowing_rule(rules, source, destination, service) ? &to : nullptr;
}

}  // namespace

std::string unapproved_name_text(const Principal& node) {
  return "no admin has approved the name " + node.name + " for the node that has it, " +
         node.id.text();
}

std::optional<std::size_t> find_allowing_rule(const Rules& rules, const Principal& from,
                                              const Principal& to, const Service& service) {
  for (std::size_t i = 0; i < rules.size(); ++i) {
    if (rules[i].allows(from, to, service)) return i + 1;
  }
  return std::nullopt;
}

std::optional<RuleSource> Policy::denied_by(const Principal& from, const Principal& to,
                                            const Service& service) const {
  for (const RuleSource set : {RuleSource::kNetwork, RuleSource::kLocal}) {
    if (set == RuleSource::kLocal && service.is_network_wide()) continue;
    if (!rules(set).empty() && !find_allowing_rule(rules(set), from, to, service)) return set;
  }
  return std::nullopt;
}

std::string Policy::explain(RuleSource set, const Principal& from, const Principal& to,
                            const Service& service) const {
  const std::string where =
      set == RuleSource::kNetwork ? "in the network ACL" : "in this node's ginnel.toml";
  // Channel names are untrusted.
  const std::string text =
      "no rule " + where + " allows " + service.text() + " from " + from.text();
  if (const Principal* node = find_unapproved(rules(set), from, to, service))
    return printable(text + ": " + unapproved_name_text(*node));
  if (service.is_network_wide()) return printable(text + " to *");
  return printable(text + " to " + to.text() + closest_rule(rules(set), from, to, service));
}

}  // namespace ginnel::acl
