#include "config/policy_file.h"

#include "base/byte_order_mark.h"
#include "base/join_text.h"
#include "base/problem_ids.h"
#include "config/policy_dns.h"
#include "config/rules.h"

namespace ginnel::config {
namespace {

constexpr std::size_t kPolicyProblemsShown = 20;

// An empty or truncated file must not open the network.
acl::Rules read_policy_rules(const Value& root, std::vector<Problem>& problems) {
  const Field* allow = root.find("allow");
  if (allow && allow->value.type != ValueType::kString)
    return read_rules(*allow, acl::RuleSource::kNetwork, problems);
  if (allow && allow->value.text == "all") return {};
  problems.push_back({allow ? allow->at : Position(), Errc::kConfigValue,
                      "expected [[allow]] sections, or allow = \"all\" before the first section to "
                      "allow all traffic",
                      ""});
  return {};
}

std::vector<acl::Group> read_groups(const Field& groups, std::vector<Problem>& problems) {
  if (groups.value.type != ValueType::kTable)
    problems.push_back({groups.at, Errc::kConfigValue, "expected [groups]", ""});
  std::vector<acl::Group> out;
  for (const Field& group : groups.value.fields) {
    out.push_back({group.key, read_terms<acl::PrincipalSelector>(
                                  group, "KEY=VALUE, a name, an Id, owner:NAME or an address range",
                                  problems)});
  }
  return out;
}

acl::RouteAssignment read_route(const Value& route, std::vector<Problem>& problems) {
  constexpr std::string_view kNodes = "KEY=VALUE, a name, an Id or group:NAME";
  check_keys(route, "[[route]]", {"nodes", "ranges", "via"}, problems);
  return {require_terms<acl::PrincipalSelector>(route, "nodes", kNodes, problems),
          require_terms<Prefix>(route, "ranges", "ADDRESS/LENGTH", problems),
          require_terms<acl::PrincipalSelector>(route, "via", kNodes, problems)};
}

acl::AccessTest read_test(const Value& test, std::vector<Problem>& problems) {
  constexpr std::string_view kSubject =
      "group:NAME, an address, internet, or a node's name, owner and tags separated by spaces";
  check_keys(test, "[[test]]", {"from", "to", "allow", "deny"}, problems);
  const auto services = [&](std::string_view key) {
    const Field* field = test.find(key);
    return field ? read_terms<acl::Service>(*field, kServiceSyntax, problems)
                 : std::vector<acl::Service>();
  };
  return {require_terms<acl::TestSubject>(test, "from", kSubject, problems),
          require_terms<acl::TestSubject>(test, "to", kSubject, problems), services("allow"),
          services("deny")};
}

// Prefix::parse() clears host bits, which would turn one host into its whole subnet.
void reject_host_bits(const Value& value, std::vector<Problem>& problems) {
  for (const Field& field : value.fields) reject_host_bits(field.value, problems);
  for (const Value& item : value.items) reject_host_bits(item, problems);
  const auto range = Prefix::parse(value.text);
  const std::string host = value.text.substr(0, value.text.find('/'));
  if (!range || Address::parse(host) == range->address) return;
  problems.push_back({value.begin, Errc::kConfigValue,
                      to_toml(value) + " has host bits set; use " + host + " for the host or " +
                          range->text() + " for the subnet",
                      ""});
}

acl::NetworkPolicy read_policy(const Value& root, std::vector<Problem>& problems) {
  check_keys(root, "a policy file", {"allow", "groups", "route", "dns", "test"}, problems);
  reject_host_bits(root, problems);
  acl::NetworkPolicy out{read_policy_rules(root, problems)};
  if (const Field* groups = root.find("groups")) out.groups = read_groups(*groups, problems);
  if (const Field* dns = root.find("dns")) out.dns = read_dns_settings(*dns, problems);
  if (const Field* routes = root.find("route")) {
    for (const Value& route : read_sections(*routes, problems))
      out.routes.push_back(read_route(route, problems));
  }
  if (const Field* tests = root.find("test")) {
    for (const Value& test : read_sections(*tests, problems))
      out.tests.push_back(read_test(test, problems));
  }
  return out;
}

Error with_details(Error error, const std::vector<std::string>& lines) {
  const std::size_t shown = std::min(lines.size(), kPolicyProblemsShown);
  for (std::size_t i = 0; i < shown; ++i) error.text += "\n" + lines[i];
  if (shown < lines.size()) error.text += "\nand " + std::to_string(lines.size() - shown) + " more";
  return error;
}

template <class Term>
std::string toml_line(const std::string& key, const std::vector<Term>& terms) {
  const auto literal = [](const Term& term) { return toml_string(std::invoke(&Term::text, term)); };
  return key + " = [" + join_text(terms, ", ", literal) + "]\n";
}

std::string toml_line(const std::string& key, const std::string& text) {
  return key + " = " + toml_string(text) + "\n";
}

std::string dns_table_toml(const std::string& title, const auto& table) {
  std::string out = table.empty() ? "" : "\n[dns." + title + "]\n";
  for (const auto& [name, value] : table)
    out += toml_line(wire::is_absolute_name(name) ? toml_string(name) : name, value);
  return out;
}

}  // namespace

Result<acl::NetworkPolicy, Error> load_policy(std::string_view text, std::string_view path,
                                              const acl::MemberLookup& lookup) {
  const auto invalid = [](Errc code, const std::vector<std::string>& lines) {
    return Fail(with_details({code, "the policy is invalid", hints::kCheckPolicySyntax}, lines));
  };
  const auto root = parse_toml(text);
  if (!root) return invalid(root.error().code, {format_problem(path, root.error())});
  std::vector<Problem> problems;
  acl::NetworkPolicy policy = read_policy(*root, problems);
  if (!problems.empty()) {
    std::vector<std::string> lines;
    for (const Problem& problem : problems) lines.push_back(format_problem(path, problem));
    return invalid(problems.front().code, lines);
  }
  if (const std::string problem = policy.problem(); !problem.empty())
    return invalid(Errc::kConfigValue, {std::string(path) + ": " + problem});
  if (const auto failures = acl::run_tests(policy); !failures.empty()) {
    return Fail(with_details(
        {Errc::kConfigValue, "the policy fails its tests",
         "a node in a test has only the tags that are listed with it, as in \"alice role=ops\""},
        failures));
  }
  if (!lookup) return policy;
  if (const auto failures = acl::run_tests(policy, lookup); !failures.empty()) {
    return Fail(with_details(
        {Errc::kConfigValue, "the policy fails its tests with the nodes' actual tags and addresses",
         hints::kListNodes},
        failures));
  }
  return policy;
}

std::optional<std::string> policy_file_id(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r";
  if (text.starts_with(kUtf8Mark)) text.remove_prefix(kUtf8Mark.size());
  while (!text.empty()) {
    std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    line.remove_prefix(std::min(line.find_first_not_of(kSpace), line.size()));
    if (!line.starts_with(kPolicyIdPrefix)) continue;
    line.remove_prefix(kPolicyIdPrefix.size());
    return std::string(line.substr(0, line.find_first_of(kSpace)));
  }
  return std::nullopt;
}

std::string policy_toml(const acl::NetworkPolicy& policy) {
  std::string out = policy.rules.empty() ? "\nallow = \"all\"\n" : "";
  if (!policy.groups.empty()) out += "\n[groups]\n";
  for (const auto& [name, members] : policy.groups) out += toml_line(name, members);
  std::size_t number = 0;
  for (const auto& [from, to, what] : policy.rules) {
    out += "\n[[allow]]  # rule " + std::to_string(++number) + "\n" + toml_line("from", from) +
           toml_line("to", to) + toml_line("what", what);
  }
  for (const auto& [nodes, ranges, via] : policy.routes) {
    out += "\n[[route]]\n" + toml_line("nodes", nodes) + toml_line("ranges", ranges) +
           toml_line("via", via);
  }
  out += dns_table_toml("records", policy.dns.records) +
         dns_table_toml("aliases", policy.dns.aliases) + dns_table_toml("split", policy.dns.split);
  for (const auto& [from, to, allow, deny] : policy.tests) {
    out += "\n[[test]]\n" + toml_line("from", from) + toml_line("to", to);
    if (!allow.empty()) out += toml_line("allow", allow);
    if (!deny.empty()) out += toml_line("deny", deny);
  }
  return out.substr(1);
}

}  // namespace ginnel::config
