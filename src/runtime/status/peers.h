// Peer lookup helpers for local API handlers.
#pragma once
#include <ginnel/error.h>

#include <nlohmann/json_fwd.hpp>

#include "node/node.h"

namespace ginnel {

// For an unknown peer or the local node, sets only the Id and, if known, the name.
PeerInfo lookup_peer(const node::Node& node, const Id& id);
// Like Node::resolve(), but fails with kUsage for the local node.
Result<Id, Error> resolve_remote_peer(const node::Node& node, const std::string& peer);

// {"id","name"} of the sender of a message, request or stream.
nlohmann::json sender_json(const node::Node& node, const Id& id);
// {"id","name","address"}
nlohmann::json peer_name_json(const PeerInfo& peer);

}  // namespace ginnel
