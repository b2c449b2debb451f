// policy check, diff, apply, confirm, rollback, show and test.
#include <cmath>

#include "cli/admin_call.h"
#include "cli/input.h"
#include "runtime/config/policy_file.h"
#include "runtime/config/toml_file.h"

namespace ginnel::cli {
namespace {

std::string network_rules_line(const Json& policy) {
  const std::size_t count = child(policy, "network").size();
  std::string out = "the network has ";
  out += count == 0   ? "no rules, so all traffic is allowed"
         : count == 1 ? "1 rule"
                      : std::to_string(count) + " rules";
  const auto remaining = number_at(policy, "trial_left");
  if (!remaining) return out + "\n";
  return out + "; rolling back in " + std::to_string(std::lround(*remaining)) +
         " s unless you run `ginnel policy confirm`\n";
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

// The output is valid input for `policy apply`, so everything else is commented out.
std::string render_policy(const Json& policy) {
  std::string out = "# " + network_rules_line(policy);
  if (const std::string id = string_at(policy, "id"); !id.empty())
    out += "# policy " + id + ", signed " + string_at(policy, "signed") + "\n";
  const std::string target = string_at(policy, "published_in");
  out += target.empty()
             ? "# names are not published on this host: no TUN device, or dns.names is off\n"
             : "# names are published in " + target + "\n";
  out += warning_lines(policy, "# ") + "\n" + string_at(policy, "toml");
  if (child(policy, "own").empty()) return out;
  return out + "\n# traffic to and from this node must also match a rule in its ginnel.toml:\n" +
         rules_toml(child(policy, "own"), "# ");
}

std::string approval_lines(const Json& policy, const std::string& verb) {
  std::string out;
  for (const Json& node : child(policy, "approved"))
    out += verb + " the name " + string_at(node, "name") + " for " + string_at(node, "id") + "\n";
  return out;
}

std::string render_policy_change(const Json& policy) {
  return (bool_at(policy, "changed") ? string_at(policy, "diff") : "no changes\n") +
         approval_lines(policy, "approved") + network_rules_line(policy) +
         warning_lines(policy, "");
}

// Unlike print_response(), keeps the line breaks in strings.
Outcome print_policy(Context& context, const Arguments& arguments,
                     const Result<Json, Error>& response, const Render& render) {
  if (!response) return Fail(response.error());
  context.out << sanitize_text(context,
                               arguments.json ? dump(*response) + "\n" : render(*response));
  return 0;
}

Result<Json, Error> policy_file_body(Context& context, const Arguments& arguments) {
  const auto text = read_input(context, arguments.positional[0]);
  if (!text) return Fail(text.error());
  if (!is_utf8(*text))
    return Fail(Error{Errc::kConfigSyntax, arguments.positional[0] + " is not valid UTF-8",
                      "check that this is the right file"});
  return Json{{"file", arguments.positional[0]}, {"toml", *text}};
}

Json policy_id_body(const Arguments& arguments) {
  return {{"id", arguments.positional.empty() ? "" : arguments.positional[0]}};
}

Outcome change_policy(Context& context, const Arguments& arguments, const char* target, Json body) {
  const auto trial = seconds_flag(arguments, "--trial", arguments.command);
  if (!trial) return Fail(trial.error());
  if (*trial || arguments.has("--confirm")) body["trial"] = trial->value_or(0);
  return print_policy(context, arguments, call_as_admin(context, arguments, target, body),
                      render_policy_change);
}

Outcome run_policy_check(Context& context, const Arguments& arguments) {
  const auto text = read_input(context, arguments.positional[0]);
  if (!text) return Fail(text.error());
  const auto policy = config::load_policy(*text, arguments.positional[0]);
  if (!policy) return Fail(policy.error());
  const std::size_t tests = policy->tests.size();
  const Json result = {{"v", 1}, {"rules", policy->rules.size()}, {"tests", tests}};
  return print_policy(context, arguments, result, [&](const Json&) {
    return "the policy is valid; " + std::to_string(tests) +
           (tests == 1 ? " test passed\n" : " tests passed\n");
  });
}

Outcome run_policy_diff(Context& context, const Arguments& arguments) {
  const auto body = policy_file_body(context, arguments);
  if (!body) return Fail(body.error());
  const auto response = call_daemon(context, arguments, {"POST", "/v1/policy/diff", dump(*body)});
  if (!response) return Fail(response.error());
  const Json result = parse_document(*response);
  const Outcome printed = print_policy(context, arguments, result,
                                       [](const Json& json) { return string_at(json, "diff"); });
  if (!arguments.json)
    context.err << sanitize_text(
        context, approval_lines(result, "would approve") + warning_lines(result, ""));
  return arguments.has("--exit-code") && bool_at(result, "changed") ? Outcome(1) : printed;
}

Outcome run_policy_apply(Context& context, const Arguments& arguments) {
  const auto body = policy_file_body(context, arguments);
  if (!body) return Fail(body.error());
  return change_policy(context, arguments, "/v1/policy/apply", *body);
}

Outcome run_policy_confirm(Context& context, const Arguments& arguments) {
  return show_as_admin(context, arguments, "/v1/policy/confirm", policy_id_body(arguments),
                       [](const Json& json) { return "confirmed: " + network_rules_line(json); });
}

Outcome run_policy_rollback(Context& context, const Arguments& arguments) {
  return change_policy(context, arguments, "/v1/policy/rollback", policy_id_body(arguments));
}

Outcome run_policy_show(Context& context, const Arguments& arguments) {
  const auto response = call_daemon(context, arguments, {"GET", "/v1/policy"});
  if (!response) return Fail(response.error());
  return print_policy(context, arguments, parse_document(*response), render_policy);
}

std::string render_policy_test(const Json& verdict) {
  if (!bool_at(verdict, "allowed")) return "denied: " + string_at(verdict, "reason");
  std::string by;
  for (const auto& [key, label] :
       {std::pair("network_rule", "network rule "), std::pair("own_rule", "local rule ")}) {
    const Json& number = child(verdict, key);
    if (number.is_number()) by.append(by.empty() ? " by " : " and ").append(label + number.dump());
  }
  return "allowed" + (by.empty() ? ": there are no rules" : by);
}

Outcome run_policy_test(Context& context, const Arguments& arguments) {
  const std::vector<std::string>& args = arguments.positional;
  const Json body = {{"from", args[0]}, {"to", args[1]}, {"what", args[2]}};
  const auto response = call_daemon(context, arguments, {"POST", "/v1/policy/test", dump(body)});
  if (!response) return Fail(response.error());
  print_line(context, arguments, *response, render_policy_test);
  return bool_at(Json::parse(*response, nullptr, false), "allowed") ? 0 : 1;
}

}  // namespace

std::vector<Command> policy_commands() {
  return {
      {.name = "policy check",
       .synopsis = "FILE",
       .summary = "Validate a policy file and run its tests, offline",
       .examples = {"ginnel policy check policy.toml",
                    "ginnel policy show | ginnel policy check -"},
       .exits = {1, 4, 7},
       .args_min = 1,
       .args_max = 1,
       .run = run_policy_check,
       .notes =
           "FILE (- for stdin) is TOML. It needs [[allow]] sections with the lists from, to "
           "and what (see `ginnel help config`), or else allow = \"all\". It may have [groups], "
           "such as staff = [\"alice\", \"role=ops\"] for use as group:staff; [[route]] with the "
           "lists nodes, ranges and via; [dns.records], [dns.aliases] and [dns.split]; and "
           "[[test]] with the lists from, to, allow and deny."},
      {.name = "policy diff",
       .synopsis = "FILE",
       .summary = "Show what applying a policy file would change",
       .examples = {"ginnel policy diff policy.toml", "ginnel policy diff policy.toml --exit-code"},
       .groups = {{.title = "Output",
                   .flags = {{.name = "--exit-code",
                              .description = "exit with 1 if there are changes"}}}},
       .exits = {1, 3, 4, 7},
       .args_min = 1,
       .args_max = 1,
       .run = run_policy_diff,
       .notes = "Also runs the file's tests with the nodes' actual tags. Needs no admin key."},
      {.name = "policy apply",
       .synopsis = "FILE",
       .summary = "Replace the access rules, groups, routes and DNS (admin)",
       .examples = {"ginnel policy apply policy.toml",
                    "ginnel policy apply policy.toml --trial 10m"},
       .groups = {{.title = "Rollback",
                   .flags = {{.name = "--trial",
                              .value = "TIME",
                              .description = "roll back after this time unless confirmed",
                              .default_value = "60s"},
                             {.name = "--confirm",
                              .description = "apply without rollback, even if it locks you out"}}}},
       .exits = {1, 3, 4, 6, 7},
       .args_min = 1,
       .args_max = 1,
       .run = run_policy_apply,
       .notes =
           "Changes nothing if FILE (- for stdin) is empty or invalid, or fails its tests. See "
           "`ginnel policy check --help` for the format.",
       .conflicts = {{"--trial", "--confirm"}}},
      {.name = "policy confirm",
       .synopsis = "[ID]",
       .summary = "Confirm a pending policy (admin)",
       .examples = {"ginnel policy confirm", "ginnel policy confirm --json"},
       .exits = {1, 3, 4, 6},
       .args_max = 1,
       .run = run_policy_confirm,
       .notes = "Another admin's change needs its ID from `ginnel policy show`."},
      {.name = "policy rollback",
       .synopsis = "[ID]",
       .summary = "Undo the last policy change, or return to ID (admin)",
       .examples = {"ginnel policy rollback", "ginnel policy rollback 5c0f1a9be2d47a31 --trial 5m"},
       .groups = {{.title = "Rollback",
                   .flags = {{.name = "--trial",
                              .value = "TIME",
                              .description = "revert after this time unless confirmed"}}}},
       .exits = {1, 3, 4, 6},
       .args_max = 1,
       .run = run_policy_rollback,
       .notes =
           "If the last change was not confirmed, only that change is canceled. `ginnel audit` "
           "lists the IDs of earlier policies."},
      {.name = "policy show",
       .summary = "Show the policy that this node enforces",
       .examples = {"ginnel policy show", "ginnel policy show --json"},
       .exits = {1, 3, 4},
       .run = run_policy_show,
       .notes = "Warns about settings that have no effect on this host. The output is valid input "
                "for `ginnel policy apply`."},
      {.name = "policy test",
       .synopsis = "FROM TO WHAT",
       .summary = "Check whether the policy allows a connection",
       .examples = {"ginnel policy test alice db tcp/5432",
                    "ginnel policy test alice 192.168.7.20 icmp"},
       .exits = {1, 3, 4, 5},
       .args_min = 3,
       .args_max = 3,
       .run = run_policy_test,
       .notes = "FROM and TO are names, Ids or addresses. No traffic is sent. Exits with 1 if "
                "denied. Local rules in other nodes' ginnel.toml are not considered."},
  };
}

}  // namespace ginnel::cli
