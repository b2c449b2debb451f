// Where the key-value store is, and whether it works.
#pragma once
#include <nlohmann/json_fwd.hpp>

#include "node/node.h"

namespace ginnel {

// Adds `kv` to a status document and, on a hub, any problem to its `health`.
void add_kv_status(const node::Node& node, nlohmann::json& document);

}  // namespace ginnel
