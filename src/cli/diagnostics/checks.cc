#include "cli/diagnostics/checks.h"

#include <algorithm>

#include "base/hub_errors.h"
#include "base/join_text.h"
#include "base/problem_ids.h"
#include "cli/diagnostics/tcp_survey.h"
#include "config/ports.h"
#include "config/values.h"
#include "io/udp_socket.h"

namespace ginnel::diagnostics {
namespace {

constexpr std::int64_t kMebibyte = 1 << 20;

Check ok(const ProblemCode& code, std::string text) {
  return {code, Severity::kOk, std::move(text), ""};
}

bool wants_tun(const NodeFacts& node) { return node.config.tun.enable != config::TunEnable::kNo; }
bool has_tun(const Daemon& daemon) { return daemon && daemon->tun; }

Severity missing_tun_severity(const NodeFacts& node) {
  return node.config.tun.enable == config::TunEnable::kYes ? Severity::kError : Severity::kWarning;
}

std::string first_line(const std::string& text) { return text.substr(0, text.find('\n')); }

std::string size_text(std::int64_t bytes) {
  if (bytes % kMebibyte == 0) return std::to_string(bytes / kMebibyte) + " MiB";
  return std::to_string(bytes / 1024) + " KiB";
}

std::string milliseconds_text(Nanoseconds duration) {
  return std::to_string(duration / 1ms) + " ms";
}

std::string hub_label(const SurveyedHub& hub) {
  const std::string endpoint = hub.result.endpoint.text();
  return hub.name == endpoint ? endpoint : hub.name + " (" + endpoint + ")";
}

bool is_own_address(const HostFacts& host, const Address& address) {
  if (address.is_loopback()) return true;
  return host.network &&
         std::ranges::count(host.network->addresses, address, &io::InterfaceAddress::address) > 0;
}

bool is_behind_nat(const HostFacts& host) {
  return host.network && std::ranges::none_of(host.network->addresses, stun::is_public_v4,
                                              &io::InterfaceAddress::address);
}

}  // namespace

Check check_config(const NodeFacts& node) {
  constexpr auto kCode = Errc::kConfigValue;
  if (!node.config_error) return ok(kCode, "ginnel.toml is valid");
  return {kCode, Severity::kError, first_line(node.config_error->text),
          command_hint(*node.config_error).empty() ? "ginnel config check"
                                                   : command_hint(*node.config_error)};
}

// Running doctor before joining a network is not an error.
Check check_identity(const NodeFacts& node, const Daemon& daemon) {
  constexpr auto kCode = Errc::kNotJoined;
  if (daemon) return ok(kCode, "the daemon is running");
  if (node.identity_error) {
    return {kCode, Severity::kError, node.identity_error->text,
            command_hint(*node.identity_error).empty() ? "run doctor as the user that runs the node"
                                                       : command_hint(*node.identity_error)};
  }
  if (node.joined) return ok(kCode, "identity is readable; the daemon is not running");
  return ok(kCode, "not joined yet (ginnel join or ginnel init); checking the host only");
}

Check check_files(const NodeFacts& node) {
  constexpr auto kCode = Errc::kKeyFileMode;
  if (node.insecure_files.empty()) return ok(kCode, "the state directory is private");
  std::vector<std::string> paths;
  for (const InsecureFile& file : node.insecure_files) paths.push_back(file.path.string());
  return {kCode, Severity::kError, "other users can read " + join_text(paths, ", "),
          "ginnel doctor --fix, or chmod go= on these files; then treat the keys as compromised"};
}

Check check_tun(const HostFacts& host, const NodeFacts& node, const Daemon& daemon) {
  constexpr auto kCode = Errc::kNoTun;
  if (!wants_tun(node)) return ok(kCode, "TUN device is disabled (tun.enable = \"no\")");
  if (has_tun(daemon)) return ok(kCode, "TUN device is up");
  if (host.tun_error) {
    return {kCode, missing_tun_severity(node),
            "cannot create a TUN device: " + host.tun_error->text, command_hint(*host.tun_error)};
  }
  if (!daemon) return ok(kCode, "a TUN device can be created");
  return {kCode, missing_tun_severity(node),
          "the daemon is running without a TUN device, but one can now be created",
          "ginnel down, then ginnel up"};
}

Check check_capability(const HostFacts& host, const NodeFacts& node, const Daemon& daemon) {
  constexpr auto kCode = HealthCode::kCapability;
  if (has_tun(daemon)) return ok(kCode, "the daemon has the required capabilities");
  if (!wants_tun(node)) return ok(kCode, "no capabilities are required without a TUN device");
  if (host.net_admin) return ok(kCode, "CAP_NET_ADMIN is available");
  return {kCode, missing_tun_severity(node),
          "CAP_NET_ADMIN is missing: cannot create a TUN device, assign addresses or enlarge UDP "
          "buffers",
          "run as root, run `setcap cap_net_admin+ep` on the binary, or set "
          "AmbientCapabilities=CAP_NET_ADMIN in the unit"};
}

// add_daemon_problems() reports what the daemon cannot restore.
Check check_host_changes(const Daemon& daemon) {
  return ok(HealthCode::kHostChanged,
            daemon ? "host configuration is intact"
                   : "host configuration: not checked (the daemon is not running)");
}

Check check_range(const HostFacts& host, const NodeFacts& node, const Daemon& daemon) {
  constexpr auto kCode = Errc::kAddressInUse;
  if (!wants_tun(node)) return ok(kCode, "overlay range: not checked (no TUN device)");
  if (!node.cidr && daemon) return ok(kCode, "overlay range: not checked (no stored enrollment)");
  if (!node.cidr) return ok(kCode, "overlay range: not checked (not joined)");
  if (!host.network) return ok(kCode, "overlay range: not checked (cannot read host routes)");
  io::InterfaceIndex own{};  // the daemon's device, or the one that it has left
  for (const io::InterfaceAddress& entry : host.network->addresses) {
    const bool ours = std::ranges::count(node.addresses, entry.address.text()) > 0;
    // The device outlives the daemon, and no LAN has the node's random IPv6 address.
    if (ours && (daemon || !entry.address.is_v4())) own = entry.index;
  }
  const auto conflict = io::find_range_conflict(*node.cidr, host.network->interfaces,
                                                host.network->addresses, host.network->routes, own);
  if (!conflict) return ok(kCode, "the overlay range " + node.cidr->text() + " is free");
  return {kCode, Severity::kWarning,
          "the overlay may hide local addresses: " + node.cidr->text() + " overlaps " +
              conflict->range.text() + " on " + conflict->interface,
          "remove that range from " + conflict->interface +
              ", or create the network with a different --cidr"};
}

// The kernel uses the larger value of "all" and of the interface (ip-sysctl, rp_filter).
Check check_reverse_path(const HostFacts& host) {
  constexpr auto kCode = HealthCode::kRpFilter;
  int all = 0;
  std::vector<std::string> strict;
  for (const ReversePathFilter& filter : host.filters) {
    if (filter.interface == "all") all = filter.value;
  }
  for (const ReversePathFilter& filter : host.filters) {
    const bool is_all = filter.interface == "all";
    if (!is_all && std::max(all, filter.value) == 1) strict.push_back(filter.interface);
  }
  if (strict.empty()) return ok(kCode, "rp_filter is off or loose");
  std::vector<std::string> standby = host.asymmetric_uplinks;
  std::erase_if(standby, [&](const auto& name) { return std::ranges::count(strict, name) == 0; });
  return failed_check(
      kCode,
      "rp_filter is strict on " + join_text(strict, ", ") +
          ": asymmetrically routed packets are dropped" +
          (standby.empty() ? ""
                           : ", which prevents failover to the uplink " + join_text(standby, ", ")),
      "ginnel doctor --fix, or sysctl -w net.ipv4.conf.all.rp_filter=2");
}

// The daemon probes the kernel, and add_daemon_problems() reports what it finds.
Check check_forwarding(const NodeFacts& node, const Daemon& daemon) {
  constexpr auto kCode = HealthCode::kForwarding;
  if (const auto& foreign = node.foreign_kill_switch)
    return failed_check(kCode, foreign->text, command_hint(*foreign));
  if (!node.unblock_command.empty()) {
    return failed_check(kCode,
                        node.config.routes.kill_switch
                            ? "the kill switch blocks internet access while the tunnel is down"
                            : "internet access is blocked while the tunnel is down",
                        "ginnel up, or " + node.unblock_command);
  }
  if (!daemon) return ok(kCode, "forwarding: not checked (the daemon is not running)");
  if (daemon->tun) return ok(kCode, "the kernel routes and forwards packets as configured");
  if (node.config.routes.advertise.empty() && node.config.routes.accept.empty())
    return ok(kCode, "no routes are configured");
  if (node.config.routes.advertise.empty() && (!wants_tun(node) || node.config.proxy.listen))
    return ok(kCode, "the proxy and `ginnel nc` use the accepted routes");
  return {kCode, Severity::kError,
          "the configured routes do not apply to this host without a TUN device",
          "ginnel help E_NO_TUN"};
}

Check check_buffers(const HostFacts& host) {
  constexpr auto kCode = HealthCode::kUdpBuffers;
  if (!host.rmem_max) return ok(kCode, "net.core.rmem_max: not checked (unreadable)");
  const std::string found = "net.core.rmem_max is " + size_text(*host.rmem_max);
  if (*host.rmem_max >= kRecommendedRmemMax) return ok(kCode, found);
  return failed_check(kCode, found + ": packet bursts may be dropped",
                      "ginnel doctor --fix, or sysctl -w net.core.rmem_max=" +
                          std::to_string(io::kSocketBufferBytes));
}

// Most nodes never use the TCP fallback, so only those that need it get a warning.
Check check_bbr(const HostFacts& host, const NodeFacts& node, const Survey& survey) {
  constexpr auto kCode = HealthCode::kNoBbr;
  if (!node.config.link.tcp) return ok(kCode, "the TCP fallback is disabled");
  if (host.allows_bbr) return ok(kCode, "the TCP fallback can use BBR");
  const std::string text = "the kernel refuses BBR, so the TCP fallback is slow on a lossy link";
  const auto has_udp = [](const SurveyedHub& hub) { return hub.result.rtt.has_value(); };
  const bool needs_tcp = std::ranges::none_of(survey.hubs, has_udp) &&
                         std::ranges::any_of(survey.hubs, &SurveyedHub::is_reachable_by_tcp);
  const bool serves_tcp = node.config.hub && !node.config.hub->tcp.empty();
  if (!needs_tcp && !serves_tcp) return ok(kCode, text + "; see `ginnel help E_NO_BBR`");
  return failed_check(kCode, text, "modprobe tcp_bbr, and list it in /etc/modules-load.d");
}

Check check_port(const NodeFacts& node, const Daemon& daemon,
                 const std::optional<Error>& bind_error) {
  constexpr auto kCode = Errc::kPortBusy;
  // Only give a hint about port forwarding, because this host cannot check the router.
  const auto forwarding = config::port_forwarding_hint(node.config);
  const std::string suffix = forwarding ? "; " + *forwarding : "";
  if (daemon) return ok(kCode, "the daemon is listening on " + daemon->listen + suffix);
  if (!bind_error) return ok(kCode, "the UDP port is free" + suffix);
  const bool can_fall_back = !config::listen_address(node.config);
  return {kCode, can_fall_back ? Severity::kWarning : Severity::kError, bind_error->text,
          command_hint(*bind_error)};
}

Check check_hosts_file(const HostFacts& host, const NodeFacts& node, const Daemon& daemon) {
  constexpr auto kCode = HealthCode::kHostsReadOnly;
  if (!node.config.dns.names) return ok(kCode, "peer names are disabled (dns.names = \"off\")");
  const bool tun = has_tun(daemon) || (wants_tun(node) && !host.tun_error);
  if (!tun) return ok(kCode, "peer names are not published without a TUN device");
  if (host.hosts_error.empty() && daemon && daemon->needs_resolver) {
    return ok(kCode,
              "/etc/hosts has only the peers in use, because the network is large; other names "
              "need systemd-resolved");
  }
  if (host.hosts_error.empty()) return ok(kCode, "/etc/hosts is writable");
  return failed_check(
      kCode,
      "/etc/hosts is not writable (" + host.hosts_error +
          "): peer names will not resolve without systemd-resolved",
      "make it writable (mount -o remount,rw or chattr -i), or set dns.names = \"off\"");
}

// Returns true if the same hub responds to UDP on another endpoint.
static bool is_unused_alternative(const SurveyedHub& hub, const Survey& survey) {
  return !hub.result.rtt && std::ranges::any_of(survey.hubs, [&](const SurveyedHub& other) {
    return other.name == hub.name && other.result.rtt;
  });
}

Check check_hubs(const NodeFacts& node, const Daemon& daemon, const Survey& survey) {
  constexpr auto kCode = Errc::kHubUnreachable;
  if (survey.error)
    return {kCode, Severity::kError, survey.error->text, command_hint(*survey.error)};
  if (node.hubs.empty()) {
    return ok(kCode, node.hub ? "no other hub is known" : "no hub is known yet");
  }
  std::vector<std::string> unreachable;
  std::vector<std::string> reachable;
  bool by_tcp = false;
  bool blocked = false;
  for (const SurveyedHub& hub : survey.hubs) {
    by_tcp = by_tcp || hub.is_reachable_by_tcp();
    if (is_unused_alternative(hub, survey)) continue;
    const std::string label = hub_label(hub);
    (hub.result.rtt ? reachable : unreachable).push_back(label);
    blocked = blocked || hub.result.send_error == ProbeSendError::kBlocked;
  }
  if (unreachable.empty() && reachable.empty())
    return ok(kCode, "hub reachability: not checked (no hub addresses)");
  if (unreachable.empty() && !survey.closed_probe_ports.empty()) {
    std::vector<std::string> ports;
    for (const Endpoint& port : survey.closed_probe_ports) ports.push_back(port.text());
    return {kCode, Severity::kWarning,
            "a hub's second UDP port does not respond, so some peers may stay relayed: " +
                join_text(ports, ", "),
            std::string(path::reason_hint(path::Reason::kProbePortClosed))};
  }
  if (unreachable.empty())
    return ok(kCode, "all hubs are reachable over UDP: " + join_text(reachable, ", "));
  if (reachable.empty() && by_tcp && !blocked) {
    return {kCode, Severity::kWarning,
            "no UDP connectivity to " + join_text(unreachable, ", ") + ": " +
                connectivity_summary(survey),
            "for faster paths, allow UDP through all firewalls"};
  }
  if (reachable.empty() && daemon && !daemon->hub_relay.empty()) {
    return {kCode, Severity::kWarning,
            "no direct path to " + join_text(unreachable, ", ") + ": connected through " +
                daemon->hub_relay,
            "allow UDP to the hub through all firewalls, so that this node needs no relay"};
  }
  // A node needs only one hub.
  const Severity severity = reachable.empty() && !by_tcp ? Severity::kError : Severity::kWarning;
  if (blocked) {
    return {kCode, severity, "the host firewall blocks UDP to " + join_text(unreachable, ", "),
            "allow outbound UDP to these addresses (see `nft list ruleset`)"};
  }
  Error error = make_hub_error(Errc::kHubUnreachable, join_text(unreachable, ", "));
  if (reachable.empty()) error.set_remedy(hints::kCheckHubOrItsAddress);
  return {kCode, severity, error.text, command_hint(error)};
}

Check check_hub_names(const Survey& survey) {
  constexpr auto kCode = Errc::kHubName;
  if (survey.unresolved.empty()) return ok(kCode, "all hub names resolve");
  const Error error = make_hub_error(Errc::kHubName, join_text(survey.unresolved, ", "));
  return {kCode, Severity::kError, error.text, command_hint(error)};
}

Check check_public(const HostFacts& host, const NodeFacts& node, const Daemon& daemon,
                   const Survey& survey, bool hub_responds) {
  constexpr auto kCode = HealthCode::kHubPublic;
  if (!node.config.hub) return ok(kCode, "public address: not checked (not a hub)");
  const auto& configured = node.config.hub->public_addresses;
  if (config::is_missing_public_address(node.config)) {
    const Error warning = config::missing_public_address_error();
    return failed_check(kCode, warning.text, command_hint(warning));
  }
  if (configured.empty())
    return ok(kCode, "hub.public is not set; peers use the address in their own configuration");
  const std::string text = config::format_hub_address(configured.front());
  if (node.public_endpoints.empty()) {
    return failed_check(
        kCode, "this hub is unreachable: " + text + " does not resolve",
        "point that DNS name at this host, or run `ginnel config set hub.public HOST:PORT`");
  }
  if (daemon && daemon->reached_at)
    return ok(kCode, "nodes reach this hub at " + *daemon->reached_at);
  const auto is_configured = [&](const Address& address) {
    return std::ranges::any_of(node.public_endpoints,
                               [&](const Endpoint& at) { return at.address == address; });
  };
  if (std::ranges::any_of(node.public_endpoints,
                          [&](const Endpoint& at) { return is_own_address(host, at.address); })) {
    return ok(kCode, text + " is an address of this host");
  }
  std::string seen;
  for (const SurveyedHub& hub : survey.hubs) {
    if (!hub.result.mapped) continue;
    if (is_configured(hub.result.mapped->address))
      return ok(kCode, "other hubs see this hub at " + text);
    if (!stun::is_public_v4(hub.result.mapped->address)) continue;
    seen = "; " + hub_label(hub) + " sees it at " + hub.result.mapped->address.text();
  }
  if (hub_responds) return ok(kCode, "a hub responds at " + text);
  if (!daemon && seen.empty()) return ok(kCode, text + ": not checked (the daemon is not running)");
  // Many NATs do not loop back packets to their own address, so silence proves nothing.
  if (seen.empty() && is_behind_nat(host) &&
      stun::is_public_v4(node.public_endpoints.front().address))
    return ok(kCode, text + ": not checked (no node outside this host's NAT is connected)");
  return failed_check(
      kCode,
      "new tokens point to " + text + ", which is not a local address and does not respond" + seen,
      "ginnel config set hub.public ADDR:PORT with this host's public address, then restart the "
      "node and issue new tokens");
}

Check check_witness(const NodeFacts& node, const Daemon& daemon) {
  constexpr auto kCode = HealthCode::kWitness;
  if (!node.hub) return ok(kCode, "witness: not checked (not a hub)");
  if (!daemon) return ok(kCode, "witness: not checked (the daemon is not running)");
  if (!daemon->lacks_witness) return ok(kCode, "no additional witness is needed");
  const Error warning = make_no_witness_error();
  return failed_check(kCode, warning.text, command_hint(warning));
}

Check check_clock(const Survey& survey) {
  constexpr auto kCode = Errc::kClock;
  const auto ahead = survey.clock_offset();
  if (!ahead) return ok(kCode, "clock skew: not checked (needs a reachable remote hub)");
  const Nanoseconds skew = std::chrono::abs(*ahead);
  if (skew < kClockWarning) {
    return ok(kCode, "clock skew from the hub is " + milliseconds_text(skew));
  }
  const Error problem = make_clock_error({.local_time = survey.clock, .hub_ahead = *ahead});
  return {kCode, skew < kClockSkewMax ? Severity::kWarning : Severity::kError, problem.text,
          command_hint(problem)};
}

Check check_path_mtu(const Survey& survey) {
  constexpr auto kCode = HealthCode::kMtuBlackHole;
  if (!survey.any_response())
    return ok(kCode, "path MTU: not checked (needs a reachable remote hub)");
  std::size_t min_mtu = SIZE_MAX;
  for (const SurveyedHub& hub : survey.hubs) {
    const ProbeResult& result = hub.result;
    if (result.rtt) min_mtu = std::min(min_mtu, result.mtu_bytes);
    if (!result.is_black_hole()) continue;
    // The kernel disables IPv6 on interfaces with a smaller MTU.
    constexpr std::size_t kIpv6MinMtu = 1280;
    const std::string lower_mtu_hint =
        ", or set the MTU of the outgoing interface to " + std::to_string(result.mtu_bytes);
    return failed_check(kCode,
                        "packets above " + std::to_string(result.mtu_bytes) + " bytes sent to " +
                            hub_label(hub) + " are silently dropped",
                        "allow ICMP \"fragmentation needed\" along the path" +
                            (result.mtu_bytes >= kIpv6MinMtu ? lower_mtu_hint : ""));
  }
  return ok(kCode, "path MTU to the hubs is " + std::to_string(min_mtu) + " bytes");
}

void add_daemon_problems(const Daemon& daemon, std::vector<Check>& checks) {
  if (!daemon) return;
  for (const Check& problem : daemon->problems) {
    const auto known = std::ranges::find(checks, problem.code, &Check::code);
    if (known == checks.end()) {
      checks.push_back(problem);
    } else if (known->severity < problem.severity) {
      *known = problem;
    }
  }
}

Check check_hub_keys(const NodeFacts& node) {
  constexpr auto kCode = HealthCode::kHubKeys;
  const std::string held = node.keys.text();
  if (!node.hub || held.empty())
    return {kCode, Severity::kOk,
            "this node holds " + (held.empty() ? "no root or admin key" : held), ""};
  return failed_check(
      kCode, "this hub holds " + held + ", so whoever breaks into it controls the network",
      node.keys.root
          ? "ginnel admin move-root FILE; see `ginnel help E_HUB_KEYS`"
          : "on another node: ginnel admin add, then ginnel admin remove NAME --keep-all");
}

}  // namespace ginnel::diagnostics
