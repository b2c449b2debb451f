// doctor, netcheck: check this host and the network around it. Both work without a daemon. If one
// runs, they ask it for what only the daemon can know.
#include <algorithm>
#include <chrono>

#include "base/causes.h"
#include "cli/bugreport.h"
#include "cli/daemon.h"
#include "cli/help.h"
#include "cli/render_host.h"
#include "daemon/diagnostics/doctor.h"
#include "daemon/diagnostics/netcheck.h"
#include "daemon/diagnostics/tcp_survey.h"
#include "runtime/engine/forwarded_port.h"

namespace ginnel::cli {
namespace {

constexpr int kUnwell = 8;
constexpr int kNobodyAnswered = 6;
// The longest wait for the daemon: these verbs look for faults, so a stuck daemon must not stop
// them.
constexpr auto kStatusTime = std::chrono::seconds(3);

// The status of the daemon of this folder. nullopt: no daemon answers us.
std::optional<Json> running_status(const Context& context, const Arguments& arguments) {
  auto client = connect(context, arguments);
  if (!client) return std::nullopt;
  client->set_timeout(kStatusTime);
  const auto answer = client->call({"GET", "/v1/status"});
  if (!answer) return std::nullopt;
  return std::make_optional(parse_document(*answer));
}

// The same code as a text that lasts. Empty: `ginnel help` does not explain it.
std::string_view lasting(const std::string& code) {
  const auto known = control_api::errc_from_name(code);
  if (known && find_cause(*known) != nullptr) return code_name(*known);
  const auto checks = check_codes();
  const auto found = std::ranges::find(checks, code);
  return found == checks.end() ? std::string_view() : *found;
}

host::Daemon daemon_view(const std::optional<Json>& status) {
  if (!status) return std::nullopt;
  const Json& self = child(*status, "self");
  const Json& listen = child(self, "listen");
  host::DaemonView out;
  out.tun = number_at(self, "mtu").has_value();
  out.lacks_witness = child(child(*status, "master"), "lacks_witness") == Json(true);
  if (listen.is_array() && !listen.empty() && listen[0].is_string()) out.listen = listen[0];
  for (const Json& entry : child(*status, "health")) {
    if (text_at(entry, "code") == "E_HOST_CHANGED")
      out.host_changes.push_back(text_at(entry, "text"));
    const std::string_view code = lasting(text_at(entry, "code"));
    if (code.empty()) continue;
    const bool is_warning = text_at(entry, "severity") == "warning";
    const auto severity = is_warning ? host::Severity::kWarning : host::Severity::kError;
    out.troubles.push_back({code, severity, text_at(entry, "text"), text_at(entry, "fix")});
  }
  return out;
}

Json check_json(const host::Check& check) {
  return {{"code", check.code},
          {"severity", host::severity_name(check.severity)},
          {"text", check.text},
          {"fix", check.fix.empty() ? Json() : Json(check.fix)}};
}

Json diagnosis_json(const host::Diagnosis& found, bool with_mended) {
  Json checks = Json::array();
  for (const host::Check& check : found.checks) checks.push_back(check_json(check));
  Json out = {{"v", 1}, {"checks", std::move(checks)}};
  if (with_mended) out["mended"] = found.mended;
  return out;
}

Outcome run_doctor(Context& context, const Arguments& arguments) {
  const bool fix = arguments.has("--fix");
  host::DoctorOptions options{.places = places_of(context, arguments),
                              .get_environment = context.get_environment,
                              .daemon = daemon_view(running_status(context, arguments)),
                              .fix = fix};
  const host::Diagnosis found = host::examine(options);
  const Json document = diagnosis_json(found, fix);
  context.out << (arguments.json ? dump(document) + "\n"
                                 : render_checks(for_people(context, document), style_of(context)));
  const bool well = std::ranges::all_of(
      found.checks, [](const host::Check& check) { return check.severity == host::Severity::kOk; });
  return well ? 0 : kUnwell;
}

std::vector<Address> overlay_of(const host::NodeFacts& node) {
  std::vector<Address> out;
  for (const std::string& text : node.addresses) {
    if (const auto address = Address::parse(text)) out.push_back(*address);
  }
  return out;
}

Json port_mapping_json(const std::optional<Json>& status, const host::NodeFacts& node,
                       const host::Survey& survey) {
  if (status) return child(child(*status, "self"), "port_mapping");
  std::optional<Address> hub;
  for (const host::SurveyedHub& one : survey.hubs) {
    if (one.finding.rtt) hub = one.finding.endpoint.address;
  }
  const auto network = runtime::read_host_network();
  return network ? runtime::survey_router(node.config, *network, hub).document<Json>() : Json();
}

Outcome run_netcheck(Context& context, const Arguments& arguments) {
  const auto status = running_status(context, arguments);
  const auto node = host::read_node_facts(places_of(context, arguments), context.get_environment);
  if (node.identity_error) return Fail(*node.identity_error);
  host::SurveyOptions options{.want_nat = !status};
  if (node.config.node.listen) options.bind = node.config.node.listen->address;
  host::Survey survey = host::survey_hubs(node.hubs, options);
  if (survey.error) return Fail(*survey.error);
  if (node.config.link.tcp) host::survey_tcp(node.tcp, survey);
  const auto network = runtime::read_host_network();
  const Json nat = status ? child(child(*status, "self"), "nat") : Json();
  Json document = host::netcheck_json({.survey = survey,
                                       .network = network ? &*network : nullptr,
                                       .overlay = overlay_of(node),
                                       .daemon_mapping = text_at(nat, "mapping"),
                                       .daemon_filtering = text_at(nat, "filtering")});
  document["port_mapping"] = port_mapping_json(status, node, survey);
  context.out << (arguments.json
                      ? dump(document) + "\n"
                      : render_netcheck(for_people(context, document), style_of(context)));
  const bool by_tcp = std::ranges::any_of(survey.hubs, &host::SurveyedHub::answers_by_tcp);
  return node.hubs.empty() || survey.any_answer() || by_tcp ? 0 : kNobodyAnswered;
}

}  // namespace

std::vector<Verb> host_verbs() {
  std::vector<Verb> out = {
      {"netcheck",
       "",
       "What the network is like: NAT, UDP, MTU, round trips, clock",
       {"ginnel netcheck", "ginnel netcheck --json | jq .nat"},
       {},
       {1, 4, 6},
       0,
       0,
       run_netcheck},
      {"doctor",
       "",
       "Look for faults of this host, and say what mends them",
       {"ginnel doctor", "sudo ginnel doctor --fix", "ginnel doctor --json | jq .checks[]"},
       {{"Mending", {{"--fix", "", "mend what is safe: sysctl values and mode bits"}}}},
       {1, 8},
       0,
       0,
       run_doctor},
  };
  for (Verb& verb : bugreport_verbs()) out.push_back(std::move(verb));
  return out;
}

}  // namespace ginnel::cli
