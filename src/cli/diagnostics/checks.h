// The checks run by `ginnel doctor`. Each is a pure function from collected facts to a result,
// including when it passes.
#pragma once
#include "cli/diagnostics/check.h"
#include "cli/diagnostics/host_facts.h"
#include "cli/diagnostics/node_facts.h"
#include "cli/diagnostics/survey.h"

namespace ginnel::diagnostics {

inline constexpr std::int64_t kRecommendedRmemMax = 4 << 20;
// One tenth of the 300 s clock skew that certificate validation tolerates.
inline constexpr Nanoseconds kClockWarning = 30s;

// Status reported by the running daemon.
struct DaemonView {
  bool tun = false;
  std::string listen;             // "udp://[::]:7700"
  bool lacks_witness = false;     // two hubs and no tiebreaker
  std::vector<Check> problems{};  // from its health report
  std::string selected_uplink{};
  std::optional<std::string> reached_at{};  // by the nodes registered with this hub
  bool needs_resolver = false;              // see doc::Status
  std::string hub_relay{};                  // through which an online hub is reached, if any
};
using Daemon = std::optional<DaemonView>;

Check check_config(const NodeFacts& node);
Check check_identity(const NodeFacts& node, const Daemon& daemon);
Check check_files(const NodeFacts& node);
Check check_tun(const HostFacts& host, const NodeFacts& node, const Daemon& daemon);
Check check_capability(const HostFacts& host, const NodeFacts& node, const Daemon& daemon);
Check check_host_changes(const Daemon& daemon);
Check check_range(const HostFacts& host, const NodeFacts& node, const Daemon& daemon);
Check check_reverse_path(const HostFacts& host);
Check check_forwarding(const NodeFacts& node, const Daemon& daemon);
Check check_buffers(const HostFacts& host);
Check check_bbr(const HostFacts& host, const NodeFacts& node, const Survey& survey);
// `bind_error` is the result of test-binding the node's port; nullopt if it is free or held by the
// daemon.
Check check_port(const NodeFacts& node, const Daemon& daemon,
                 const std::optional<Error>& bind_error);
Check check_hosts_file(const HostFacts& host, const NodeFacts& node, const Daemon& daemon);
Check check_hubs(const NodeFacts& node, const Daemon& daemon, const Survey& survey);
Check check_hub_names(const Survey& survey);
// Checks that the address in a hub's tokens reaches this host. `hub_responds` is the result of
// probing that address.
Check check_public(const HostFacts& host, const NodeFacts& node, const Daemon& daemon,
                   const Survey& survey, bool hub_responds);
Check check_hub_keys(const NodeFacts& node);
Check check_witness(const NodeFacts& node, const Daemon& daemon);
Check check_clock(const Survey& survey);
Check check_path_mtu(const Survey& survey);
// Merges in problems that only the daemon can see, such as rejection by a reachable hub.
void add_daemon_problems(const Daemon& daemon, std::vector<Check>& checks);

}  // namespace ginnel::diagnostics
