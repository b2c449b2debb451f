// Peer lookup helpers for local API handlers.
#pragma once
#include <ginnel/error.h>

#include "local_api/doc/paths.h"

namespace ginnel::node {
class Node;
}

namespace ginnel {

// For an unknown peer or the local node, sets only the Id and, if known, the name.
PeerInfo lookup_peer(const node::Node& node, const Id& id);
// Like Node::resolve(), but fails with kUsage for the local node.
Result<Id, Error> resolve_remote_peer(const node::Node& node, const std::string& peer);

doc::NodeRef node_ref(const node::Node& node, const Id& id);
doc::PeerName name_and_address(const PeerInfo& peer);

}  // namespace ginnel
