// acl set, acl confirm, acl show, acl test.
#include <cmath>

#include "cli/admin_call.h"
#include "cli/input.h"
#include "runtime/config/toml_file.h"

namespace ginnel::cli {
namespace {

std::string network_rules_line(const Json& acl) {
  const std::size_t count = child(acl, "network").size();
  std::string out = "the network has ";
  out += count == 0   ? "no rules, so all traffic is allowed"
         : count == 1 ? "1 rule"
                      : std::to_string(count) + " rules";
  const auto remaining = number_at(acl, "trial_left");
  if (!remaining) return out + "\n";
  return out + "; rolling back in " + std::to_string(std::lround(*remaining)) +
         " s unless you run `ginnel acl confirm`\n";
}

std::string rules_toml(const Json& rules, const std::string& prefix) {
  std::string out;
  std::size_t number = 0;
  for (const Json& rule : rules) {
    out += "\n" + prefix + "[[allow]]  # rule " + std::to_string(++number) + "\n";
    for (const char* key : {"from", "to", "what"}) {
      config::Value list{.type = config::ValueType::kList};
      for (const std::string& term : strings_at(rule, key)) list.items.push_back({.text = term});
      out += prefix + key + " = " + config::to_toml(list) + "\n";
    }
  }
  return out;
}

// The output is valid input for `acl set`, so local rules are commented out.
std::string render_acl(const Json& acl) {
  std::string out = "# " + network_rules_line(acl) + warning_lines(acl, "# ") +
                    rules_toml(child(acl, "network"), "");
  if (child(acl, "own").empty()) return out;
  return out +
         "\n"
         "# traffic to and from this node must also match a rule in its ginnel.toml:\n" +
         rules_toml(child(acl, "own"), "# ");
}

Outcome run_acl_show(Context& context, const Arguments& arguments) {
  return show(context, arguments, {"GET", "/v1/acl"}, render_acl);
}

Outcome run_acl_set(Context& context, const Arguments& arguments) {
  const auto rollback = seconds_flag(arguments, "--trial", "acl set");
  if (!rollback) return Fail(rollback.error());
  const auto text = read_input(context, arguments.positional[0]);
  if (!text) return Fail(text.error());
  Json body = {{"file", arguments.positional[0]}, {"toml", *text}};
  if (*rollback || arguments.has("--confirm")) body["trial"] = rollback->value_or(0);
  return show_as_admin(context, arguments, "/v1/acl/set", body, [](const Json& acl) {
    return network_rules_line(acl) + warning_lines(acl, "");
  });
}

Outcome run_acl_confirm(Context& context, const Arguments& arguments) {
  return show_as_admin(context, arguments, "/v1/acl/confirm", Json::object(),
                       [](const Json& acl) { return "confirmed: " + network_rules_line(acl); });
}

std::string render_acl_test(const Json& verdict) {
  if (!bool_at(verdict, "allowed")) return "denied: " + string_at(verdict, "reason");
  std::string by;
  for (const auto& [key, label] :
       {std::pair("network_rule", "network rule "), std::pair("own_rule", "local rule ")}) {
    const Json& number = child(verdict, key);
    if (number.is_number()) by.append(by.empty() ? " by " : " and ").append(label + number.dump());
  }
  return "allowed" + (by.empty() ? ": there are no rules" : by);
}

Outcome run_acl_test(Context& context, const Arguments& arguments) {
  const std::vector<std::string>& args = arguments.positional;
  const Json body = {{"from", args[0]}, {"to", args[1]}, {"what", args[2]}};
  const auto response = call_daemon(context, arguments, {"POST", "/v1/acl/test", dump(body)});
  if (!response) return Fail(response.error());
  print_line(context, arguments, *response, render_acl_test);
  return bool_at(Json::parse(*response, nullptr, false), "allowed") ? 0 : 1;
}

}  // namespace

std::vector<Command> acl_commands() {
  return {
      {.name = "acl set",
       .synopsis = "FILE",
       .summary = "Replace the network's ACL (admin)",
       .examples = {"ginnel acl set rules.toml", "ginnel acl set rules.toml --trial 10m"},
       .groups = {{"Rollback",
                   {{"--trial", "TIME", "roll back after this time unless confirmed", "60s"},
                    {"--confirm", "", "apply without rollback, even if it locks you out"}}}},
       .exits = {1, 3, 4, 6, 7},
       .args_min = 1,
       .args_max = 1,
       .run = run_acl_set,
       .notes = "FILE (- for stdin) contains [[allow]] sections with from, to and what lists; see "
                "`ginnel help config`. Once any rule exists, all other traffic is denied. An empty "
                "file allows everything.",
       .conflicts = {{"--trial", "--confirm"}}},
      {.name = "acl confirm",
       .summary = "Confirm a pending ACL change (admin)",
       .examples = {"ginnel acl confirm", "ginnel acl confirm --json"},
       .exits = {1, 3, 4, 6},
       .run = run_acl_confirm},
      {.name = "acl show",
       .summary = "Show the ACL rules that this node enforces",
       .examples = {"ginnel acl show", "ginnel acl show --json"},
       .exits = {1, 3, 4},
       .run = run_acl_show,
       .notes = "The output is valid input for `ginnel acl set`."},
      {.name = "acl test",
       .synopsis = "FROM TO WHAT",
       .summary = "Check whether the ACL allows a connection",
       .examples = {"ginnel acl test alice db tcp/5432", "ginnel acl test alice 192.168.7.20 icmp"},
       .exits = {1, 3, 4, 5},
       .args_min = 3,
       .args_max = 3,
       .run = run_acl_test,
       .notes = "FROM and TO are names, Ids or addresses. No traffic is sent. Exits with 1 if "
                "denied. Local rules in other nodes' ginnel.toml are not considered."},
  };
}

}  // namespace ginnel::cli
