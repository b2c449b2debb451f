// Answers whether traffic gets from one principal to another, without sending any. It evaluates the
// same routes and rules as the nodes on the way, but cannot see their ginnel.toml and their LANs,
// and assumes that they are online. The cost grows with the number of routers.
#pragma once
#include "node/core/wg_client_list.h"
#include "node/node.h"

namespace ginnel::node {

struct TrafficVerdict {
  // --- The route
  std::optional<Id> gateway;     // if the source is a WireGuard client
  std::optional<Prefix> range;   // if one end is a host behind a router
  std::vector<Id> routers;       // of `range`
  std::string route_problem;     // empty if there is a route, or none is needed
  bool needs_export = false;     // the problem is in a client's AllowedIPs
  bool may_need_export = false;  // the client has a route of its own, but unknown AllowedIPs

  // --- The rules
  std::optional<std::size_t> network_rule, local_rule;  // the first that match, counted from 1
  std::string exemption;                                // why no rule applies, if that is so
  std::string denial;                                   // empty if they allow the traffic

  bool is_reachable() const { return route_problem.empty() && denial.empty(); }
};

// The principals are from AclEnforcer::find_principal(). `service` must be concrete.
TrafficVerdict check_reachability(const Node& node, acl::Principal from, acl::Principal to,
                                  const acl::Service& service);

// Returns null unless the principal is one of Node::clients().
const WgClientList::Client* find_client(const Node& node, const acl::Principal& principal);
// Also describes the routers and gateways that a large network has left out of the directory.
acl::Principal router_principal(const Node& node, const Id& id);

}  // namespace ginnel::node
