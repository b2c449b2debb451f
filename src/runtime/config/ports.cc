#include "runtime/config/ports.h"

#include "runtime/config/values.h"

namespace ginnel::config {

std::optional<Endpoint> listen_of(const Config& config) {
  if (config.node.listen || (!config.hub && !config.node.public_at)) return config.node.listen;
  const auto& reached_at = config.hub ? config.hub->public_at : config.node.public_at;
  return Endpoint{{}, reached_at ? reached_at->port : kDefaultHubPort};
}

std::optional<std::string> forwarding_needed(const Config& config) {
  const auto listen = listen_of(config);
  if (!config.hub || !config.hub->public_at || listen->port == 0) return std::nullopt;
  const HubName& reached_at = *config.hub->public_at;
  if (reached_at.port == listen->port) return std::nullopt;
  return "others send to " + hub_name_text(reached_at) + " and this hub listens on port " +
         std::to_string(listen->port) + ": UDP port " + std::to_string(reached_at.port) +
         " has to be forwarded to it";
}

Error hub_without_public() {
  return {Errc::kConfigValue, "nobody can join or find this hub: it does not know its own address",
          "ginnel config set hub.public ADDR:PORT, as others reach this host; then ginnel down, "
          "ginnel up"};
}

bool lacks_public(const Config& config) {
  return config.hub && !config.hub->public_at && config.network.secret_file.empty();
}

std::optional<std::string> left_to_do(const Config& config) {
  if (!lacks_public(config)) return forwarding_needed(config);
  return hub_without_public().text + "; `ginnel config set hub.public ADDR:PORT` tells it";
}

Error explain_port(Error error, const Config& config) {
  if (error.code != Errc::kPortBusy || !config.hub) return error;
  const bool follows = !config.node.listen && config.hub->public_at;
  error.hint = "ginnel config set " +
               std::string(follows ? "hub.public ADDR:PORT" : "node.listen PORT") +
               ", or stop that program; a hub needs the next port too";
  return error;
}

Error explain_second_port(Error error, const Config& config) {
  if (error.code != Errc::kPortBusy || !config.hub) return error;
  error.text += "; a hub needs a second port, by which nodes learn of their NAT";
  error.hint = "ginnel config set hub.probe_port PORT, or stop that program";
  return error;
}

}  // namespace ginnel::config
