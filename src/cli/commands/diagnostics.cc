// doctor, netcheck. Both work without a daemon, but use its status if one is running.
#include <algorithm>
#include <chrono>

#include "base/hub_errors.h"
#include "cli/bugreport.h"
#include "cli/daemon.h"
#include "cli/help.h"
#include "cli/render_host.h"
#include "daemon/diagnostics/doctor.h"
#include "daemon/diagnostics/netcheck.h"
#include "daemon/diagnostics/tcp_survey.h"
#include "runtime/engine/forwarded_port.h"
#include "runtime/local_api/error_document.h"

namespace ginnel::cli {
namespace {

constexpr int kUnhealthyExit = 8;
constexpr int kNoHubExit = 6;
// A hung daemon must not block diagnostics.
constexpr auto kStatusTimeout = std::chrono::seconds(3);

// Returns nullopt if the daemon does not respond.
std::optional<Json> running_status(const Context& context, const Arguments& arguments) {
  auto client = connect(context, arguments);
  if (!client) return std::nullopt;
  client->set_timeout(kStatusTimeout);
  const auto response = client->call({"GET", "/v1/status"});
  if (!response) return std::nullopt;
  return std::make_optional(parse_document(*response));
}

// Returns `code` with static lifetime, or an empty view if it is not a known health code.
std::string_view intern_code(const std::string& code) {
  const auto known = local_api::errc_from_name(code);
  if (known && (known == Errc::kNoQuorum || find_hub_error(*known) != nullptr))
    return code_name(*known);
  const auto checks = check_codes();
  const auto found = std::ranges::find(checks, code);
  return found == checks.end() ? std::string_view() : *found;
}

diagnostics::Daemon daemon_view(const std::optional<Json>& status) {
  if (!status) return std::nullopt;
  const Json& self = child(*status, "self");
  const Json& listen = child(self, "listen");
  diagnostics::DaemonView out;
  out.tun = number_at(self, "mtu").has_value();
  out.lacks_witness = child(child(*status, "master"), "lacks_witness") == Json(true);
  if (listen.is_array() && !listen.empty() && listen[0].is_string()) out.listen = listen[0];
  for (const Json& uplink : child(*status, "uplinks")) {
    if (bool_at(uplink, "selected")) out.selected_uplink = string_at(uplink, "name");
  }
  for (const Json& entry : child(*status, "health")) {
    if (string_at(entry, "code") == "E_HOST_CHANGED")
      out.host_changes.push_back(string_at(entry, "text"));
    const std::string_view code = intern_code(string_at(entry, "code"));
    if (code.empty()) continue;
    const bool is_warning = string_at(entry, "severity") == "warning";
    const auto severity =
        is_warning ? diagnostics::Severity::kWarning : diagnostics::Severity::kError;
    out.problems.push_back({code, severity, string_at(entry, "text"), string_at(entry, "fix")});
  }
  return out;
}

// An ephemeral node stores no hub addresses, so only its daemon knows them.
std::vector<diagnostics::KnownHub> hubs_in_status(const std::optional<Json>& status) {
  std::vector<diagnostics::KnownHub> out;
  if (!status) return out;
  for (const Json& hub : child(*status, "hubs")) {
    if (string_at(hub, "id") == string_at(child(*status, "self"), "id")) continue;
    const std::string text = string_at(hub, "endpoint");
    if (const auto endpoint = Endpoint::parse(text))
      out.push_back({string_at(hub, "name"), {text}, {*endpoint}});
  }
  return out;
}

Json check_json(const diagnostics::Check& check) {
  return {{"code", check.code},
          {"severity", diagnostics::severity_name(check.severity)},
          {"text", check.text},
          {"fix", check.fix.empty() ? Json() : Json(check.fix)}};
}

Json diagnosis_json(const diagnostics::Diagnosis& found, bool with_fixes) {
  Json checks = Json::array();
  for (const diagnostics::Check& check : found.checks) checks.push_back(check_json(check));
  Json out = {{"v", 1}, {"checks", std::move(checks)}};
  if (with_fixes) out["fixed"] = found.fixes;
  return out;
}

Outcome run_doctor(Context& context, const Arguments& arguments) {
  const bool fix = arguments.has("--fix");
  const auto status = running_status(context, arguments);
  diagnostics::DoctorOptions options{.paths = state_paths(context, arguments),
                                     .get_environment = context.get_environment,
                                     .daemon = daemon_view(status),
                                     .fix = fix,
                                     .daemon_hubs = hubs_in_status(status)};
  const diagnostics::Diagnosis found = diagnostics::diagnose(options);
  const Json document = diagnosis_json(found, fix);
  context.out << (arguments.json ? dump(document) + "\n"
                                 : render_checks(sanitize(context, document), style_of(context)));
  const bool healthy = std::ranges::all_of(found.checks, [](const diagnostics::Check& check) {
    return check.severity == diagnostics::Severity::kOk;
  });
  return healthy ? 0 : kUnhealthyExit;
}

std::vector<Address> overlay_of(const diagnostics::NodeFacts& node) {
  std::vector<Address> out;
  for (const std::string& text : node.addresses) {
    if (const auto address = Address::parse(text)) out.push_back(*address);
  }
  return out;
}

Json port_mapping_json(const std::optional<Json>& status, const diagnostics::NodeFacts& node,
                       const diagnostics::Survey& survey) {
  if (status) return child(child(*status, "self"), "port_mapping");
  std::optional<Address> hub;
  for (const diagnostics::SurveyedHub& surveyed : survey.hubs) {
    if (surveyed.result.rtt) hub = surveyed.result.endpoint.address;
  }
  const auto network = runtime::read_host_network();
  return network ? runtime::probe_router(node.config, *network, hub).document<Json>() : Json();
}

Outcome run_netcheck(Context& context, const Arguments& arguments) {
  const auto status = running_status(context, arguments);
  auto node =
      diagnostics::read_node_facts(state_paths(context, arguments), context.get_environment);
  if (node.identity_error) return Fail(*node.identity_error);
  if (status && !node.joined) {
    node.hubs = hubs_in_status(status);
    node.addresses = strings_at(child(*status, "self"), "addresses");
  }
  diagnostics::SurveyOptions options{.want_nat = !status, .uplinks = node.config.uplinks};
  if (status) options.selected_uplink = daemon_view(status)->selected_uplink;
  if (node.config.node.listen) options.bind = node.config.node.listen->address;
  diagnostics::Survey survey = diagnostics::survey_hubs(node.hubs, options);
  if (survey.error) return Fail(*survey.error);
  if (node.config.link.tcp) diagnostics::survey_tcp(node.tcp, survey);
  const auto network = runtime::read_host_network();
  const Json nat = status ? child(child(*status, "self"), "nat") : Json();
  Json document = diagnostics::netcheck_json({.survey = survey,
                                              .network = network ? &*network : nullptr,
                                              .overlay = overlay_of(node),
                                              .daemon_mapping = string_at(nat, "mapping"),
                                              .daemon_filtering = string_at(nat, "filtering")});
  document["port_mapping"] = port_mapping_json(status, node, survey);
  context.out << (arguments.json ? dump(document) + "\n"
                                 : render_netcheck(sanitize(context, document), style_of(context)));
  const bool by_tcp =
      std::ranges::any_of(survey.hubs, &diagnostics::SurveyedHub::is_reachable_by_tcp);
  return node.hubs.empty() || survey.any_response() || by_tcp ? 0 : kNoHubExit;
}

}  // namespace

std::vector<Command> diagnostic_commands() {
  std::vector<Command> out = {
      {.name = "netcheck",
       .summary = "Check network conditions: NAT, UDP, MTU, RTT and clock",
       .examples = {"ginnel netcheck", "ginnel netcheck --json | jq .nat"},
       .exits = {1, 4, 6},
       .run = run_netcheck},
      {.name = "doctor",
       .summary = "Diagnose problems on this host and suggest fixes",
       .examples = {"ginnel doctor", "sudo ginnel doctor --fix",
                    "ginnel doctor --json | jq .checks[]"},
       .groups = {{.title = "Fixes",
                   .flags = {{.name = "--fix",
                              .description = "apply safe fixes to sysctls and file permissions"}}}},
       .exits = {1, 8},
       .run = run_doctor},
  };
  for (Command& command : bugreport_commands()) out.push_back(std::move(command));
  return out;
}

}  // namespace ginnel::cli
