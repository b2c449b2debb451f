// The part of `key ls` that concerns a node.
#pragma once
#include <optional>

#include "cli/command.h"

namespace ginnel::cli {

// Runs `key ls` for a node. Returns nullopt if the directory has none, as with a gossip agent.
std::optional<Outcome> show_node_keys(Context& context, const Arguments& arguments);

}  // namespace ginnel::cli
