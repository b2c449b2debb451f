// Looks up command-line arguments in the daemon's peer list.
#pragma once
#include <string_view>

#include "cli/command.h"
#include "cli/document.h"
#include "runtime/local_api/client.h"

namespace ginnel::cli {

// Finds a peer in a `status` or `peers` document, or returns null.
const Json* find_peer(const Json& document, std::string_view name);
// Returns every match. Names can collide in a shared-secret network.
std::vector<const Json*> find_peers(const Json& document, std::string_view name);

// Returns false if the daemon does not respond.
bool is_known_peer(local_api::Client& client, std::string_view name);

}  // namespace ginnel::cli
