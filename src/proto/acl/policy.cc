#include "proto/acl/policy.h"

#include <functional>

#include "base/printable.h"

namespace ginnel::acl {
namespace {

// Longer lists of either are truncated.
constexpr std::size_t kSelectorsShown = 8;
constexpr std::size_t kRulesShown = 3;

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

// Describes the rules that match on two of their three fields, or returns an empty string. Several
// may, and the first is not necessarily the one that was meant to allow the traffic.
std::string closest_rules(const Rules& rules, const Principal& from, const Principal& to,
                          const Service& service) {
  std::vector<std::string> for_source, for_others, for_everyone, to_others;
  for (std::size_t i = 0; i < rules.size(); ++i) {
    const Rule& rule = rules[i];
    const auto add = [&](std::vector<std::string>& group, const char* text, const auto& selectors) {
      if (group.size() > kRulesShown) return;
      group.push_back("rule " + std::to_string(i + 1) + text + format_selectors(selectors));
    };
    if (rule.connects(from, to)) {
      add(has_kind(rule.from, PrincipalSelector::Kind::kAny) ? for_everyone : for_source,
          " allows only ", rule.what);
    } else if (rule.covers(service) && any_matches(rule.to, to)) {
      add(for_others, " allows it only from ", rule.from);
    } else if (rule.covers(service) && any_matches(rule.from, from)) {
      add(to_others, " allows it only to ", rule.to);
    }
  }
  std::vector<std::string> cited = std::move(for_source);
  for (const std::string& text : for_others) cited.push_back(text);
  for (const std::string& text : for_everyone) cited.push_back(text);
  if (cited.empty()) cited = std::move(to_others);
  std::string out;
  for (std::size_t i = 0; i < cited.size(); ++i) {
    if (i == kRulesShown) return out + "; …";
    out += i == 0 ? ": " : "; ";
    out += cited[i];
  }
  return out;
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
  return printable(text + " to " + to.text() + closest_rules(rules(set), from, to, service));
}

}  // namespace ginnel::acl
