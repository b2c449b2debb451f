#include "daemon/diagnostics/doctor.h"

#include <fstream>

#include "daemon/diagnostics/disk_check.h"
#include "daemon/diagnostics/leftovers.h"
#include "daemon/diagnostics/network_key_check.h"
#include "daemon/diagnostics/tcp_survey.h"
#include "io/udp_socket.h"
#include "runtime/config/ports.h"
#include "runtime/config/values.h"

namespace ginnel::host {
namespace {

// The address that the daemon would use (Engine::open_main_socket). nullopt: any free port.
std::optional<Endpoint> wanted_port(const NodeFacts& node) {
  if (const auto named = config::listen_of(node.config)) return named;
  if (node.kept_port) return Endpoint{{}, *node.kept_port};
  return std::nullopt;
}

std::optional<Error> try_port(const NodeFacts& node, const Daemon& daemon) {
  const auto wanted = wanted_port(node);
  if (daemon || !wanted || wanted->port == 0) return std::nullopt;
  const auto socket = io::UdpSocket::open({.bind = *wanted});
  return socket ? std::nullopt : std::optional(config::explain_port(socket.error(), node.config));
}

// Writes the file in the same way as `sysctl -w`.
std::string set_number(const std::string& path, std::int64_t value) {
  std::ofstream out(path);
  out << value << std::flush;
  const std::string what = path + " = " + std::to_string(value);
  return out ? "set " + what : "could not set " + what + ": run doctor --fix as root";
}

std::optional<std::int64_t> current_number(const std::string& path) {
  std::ifstream in(path);
  std::int64_t value = 0;
  return in >> value ? std::optional(value) : std::nullopt;
}

// The value is only raised, because somebody may have set a higher one on purpose.
void raise_limit(const char* path, std::vector<std::string>& mended) {
  const auto now = current_number(path);
  if (now && *now < io::kSocketBufferBytes) {
    mended.push_back(set_number(path, io::kSocketBufferBytes));
  }
}

void mend_host(const HostFacts& host, std::vector<std::string>& mended) {
  if (check_reverse_path(host).severity != Severity::kOk) {
    mended.push_back(set_number(std::string(kReversePathFolder) + "all/rp_filter", 2));
  }
  if (check_buffers(host).severity != Severity::kOk) {
    raise_limit(kReceiveMaxFile, mended);
    raise_limit(kSendMaxFile, mended);
  }
}

void mend_files(const NodeFacts& node, std::vector<std::string>& mended) {
  for (const LooseFile& file : node.loose) {
    const auto done = tighten(file);
    mended.push_back(done ? "took group's and others' rights from " + file.path.string()
                          : "could not: " + done.error().text);
  }
}

Address bind_address(const NodeFacts& node) {
  return node.config.node.listen ? node.config.node.listen->address : Address{};
}

// True: the hub answers at its public address. The test also passes through a NAT in front of the
// hub.
bool answers_at_its_public(const NodeFacts& node, const Daemon& daemon) {
  if (!daemon || node.public_at.empty()) return false;
  const std::string text = config::hub_name_text(*node.config.hub->public_at);
  return survey_hubs({{"this hub", {text}, node.public_at}}, {.bind = bind_address(node)})
      .any_answer();
}

}  // namespace

Diagnosis examine(const DoctorOptions& options) {
  Diagnosis out;
  const Daemon& daemon = options.daemon;
  NodeFacts node = read_node_facts(options.places, options.get_environment);
  const HostReading reading{.try_tun = !(daemon && daemon->tun) &&
                                       node.config.tun.enable != config::TunEnable::kNo};
  HostFacts host = read_host_facts(reading);
  if (options.fix) {
    mend_files(node, out.mended);
    mend_host(host, out.mended);
    for (std::string& done : remove_leftovers(options.places))
      out.mended.push_back(std::move(done));
    if (!out.mended.empty()) {
      node = read_node_facts(options.places, options.get_environment);
      host = read_host_facts(reading);
    }
  }
  const auto bound = try_port(node, daemon);
  Survey survey = survey_hubs(node.hubs, {.bind = bind_address(node)});
  const auto is_silent = [](const SurveyedHub& hub) { return !hub.finding.rtt; };
  if (node.config.link.tcp && std::ranges::any_of(survey.hubs, is_silent))
    survey_tcp(node.tcp, survey);
  // Trying the own public address takes over a second if nobody answers.
  const bool in_doubt = check_public(host, node, daemon, survey, false).severity != Severity::kOk;
  const bool answers = in_doubt && answers_at_its_public(node, daemon);
  out.checks = {check_config(node),
                check_identity(node, daemon),
                check_files(node),
                check_disk(options.places),
                check_tun(host, node, daemon),
                check_capability(host, node, daemon),
                check_host_changes(daemon),
                check_range(host, node, daemon),
                check_reverse_path(host),
                check_forwarding(host),
                check_buffers(host),
                check_port(node, daemon, bound),
                check_hosts_file(host, node, daemon),
                check_leftovers(),
                check_hub_names(survey),
                check_hubs(node, survey),
                check_public(host, node, daemon, survey, answers),
                check_witness(node, daemon),
                check_network_key(read_key_places(options.places)),
                check_clock(survey),
                check_path_mtu(survey)};
  add_troubles(daemon, out.checks);
  return out;
}

}  // namespace ginnel::host
