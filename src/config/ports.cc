#include "config/ports.h"

#include "base/problem_ids.h"
#include "config/values.h"

namespace ginnel::config {

std::optional<Endpoint> listen_address(const Config& config) {
  if (config.node.listen || (!config.hub && !config.node.public_address)) return config.node.listen;
  if (!config.hub) return Endpoint{{}, config.node.public_address->port};
  const auto& advertised = config.hub->public_addresses;
  return Endpoint{{}, advertised.empty() ? kDefaultHubPort : advertised.front().port};
}

std::optional<std::string> port_forwarding_hint(const Config& config) {
  const auto listen = listen_address(config);
  if (!config.hub || config.hub->public_addresses.empty() || listen->port == 0) return std::nullopt;
  const HubAddress& advertised = config.hub->public_addresses.front();
  if (advertised.port == listen->port) return std::nullopt;
  return "the public address is " + format_hub_address(advertised) +
         " but this hub listens on port " + std::to_string(listen->port) + ": UDP port " +
         std::to_string(advertised.port) + " must be forwarded to it";
}

Error missing_public_address_error() {
  return {Errc::kConfigValue, "this hub has no public address, so nodes cannot find or join it",
          hints::kSetPublicAddress};
}

bool is_missing_public_address(const Config& config) {
  return config.hub && config.hub->public_addresses.empty() && config.network.secret_file.empty();
}

std::optional<Error> hub_setup_hint(const Config& config) {
  if (is_missing_public_address(config)) return missing_public_address_error();
  const auto text = port_forwarding_hint(config);
  if (!text) return std::nullopt;
  return Error{Errc::kConfigValue, *text};
}

Error add_port_hint(Error error, const Config& config) {
  if (error.code != Errc::kPortBusy || !config.hub) return error;
  const bool uses_public_port = !config.node.listen && !config.hub->public_addresses.empty();
  error.set_remedy(uses_public_port ? hints::kChangeHubPublicPort : hints::kChangeHubListenPort);
  return error;
}

Error add_probe_port_hint(Error error, const Config& config) {
  if (error.code != Errc::kPortBusy || !config.hub) return error;
  error.text += "; a hub needs a second port for NAT type detection";
  error.set_remedy(hints::kChangeProbePort);
  return error;
}

}  // namespace ginnel::config
