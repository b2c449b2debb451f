// The documents of the administrative calls. See docs/reference/local-api.md.
//
// Times are kept as RFC 3339 text: a signer chooses them, and must not be able to make a listing
// undecodable.
#pragma once
#include "base/problems.h"
#include "local_api/doc/errors.h"
#include "local_api/doc/status.h"

namespace ginnel::doc {

// Fields of any request that signs records.
struct Credentials {
  std::string passphrase;  // of the admin key
  std::optional<std::string> new_passphrase;
  GINNEL_FIELDS((passphrase, omit_empty), (new_passphrase, omit_null))
};

template <class Request>
struct WithCredentials {
  Request request;
  Credentials credentials;
  GINNEL_FIELDS((request, flatten), (credentials, flatten))
};

struct Tenure {
  std::string owner;
  std::string end;
  GINNEL_FIELDS((owner, or_null), (end, or_null))
};

struct TenureChange {
  std::optional<std::string> owner;  // empty for none
  std::optional<std::string> end;    // a time, or "never"
  GINNEL_FIELDS((owner, omit_null), (end, omit_null))
};

// ---- invitations ----

struct InviteRequest {
  bool hub = false;
  Nanoseconds ttl = 1h;
  std::uint32_t uses = 1;
  std::map<std::string, std::string> tags;
  std::string name;
  std::string address;
  bool ephemeral = false;
  std::string replace;
  TenureChange tenure;
  GINNEL_FIELDS(hub, ttl, uses, tags, (name, omit_empty), (address, omit_empty),
                (ephemeral, omit_empty), (replace, omit_empty), (tenure, flatten))
};

struct NewToken {
  std::string token;
  std::string expires;
  std::vector<std::string> warnings;
  GINNEL_FIELDS(token, expires, (warnings, omit_empty))
};

struct CancelInviteRequest {
  std::string id;
  std::string token;  // instead of its id
  bool revoke_nodes = false;
  GINNEL_FIELDS(id, (token, omit_empty), revoke_nodes)
};

struct CancelledInvite {
  std::string id;
  std::vector<std::string> revoked;
  GINNEL_FIELDS(id, revoked)
};

struct Invite {
  std::string id;
  std::string state;
  std::string admin;
  std::string role;
  std::string name;
  std::uint64_t uses = 0;
  std::uint64_t redeemed = 0;
  bool ephemeral = false;
  std::string replaces;
  std::string expires;
  std::map<std::string, std::string> tags;
  Tenure tenure;
  GINNEL_FIELDS(id, state, admin, role, (name, or_null), uses, redeemed, ephemeral,
                (replaces, or_null), expires, tags, (tenure, flatten))
};

struct Invites {
  std::vector<Invite> invites;
  GINNEL_FIELDS(invites)
};

// ---- nodes ----

struct NodeRow {
  std::string id;
  std::string name;
  std::string address;
  std::string state;
  std::string role;
  std::map<std::string, std::string> tags;
  std::string since;
  std::string until;  // when its certificate expires
  std::string last_seen;
  std::string version;
  bool ephemeral = false;
  bool stopped = false;
  std::optional<std::vector<ReportedProblem>> health;
  std::optional<std::uint64_t> serial;
  std::string token;
  std::string enrolled_by;  // an admin key, or a WireGuard client's gateway
  std::string creator;
  std::string revoked;
  std::string revoked_by;
  Tenure tenure;
  GINNEL_FIELDS((id, or_null), (name, or_null), (address, or_null), state, role, tags,
                (since, or_null), (until, or_null), (last_seen, or_null), (version, or_null),
                ephemeral, stopped, health, serial, (token, or_null), (enrolled_by, or_null),
                (creator, or_null), (revoked, or_null), (revoked_by, or_null), (tenure, flatten))
};

// One cause, and the nodes that report it.
struct ProblemGroup {
  struct Report {
    std::string node;  // the first that has sent this text
    ProblemCode code;
    Severity severity = Severity::kOk;
    std::string text;
    GINNEL_FIELDS(node, code, severity, text)
  };

  std::string subject;             // empty if each node has the same problem of its own
  std::vector<Report> reports;     // at least one, errors first; a selection if there are many
  std::vector<std::string> nodes;  // the first few
  std::size_t count = 0;           // of all nodes
  GINNEL_FIELDS((subject, or_null), reports, nodes, count)
};

struct Nodes {
  std::vector<NodeRow> nodes;
  std::optional<std::size_t> hidden{};  // in a listing, the rows that `hide` has removed
  std::optional<Omitted> omitted{};
  std::vector<ProblemGroup> problems{};  // of all matching nodes, including the omitted ones
  std::size_t omitted_problems = 0;      // further groups
  GINNEL_FIELDS(nodes, (hidden, omit_null), (omitted, omit_null), (problems, omit_empty),
                (omitted_problems, omit_empty))
};

struct PeerRequest {
  std::string peer;
  GINNEL_FIELDS(peer)
};

struct TagRequest {
  std::string peer;
  std::map<std::string, std::string> set;
  std::vector<std::string> del;
  TenureChange tenure;
  GINNEL_FIELDS(peer, set, del, (tenure, flatten))
};

struct NodeAttributes {
  std::string id;
  std::string name;
  std::map<std::string, std::string> tags;
  Tenure tenure;
  GINNEL_FIELDS((id, or_null), name, tags, (tenure, flatten))
};

struct RenameRequest {
  std::string peer;
  std::string name;
  GINNEL_FIELDS(peer, name)
};

struct Renamed {
  std::string id;
  std::string former;
  std::string name;
  std::ptrdiff_t rules = 0;  // those that use the former name
  bool in_policy = false;
  GINNEL_FIELDS(id, former, name, rules, in_policy)
};

// ---- revocation ----

struct RevokeRequest {
  std::string peer;
  std::vector<std::string> also_revoked{};  // the Ids of the other hubs that the caller revokes
  GINNEL_FIELDS(peer, (also_revoked, omit_empty))
};

struct RetireRequest {
  std::string peer;
  bool yes = false;
  GINNEL_FIELDS(peer, yes)
};

// What is about to be revoked. Only one of `peers`, `owner` and `token` is set.
struct RevocationPlanRequest {
  std::vector<std::string> peers;
  bool retire = false;
  std::string owner;
  std::string token;  // an id
  GINNEL_FIELDS(peers, retire, (owner, omit_empty), (token, omit_empty))
};

struct RevocationPlan {
  // A node or WireGuard client, and what depends on it.
  struct Target {
    std::string id;
    std::string name;
    bool hub = false;    // one that is not revoked yet
    bool store = false;  // it holds the key-value store
    bool witness = false;
    std::string admin_key;  // the name of the one that it holds
    std::vector<std::string> wg_clients;
    std::vector<std::string> routes;
    std::vector<std::string> admitted;  // the unconfirmed nodes that its retirement confirms
    GINNEL_FIELDS(id, name, hub, store, witness, (admin_key, or_null), wg_clients, routes, admitted)
  };

  std::vector<Target> targets;
  std::vector<std::string> unconfirmed;  // the nodes that lose access with the hubs among them
  GINNEL_FIELDS(targets, unconfirmed)
};

struct OpenToken {
  std::string id;
  std::uint64_t left = 0;  // uses
  GINNEL_FIELDS(id, left)
};

struct StillOwned {
  std::string owner;
  std::vector<std::string> devices;
  std::vector<std::string> tokens;
  GINNEL_FIELDS(owner, devices, tokens)
};

struct Revoked {
  std::string id;
  std::string name;
  bool name_retired = false;
  std::optional<OpenToken> open_token;
  std::vector<std::string> unconfirmed;
  std::vector<std::string> hubs;  // those that remain, if it was one
  std::vector<std::string> wg_clients;
  std::vector<std::string> admin_keys;
  std::optional<StillOwned> still_owned;
  GINNEL_FIELDS((id, or_null), name, name_retired, open_token, unconfirmed, hubs, wg_clients,
                admin_keys, still_owned)
};

struct OffboardRequest {
  std::string owner;
  GINNEL_FIELDS(owner)
};

struct Offboarded {
  std::string owner;
  std::string incomplete;
  std::vector<std::string> nodes;
  std::vector<std::string> wg_clients;
  std::vector<std::string> tokens;
  std::vector<std::string> open_tokens;
  GINNEL_FIELDS(owner, (incomplete, or_null), nodes, wg_clients, tokens, open_tokens)
};

// ---- keys and the audit log ----

struct DownRequest {
  bool keep = false;  // an exit node's routes
  GINNEL_FIELDS(keep)
};

struct RotateKeyRequest {
  bool yes = false;  // even if WireGuard clients are configured with the present key
  GINNEL_FIELDS(yes)
};

struct RotatedSessionKey {
  std::string id;
  std::string fingerprint;
  GINNEL_FIELDS(id, fingerprint)
};

struct AddKeyRequest {
  std::string name;
  GINNEL_FIELDS(name)
};

struct AdminKey {
  std::string name;
  std::string fingerprint;
  std::string node;
  std::string state;
  GINNEL_FIELDS(name, fingerprint, (node, or_null), state)
};

// An encoded node::RootRequest, or the record list that was signed for it, in base64.
struct RootMessage {
  std::string request;
  std::string records;
  GINNEL_FIELDS((request, omit_empty), (records, omit_empty))
};

struct AdminKeys {
  std::vector<AdminKey> admins;
  GINNEL_FIELDS(admins)
};

struct AuditChange {
  std::string field;
  std::optional<std::string> before;
  std::optional<std::string> after;
  GINNEL_FIELDS(field, (before, as_is, "old"), (after, as_is, "new"))
};

struct AuditRecord {
  std::string id;
  std::string previous;
  std::string time;
  std::string admin;
  std::string fingerprint;
  std::string kind;
  std::string what;
  std::vector<AuditChange> changes;
  bool is_void = false;
  bool fork = false;
  std::optional<bool> head;  // the last one that this node has signed
  GINNEL_FIELDS(id, (previous, or_null), time, admin, (fingerprint, or_null), kind, what, changes,
                (is_void, as_is, "void"), fork, (head, omit_null))
};

struct AuditLog {
  std::vector<AuditRecord> records;
  bool truncated = false;  // there are earlier ones
  GINNEL_FIELDS(records, truncated)
};

struct RemoveKeyRequest {
  std::string name;
  bool keep_all = false;
  std::vector<std::string> last_good;
  std::vector<std::string> keep;
  bool yes = false;
  std::string records{};  // a signed removal to review, which replaces the name and what to keep
  GINNEL_FIELDS(name, keep_all, last_good, keep, yes, (records, omit_empty))
};

struct KeyRemoval {
  std::size_t kept = 0;
  std::vector<AuditRecord> voided;
  std::vector<std::string> lose_access;
  std::vector<std::string> open_tokens;     // their nodes do not wait for the removal
  std::vector<std::string> name_conflicts;  // names that several members then have
  bool store_stopped = false;
  bool recovery_voided = false;
  bool synced = false;
  bool done = false;  // set by the CLI
  AdminKey key;
  RootMessage root;  // empty for a preview
  GINNEL_FIELDS(kept, voided, lose_access, open_tokens, name_conflicts, store_stopped,
                recovery_voided, synced, done, (key, flatten), (root, flatten))
};

// ---- hubs and the key-value store ----

struct HubMovedRequest {
  std::vector<std::string> at;
  GINNEL_FIELDS(at)
};

struct RecoverRequest {
  std::string peer;
  std::optional<std::uint8_t> slot;
  GINNEL_FIELDS(peer, slot)
};

struct StoreMoveRequest {
  std::string to;
  bool force = false;
  GINNEL_FIELDS(to, force)
};

// The later steps of a move take this as their request, and read only `plan`.
struct StorePlan {
  std::string plan;
  std::string from;
  std::string to;
  GINNEL_FIELDS(plan, from, to)
};

struct FenceResetRequest {
  std::string key;
  std::uint64_t fence = 0;
  std::uint64_t revision = 0;  // of the store; the key must not have changed since
  GINNEL_FIELDS(key, fence, revision)
};

// An encoded kv::Request or kv::Response.
struct StoreMessage {
  std::string hub;
  Payload data;
  GINNEL_FIELDS(hub, (data, flatten))
};

}  // namespace ginnel::doc
