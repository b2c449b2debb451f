#include "config/rules.h"

#include <algorithm>

#include "config/suggest.h"

namespace ginnel::config {
namespace {

acl::Rule read_rule(const Value& rule, std::vector<Problem>& problems) {
  check_keys(rule, "[[allow]]", {"from", "to", "what"}, problems);
  const std::string selector = "*, " + std::string(kSelectorSyntax);
  return {require_terms<acl::PrincipalSelector>(rule, "from", selector, problems),
          require_terms<acl::PrincipalSelector>(rule, "to", selector, problems),
          require_terms<acl::Service>(rule, "what", "*, " + std::string(kServiceSyntax), problems)};
}

const char* placement_problem(const acl::Rule& rule, acl::RuleSource source) {
  const bool is_local = source == acl::RuleSource::kLocal;
  if (std::ranges::any_of(rule.what, &acl::Service::is_network_wide) &&
      (is_local || !rule.is_to_everyone()))
    return "kv, metadata and lock require a rule in the policy file with to = [\"*\"]";
  using Kind = acl::PrincipalSelector::Kind;
  if (acl::has_kind(rule.from, Kind::kSameOwner)) return acl::kMisplacedSameOwner;
  const bool has_group =
      acl::has_kind(rule.from, Kind::kGroup) || acl::has_kind(rule.to, Kind::kGroup);
  return is_local && has_group ? "groups can be used only in the policy file" : nullptr;
}

}  // namespace

void check_keys(const Value& table, std::string_view where,
                std::initializer_list<std::string_view> keys, std::vector<Problem>& problems) {
  for (const Field& field : table.fields) {
    if (std::ranges::count(keys, field.key) > 0) continue;
    problems.push_back({field.at, Errc::kConfigKey,
                        "unknown key \"" + field.key + "\" in " + std::string(where),
                        std::string(closest_match(field.key, keys))});
  }
}

std::span<const Value> read_sections(const Field& field, std::vector<Problem>& problems) {
  const std::vector<Value>& items = field.value.items;
  const auto is_table = [](const Value& item) { return item.type == ValueType::kTable; };
  if (!items.empty() && items.size() <= acl::kRulesMax && std::ranges::all_of(items, is_table))
    return items;
  problems.push_back({field.at, Errc::kConfigValue,
                      field.key + " must be 1 to 256 [[" + field.key + "]] sections", ""});
  return {};
}

acl::Rules read_rules(const Field& allow, acl::RuleSource source, std::vector<Problem>& problems) {
  acl::Rules out;
  for (const Value& item : read_sections(allow, problems)) {
    if (const char* text = placement_problem(out.emplace_back(read_rule(item, problems)), source))
      problems.push_back({item.begin, Errc::kConfigValue, text, ""});
  }
  return out;
}

}  // namespace ginnel::config
