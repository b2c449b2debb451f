// Tests TCP and proxy connectivity to the surveyed hubs.
#pragma once

#include "cli/diagnostics/survey.h"
#include "local_api/doc/codec.h"

namespace ginnel::diagnostics {

struct TcpResult {
  bool ok = false;
  std::string reason;
  std::string text;
  GINNEL_FIELDS(ok, reason, text)
};

// Unset if not tried.
struct TcpResults {
  std::optional<TcpResult> port;
  std::optional<TcpResult> https;
  std::optional<TcpResult> proxy;
  GINNEL_FIELDS(port, (https, as_is, "443"), proxy)
};

// Sets `tcp` and `proxy` of each hub. Blocks for 2 s at most.
void survey_tcp(const tcp_transport::DialPlanner& dial_options, Survey& survey);
// The `netcheck` results for the hub port, port 443 and the proxy.
TcpResults tcp_results(const Survey& survey);
// One sentence on how this node can reach its hubs, or what to change if it cannot.
std::string connectivity_summary(const Survey& survey);

}  // namespace ginnel::diagnostics
