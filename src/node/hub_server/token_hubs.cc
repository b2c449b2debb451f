// Selects the hubs listed in a join token. Listing several lets a node enroll while the issuer is
// down.
#include "node/hub_server/hub_server.h"
#include "node/identity/hub_record.h"
#include "proto/wire/network_info.h"

namespace ginnel::node {
namespace {

// Each hub adds about 70 characters to the token.
constexpr std::size_t kHubsPerToken = 3;

// Lists the UDP endpoints first, since the list may be truncated.
std::vector<std::string> advertised_host_ports(const HubConfig& hub) {
  std::vector<std::string> udp = hub.alternate_texts;
  udp.insert(udp.begin(), hub.public_host_port());
  std::vector<std::string> out = udp;
  if (!hub.tcp_front.empty()) out.push_back(hub.tcp_front);
  for (const std::string& host_port : udp) {
    for (const std::uint16_t port : hub.tcp_ports)
      out.push_back(host_port.substr(0, host_port.rfind(':') + 1) + std::to_string(port));
  }
  return out;
}

}  // namespace

// Returns this hub, then registered hubs with a public endpoint. Empty if this hub has no public
// address.
std::vector<wire::TokenHub> HubServer::token_hubs() const {
  if (config_.hub->public_host_port().empty()) return {};
  std::vector<wire::TokenHub> out{{self_.session_key, advertised_host_ports(*config_.hub)}};
  for (const auto& [id, entry] : peer_table_.entries()) {
    if (!id.is_hub() || out.size() >= kHubsPerToken) continue;
    const auto info = wire::parse_network_info(entry.network_info);
    const auto endpoints = info ? public_endpoints(*info) : std::vector<Endpoint>();
    if (endpoints.empty()) continue;
    out.push_back({entry.session_key, {}});
    for (const Endpoint& endpoint : endpoints) out.back().endpoints.push_back(endpoint.text());
  }
  for (wire::TokenHub& hub : out)
    hub.endpoints.resize(std::min(hub.endpoints.size(), wire::kTokenEndpointsMax));
  return out;
}

}  // namespace ginnel::node
