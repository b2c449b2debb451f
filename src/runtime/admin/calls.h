// The implementations of AdminApi's calls. They may throw json::exception if a field is mistyped.
#pragma once
#include "proto/records/audit.h"
#include "runtime/admin/admin_api.h"
#include "runtime/store/signing_key_file.h"

namespace ginnel::admin {

// --- Calls that sign with the admin key (commands.cc)
Response invite(node::Node& node, const json& body);
Response cancel_invite(node::Node& node, const json& body);
Response revoke(node::Node& node, const json& body);
Response offboard(node::Node& node, const json& body);
Response retire(node::Node& node, const json& body);
Response readmit(node::Node& node, const json& body);
Response tag(node::Node& node, const json& body);
Response rename(node::Node& node, const json& body);
Response recover_election(node::Node& node, const json& body);
Response plan_store_move(node::Node& node, const json& body);
Response abort_store_move(node::Node& node, const json& body);
Response stop_store(node::Node& node, const json& body);
Response start_store(node::Node& node, const json& body);
// Reads the optional fields `owner` and `end`. Does not throw. Fails with kUsage.
Result<node::TenureOptions, Error> tenure_at(const json& body);

// --- The policy (policy.cc). The last three sign with the admin key.
json show_policy(const node::Node& node);
Response diff_policy(node::Node& node, const json& body);
Response apply_policy(node::Node& node, const json& body);
Response confirm_policy(node::Node& node, const json& body);
Response rollback_policy(node::Node& node, const json& body);

// --- Calls that sign with the request's `root_key` (key_commands.cc)
Response add_key(runtime::Engine& engine, const json& body);
Response rotate_key(runtime::Engine& engine, const json& body);
Response remove_key(node::Node& node, const json& body);
// Returns nullopt if there is no file. Fails like SigningKeyFile::read().
Result<std::optional<store::SigningKeyFile>, Error> read_admin_key(runtime::Engine& engine);
// Returns this node's admin key if it can sign.
std::optional<store::SigningKeyFile> active_admin_key(runtime::Engine& engine);

// --- Views of the record set (listings.cc)
Response list_nodes(node::Node& node);
Response list_invitations(const node::Node& node);
Response list_admins(const node::Node& node);
// Fails with kDenied unless this node has the history. `what` completes "cannot list ...".
Result<void, Error> check_history(const node::Node& node, const std::string& what);
// The fields `owner` and `end`.
json tenure_json(const records::Tenure& tenure);
json member_json(const node::Node& node, const records::Member& member);
json admin_json(const node::Node& node, const records::Key& key);
json tags_json(const auto& tags) {
  json out = json::object();
  for (const auto& [key, value] : tags) out[key] = value;
  return out;
}
// The name of a member or WireGuard client, or else its Id.
std::string name_of(const node::Node& node, const Id& id);
inline std::string name_of(const node::Node& node, const records::StoreAddress& store) {
  return store.hub ? name_of(node, *store.hub) : "etcd";
}
// The names of the members that are valid in `before`, and not in `after`.
std::vector<std::string> lost_members(const std::vector<records::Member>& before,
                                      const records::Registry& after);

// --- The audit log (audit_listing.cc)
Response list_audit(node::Node& node);
// Includes void records, and marks the last one that this node has signed.
Response list_full_audit(node::Node& node);
json audit_json(const records::AuditEntry& entry);

}  // namespace ginnel::admin
