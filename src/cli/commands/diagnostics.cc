// doctor, netcheck. Both work without a daemon, but use its status if one is running.
#include <algorithm>
#include <chrono>

#include "base/hub_errors.h"
#include "base/problem_ids.h"
#include "cli/as_owner.h"
#include "cli/daemon.h"
#include "cli/diagnostics/doctor.h"
#include "cli/diagnostics/netcheck.h"
#include "cli/diagnostics/tcp_survey.h"
#include "cli/help/help.h"
#include "cli/render/render_host.h"
#include "runtime/engine/forwarded_port.h"

namespace ginnel::cli {
namespace {

// A hung daemon must not block diagnostics.
constexpr auto kStatusTimeout = std::chrono::seconds(3);

// Returns nullopt if the daemon does not respond.
std::optional<doc::Status> running_status(const Context& context, const Arguments& arguments) {
  auto status = doc::decode_response<doc::Status>(
      call_daemon(context, arguments, {"GET", "/v1/status?limit=0"}, kStatusTimeout));
  if (!status) return std::nullopt;
  return *std::move(status);
}

bool is_listed_by_doctor(const ProblemCode& code) {
  const std::optional<Errc> errc = code.errc();
  if (errc) return errc == Errc::kNoQuorum || find_hub_error(*errc) != nullptr;
  return !code.explanation().empty();
}

diagnostics::Daemon daemon_view(const std::optional<doc::Status>& status) {
  if (!status) return std::nullopt;
  diagnostics::DaemonView out;
  out.tun = status->self.mtu > 0;
  out.needs_resolver = status->needs_resolver;
  out.reached_at = status->self.reached_at;
  if (!status->self.listen.empty()) out.listen = status->self.listen.front();
  for (const doc::Hub& hub : status->hubs) {
    if (hub.state == PeerState::kOnline && !hub.via.empty()) out.hub_relay = hub.via;
  }
  for (const doc::Uplink& uplink : status->uplinks) {
    if (uplink.selected) out.selected_uplink = uplink.name;
  }
  for (const doc::Problem& entry : status->health) {
    if (entry.code == HealthCode::kWitness) out.lacks_witness = true;
    // A later release may have other severities, which must not pass as "ok".
    const Severity severity =
        entry.severity == Severity::kWarning ? Severity::kWarning : Severity::kError;
    if (is_listed_by_doctor(entry.code))
      out.problems.push_back({entry.code, severity, entry.text, entry.fix});
  }
  return out;
}

// An ephemeral node stores no hub addresses, so only its daemon knows them.
std::vector<diagnostics::KnownHub> hubs_in_status(const std::optional<doc::Status>& status) {
  std::vector<diagnostics::KnownHub> out;
  if (!status) return out;
  for (const doc::Hub& hub : status->hubs) {
    if (hub.id == status->self.id) continue;
    if (const auto endpoint = Endpoint::parse(hub.endpoint))
      out.push_back({hub.name, {hub.endpoint}, {*endpoint}, hub.state == PeerState::kOnline});
  }
  return out;
}

doc::Object diagnosis_json(const diagnostics::Diagnosis& found, bool with_fixes) {
  std::vector<doc::Object> checks;
  for (const diagnostics::Check& check : found.checks) {
    checks.push_back({{"code", check.code},
                      {"severity", check.severity},
                      {"text", check.text},
                      {"fix", doc::or_null(check.fix)}});
  }
  doc::Object out{{"checks", checks}};
  if (with_fixes) out.push_back({"fixed", found.fixes});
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
  print_result(context, arguments, diagnosis_json(found, fix),
               render_checks(found, style_of(context)));
  const bool healthy = std::ranges::all_of(found.checks, [](const diagnostics::Check& check) {
    return check.severity == Severity::kOk;
  });
  return healthy ? kExitOk : kExitDegraded;
}

std::vector<Address> overlay_of(const diagnostics::NodeFacts& node) {
  std::vector<Address> out;
  for (const std::string& text : node.addresses) {
    if (const auto address = Address::parse(text)) out.push_back(*address);
  }
  return out;
}

std::optional<portmap::Report> port_mapping_report(const std::optional<doc::Status>& status,
                                                   const diagnostics::NodeFacts& node,
                                                   const diagnostics::Survey& survey) {
  if (status) return status->self.port_mapping;
  std::optional<Address> hub;
  for (const diagnostics::SurveyedHub& surveyed : survey.hubs) {
    if (surveyed.result.rtt) hub = surveyed.result.endpoint.address;
  }
  const auto network = runtime::read_host_network();
  if (!network) return std::nullopt;
  return runtime::probe_router(node.config, *network, hub);
}

Outcome run_netcheck(Context& context, const Arguments& arguments) {
  const auto status = running_status(context, arguments);
  auto node =
      diagnostics::read_node_facts(state_paths(context, arguments), context.get_environment);
  if (node.identity_error) return Fail(*node.identity_error);
  diagnostics::add_daemon_hubs(node, hubs_in_status(status));
  if (status && !node.joined) node.addresses = status->self.addresses;
  diagnostics::SurveyOptions options{.want_nat = !status, .uplinks = node.config.uplinks};
  if (status) options.selected_uplink = daemon_view(status)->selected_uplink;
  if (node.config.node.listen) options.bind = node.config.node.listen->address;
  diagnostics::Survey survey = diagnostics::survey_hubs(node.hubs, options);
  if (survey.error) return Fail(*survey.error);
  if (node.config.link.tcp) diagnostics::survey_tcp(node.tcp, survey);
  const auto network = runtime::read_host_network();
  const doc::Nat nat = status ? status->self.nat : doc::Nat();
  auto report = diagnostics::netcheck_report({.survey = survey,
                                              .network = network ? &*network : nullptr,
                                              .overlay = overlay_of(node),
                                              .daemon_mapping = nat.mapping,
                                              .daemon_filtering = nat.filtering});
  report.port_mapping = port_mapping_report(status, node, survey);
  context.out << (arguments.json ? doc::encode_output(report) + "\n"
                                 : sanitize_text(context, render_netcheck(report)));
  const bool by_tcp =
      std::ranges::any_of(survey.hubs, &diagnostics::SurveyedHub::is_reachable_by_tcp);
  return node.hubs.empty() || survey.any_response() || by_tcp ? kExitOk : kExitUnreachable;
}

}  // namespace

std::vector<Command> diagnostic_commands() {
  return {
      {.name = "netcheck",
       .summary = "Check network conditions: NAT, UDP, MTU, RTT and clock",
       .examples = {"ginnel netcheck", "ginnel netcheck --json | jq .nat"},
       .exits = {kExitFailed, kExitPermission, kExitUnreachable},
       .run = as_owner<run_netcheck>},
      {.name = "doctor",
       .summary = "Diagnose problems on this host and suggest fixes",
       .examples = {"ginnel doctor", "sudo ginnel doctor --fix",
                    "ginnel doctor --json | jq .checks[]"},
       .groups = {{.title = "Fixes",
                   .flags = {{.name = "--fix",
                              .description = "apply safe fixes to sysctls and file permissions"}}}},
       .exits = {kExitFailed, kExitDegraded},
       .run = as_owner<run_doctor>},
  };
}

}  // namespace ginnel::cli
