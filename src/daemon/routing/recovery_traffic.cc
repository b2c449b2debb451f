#include "daemon/routing/recovery_traffic.h"

#include <unistd.h>

#include "base/hub_errors.h"
#include "daemon/routing/network_planner.h"
#include "io/clock.h"
#include "local_api/status/peers.h"
#include "node/node.h"
#include "node/paths/hub_client/hub_client.h"

namespace ginnel::daemon {
namespace {

// A hub that is online has no diagnosis, but a router may have a newer certificate than the hub.
bool disagrees_with_clock(const node::Node& node, const node::HubStatus& hub) {
  if (hub.diagnosis) return hub.diagnosis->code == Errc::kClock;
  const auto endpoint = Endpoint::parse(hub.endpoint);
  const auto response =
      endpoint ? node.local_endpoints().nat().last_response(*endpoint) : std::nullopt;
  if (!response || !response->clock) return false;
  const Wall hub_time = *response->clock + (io::now() - response->at);
  return std::chrono::abs(hub_time - io::wall()) >= kClockSkewMax;
}

bool is_clock_suspect(const node::Node& node, const std::vector<node::HubStatus>& hubs) {
  const auto certificate = records::parse_certificate(node.self().chain);
  return (certificate && node::check_dates(*certificate, io::wall())) ||
         std::ranges::any_of(hubs,
                             [&](const auto& hub) { return disagrees_with_clock(node, hub); });
}

}  // namespace

RecoveryTraffic recovery_traffic(runtime::Engine& engine, const Firewall& firewall,
                                 const std::map<Prefix, Id>& routers) {
  RecoveryTraffic out;
  const TunnelScope& scope = firewall.scope;
  out.names = underlay_names(engine);
  out.user = ::geteuid();
  if (!scope.uses_exit && scope.subnets.empty()) return out;
  const node::Node& node = engine.node();
  const auto hubs = node.hub_client().statuses();
  const auto is_served = [&](const Prefix& range) {
    if (!routers.contains(range)) return false;
    const PeerInfo router = lookup_peer(node, routers.at(range));
    return router.state == PeerState::kOnline && !is_router_down(node, router);
  };
  const bool is_clock_wrong = is_clock_suspect(node, hubs);
  const bool has_hub =
      hubs.empty() || std::ranges::count(hubs, PeerState::kOnline, &node::HubStatus::state) > 0;
  for (const auto& [range, interface] : firewall.host.pinned_lans) out.stranded.insert(range);
  const std::vector<Prefix> wg_clients = node.sessions().wg_client_prefixes();
  for (const Prefix& range : scope.subnets) {
    const bool is_wg_client = any_covers(wg_clients, range);
    if ((!has_hub || is_clock_wrong) && !is_wg_client && !is_served(range))
      out.stranded.insert(range);
  }
  const bool is_cut_off =
      scope.uses_exit ? !is_served(kAllIpv4) && !is_served(kAllIpv6) : !out.stranded.empty();
  out.needs_time = is_clock_wrong && is_cut_off;
  return out;
}

}  // namespace ginnel::daemon
