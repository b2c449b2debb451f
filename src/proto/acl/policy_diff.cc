#include <iomanip>
#include <set>
#include <sstream>

#include "base/printable.h"
#include "proto/acl/network_policy.h"

namespace ginnel::acl {
namespace {

// Quotes a term that could pass for several.
template <class Term>
std::string join_terms(const std::vector<Term>& terms) {
  std::ostringstream out;
  for (const Term& term : terms) {
    const std::string text = std::invoke(&Term::text, term);
    if (&term != terms.data()) out << ", ";
    if (text.find_first_of(" \"\\") == text.npos) {
      out << text;
    } else {
      out << std::quoted(text);
    }
  }
  return terms.empty() ? "(none)" : printable(out.str());
}

std::string lines_not_in(const std::vector<std::string>& lines,
                         const std::vector<std::string>& others, const char* sign) {
  std::multiset<std::string> unmatched(others.begin(), others.end());
  std::string out;
  for (const std::string& line : lines) {
    if (!unmatched.extract(line)) out += sign + line + "\n";
  }
  return out;
}

}  // namespace

std::vector<std::string> policy_lines(const NetworkPolicy& policy) {
  std::vector<std::string> out;
  for (const auto& [name, members] : policy.groups)
    out.push_back("group " + name + " = " + join_terms(members));
  if (policy.rules.empty()) out.emplace_back("allow all traffic");
  for (const auto& [from, to, what] : policy.rules)
    out.push_back("allow " + join_terms(what) + " from " + join_terms(from) + " to " +
                  join_terms(to));
  for (const auto& [nodes, ranges, via] : policy.routes)
    out.push_back("route " + join_terms(ranges) + " via " + join_terms(via) + " for " +
                  join_terms(nodes));
  for (const auto& [name, addresses] : policy.dns.records)
    out.push_back("dns record " + name + " = " + join_terms(addresses));
  for (const auto& [name, target] : policy.dns.aliases)
    out.push_back("dns alias " + name + " = " + target);
  for (const auto& [domain, resolvers] : policy.dns.split)
    out.push_back("dns split " + domain + " = " + join_terms(resolvers));
  for (const auto& [from, to, allow, deny] : policy.tests) {
    out.push_back("test from " + join_terms(from) + " to " + join_terms(to) + ": allow " +
                  join_terms(allow) + "; deny " + join_terms(deny));
  }
  return out;
}

std::string policy_diff(const NetworkPolicy& before, const NetworkPolicy& after) {
  const std::vector<std::string> old_lines = policy_lines(before), new_lines = policy_lines(after);
  return lines_not_in(old_lines, new_lines, "- ") + lines_not_in(new_lines, old_lines, "+ ");
}

}  // namespace ginnel::acl
