#include "runtime/config/rules.h"

#include <algorithm>
#include <array>

#include "runtime/config/schema.h"
#include "runtime/config/suggest.h"

namespace ginnel::config {
namespace {

constexpr std::array<std::string_view, 3> kRuleKeys = {"from", "to", "what"};
constexpr std::string_view kSelectorSyntax = "KEY=VALUE, a name, an Id or an address range";

// A missing or empty list is an error, since it could mean either all or none.
template <class Selector>
std::vector<Selector> read_selectors(const Value& rule, const std::string& key,
                                     std::string_view syntax, std::vector<Problem>& problems) {
  const Field* field = rule.find(key);
  if (!field || type_mismatch(KeyType::kStringList, field->value) || field->value.items.empty()) {
    problems.push_back(
        {field ? field->value.begin : rule.begin, Errc::kConfigValue,
         "[[allow]] requires " + key + " as a list of strings; use [\"*\"] to match everything",
         ""});
    return {};
  }
  std::vector<Selector> out;
  for (const Value& item : field->value.items) {
    if (auto selector = Selector::parse(item.text)) {
      out.push_back(*std::move(selector));
      continue;
    }
    problems.push_back({item.begin, Errc::kConfigValue,
                        to_toml(item) + " in " + key + " must be *, " + std::string(syntax), ""});
  }
  return out;
}

acl::Rule read_rule(const Value& rule, std::vector<Problem>& problems) {
  for (const Field& field : rule.fields) {
    if (std::ranges::count(kRuleKeys, field.key) > 0) continue;
    problems.push_back({field.at, Errc::kConfigKey,
                        "unknown key \"" + field.key + "\" in [[allow]]",
                        std::string(closest_match(field.key, kRuleKeys))});
  }
  return {read_selectors<acl::PrincipalSelector>(rule, "from", kSelectorSyntax, problems),
          read_selectors<acl::PrincipalSelector>(rule, "to", kSelectorSyntax, problems),
          read_selectors<acl::Service>(rule, "what", kServiceSyntax, problems)};
}

}  // namespace

acl::Rules read_rules(const Field& allow, acl::RuleSource source, std::vector<Problem>& problems) {
  const std::vector<Value>& items = allow.value.items;
  const auto is_table = [](const Value& item) { return item.type == ValueType::kTable; };
  if (items.empty() || items.size() > acl::kRulesMax || !std::ranges::all_of(items, is_table)) {
    problems.push_back(
        {allow.at, Errc::kConfigValue, "allow must be 1 to 256 [[allow]] sections", ""});
    return {};
  }
  acl::Rules out;
  for (const Value& item : items) {
    const acl::Rule& rule = out.emplace_back(read_rule(item, problems));
    if (std::ranges::none_of(rule.what, &acl::Service::is_network_wide)) continue;
    if (source == acl::RuleSource::kNetwork && rule.is_to_everyone()) continue;
    problems.push_back(
        {item.begin, Errc::kConfigValue,
         "kv, metadata and lock require a network rule (`ginnel acl set`) with to = [\"*\"]", ""});
  }
  return out;
}

Result<acl::Rules, std::vector<Problem>> load_rules(std::string_view text) {
  const auto root = parse_toml(text);
  if (!root) return Fail(std::vector{root.error()});
  acl::Rules out;
  std::vector<Problem> problems;
  for (const Field& field : root->fields) {
    if (field.key == "allow") {
      out = read_rules(field, acl::RuleSource::kNetwork, problems);
    } else {
      problems.push_back(
          {field.at, Errc::kConfigKey,
           "unknown key " + field.key + ": a rules file may only contain [[allow]] sections", ""});
    }
  }
  if (!problems.empty()) return Fail(std::move(problems));
  return out;
}

}  // namespace ginnel::config
