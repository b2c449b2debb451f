// Which hubs a join token names. The newcomer asks them in turn, so it can join while the hub that
// made the token is down.
#include "node/hub/hub_role.h"
#include "node/identity/hub_proof.h"
#include "proto/control/network_info.h"

namespace ginnel::node {
namespace {

// Each further hub makes the text of the token some 70 characters longer.
constexpr std::size_t kHubsInToken = 3;

}  // namespace

// This hub first, then attached ones that say where everybody can reach them. Empty: nobody knows
// where this hub is.
std::vector<control::TokenHub> HubRole::token_hubs() const {
  const std::string own = config_.hub->public_place();
  if (own.empty()) return {};
  std::vector<control::TokenHub> out{{self_.session_key, {own}}};
  for (const std::uint16_t port : config_.hub->tcp_ports) {
    out[0].endpoints.push_back(own.substr(0, own.rfind(':') + 1) + std::to_string(port));
  }
  if (!config_.hub->tcp_front.empty()) out[0].endpoints.push_back(config_.hub->tcp_front);
  for (const auto& [id, attached] : registry_.rows()) {
    if (!id.is_hub() || out.size() >= kHubsInToken) continue;
    const auto info = control::parse_network_info(attached.network_info);
    const auto places = info ? public_endpoints(*info) : std::vector<Endpoint>();
    if (!places.empty()) out.push_back({attached.session_key, {places.front().text()}});
    if (places.size() > 1) out.back().endpoints.push_back(places[1].text());  // for TCP
  }
  return out;
}

}  // namespace ginnel::node
