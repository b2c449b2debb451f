#include "runtime/config/rules.h"

#include <algorithm>
#include <array>

#include "runtime/config/nearest.h"
#include "runtime/config/schema.h"

namespace ginnel::config {
namespace {

constexpr std::array<std::string_view, 3> kRuleKeys = {"from", "to", "what"};
constexpr std::string_view kWhoWords = "KEY=VALUE, a name, an Id or a range of addresses";

// A list that is missing or empty is a problem: readers would disagree whether it means all or
// none.
template <class Word>
std::vector<Word> read_rule_words(const Value& rule, const std::string& key, std::string_view forms,
                                  std::vector<Problem>& problems) {
  const Field* field = rule.find(key);
  if (!field || wrong_form(Form::kTexts, field->value) || field->value.items.empty()) {
    problems.push_back({field ? field->value.begin : rule.begin, Errc::kConfigValue,
                        "[[allow]] needs " + key + " as a list of texts; [\"*\"] means all", ""});
    return {};
  }
  std::vector<Word> out;
  for (const Value& item : field->value.items) {
    if (auto word = Word::parse(item.text)) {
      out.push_back(*std::move(word));
      continue;
    }
    problems.push_back({item.begin, Errc::kConfigValue,
                        toml_text(item) + " in " + key + " must be *, " + std::string(forms), ""});
  }
  return out;
}

access::Rule read_rule(const Value& rule, std::vector<Problem>& problems) {
  for (const Field& field : rule.fields) {
    if (std::ranges::count(kRuleKeys, field.key) > 0) continue;
    problems.push_back({field.at, Errc::kConfigKey,
                        "unknown key \"" + field.key + "\" in [[allow]]",
                        std::string(nearest(field.key, kRuleKeys))});
  }
  return {read_rule_words<access::Who>(rule, "from", kWhoWords, problems),
          read_rule_words<access::Who>(rule, "to", kWhoWords, problems),
          read_rule_words<access::What>(rule, "what", kWhatWords, problems)};
}

}  // namespace

access::Rules read_rules(const Field& allow, std::vector<Problem>& problems) {
  const std::vector<Value>& items = allow.value.items;
  const auto is_table = [](const Value& item) { return item.type == ValueType::kTable; };
  if (items.empty() || items.size() > access::kRulesMax || !std::ranges::all_of(items, is_table)) {
    problems.push_back(
        {allow.at, Errc::kConfigValue, "allow must be 1 to 256 sections [[allow]]", ""});
    return {};
  }
  access::Rules out;
  for (const Value& item : items) out.push_back(read_rule(item, problems));
  return out;
}

Result<access::Rules, std::vector<Problem>> load_rules(std::string_view text) {
  const auto root = parse_toml(text);
  if (!root) return Fail(std::vector{root.error()});
  access::Rules out;
  std::vector<Problem> problems;
  for (const Field& field : root->fields) {
    if (field.key == "allow") {
      out = read_rules(field, problems);
    } else {
      problems.push_back({field.at, Errc::kConfigKey,
                          "unknown key " + field.key + ": a file of rules has only [[allow]]", ""});
    }
  }
  if (!problems.empty()) return Fail(std::move(problems));
  return out;
}

}  // namespace ginnel::config
