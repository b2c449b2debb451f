// Probes all of a node's hubs from a separate socket: HubProbe first, then optionally NAT
// discovery. Blocks for a few seconds at most.
#pragma once
#include <ginnel/error.h>

#include <optional>
#include <string>
#include <vector>

#include "cli/diagnostics/hub_probe.h"
#include "cli/diagnostics/node_facts.h"
#include "proto/stun/nat_class.h"

namespace ginnel::diagnostics {

// One address of a hub.
struct SurveyedHub {
  std::string name;
  ProbeResult result;
  std::optional<path::Reason> tcp{}, proxy{};  // unset if not tried
  bool is_reachable_by_tcp() const {
    return tcp == path::Reason::kOk || proxy == path::Reason::kOk;
  }
};

struct Survey {
  std::vector<SurveyedHub> hubs;
  std::vector<std::string> unresolved;  // hub names that did not resolve
  std::optional<stun::NatClass> nat;    // if requested and a hub responded
  std::optional<Error> error;           // set if no socket could be opened
  Wall clock{};                         // local time after probing
  bool has_unusable_proxy = false;
  std::vector<Endpoint> closed_probe_ports{};  // if requested; of the hubs that responded

  // Median offset of all clocks from the local one, or nullopt if no hub reported its time.
  std::optional<Nanoseconds> clock_offset() const;
  bool any_response() const;  // over UDP
};

struct SurveyOptions {
  Address bind;                   // from node.listen; unspecified for any
  bool want_nat = false;          // adds up to kNatDiscoveryTimeout
  bool want_probe_ports = false;  // adds up to 3 s if one is closed
  config::Config::Uplinks uplinks{};
  std::string selected_uplink{};  // by the daemon; empty for the preferred one
};

inline constexpr Nanoseconds kNatDiscoveryTimeout = 6s;

Survey survey_hubs(const std::vector<KnownHub>& hubs, const SurveyOptions& options);

}  // namespace ginnel::diagnostics
