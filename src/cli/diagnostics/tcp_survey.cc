#include "cli/diagnostics/tcp_survey.h"

#include "io/clock.h"
#include "runtime/tcp_transport/tcp_transport.h"

namespace ginnel::diagnostics {
namespace {

using Outcome = std::optional<path::Reason>;  // unset if not tried
constexpr Nanoseconds kTcpProbeTimeout = 2s;

// Keeps a success, or else the most informative failure.
void merge_outcome(Outcome& merged, const Outcome& one) {
  merged = merged == path::Reason::kOk || one == path::Reason::kOk ? path::Reason::kOk
                                                                   : std::max(merged, one);
}

struct Outcomes {
  Outcome plain, https, proxy;
};

Outcomes outcomes_of(const Survey& survey) {
  Outcomes out;
  for (const SurveyedHub& hub : survey.hubs) {
    merge_outcome(hub.result.endpoint.port == tcp_transport::kHttpsPort ? out.https : out.plain,
                  hub.tcp);
    merge_outcome(out.proxy, hub.proxy);
  }
  return out;
}

std::optional<TcpResult> tcp_result(const Outcome& outcome) {
  if (!outcome) return std::nullopt;
  const bool works = outcome == path::Reason::kOk;
  return TcpResult{works, std::string(reason_code(*outcome)),
                   std::string(works ? "ok" : reason_text(*outcome))};
}

}  // namespace

// Each route gets its own dial ID, so that the first success does not cancel the others.
void survey_tcp(const tcp_transport::DialPlanner& dial_options, Survey& survey) {
  survey.has_unusable_proxy = dial_options.has_unusable_proxy();
  const auto loop = io::EventLoop::make();
  if (!loop) return;
  std::map<Endpoint, Outcome*> pending;
  const auto tcp =
      tcp_transport::TcpTransport::make(**loop, {}, [&](const tcp_fallback::TcpEvent& report) {
        if (const auto one = pending.extract(report.to))
          merge_outcome(*one.mapped(), report.reason);
      });
  if (!tcp) return;
  Endpoint dial_id;
  for (SurveyedHub& hub : survey.hubs) {
    for (const tcp_transport::DialRoute& route : dial_options.routes_to_hub(hub.result.endpoint)) {
      ++dial_id.port;
      pending[dial_id] = route.proxy ? &hub.proxy : &hub.tcp;
      (*tcp)->dial(dial_id, {route});
    }
  }
  const Instant deadline = io::now() + kTcpProbeTimeout;
  while (!pending.empty() && io::now() < deadline) (*loop)->run_once(100ms);
  for (const auto& [id, outcome] : pending) merge_outcome(*outcome, path::Reason::kTcpNoResponse);
}

TcpResults tcp_results(const Survey& survey) {
  const Outcomes all = outcomes_of(survey);
  return {tcp_result(all.plain), tcp_result(all.https), tcp_result(all.proxy)};
}

std::string connectivity_summary(const Survey& survey) {
  constexpr auto kOk = path::Reason::kOk;
  const Outcomes all = outcomes_of(survey);
  if (survey.hubs.empty()) return "";
  if (survey.any_response()) return "hubs are reachable over UDP; direct paths can be attempted";
  if (all.plain == kOk) return "hubs are reachable over TCP; peers are reached over TCP or relayed";
  if (all.https == kOk)
    return "hubs are reachable on port 443; traffic to external peers is relayed";
  if (all.proxy == kOk)
    return "hubs are reachable through the proxy; traffic to external peers is relayed";
  const std::string prefix = "no hub is reachable: check that one is running; ";
  if (survey.has_unusable_proxy) return prefix + "HTTPS_PROXY must start with http://";
  const Outcome worst = std::max({all.plain, all.https, all.proxy});
  if (!worst) return prefix + "set link.tcp = \"auto\" to try TCP";
  if (worst >= path::Reason::kTcpForeign) return prefix + std::string(reason_hint(*worst));
  if (!all.https) return prefix + "if only port 443 is allowed, set hub.tcp = 443 on the hub";
  return prefix + "if a proxy is required, set HTTPS_PROXY or network.proxy";
}

}  // namespace ginnel::diagnostics
