// policy check, diff, apply, confirm, rollback, show and test.
#include <cmath>
#include <sstream>

#include "base/join_text.h"
#include "cli/admin_call.h"
#include "cli/input.h"
#include "cli/render/render.h"
#include "config/policy_file.h"
#include "config/toml_file.h"
#include "local_api/doc/policy.h"

namespace ginnel::cli {
namespace {

std::string warning_lines(const std::vector<std::string>& warnings, const std::string& prefix) {
  std::string out;
  for (const std::string& text : warnings) out += prefix + "warning: " + text + "\n";
  return out;
}

std::string stale_export_lines(const std::vector<doc::StaleExport>& clients,
                               const std::string& prefix) {
  std::string out;
  for (const doc::StaleExport& client : clients) {
    std::istringstream lines(render_stale_export(client));
    for (std::string line; std::getline(lines, line);) out += prefix + line + "\n";
  }
  return out;
}

std::string network_rules_line(const doc::Policy& policy) {
  const std::size_t count = policy.network.size();
  std::string out = "the network has ";
  out += count == 0   ? "no rules, so all traffic is allowed"
         : count == 1 ? "1 rule"
                      : std::to_string(count) + " rules";
  if (!policy.trial_left) return out + "\n";
  return out + "; rolling back in " + std::to_string(std::lround(to_seconds(*policy.trial_left))) +
         " s unless you run `ginnel policy confirm " + policy.id + "`\n";
}

std::string rules_toml(const std::vector<doc::PolicyRule>& rules, const std::string& prefix) {
  std::string out;
  std::size_t number = 0;
  for (const doc::PolicyRule& rule : rules) {
    out += "\n" + prefix + "[[allow]]  # rule " + std::to_string(++number) + "\n";
    for (const auto& [key, terms] : {std::pair("from", &rule.from), std::pair("to", &rule.to),
                                     std::pair("what", &rule.what)}) {
      config::Value list{.type = config::ValueType::kList};
      for (const std::string& term : *terms) list.items.push_back({.text = term});
      out += prefix + key + " = " + config::to_toml(list) + "\n";
    }
  }
  return out;
}

// The output is valid input for `policy apply`, so everything else is commented out.
std::string render_policy(const doc::Policy& policy) {
  std::string out = "# " + network_rules_line(policy);
  if (!policy.id.empty()) out += "# policy " + policy.id + ", signed " + policy.signed_at + "\n";
  const std::string& target = policy.published_in;
  out += target.empty()
             ? "# names are not published on this host: no TUN device, or dns.names is off\n"
             : "# names are published in " + target + "\n";
  out += warning_lines(policy.warnings, "# ") + stale_export_lines(policy.stale_exports, "# ");
  if (!policy.toml.empty()) {
    out += "\n" + std::string(config::kPolicyIdPrefix) +
           (policy.id.empty() ? std::string(config::kNoPolicyId) : policy.id) +
           " (`policy apply` refuses this file if the policy has changed since)\n";
  }
  out += "\n" + policy.toml;
  if (policy.own.empty()) return out;
  return out + "\n# traffic to and from this node must also match a rule in its ginnel.toml:\n" +
         rules_toml(policy.own, "# ");
}

std::string approval_lines(const std::vector<doc::NameApproval>& approved,
                           const std::string& verb) {
  std::string out;
  for (const doc::NameApproval& node : approved)
    out += verb + " the name " + node.name + " for " + node.id + "\n";
  return out;
}

std::string render_policy_change(const doc::PolicyChange& change) {
  std::string out = change.changed ? change.diff : "no changes\n";
  if (change.approved) out += approval_lines(*change.approved, "approved");
  return out + network_rules_line(change.policy) + warning_lines(change.policy.warnings, "") +
         stale_export_lines(change.policy.stale_exports, "");
}

// Unlike print_response(), keeps the line breaks in strings.
template <class Document, class Render>
Result<Document, Error> print_policy(Context& context, const Arguments& arguments,
                                     const Result<std::string, Error>& response,
                                     const Render& render) {
  auto document = doc::decode_response<Document>(response);
  if (document)
    print_either(context, arguments, *response, sanitize_text(context, render(*document)));
  return document;
}

Result<doc::PolicyFileRequest, Error> policy_file_body(Context& context,
                                                       const Arguments& arguments) {
  const auto text = read_input(context, arguments.positional[0]);
  if (!text) return Fail(text.error());
  if (!doc::is_utf8(*text))
    return Fail(Error{Errc::kConfigSyntax, arguments.positional[0] + " is not valid UTF-8",
                      "save it as UTF-8"});
  return doc::PolicyFileRequest{.file = arguments.positional[0], .toml = *text};
}

Outcome change_policy(Context& context, const Arguments& arguments, const char* target, auto body) {
  const auto trial = duration_flag(arguments, "--trial");
  if (!trial) return Fail(trial.error());
  if (*trial || arguments.has("--confirm")) body.trial = trial->value_or(0s);
  const auto response = AdminClient(context, arguments).post(target, body);
  return to_outcome(
      print_policy<doc::PolicyChange>(context, arguments, response, render_policy_change));
}

Outcome run_policy_check(Context& context, const Arguments& arguments) {
  const auto text = read_input(context, arguments.positional[0]);
  if (!text) return Fail(text.error());
  const auto policy = config::load_policy(*text, arguments.positional[0]);
  if (!policy) return Fail(policy.error());
  const std::size_t tests = policy->tests.size();
  const doc::Object result{{"rules", policy->rules.size()}, {"tests", tests}};
  return print_result(context, arguments, result,
                      "the policy is valid; " + std::to_string(tests) +
                          (tests == 1 ? " test passed\n" : " tests passed\n"));
}

Outcome run_policy_diff(Context& context, const Arguments& arguments) {
  const auto body = policy_file_body(context, arguments);
  if (!body) return Fail(body.error());
  const auto response = call_daemon(context, arguments, post_request("/v1/policy/diff", *body));
  const auto result = print_policy<doc::PolicyDiff>(context, arguments, response,
                                                    std::mem_fn(&doc::PolicyDiff::diff));
  if (!result) return Fail(result.error());
  if (!arguments.json)
    context.err << sanitize_text(context, approval_lines(result->approved, "would approve") +
                                              warning_lines(result->warnings, "") +
                                              stale_export_lines(result->stale_exports, ""));
  return arguments.has("--exit-code") && result->changed ? kExitFailed : kExitOk;
}

Outcome run_policy_apply(Context& context, const Arguments& arguments) {
  const auto body = policy_file_body(context, arguments);
  if (!body) return Fail(body.error());
  return change_policy(context, arguments, "/v1/policy/apply", *body);
}

Outcome run_policy_confirm(Context& context, const Arguments& arguments) {
  return show_as_admin<doc::Policy>(
      context, arguments, "/v1/policy/confirm", doc::PolicyIdRequest{arguments.first_or_empty()},
      [](const doc::Policy& policy) { return "confirmed: " + network_rules_line(policy); });
}

Outcome run_policy_rollback(Context& context, const Arguments& arguments) {
  return change_policy(context, arguments, "/v1/policy/rollback",
                       doc::PolicyIdRequest{arguments.first_or_empty()});
}

Outcome run_policy_show(Context& context, const Arguments& arguments) {
  const auto response = call_daemon(context, arguments, {"GET", "/v1/policy"});
  return to_outcome(print_policy<doc::Policy>(context, arguments, response, render_policy));
}

std::string verdict_rule_line(const doc::PolicyVerdict& verdict) {
  if (!verdict.allowed) return "denied: " + verdict.reason.value_or("") + "\n";
  std::string by;
  if (verdict.network_rule) by = " by network rule " + std::to_string(*verdict.network_rule);
  if (verdict.own_rule) {
    by += by.empty() ? " by" : " and";
    by += " local rule " + std::to_string(*verdict.own_rule);
  }
  return "allowed" + (by.empty() ? ": " + verdict.reason.value_or("there are no rules") : by) +
         "\n";
}

std::string verdict_route_line(const doc::PolicyVerdict::Route& route) {
  std::string out;
  if (!route.range.empty()) out = route.range + " via " + join_text(route.via, " or ");
  if (!route.gateway.empty())
    out += (out.empty() ? "" : ", ") + ("through the gateway " + route.gateway);
  return out.empty() ? out : "route: " + out + "\n";
}

// The first line is the answer.
std::string render_policy_test(const doc::PolicyVerdict& verdict) {
  const std::string name = verdict.name ? render_name_lookup(*verdict.name) : "";
  const doc::PolicyVerdict::Route& route = verdict.route;
  const std::string steps = name + verdict_route_line(route);
  const std::string hint = route.hint.empty() ? "" : "  -> " + route.hint + "\n";
  const std::string no_route = route.problem.empty() ? "" : route.problem + "\n" + hint;
  if (!verdict.name_problem.empty()) return "unreachable: " + verdict.name_problem + "\n" + name;
  if (no_route.empty()) return verdict_rule_line(verdict) + steps + hint;
  if (!verdict.allowed) return verdict_rule_line(verdict) + name + "route: " + no_route;
  return "unreachable: " + no_route + steps + "rules: " + verdict_rule_line(verdict);
}

Outcome run_policy_test(Context& context, const Arguments& arguments) {
  const std::vector<std::string>& args = arguments.positional;
  const doc::PolicyTestRequest body{.from = args[0], .to = args[1], .what = args[2]};
  const auto response = call_daemon(context, arguments, post_request("/v1/policy/test", body));
  const auto verdict =
      print_response<doc::PolicyVerdict>(context, arguments, response, render_policy_test);
  if (!verdict) return Fail(verdict.error());
  return verdict->reachable ? kExitOk : kExitFailed;
}

}  // namespace

std::vector<Command> policy_commands() {
  return {
      {.name = "policy check",
       .synopsis = "FILE",
       .summary = "Validate a policy file and run its tests, offline",
       .examples = {"ginnel policy check policy.toml",
                    "ginnel policy show | ginnel policy check -"},
       .exits = {kExitFailed, kExitPermission, kExitConfig},
       .run = run_policy_check,
       .notes = "FILE (- for stdin) is TOML. It needs [[allow]] sections with the lists from, to "
                "and what (see `ginnel help config`), or else allow = \"all\". It may have "
                "[groups], such as staff = [\"alice\", \"role=ops\"] for use as group:staff; "
                "[[route]] with the lists nodes, ranges and via; [dns.records], [dns.aliases] and "
                "[dns.split]; and [[test]] with the lists from, to, allow and deny."},
      {.name = "policy diff",
       .synopsis = "FILE",
       .summary = "Show what applying a policy file would change",
       .examples = {"ginnel policy diff policy.toml", "ginnel policy diff policy.toml --exit-code"},
       .groups = {{.title = "Output",
                   .flags = {{.name = "--exit-code",
                              .description = "exit with 1 if there are changes"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitConfig},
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
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable, kExitConfig},
       .run = run_policy_apply,
       .notes = "Changes nothing if FILE (- for stdin) is empty or invalid, fails its tests, or "
                "has the id of a policy that has since changed. "
                "See `ginnel policy check --help` for the format.",
       .conflicts = {{"--trial", "--confirm"}}},
      {.name = "policy confirm",
       .synopsis = "[ID]",
       .summary = "Confirm a pending policy (admin)",
       .examples = {"ginnel policy confirm", "ginnel policy confirm --json"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable},
       .run = run_policy_confirm,
       .notes =
           "Needs the ID that `policy apply` has printed if the change came from another node, "
           "or has replaced another one on trial."},
      {.name = "policy rollback",
       .synopsis = "[ID]",
       .summary = "Undo the last policy change, or return to ID (admin)",
       .examples = {"ginnel policy rollback", "ginnel policy rollback 5c0f1a9be2d47a31 --trial 5m"},
       .groups = {{.title = "Rollback",
                   .flags = {{.name = "--trial",
                              .value = "TIME",
                              .description = "revert after this time unless confirmed"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable},
       .run = run_policy_rollback,
       .notes = "If the last change was not confirmed, only that change is canceled. `ginnel "
                "audit` lists the IDs of earlier policies."},
      {.name = "policy show",
       .summary = "Show the policy that this node enforces",
       .examples = {"ginnel policy show", "ginnel policy show --json"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission},
       .run = run_policy_show,
       .notes = "Warns about settings that have no effect on this host. The output is valid input "
                "for `ginnel policy apply`, and has the policy's id."},
      {.name = "policy test",
       .synopsis = "FROM TO WHAT",
       .summary = "Check the name, route and rule for a connection",
       .examples = {"ginnel policy test alice db tcp/5432",
                    "ginnel policy test alice 192.168.7.20 icmp",
                    "ginnel policy test phone wiki tcp/443"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound},
       .run = run_policy_test,
       .notes =
           "FROM and TO are nodes, WireGuard clients, addresses or names from the policy's DNS "
           "settings. Sends only the query for a name in a split domain. Exits with 1 if "
           "denied or unreachable. Other nodes' ginnel.toml is not considered."},
  };
}

}  // namespace ginnel::cli
