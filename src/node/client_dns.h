// The permissions for DNS queries that a node sends on behalf of a WireGuard client. Such a query
// has the node's own address, so the packet filter cannot check it.
#pragma once
#include "node/node.h"
#include "proto/wire/relayed_query.h"

namespace ginnel::node {

// Whether this node's filter lets `source` open a connection.
bool allows_flow(const Node& node, const Address& source, const Endpoint& destination,
                 std::uint8_t protocol);

// Whether the record of a client's export shows a default route. The policy can assign an exit node
// to a client that browses without it, because it was exported earlier.
bool has_full_tunnel(const Node& node, const Address& client);

// Whether this node may send a query that `gateway` has passed on. `split_resolvers` are those of
// the queried name. If there are none, the query is for this node as an exit node.
bool may_relay_query(const Node& node, const Id& gateway, const wire::RelayedQuery& query,
                     const std::vector<Endpoint>& split_resolvers);

}  // namespace ginnel::node
