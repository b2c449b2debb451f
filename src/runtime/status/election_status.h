// The election's part of the status documents.
#pragma once
#include <nlohmann/json_fwd.hpp>

#include "node/node.h"

namespace ginnel {

std::string_view election_role_name(const raft::Member& member);
// Adds `master`, `provisional`, `witnesses` and each hub's `role` to a `status` or `hubs` response.
void add_election_status(const node::Node& node, nlohmann::json& document);

}  // namespace ginnel
