#include "daemon/wg_export.h"

#include "daemon/daemon.h"
#include "io/clock.h"
#include "runtime/config/route_keys.h"
#include "runtime/config/values.h"

namespace ginnel::daemon {
namespace {

Error export_usage_error(const doc::WgExportRequest& request, const std::string& reason,
                         std::string hint) {
  return {Errc::kUsage, "wg export " + request.name + ": " + reason, std::move(hint)};
}

// The overlay plus the routes that this node advertises or uses.
Result<std::vector<std::string>, Error> exported_ranges(const Daemon& daemon,
                                                        const doc::WgExportRequest& request) {
  const node::Node& node = daemon.node();
  std::vector<Prefix> ranges = node.local_endpoints().overlay();
  for (const AdvertisedRoute& own : daemon.config().routes.advertise) ranges.push_back(own.range);
  for (const node::RouteEntry& entry : node.routes().entries()) {
    if (is_in_use(node, entry)) ranges.push_back(entry.range);
  }
  const bool has_exit = std::erase_if(ranges, is_exit) > 0;
  if (request.exit && !has_exit) {
    return Fail(export_usage_error(request,
                                   node.self().name + " is not an exit node and does not use one",
                                   "on " + node.self().name + ": ginnel route add 0.0.0.0/0"));
  }
  if (request.exit) ranges = {kAllIpv4, kAllIpv6};
  std::vector<std::string> out;
  for (const Prefix& range : ranges) out.push_back(range.text());
  return out;
}

Result<std::string, Error> exported_endpoint(Daemon& daemon, const doc::WgExportRequest& request) {
  if (!request.endpoint.empty()) {
    const auto parsed = config::parse_hub_address(request.endpoint);
    if (parsed && !parsed->key) return request.endpoint;
    return Fail(export_usage_error(request,
                                   "--endpoint " + request.endpoint + " is not a valid HOST:PORT",
                                   "example: --endpoint vpn.example.org:7700"));
  }
  const auto& hub = daemon.config().hub;
  if (hub && !hub->public_addresses.empty() && !hub->public_addresses.front().endpoint())
    return config::format_hub_address(hub->public_addresses.front());
  const auto own = daemon.node().local_endpoints().wg_client_endpoint();
  if (own && !own->address.is_private() && !own->address.is_loopback()) return own->text();
  const std::string reason = own ? ", only " + own->address.text() : "";
  return Fail(
      export_usage_error(request,
                         daemon.node().self().name + " has no public address" + reason +
                             ", and WireGuard clients cannot use hole punching or relays",
                         "add the client on a public node (--via NODE), or forward UDP port " +
                             std::to_string(daemon.port()) + " and pass --endpoint HOST:PORT"));
}

}  // namespace

Result<doc::WgExport, Error> export_wg_client(Daemon& daemon, const doc::WgExportRequest& request,
                                              const Id& creator) {
  node::Node& node = daemon.node();
  wire::WgClient peer;
  peer.name = request.name;
  if (!config::is_node_name(request.name)) {
    return Fail(
        export_usage_error(request, "the name must be 1 to 63 characters from a-z, 0-9 and -", ""));
  }
  const auto tags = config::parse_tags(request.tags);
  if (!tags)
    return Fail(export_usage_error(request, "tags must be KEY=VALUE", "example: --tag role=ops"));
  peer.tags = *tags;
  peer.creator = creator;
  const auto key = crypto::SessionPublic::from_base64(request.public_key);
  if (!key) {
    return Fail(export_usage_error(
        request, "invalid WireGuard public key: expected 44 base64 characters", "wg pubkey"));
  }
  peer.key = *key;
  const auto endpoint = exported_endpoint(daemon, request);
  if (!endpoint) return Fail(endpoint.error());
  const auto ranges = exported_ranges(daemon, request);
  if (!ranges) return Fail(ranges.error());
  const auto addresses = node.wg_clients().free_addresses(*key);
  if (!addresses) return Fail(addresses.error());
  std::vector<std::string> texts;
  for (const Address& address : *addresses) {
    peer.addresses.push_back(address);
    texts.push_back(address.text());
  }
  if (auto done = daemon.add_wg_client(peer); !done) return Fail(done.error());
  const node::StatusSnapshot status = node.status().snapshot(io::now());
  doc::WgExport out{.name = peer.name,
                    .public_key = request.public_key,
                    .addresses = std::move(texts),
                    .mtu = daemon.status_info().mtu,
                    .allowed_ips = *ranges,
                    .node = {.name = status.name,
                             .public_key = status.session_key,
                             .endpoint = *endpoint,
                             .addresses = status.addresses}};
  if (const DnsServer* dns = daemon.overlay_dns().server())
    out.dns = {dns->local().address.text(), daemon.overlay_dns().names().domain()};
  if (const auto& failure = daemon.overlay_dns().failure()) out.warning = failure->text;
  return out;
}

}  // namespace ginnel::daemon
