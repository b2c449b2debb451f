#include "cli/diagnostics/doctor.h"

#include <fstream>

#include "base/problem_ids.h"
#include "cli/diagnostics/host_facts.h"
#include "cli/diagnostics/leftovers.h"
#include "cli/diagnostics/tcp_survey.h"
#include "config/ports.h"
#include "config/values.h"
#include "daemon/host_network/firewall_fix.h"
#include "daemon/host_network/host_journal.h"
#include "daemon/routing/kill_switch.h"
#include "daemon/routing/stopped_host.h"
#include "io/as_invoker.h"
#include "io/linux/disk.h"
#include "io/udp_socket.h"

namespace ginnel::diagnostics {
namespace {

// The endpoint that the daemon would bind, or nullopt for an ephemeral port.
std::optional<Endpoint> listen_endpoint(const NodeFacts& node) {
  if (const auto configured = config::listen_address(node.config)) return configured;
  if (node.saved_port) return Endpoint{{}, *node.saved_port};
  return std::nullopt;
}

std::optional<Error> try_bind(const NodeFacts& node, const Daemon& daemon) {
  const auto endpoint = listen_endpoint(node);
  if (daemon || !endpoint || endpoint->port == 0) return std::nullopt;
  const auto socket = io::UdpSocket::open({.bind = *endpoint});
  return socket ? std::nullopt : std::optional(config::add_port_hint(socket.error(), node.config));
}

std::string write_sysctl(const std::string& path, std::int64_t value) {
  const io::AsInvoker invoker;
  std::ofstream out(path);
  out << value << std::flush;
  const std::string setting = path + " = " + std::to_string(value);
  return out ? "set " + setting : "could not set " + setting + ": run doctor --fix as root";
}

// Never lowers the value, which may be high on purpose.
void raise_limit(const char* path, std::vector<std::string>& fixes) {
  const auto current = read_sysctl(path);
  if (current && *current < io::kSocketBufferBytes) {
    fixes.push_back(write_sysctl(path, io::kSocketBufferBytes));
  }
}

void fix_host(const HostFacts& host, std::vector<std::string>& fixes) {
  if (check_reverse_path(host).severity != Severity::kOk) {
    fixes.push_back(write_sysctl(std::string(kIpv4ConfDirectory) + "all/rp_filter", 2));
  }
  if (check_buffers(host).severity != Severity::kOk) {
    raise_limit(kRmemMaxFile, fixes);
    raise_limit(kWmemMaxFile, fixes);
  }
}

void fix_files(const NodeFacts& node, std::vector<std::string>& fixes) {
  for (const InsecureFile& file : node.insecure_files) {
    const auto done = restrict_permissions(file);
    fixes.push_back(done ? "removed group and other permissions from " + file.path.string()
                         : "failed: " + done.error().text);
  }
}

// Creates and removes a small file in each directory.
Check check_disk(const store::StatePaths& paths) {
  constexpr auto kCode = HealthCode::kDisk;
  for (const auto& directory : {paths.state, paths.socket.parent_path()}) {
    if (auto problem = io::check_disk_writable(directory))
      return failed_check(kCode, std::move(problem->text), command_hint(*problem));
  }
  return {kCode, Severity::kOk, "state and socket directories are writable", ""};
}

Address bind_address(const NodeFacts& node) {
  return node.config.node.listen ? node.config.node.listen->address : Address{};
}

// Probes the hub at its own public address, through any NAT in front of it.
bool responds_at_public_address(const NodeFacts& node, const Daemon& daemon) {
  if (!daemon || node.public_endpoints.empty()) return false;
  const std::string text = config::format_hub_address(node.config.hub->public_addresses.front());
  return survey_hubs({{"this hub", {text}, node.public_endpoints}}, {.bind = bind_address(node)})
      .any_response();
}

// A firewall is no fault by itself, so this leaves the severity as it is.
void name_firewalls(const NodeFacts& node, std::vector<Check>& checks) {
  const std::string firewalls = daemon::describe_firewalls(
      node.device, node.config.tun.open_firewall.value_or(node.opens_firewall_by_default));
  if (firewalls.empty()) return;
  std::ranges::find(checks, ProblemCode(HealthCode::kForwarding), &Check::code)->text +=
      "; active firewall, whose rules were not evaluated: " + firewalls;
}

}  // namespace

Diagnosis diagnose(const DoctorOptions& options) {
  Diagnosis out;
  const Daemon& daemon = options.daemon;
  NodeFacts node = read_node_facts(options.paths, options.get_environment);
  const HostFactsOptions read_options{.try_tun = !(daemon && daemon->tun) &&
                                                 node.config.tun.enable != config::TunEnable::kNo};
  HostFacts host = read_host_facts(read_options);
  if (options.fix) {
    fix_files(node, out.fixes);
    fix_host(host, out.fixes);
    for (std::string& done : remove_leftovers(options.paths)) out.fixes.push_back(std::move(done));
    if (!out.fixes.empty()) {
      node = read_node_facts(options.paths, options.get_environment);
      host = read_host_facts(read_options);
    }
  }
  add_daemon_hubs(node, options.daemon_hubs);
  const ginnel::daemon::KillSwitch kill_switch(options.paths.state);
  if (!(daemon && daemon->tun))
    node.unblock_command = ginnel::daemon::unblock_command(options.paths.state);
  node.foreign_kill_switch = kill_switch.find_foreign();
  const auto bind_error = try_bind(node, daemon);
  Survey survey =
      survey_hubs(node.hubs, {.bind = bind_address(node),
                              .want_probe_ports = true,
                              .uplinks = node.config.uplinks,
                              .selected_uplink = daemon ? daemon->selected_uplink : ""});
  const auto is_unreachable = [](const SurveyedHub& hub) { return !hub.result.rtt; };
  if (node.config.link.tcp && std::ranges::any_of(survey.hubs, is_unreachable))
    survey_tcp(node.tcp, survey);
  // Probe only if needed, since a timeout takes over a second.
  const bool needs_probe =
      check_public(host, node, daemon, survey, false).severity != Severity::kOk;
  const bool hub_responds = needs_probe && responds_at_public_address(node, daemon);
  out.checks = {check_config(node),
                check_identity(node, daemon),
                check_files(node),
                check_disk(options.paths),
                check_tun(host, node, daemon),
                check_capability(host, node, daemon),
                check_host_changes(daemon),
                check_range(host, node, daemon),
                check_reverse_path(host),
                check_forwarding(node, daemon),
                check_buffers(host),
                check_bbr(host, node, survey),
                check_port(node, daemon, bind_error),
                check_hosts_file(host, node, daemon),
                check_leftovers(),
                check_hub_names(survey),
                check_hubs(node, daemon, survey),
                check_public(host, node, daemon, survey, hub_responds),
                check_witness(node, daemon),
                check_hub_keys(node),
                check_clock(survey),
                check_path_mtu(survey)};
  add_daemon_problems(daemon, out.checks);
  if (node.config.tun.enable != config::TunEnable::kNo) name_firewalls(node, out.checks);
  return out;
}

}  // namespace ginnel::diagnostics
