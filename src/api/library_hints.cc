#include "api/library_hints.h"

#include <ginnel/remedy.h>

#include "base/remedies.h"

// A remedy that is missing from the switch below must not compile, whatever the build's flags.
#pragma GCC diagnostic error "-Wswitch"

namespace ginnel::api {
namespace {

std::string_view library_wording(Remedy remedy) {
  using enum Remedy;
  switch (remedy) {
    case kNone: break;
    case kDiagnoseHost: return "check this host's clock, disks and network";
    case kDiagnoseHub: return "ask the hub's operator to check its clock and certificate";
    case kDiagnosePeer: return "diagnostics().why() lists the attempts to reach the peer";
    case kDiagnoseTimeout: return "diagnostics().why() lists the attempts to reach the peer";
    case kShowStatus:
      return "check that the node is running, and that diagnostics().hubs() shows a hub online";
    case kListHubs: return "diagnostics().hubs() shows the state of each hub";
    case kListPeers: return "diagnostics().peers() lists the known peers";
    case kListPeersWithoutHub:
      return "no hub is reachable, so the peer list may be incomplete; see diagnostics().hubs()";
    case kListNamesInUse: return "diagnostics().peers() lists the names and addresses in use";
    case kListNodes: return "check the list of enrolled nodes";
    case kListMembers: return "gossip().members() lists the known members";
    case kShowMaster: return "master() returns the current Master";
    case kShowAuditLog: return "an administrator can find the details in the audit log";
    case kCompareVersions: return "use the same version of the library and the daemon";
    case kCheckConfig: return "fix ginnel.toml";
    case kSendTraffic: return "send the peer a message";
    case kCheckPeerStatus: return "check the peer's hubs and NAT";
    case kCheckMembers: return "check with gossip().members() that it can reach the others";
    case kCheckHubsForPath: return "check with diagnostics().hubs() that a hub is reachable";

    case kStartDaemon: return "start the daemon; attach() can wait for it";
    case kStopDaemon: return "stop the node, then retry";
    case kStopDaemonOrChangeDirectory:
      return "stop the other node, or choose another directory with Options.dir";
    case kRunAsOwner: return "run the program as the user that owns the state directory";
    case kChangeDirectory: return "choose another directory with Options.dir";
    case kChangeUserOrDirectory:
      return "run as the directory's owner, or choose another directory with Options.dir";
    case kShortenDirectory: return "use a state directory whose path is shorter than 90 characters";
    case kReplaceOrChangeDirectory: return "choose another directory with Options.dir";
    case kLeaveOrChangeDirectory:
      return "choose another directory with Options.dir, or erase this one";
    case kOmitNetworkSettings:
      return "omit the network's name and address range, or choose another directory with "
             "Options.dir";
    case kChangeSetting: return "set {0} to {1} in ginnel.toml";
    case kChangeListenPort: return "set Options.listen, or stop the program that uses the port";
    case kChangeHubListenPort:
      return "set Options.listen, or stop the other program; a hub also needs PORT+1";
    case kChangeHubPublicPort:
      return "change hub.public in ginnel.toml, or stop the other program; a hub also needs PORT+1";
    case kChangeProbePort: return "set hub.probe_port in ginnel.toml, or stop the other program";
    case kSetPublicAddress: return "set hub.public in ginnel.toml, then restart the node";
    case kUseReverseProxy:
      return "a web server on that port can act as a reverse proxy; see the setting hub.tcp_front";
    case kGenerateSecret:
      return "put 32 random bytes, in base64, in the file that network.secret_file names";
    case kRestoreSecret: return "restore the previous secret, or start with an empty Options.dir";
    case kRevertName: return "revert the change; to rename the node, call admin().rename()";
    case kRemoveHubSection: return "remove [hub], or join with a hub token from admin().invite()";
    case kRestoreHub:
      return "restore the hub from a backup, or {0} to rely on what the other nodes remember";
    case kUseHubBackup: return "use a backup of a hub";
    case kAllowPeer: return "add {0} to it, then restart the node or reload its configuration";
    case kRepairDisk: return "free up space on the disk of the state directory";
    case kUpdateLocalRules: return "update those rules, then restart the node";
    case kProvideTunDevice:
      return "load the tun module; a container needs /dev/net/tun and CAP_NET_ADMIN. Messaging "
             "works without TUN";

    case kJoinOrCreate:
      return "call join() with a token from admin().invite(), or create() a network";
    case kCreateConfig: return "create() or join() creates it";
    case kCreateAsHubOrJoin:
      return "call create() for a new network, or join() with a token from admin().invite()";
    case kCheckNetworkSettings: return "check the names and the address range in Options";
    case kSetNodeName: return "set Options.name";
    case kUseDistinctNames: return "set Options.name";
    case kJoinWithSecret: return "remove the setting, or open the node without a token";
    case kGetToken: return "get a new token from admin().invite()";
    case kRecreateToken: return "copy the whole token, or get a new one from admin().invite()";
    case kGetHubToken:
      return "unset Options.hub, or get a token from admin().invite() with `hub` and `name` set";
    case kJoinAsHub: return "set Options.hub, since the token is for a hub";
    case kJoinAsHubOrRemoveSection: return "remove the section, or set Options.hub";
    case kJoinEphemeral: return "call join(), which also runs the node";
    case kJoinPermanently: return "set Options.dir, so that the node keeps its identity";
    case kChooseNodeName:
      return "choose another name; to take over a node's name, use admin().invite() with `replace` "
             "set";
    case kRetryJoin: return "try again, or increase Options.timeout";
    case kRepairHubAndRetry: return "fix the problem on the hub, then retry with the same token";
    case kReenrollAsHub:
      return "join with an empty Options.dir and a token from admin().invite() with `hub` and "
             "`name` set";
    case kJoinWithNewIdentity:
      return "join with a new token from admin().invite() and an empty Options.dir";
    case kRetryOrRejoin:
      return "it may be overloaded, so retry in a minute; if its key changed or it lost its state, "
             "call join() with a new token from admin().invite()";
    case kReadmitOrRejoin:
      return "ask an administrator to readmit the node, or call join() with a new token from "
             "admin().invite(). The node keeps its name, address and tags";
    case kEnrollAsNewNode:
      return "ask the network administrator for a new token, then join with an empty Options.dir";
    case kReenrollClone:
      return "on the cloned machine, join with a new token from admin().invite() and an empty "
             "Options.dir";
    case kAllowOnHub: return "add this node's Id to network.allow on the hub";
    case kCheckHubOrItsAddress:
      return "check that the hub is running and that firewalls allow UDP to and from it; if its "
             "address has changed, correct network.hubs in ginnel.toml";
    case kAskToExtendAccess: return "an administrator can extend the node's access";
    case kAskToReadmit: return "an administrator can readmit the node";

    case kSubscribe: return "call on_message() on that node";
    case kHandleRequests: return "call on_request() on that node";
    case kSendAcknowledged: return "use send_acked()";
    case kUseSystemPing: return "send IP traffic to the address that diagnostics().peers() shows";
    case kAllowCaller: return "ask the peer's operator to allow this node";

    case kShowPolicy: return "admin().policy() returns the access rules";
    case kShowPeerPolicy: return "check the access rules on the peer";
    case kCheckPolicySyntax: return "check_policy() validates a policy";
    case kCheckPolicyOptions: return "see admin().apply_policy()";
    case kApplyPolicy: return "apply it with admin().apply_policy()";
    case kApplyConfirmedPolicy: return "call admin().apply_policy() without a trial";
    case kConfirmPolicy:
      return "review it with admin().policy(), then call admin().confirm_policy()";
    case kRollBackById: return "pass the id of a policy to admin().rollback_policy()";
    case kRollBackFurther:
      return "to go back further, pass the id of a policy to admin().rollback_policy()";
    case kApproveName:
      return "if you recognize that node, give {0} the name {1} with admin().rename()";
    case kApproveNameOrRevoke:
      return "approve the node's name with admin().rename(), or revoke the node";
    case kBindEphemeralName: return "use admin().invite() with `ephemeral` and `name` set";
    case kAllowService:
      return "add a rule that allows {0} from this node; admin().policy() returns the access rules";

    case kCheckInviteOptions: return "check the terms given to admin().invite()";
    case kInviteEphemeral: return "call admin().invite() with `ephemeral` set";
    case kInviteHub: return "call admin().invite() with `hub` and `name` set";
    case kInviteNewNode: return "enroll a new node with a token from admin().invite()";
    case kInviteReplacement:
      return "to reinstall that node, use admin().invite() with `replace` set";
    case kListTokens: return "pass a token that admin().invite() returned";
    case kChangeAddressOrCancelToken:
      return "choose another address, or call admin().cancel_invite()";
    case kChangeAddressOrReplace: return "choose another address, or set `replace`";
    case kReleaseAddress: return "release an unused one with admin().revoke()";
    case kSetEndDate: return "give the token a new end date";
    case kRemoveEndDate: return "set no end date";
    case kExtendAccess: return "an administrator can extend the node's access";
    case kRevokeNow: return "to end access now, call admin().revoke()";
    case kRevokeElsewhere:
      return "do this on another node with an admin key; see admin().add_key()";
    case kAskToRevoke: return "on a node with an admin key, call admin().revoke() for {0}";
    case kAskToRetire: return "an administrator can retire {0} from another node";
    case kRetire: return "retire {0} instead; see admin().revoke()";
    case kRetireLater: return "retire it when the time comes; see admin().revoke()";
    case kRevokeStrangersAndConfirm:
      return "revoke those that you do not recognize, then confirm the retirement";
    case kRevokeImpostor: return "call admin().revoke() for the node that is not entitled to it";
    case kRevokeHubOrCancelToken: return "revoke the hub, or call admin().cancel_invite()";
    case kReadmitHubs: return "readmit those that are, and repeat this";
    case kUseNodeId: return "pass the node's Id instead of its name";
    case kRenameNode: return "to rename a node, call admin().rename()";
    case kRemoveNodeTags: return "remove some tags";
    case kListOwners: return "pass an owner that was given to admin().invite()";
    case kReplaceWgClient: return "to give that client a new key or gateway, replace it";
    case kAddWgClientAgain: return "add it as a new client";
    case kMoveWgClient: return "give {0} another gateway";
    case kChangeNodeSettings: return "change them separately";
    case kWaitForHub: return "keep this node running until diagnostics().hubs() shows a hub online";
    case kRaiseLevel:
      return "upgrade all nodes, then have an administrator raise the network level";
    case kShowLevel: return "upgrade it";
    case kUpgradeOrForce: return "upgrade and start them";
    case kUseSharedSecret:
      return "a node joins with the secret file, and has its own [[allow]] rules; to remove one, "
             "distribute a new secret";

    case kAddAdminKey: return "give this node an admin key with admin().add_key()";
    case kAddAdminKeyWithRoot: return "give this node an admin key with admin().add_key()";
    case kUseAdminNode:
      return "do this on {0}, or give this node an admin key with admin().add_key()";
    case kUseHubOrAdminNode: return "do this on a hub, or on a node with an admin key";
    case kUseHubOrAddAdminKey: return "do this on a hub, or call admin().add_key() here first";
    case kRequestAdminKey: return "request a new admin key";
    case kListAdminKeys: return "check the list of admin keys";
    case kUseKeyFingerprint: return "identify the key by its fingerprint";
    case kChooseKeyName: return "choose another name";
    case kRotateAdminKey: return "replace the admin key, using the root key";
    case kRotateOrRemoveAdminKey: return "use that key, or have an administrator remove it first";
    case kRemoveAnyAdminKey: return "an administrator must remove one first";
    case kRemoveNodesAdminKey: return "an administrator must remove that key first";
    case kRemoveOwnersAdminKey:
      return "have an administrator review and remove the key {0}, then repeat this call";
    case kRemoveForkedAdminKey:
      return "have an administrator review and remove the key, then call admin().add_key()";
    case kRemoveCopiedAdminKey:
      return "have an administrator review and remove the key {0}, then call admin().add_key()";
    case kRemoveDishonestAdminKey:
      return "an administrator must find its key in the audit log, and remove that key";
    case kRemoveOwnEndDate: return "an administrator can remove the end date of {0}";
    case kWaitOrNameLastGood: return "wait for a hub, or name the last good record";
    case kFindRecord:
      return "find the record in the audit log; if several keys have had that name, use a "
             "fingerprint";
    case kFindFork: return "find the fork in the audit log, and name the last good record";
    case kKeepHubInvitations: return "keep the records that invited the hubs";
    case kMoveRootKey: return "move {0} to a safe place, or delete it";
    case kListNodeKeys: return "wait for it to finish";
    case kCheckDiskForKey: return "check the disk; the old key stays in use while the node runs";

    case kAddWitness:
      return "make an always-on peer a voter, or add a third hub with admin().invite()";
    case kAddHubFirst: return "add another hub first, with admin().invite()";
    case kHandOverVote: return "start another hub, have an administrator demote {0}, and try again";
    case kRemoveVoter: return "to remove a voter, demote it or call admin().revoke()";
    case kStartHubsOrRecover:
      return "start the hubs that diagnostics().hubs() shows as down; if one is permanently lost, "
             "an "
             "administrator must recover the election";
    case kStopCloneAndPromote: return "stop one of them, then have an administrator promote {0}";
    case kRepairVoters:
      return "repair the voters; if a majority or its state is permanently lost, an administrator "
             "must recover the election";
    case kNameHubToRecover: return "pass the name of a hub";
    case kRecoverWithSlot:
      return "recover on another hub, or restore a backup, or pass this hub's slot or an unused "
             "one";
    case kCheckEtcd: return "check hub.etcd on the hubs";
    case kListLocks: return "release some locks, or try again later";
    case kListKeys: return "kv().list() returns the keys";
    case kNewRequestId: return "get one from kv().new_request_id()";
    case kReacquireLock:
      return "acquire the lock again; if that does not help, an administrator can reset the key's "
             "fencing token";
    case kCheckStore: return "check the hubs with diagnostics().hubs(), and etcd if they use it";
    case kRestoreStore:
      return "an administrator must restore the store; with etcd, first check hub.etcd";
    case kRestoreStoreElsewhere: return "an administrator must restore the store on another hub";
    case kResumeStoreMove: return "if that was interrupted, an administrator must repeat it";
    case kMoveStoreFirst:
      return "an administrator must first move the store or, if the hub is lost, restore it";
    case kWaitOrForce: return "wait until one is online";
    case kUseStoreBackup: return "use a backup of the hub that held the store";

    case kListMetadata: return "metadata().keys() returns the keys";
    case kCheckMetadataKey: return "see metadata().put()";
    case kShortenTags: return "shorten the tags, or remove some with gossip().change_tags()";
    case kSetAdvertiseAddress: return "set the `advertise` option";
    case kChangeBindPort: return "stop the program that uses the port, or change the `bind` option";
    case kBindLocalAddress: return "the `bind` option must be a local address";
    case kUseGinnelApp: return "set the `app` option of each member to \"ginnel\"";
  }
  return "";
}

}  // namespace

std::string library_hint(Remedy remedy, const std::vector<std::string>& arguments) {
  return fill_in(library_wording(remedy), arguments);
}

// An error from the daemon's local API arrives with the hint for the command line. That hint stays
// only if the daemon is newer, and this library does not know the remedy.
std::string library_hint(const Error& error) {
  std::string hint = library_hint(error.remedy, error.remedy_arguments);
  return hint.empty() ? error.hint : hint;
}

Error with_library_hint(Error error) {
  error.hint = library_hint(error);
  return error;
}

}  // namespace ginnel::api
