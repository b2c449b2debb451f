#include "daemon/diagnostics/tcp_survey.h"

#include <nlohmann/json.hpp>

#include "io/clock.h"
#include "runtime/carrier/carrier.h"

namespace ginnel::host {
namespace {

using Outcome = std::optional<path::Reason>;  // nullopt: not tried
constexpr Nanoseconds kTcpTime = 2s;

// Success, else the failure that tells most.
void add_outcome(Outcome& sum, const Outcome& one) {
  sum =
      sum == path::Reason::kOk || one == path::Reason::kOk ? path::Reason::kOk : std::max(sum, one);
}

struct Outcomes {
  Outcome plain, https, proxy;
};

Outcomes outcomes_of(const Survey& survey) {
  Outcomes out;
  for (const SurveyedHub& hub : survey.hubs) {
    add_outcome(hub.finding.endpoint.port == carrier::kHttpsPort ? out.https : out.plain, hub.tcp);
    add_outcome(out.proxy, hub.proxy);
  }
  return out;
}

nlohmann::ordered_json outcome_json(const Outcome& outcome) {
  if (!outcome) return nullptr;
  const bool works = outcome == path::Reason::kOk;
  return {{"ok", works},
          {"reason", reason_code(*outcome)},
          {"text", works ? "ok" : reason_text(*outcome)}};
}

}  // namespace

// Each way is dialled under a number of its own, so that the first one does not end the others.
void survey_tcp(const carrier::Ways& ways, Survey& survey) {
  survey.has_unusable_proxy = ways.has_unusable_proxy();
  const auto loop = io::EventLoop::make();
  if (!loop) return;
  std::map<Endpoint, Outcome*> awaited;
  const auto carrier = carrier::Carrier::make(**loop, {}, [&](const transport::Report& told) {
    if (const auto one = awaited.extract(told.to)) add_outcome(*one.mapped(), told.why);
  });
  if (!carrier) return;
  Endpoint number;
  for (SurveyedHub& hub : survey.hubs) {
    for (const carrier::Way& way : ways.to_hub(hub.finding.endpoint)) {
      ++number.port;
      awaited[number] = way.proxy ? &hub.proxy : &hub.tcp;
      (*carrier)->dial(number, {way});
    }
  }
  const Instant end = io::now() + kTcpTime;
  while (!awaited.empty() && io::now() < end) (*loop)->run_once(100ms);
  for (const auto& [late, outcome] : awaited) add_outcome(*outcome, path::Reason::kTcpNoAnswer);
}

nlohmann::ordered_json tcp_json(const Survey& survey) {
  const Outcomes all = outcomes_of(survey);
  return {{"port", outcome_json(all.plain)},
          {"443", outcome_json(all.https)},
          {"proxy", outcome_json(all.proxy)}};
}

std::string verdict_of(const Survey& survey) {
  constexpr auto kOk = path::Reason::kOk;
  const Outcomes all = outcomes_of(survey);
  if (survey.hubs.empty()) return "";
  if (survey.any_answer()) return "hubs are reached over UDP, and direct paths can be tried";
  if (all.plain == kOk) return "hubs are reached over TCP; peers too, or else through a hub";
  if (all.https == kOk) return "hubs are reached on port 443, and peers outside through a hub";
  if (all.proxy == kOk)
    return "hubs are reached through the proxy, and peers outside through a hub";
  const std::string cut_off = "no hub is reached: see that one is up; ";
  if (survey.has_unusable_proxy) return cut_off + "HTTPS_PROXY must begin with http://";
  const Outcome worst = std::max({all.plain, all.https, all.proxy});
  if (!worst) return cut_off + "link.tcp = \"auto\" would try TCP";
  if (worst >= path::Reason::kTcpForeign) return cut_off + std::string(reason_fix(*worst));
  if (!all.https) return cut_off + "if only port 443 leads out, the hub needs hub.tcp = 443";
  return cut_off + "if only a proxy leads out, set HTTPS_PROXY or network.proxy";
}

}  // namespace ginnel::host
