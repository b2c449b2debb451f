// What belongs into the file of a WireGuard client, and where an earlier export differs from that.
// It works from the records, so any node can tell, even while the gateway is down.
#pragma once
#include "node/core/wg_client_list.h"
#include "node/node.h"

namespace ginnel::node {

// The ranges that `policy` assigns to a client, whether or not a router advertises all of them.
std::vector<Prefix> assigned_ranges(const Node& node, const acl::NetworkPolicy& policy,
                                    const acl::Principal& client);
// A client's AllowedIPs. `offered` are the overlay and the routes of its gateway.
std::vector<Prefix> allowed_ips(const Node& node, const std::vector<Prefix>& offered,
                                const std::vector<Prefix>& assigned);
// A gateway's addresses as "HOST:PORT", with that for new exports first. Empty if they are unknown,
// as for another node that is not a hub.
std::vector<std::string> gateway_endpoints(const Node& node, const Id& gateway);

// How a client's tunnel must change to reach its gateway at all.
struct TunnelChange {
  std::string endpoint;                      // empty if it needs no change
  std::optional<crypto::SessionPublic> key;  // the gateway's
  // The gateway has changed since the export, but the file may be right nevertheless: the profile
  // does not say what it has, or the admin chose an address that may have moved with the gateway.
  bool is_unverified = false;

  bool empty() const { return endpoint.empty() && !key; }
};
TunnelChange tunnel_change(const Node& node, const WgClientList::Client& client);

// The part of an export that only the gateway's own daemon knows.
struct OwnExport {
  std::vector<Prefix> ranges;    // the overlay, and the subnets that it advertises or accepts
  std::vector<std::string> dns;  // empty while it has no resolver
  std::uint16_t mtu = 0;
};

// What a client must change in its file.
struct StaleExport {
  std::string name;
  std::vector<Prefix> missing{};
  std::vector<Prefix> obsolete{};
  TunnelChange tunnel{};
  std::vector<std::string> dns{};  // the whole new list; empty if it needs no change
  std::optional<std::uint16_t> mtu{};
};
// The clients that need a new export once `after` has replaced `before`. The two may be the same.
// If there is no record of a client's ranges, they are assumed to match `before`. `own`, if given,
// completes the comparison for the clients of this node.
std::vector<StaleExport> stale_exports(const Node& node, const acl::NetworkPolicy& before,
                                       const acl::NetworkPolicy& after,
                                       const OwnExport* own = nullptr);

}  // namespace ginnel::node
