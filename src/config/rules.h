// Parses [[allow]] sections, in ginnel.toml and in the policy file, and sections like them.
#pragma once
#include "config/schema.h"
#include "proto/acl/policy.h"

namespace ginnel::config {

// For error messages.
inline constexpr std::string_view kServiceSyntax =
    "tcp/PORT, udp/PORT, icmp, ip/NUMBER, channel/NAME, files, kv/KEY, metadata/KEY or lock/NAME";
inline constexpr std::string_view kSelectorSyntax =
    "KEY=VALUE, a name, an Id, owner:NAME, group:NAME or an address range";

// All of these append to `problems`.

void check_keys(const Value& table, std::string_view where,
                std::initializer_list<std::string_view> keys, std::vector<Problem>& problems);

// Parses a list of strings with Term::parse(). `syntax` describes what that accepts.
template <class Term>
std::vector<Term> read_terms(const Field& field, std::string_view syntax,
                             std::vector<Problem>& problems) {
  std::vector<Term> out;
  if (type_mismatch(KeyType::kStringList, field.value)) {
    problems.push_back(
        {field.value.begin, Errc::kConfigValue, field.key + " must be a list of strings", ""});
    return out;
  }
  for (const Value& item : field.value.items) {
    if (auto term = Term::parse(item.text)) {
      out.push_back(*std::move(term));
      continue;
    }
    problems.push_back({item.begin, Errc::kConfigValue,
                        to_toml(item) + " in " + field.key + " must be " + std::string(syntax),
                        ""});
  }
  return out;
}

// A missing or empty list is an error, since it could mean either all or none.
template <class Term>
std::vector<Term> require_terms(const Value& section, const std::string& key,
                                std::string_view syntax, std::vector<Problem>& problems) {
  const Field* field = section.find(key);
  if (field && !field->value.items.empty()) return read_terms<Term>(*field, syntax, problems);
  problems.push_back({field ? field->value.begin : section.begin, Errc::kConfigValue,
                      "this section requires " + key + " as a list of " + std::string(syntax), ""});
  return {};
}

// Returns the tables of a field such as [[allow]].
std::span<const Value> read_sections(const Field& field, std::vector<Problem>& problems);
// Parses the top-level `allow` field.
acl::Rules read_rules(const Field& allow, acl::RuleSource source, std::vector<Problem>& problems);

}  // namespace ginnel::config
