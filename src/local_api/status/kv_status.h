// Where the key-value store is, and whether it works.
#pragma once
#include "local_api/doc/status.h"

namespace ginnel::node {
class Node;
}

namespace ginnel {

// Adds `kv` to a status document and, where the store is used, any problem to its `health`.
void add_kv_status(const node::Node& node, doc::Status& status);

}  // namespace ginnel
