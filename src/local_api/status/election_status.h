// The election's part of the status documents.
#pragma once
#include "local_api/doc/status.h"
#include "proto/raft/configuration.h"

namespace ginnel::node {
class Node;
}

namespace ginnel {

std::string_view election_role_name(const raft::Member& member);
// Adds `provisional`, `witnesses` and each hub's `role`.
void add_hub_roles(const node::Node& node, doc::HubRoles& document);
// Also adds `master` and, where the Master is used, the election's health problems.
void add_election_status(const node::Node& node, doc::Status& status);

}  // namespace ginnel
