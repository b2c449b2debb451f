/// @file
/// Administration of a network: tokens, nodes and the policy.
///
/// @code
///   const std::string token = node.admin().invite({.uses = 10}).value();
///   node.admin().revoke("laptop").value();
/// @endcode
///
/// Changes need an admin key on this node, from Node::create() or Admin::add_key(). On a peer, they
/// wait until a hub has stored the change. A canceled change may still take effect.
///
/// Common errors: kDenied (no admin key), kKeyUnreadable (wrong passphrase), kHubUnreachable (the
/// text says whether the change is saved and will be sent), kSharedSecret, kUsage, kFile (in
/// effect, but not yet saved), kPermission (daemon client), kClosed.
#pragma once
#include <ginnel/export.h>
#include <ginnel/future.h>
#include <ginnel/types.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace ginnel {

namespace api {
class Backend;
}

/// Options for Node::admin().
struct AdminOptions {
  std::string passphrase = {};  ///< Decrypts this node's admin key, if it is encrypted.
};

/// The terms of a token; see Admin::invite().
struct Invitation {
  bool hub = false;                ///< Invite a hub rather than a peer. Requires `name`.
  std::uint32_t uses = 1;          ///< How many nodes may enroll, up to 100,000.
  std::chrono::seconds ttl{3600};  ///< How long the token is valid, up to one year.
  std::string name = {};           ///< The name that the node gets. Default: its own choice.
  std::map<std::string, std::string> tags = {};  ///< ACL tags for the nodes.
  /// The nodes store nothing and need no Options::dir. They get a suffix if their name is taken,
  /// and release it about a minute after going offline.
  bool ephemeral = false;
  /// A peer whose name, addresses and tags the new node takes over. It is revoked when the token is
  /// used. Excludes all other terms except `ttl`.
  std::string replace = {};
  /// The overlay IPv4 address that the node gets. Requires a single use. Default: a hub's choice.
  std::string address = {};
};

/// Options for Admin::cancel_invite().
struct CancelInviteOptions {
  bool revoke_nodes = false;  ///< Also revoke every node that the token has enrolled.
};

/// Options for Admin::apply_policy().
struct ApplyPolicyOptions {
  /// Unless zero, every node reverts after this time, at most one hour, if Admin::confirm_policy()
  /// has not been called.
  std::chrono::seconds trial = {};
};

/// Options for Admin::rollback_policy().
struct RollbackPolicyOptions {
  std::string id = {};  ///< Of a policy in the audit log. Default: the one before the last change.
};

/// Options for Admin::add_key().
struct AdminKeyOptions {
  std::string name = {};             ///< The name of the new key. Default: that of the node.
  std::string passphrase = {};       ///< Encrypts the new key, unless empty.
  std::string root_passphrase = {};  ///< Decrypts the root key, if it is encrypted.
};

/// Validates the text of a policy file and runs its tests, without a network.
///
/// Errors: kConfigSyntax, kConfigKey, kConfigValue (also for an empty text or a failed test).
GINNEL_EXPORT Result<void, Error> check_policy(std::string_view toml);

/// A handle with the lifetime and thread safety of its Node. See admin.h for the common errors.
class GINNEL_EXPORT Admin {
 public:
  /// For internal use; call Node::admin().
  Admin(api::Backend* backend, std::string_view passphrase)
      : backend_(backend), passphrase_(passphrase) {}

  /// Returns a token for Node::join(). Also fails with kConfigValue (no hub has a public address).
  Future<Result<std::string, Error>> invite(const Invitation& invitation = {});
  /// Cancels a token, given itself or its id from `ginnel invite --list`.
  /// Also fails with kTokenInvalid.
  Future<Result<void, Error>> cancel_invite(std::string_view token,
                                            const CancelInviteOptions& options = {});
  /// Permanently revokes the node with this name or Id. Also fails with kUnknownPeer.
  Future<Result<void, Error>> revoke(const PeerRef& peer);
  /// Sets and removes ACL tags of a node. Fails like revoke(), or with kRevoked.
  Future<Result<void, Error>> tag(const PeerRef& peer, const TagChanges& changes);
  /// Renames a node. Fails like tag(), or with kNameTaken.
  Future<Result<void, Error>> rename(const PeerRef& peer, std::string_view name);

  /// Returns the policy in effect as the text of a policy file. Needs no admin key.
  Future<Result<std::string, Error>> policy();
  /// Returns the lines that applying `toml` would remove and add, if any. Needs no admin key. Fails
  /// like check_policy(), and runs the tests with the nodes' actual tags too.
  Future<Result<std::string, Error>> diff_policy(std::string_view toml);
  /// Replaces the network's access rules, groups, routes and DNS settings. Also fails like
  /// diff_policy().
  Future<Result<void, Error>> apply_policy(std::string_view toml,
                                           const ApplyPolicyOptions& options = {});
  /// Keeps the pending policy. Fails with kUsage if there is none, or with kConflict if it may be
  /// another admin's. After apply_policy() on this Node, only that call's policy is confirmed.
  Future<Result<void, Error>> confirm_policy();
  /// Undoes the last change of the policy, or returns to an earlier one. Fails with kUsage if there
  /// is no such policy.
  Future<Result<void, Error>> rollback_policy(const RollbackPolicyOptions& options = {});

  /// Generates an admin key on this node, and appoints it with the root key. Node::create() writes
  /// that to `state/root.key` in Options::dir. Reads and decrypts the file before it returns.
  ///
  /// Errors: kExists (this node has an admin key), kNameTaken, kWrongNetwork, kKeyUnreadable,
  /// kKeyFileMode, kHubUnreachable, kUsage (an ephemeral node), kFile, kPermission, kClosed.
  Future<Result<void, Error>> add_key(std::string_view root_key_file,
                                      const AdminKeyOptions& options = {});

 private:
  api::Backend* backend_;  ///< Null if the Node was moved from.
  std::string passphrase_;
};

}  // namespace ginnel
