// The implementations of AdminApi's calls.
#pragma once
#include "local_api/admin/admin_api.h"
#include "local_api/doc/level.h"
#include "local_api/doc/policy.h"
#include "node/admin/admin_keys.h"
#include "node/admin/administration.h"
#include "proto/records/audit.h"
#include "proto/records/registry.h"
#include "store/signing_key_file.h"

namespace ginnel::node {
struct OwnExport;
}

namespace ginnel::admin {

// --- Calls that sign with the admin key (commands.cc)
Result<doc::NewToken, Error> invite(node::Node& node, const doc::InviteRequest& request);
Result<doc::CancelledInvite, Error> cancel_invite(node::Node& node,
                                                  const doc::CancelInviteRequest& request);
// Signs nothing. Fails if one of `peers` cannot be revoked.
Result<doc::RevocationPlan, Error> plan_revocation(node::Node& node,
                                                   const doc::RevocationPlanRequest& request);
Result<doc::Revoked, Error> revoke(node::Node& node, const doc::RevokeRequest& request);
Result<doc::Offboarded, Error> offboard(node::Node& node, const doc::OffboardRequest& request);
Result<doc::Revoked, Error> retire(node::Node& node, const doc::RetireRequest& request);
Result<doc::Nodes, Error> readmit(node::Node& node, const doc::PeerRequest& request);
Result<doc::NodeAttributes, Error> tag(node::Node& node, const doc::TagRequest& request);
Result<doc::Renamed, Error> rename(node::Node& node, const doc::RenameRequest& request);
Result<void, Error> recover_election(node::Node& node, const doc::RecoverRequest& request);
Result<doc::StorePlan, Error> plan_store_move(node::Node& node,
                                              const doc::StoreMoveRequest& request);
Result<void, Error> abort_store_move(node::Node& node, const doc::StorePlan& request);
Result<void, Error> stop_store(node::Node& node, const doc::StorePlan& request);
Result<void, Error> start_store(node::Node& node, const doc::StorePlan& request);
// Returns the request for AdminApi::transfer().
Result<doc::StoreMessage, Error> sign_fence_reset(node::Node& node,
                                                  const doc::FenceResetRequest& request);
// Fails with kUsage.
Result<node::TenureOptions, Error> parse_tenure(const doc::TenureChange& change);

// --- The network level (level.cc). Both fail with kWouldBlock while an admin's node asks the hubs.
Result<doc::NetworkLevel, Error> show_level(node::Node& node);
// Signs with the admin key. Fails with kConflict if some nodes are not ready, unless forced.
Result<doc::NetworkLevel, Error> raise_level(node::Node& node,
                                             const doc::RaiseLevelRequest& request);

// --- The policy (policy.cc). The last three sign with the admin key.
// See node::stale_exports().
std::vector<doc::StaleExport> list_stale_exports(const node::Node& node,
                                                 const acl::NetworkPolicy& before,
                                                 const acl::NetworkPolicy& after,
                                                 const node::OwnExport* own = nullptr);
doc::Policy show_policy(const node::Node& node);
Result<doc::PolicyDiff, Error> diff_policy(node::Node& node, const doc::PolicyFileRequest& request);
Result<doc::PolicyChange, Error> apply_policy(node::Node& node,
                                              const doc::PolicyFileRequest& request);
Result<doc::PolicyChange, Error> confirm_policy(node::Node& node,
                                                const doc::PolicyIdRequest& request);
Result<doc::PolicyChange, Error> rollback_policy(node::Node& node,
                                                 const doc::PolicyIdRequest& request);

// --- Admin keys (key_commands.cc). The first three change nothing: the caller signs their request
// with sign_request(), and passes the result to publish_root_records().
Result<NewKey, Error> add_key(runtime::Engine& engine,
                              const doc::WithCredentials<doc::AddKeyRequest>& call);
Result<NewKey, Error> rotate_key(runtime::Engine& engine,
                                 const doc::WithCredentials<doc::AddKeyRequest>& call);
Result<doc::KeyRemoval, Error> remove_key(runtime::Engine& engine,
                                          const doc::RemoveKeyRequest& request);
// Runs in the caller's process. Fails like node::sign_as_root(), or with kVersion.
Result<doc::RootMessage, Error> sign_request(const records::SigningKey& root,
                                             const doc::RootMessage& message,
                                             const node::RootIntent& intent);
// Whether `message` concerns the key that is shown, and keeps no more than --keep-none allows.
bool is_removal_as_shown(const doc::RootMessage& message, const doc::AdminKey& shown,
                         const doc::RemoveKeyRequest& body);
// Returns the key that was appointed, or else the one that was removed.
Result<doc::AdminKey, Error> publish_root_records(runtime::Engine& engine,
                                                  const doc::RootMessage& message);
// Erases a key that was removed, and installs one that was appointed, in the background.
void update_key_files(runtime::Engine& engine, const std::function<void()>& done = [] {});
// Returns nullopt if there is no file. Fails like SigningKeyFile::read().
Result<std::optional<store::SigningKeyFile>, Error> read_admin_key(runtime::Engine& engine);
// Returns this node's admin key if it can sign.
std::optional<store::SigningKeyFile> active_admin_key(runtime::Engine& engine);

// --- Views of the record set (listings.cc)
// Fails with kWouldBlock while an admin's node asks the hubs.
Result<std::vector<doc::NodeRow>, Error> list_nodes(node::Node& node);
Result<doc::Invites, Error> list_invitations(const node::Node& node);
Result<doc::AdminKeys, Error> list_admins(const node::Node& node);
// Fails with kDenied unless this node has the history. `what` completes "cannot list ...".
Result<void, Error> check_history(const node::Node& node, const std::string& what);
doc::Tenure tenure_document(const records::Tenure& tenure);
doc::NodeRow member_row(const node::Node& node, const records::Member& member);
doc::AdminKey admin_key_row(const node::Node& node, const records::Key& key);
std::map<std::string, std::string> tag_map(const auto& tags) {
  std::map<std::string, std::string> out;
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
Result<doc::AuditLog, Error> list_audit(node::Node& node);
// Includes void records, and marks the last one that this node has signed.
Result<doc::AuditLog, Error> list_full_audit(node::Node& node);
doc::AuditRecord audit_row(const records::AuditEntry& entry);

}  // namespace ginnel::admin
