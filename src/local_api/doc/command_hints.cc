#include "local_api/doc/command_hints.h"

#include <ginnel/remedy.h>

#include "base/remedies.h"

// A remedy that is missing from the switch below must not compile, whatever the build's flags.
#pragma GCC diagnostic error "-Wswitch"

namespace ginnel::doc {
namespace {

// Stands for the join command, which depends on the node's role.
constexpr std::string_view kJoinPlaceholder = "{join}";

std::string_view command_wording(Remedy remedy) {
  using enum Remedy;
  switch (remedy) {
    case kNone: break;
    case kDiagnoseHost: return "ginnel doctor";
    case kDiagnoseHub: return "run `ginnel doctor` on the hub for details";
    case kDiagnosePeer: return "ginnel why {0}";
    case kDiagnoseTimeout: return "for details, run: ginnel why {0}";
    case kShowStatus: return "ginnel status";
    case kListHubs: return "ginnel hubs";
    case kListPeers: return "run `ginnel peers` to list known peers";
    case kListPeersWithoutHub:
      return "no hub is reachable, so the peer list may be incomplete; see `ginnel status`";
    case kListNamesInUse: return "run `ginnel peers` to see names and addresses in use";
    case kListNodes: return "ginnel nodes";
    case kListMembers: return "ginnel members";
    case kShowMaster: return "ginnel master";
    case kShowAuditLog: return "ginnel audit";
    case kCompareVersions: return "ginnel version";
    case kCheckConfig: return "fix the file, then run ginnel config check";
    case kSendTraffic: return "generate traffic with ginnel ping";
    case kCheckPeerStatus: return "run `ginnel status` on the peer and check its hubs and NAT";
    case kCheckMembers: return "check that it can reach the others: ginnel members";
    case kCheckHubsForPath: return "check that a hub is reachable: ginnel hubs";

    case kStartDaemon: return "ginnel up";
    case kStopDaemon: return "ginnel down, then retry";
    case kStopDaemonOrChangeDirectory: return "ginnel down, or choose another --dir";
    case kRunAsOwner: return "sudo ginnel status";
    case kChangeDirectory: return "choose another directory with --dir";
    case kChangeUserOrDirectory: return "run with sudo, or choose another directory with --dir";
    case kShortenDirectory: return "use a --dir path shorter than 90 characters";
    case kReplaceOrChangeDirectory:
      return "use --replace to overwrite it, or choose another directory with --dir";
    case kLeaveOrChangeDirectory:
      return "choose another directory with --dir, or run ginnel leave --forget";
    case kOmitNetworkSettings:
      return "omit --network and --cidr, or choose another directory with --dir";
    case kChangeSetting: return "ginnel config set {0} {1}";
    case kChangeListenPort: return "ginnel config set node.listen PORT, or stop that program";
    case kChangeHubListenPort:
      return "ginnel config set node.listen PORT, or stop the other program; a hub also needs "
             "PORT+1";
    case kChangeHubPublicPort:
      return "ginnel config set hub.public ADDR:PORT, or stop the other program; a hub also needs "
             "PORT+1";
    case kChangeProbePort:
      return "ginnel config set hub.probe_port PORT, or stop the other program";
    case kSetPublicAddress:
      return "ginnel config set hub.public ADDR:PORT, then ginnel down and ginnel up";
    case kUseReverseProxy:
      return "a web server on that port can act as a reverse proxy; see hub.tcp_front in `ginnel "
             "help config`";
    case kGenerateSecret:
      return "generate one with `ginnel key new -o FILE` and set network.secret_file to FILE";
    case kRestoreSecret:
      return "restore the previous secret, or run ginnel leave --forget and then ginnel init";
    case kRevertName:
      return "revert the change; to rename the node, run `ginnel nodes set PEER --name NAME`";
    case kRemoveHubSection:
      return "remove [hub], or join with a token from ginnel invite --hub --name NAME";
    case kRestoreHub:
      return "ginnel hub restore FILE, or {0} to rely on what the other nodes remember";
    case kUseHubBackup: return "use a file created by `ginnel hub backup`";
    case kAllowPeer: return "add {0} to it, then run `ginnel config reload`";
    case kRepairDisk: return "ginnel help E_DISK";
    case kUpdateLocalRules: return "update those rules, then run `ginnel config reload`";
    case kProvideTunDevice:
      return "run modprobe tun; in a container, add --device /dev/net/tun and CAP_NET_ADMIN. "
             "Messaging works without TUN (tun.enable = \"no\")";

    case kJoinOrCreate: return "ginnel join --token-file FILE, or ginnel init --hub";
    case kCreateConfig: return "ginnel init --hub or ginnel join --token-file FILE creates it";
    case kCreateAsHubOrJoin:
      return "ginnel init --hub to create a network, or ginnel join --token-file FILE to join one";
    case kCheckNetworkSettings: return "ginnel init --help";
    case kSetNodeName: return "specify a node name with --name NAME";
    case kUseDistinctNames: return "set --name or --hub-name";
    case kJoinWithSecret: return "ginnel init --name N, or remove the setting";
    case kGetToken: return "get a new token with `ginnel invite`";
    case kRecreateToken: return "create a new token: ginnel invite";
    case kGetHubToken: return "create a hub token: ginnel invite --hub --name NAME";
    case kJoinAsHub: return "add --hub, --listen, --public";
    case kJoinAsHubOrRemoveSection: return "remove the section, or join with --hub";
    case kJoinEphemeral: return "ginnel up --token-file FILE";
    case kJoinPermanently: return "ginnel join";
    case kChooseNodeName:
      return "choose another name with --name; if this machine had it before, run `ginnel invite "
             "--replace NAME` (--name NAME if it was revoked)";
    case kRetryJoin: return "try again, or increase --timeout";
    case kRepairHubAndRetry:
      return "fix the problem on the hub (see `ginnel doctor` there), then retry with the same "
             "token";
    case kReenrollAsHub:
      return "enroll it again with a hub token: run `ginnel invite --hub --name NAME` with an "
             "admin key, then `ginnel leave --forget` and `ginnel join --hub --token-file FILE "
             "--public ADDR:PORT` here";
    case kJoinWithNewIdentity:
      return "{join} --new-identity, with another --name or a token from `ginnel invite --name "
             "NAME`";
    case kRetryOrRejoin:
      return "it may be overloaded, so retry in a minute; if its key changed or it lost its state: "
             "ginnel down, then {join} --token-file FILE with a new token";
    case kReadmitOrRejoin:
      return "with an admin key: ginnel nodes readmit NAME; or here: ginnel down, then {join} "
             "--token-file FILE with a new token, then ginnel up. The node keeps its name, address "
             "and tags";
    case kEnrollAsNewNode:
      return "ask the network administrator for a new token, then enroll as a new node: ginnel "
             "down, then {join} --new-identity --name N --token-file FILE";
    case kReenrollClone:
      return "on the cloned machine: ginnel down, then {join} --new-identity --name N --token-file "
             "FILE";
    case kAllowOnHub:
      return "add this node's Id to network.allow on the hub, then ginnel config reload";
    case kCheckHubOrItsAddress:
      return "check that the hub is running and that firewalls allow UDP to and from it; if its "
             "address has changed: ginnel hub moved ADDR";
    case kAskToExtendAccess: return "ask an admin to extend it: ginnel nodes set NAME --until DATE";
    case kAskToReadmit: return "an admin can run `ginnel nodes readmit`";

    case kSubscribe: return "on that node, run: ginnel sub {0} --consume";
    case kHandleRequests: return "on that node, run: ginnel reply {0}";
    case kSendAcknowledged: return "use send_acked(), or --ack";
    case kUseSystemPing:
      return "use the system ping with the address from `ginnel peers`; to change its name, revoke "
             "it and export it again";
    case kAllowCaller: return "add this node to its --allow";

    case kShowPolicy: return "ginnel policy show";
    case kShowPeerPolicy: return "run `ginnel policy show` on the peer";
    case kCheckPolicySyntax: return "ginnel policy check --help";
    case kCheckPolicyOptions: return "ginnel policy apply --help";
    case kApplyPolicy: return "ginnel policy apply FILE";
    case kApplyConfirmedPolicy: return "ginnel policy apply FILE --confirm";
    case kConfirmPolicy:
      return "review it with `ginnel policy show`, then run `ginnel policy confirm {0}`";
    case kRollBackById: return "run `ginnel policy rollback ID`; see `ginnel audit`";
    case kRollBackFurther:
      return "to go back further, run `ginnel policy rollback ID`; see `ginnel audit`";
    case kApproveName: return "if you recognize that node, run `ginnel nodes set {0} --name {1}`";
    case kApproveNameOrRevoke:
      return "approve the node's name with `ginnel nodes set NAME --name NAME`, or revoke the node";
    case kBindEphemeralName: return "use `ginnel invite --ephemeral --name {0}`";
    case kAllowService:
      return "add a rule that allows {0} from this node; see `ginnel policy show`";

    case kCheckInviteOptions: return "ginnel invite --help";
    case kInviteEphemeral: return "ginnel invite --ephemeral";
    case kInviteHub: return "ginnel invite --hub --name NAME";
    case kInviteNewNode: return "enroll a new node: ginnel invite --name NAME";
    case kInviteReplacement: return "to reinstall that node, use --replace";
    case kListTokens: return "run `ginnel invite --list` to list tokens";
    case kChangeAddressOrCancelToken:
      return "choose another address, or run `ginnel invite --cancel ID`";
    case kChangeAddressOrReplace: return "choose another address, or use --replace";
    case kReleaseAddress: return "run `ginnel revoke NAME` to release an unused one";
    case kSetEndDate: return "add --until DATE";
    case kRemoveEndDate: return "--until never";
    case kExtendAccess: return "ginnel nodes set {0} --until DATE";
    case kRevokeNow: return "to end access now, use `ginnel revoke`";
    case kRevokeElsewhere:
      return "run this on another node with an admin key; see `ginnel admin add --help`";
    case kAskToRevoke: return "on a node with an admin key, run: ginnel revoke {0}";
    case kAskToRetire: return "on another node with an admin key, run: ginnel revoke --retire {0}";
    case kRetire: return "ginnel revoke --retire {0}";
    case kRetireLater: return "remove it with `ginnel revoke --retire` when the time comes";
    case kRevokeStrangersAndConfirm:
      return "revoke those that you do not recognize, then add --yes";
    case kRevokeImpostor:
      return "check `ginnel audit`, and revoke the node that is not entitled to it";
    case kRevokeHubOrCancelToken: return "revoke the hub, or run `ginnel invite --cancel ID`";
    case kReadmitHubs:
      return "confirm those that are with `ginnel nodes readmit HUB`, and repeat this";
    case kUseNodeId: return "use an Id from `ginnel nodes --all`";
    case kRenameNode: return "ginnel nodes set PEER --name NAME";
    case kRemoveNodeTags: return "remove tags with --del KEY";
    case kListOwners: return "`ginnel nodes` and `ginnel invite --list` show the owners";
    case kReplaceWgClient: return "to give that client a new key or gateway, add --replace";
    case kAddWgClientAgain: return "add it again without --replace";
    case kMoveWgClient: return "`ginnel wg export {0} --replace --via NODE`";
    case kChangeNodeSettings: return "change them with `ginnel nodes set`";
    case kWaitForHub: return "keep this node running, and check `ginnel hubs`";
    case kRaiseLevel: return "upgrade all nodes, then run `ginnel level --raise`";
    case kShowLevel: return "see `ginnel level`";
    case kUpgradeOrForce:
      return "upgrade and start them, or add --force to exclude them until they are upgraded";
    case kUseSharedSecret:
      return "a node joins with the secret file and `ginnel init`, and has its own [[allow]] "
             "rules; to remove one, distribute a new secret from `ginnel key new`";

    case kAddAdminKey: return "ginnel admin add";
    case kAddAdminKeyWithRoot:
      return "create an admin key here with `ginnel admin add --root-key FILE`";
    case kUseAdminNode:
      return "run this on {0}, or create an admin key here with `ginnel admin add --root-key FILE`";
    case kUseHubOrAdminNode: return "run this on a node from `ginnel hubs` or `ginnel admin ls`";
    case kUseHubOrAddAdminKey: return "run this on a hub, or run `ginnel admin add` here first";
    case kRequestAdminKey: return "ginnel admin add --request";
    case kListAdminKeys: return "ginnel admin ls";
    case kUseKeyFingerprint: return "use a fingerprint from `ginnel admin ls`";
    case kChooseKeyName: return "choose another name with --name";
    case kRotateAdminKey: return "ginnel admin add --replace --root-key FILE";
    case kRotateOrRemoveAdminKey:
      return "replace it with `ginnel admin add --replace`, or run `ginnel admin remove` first";
    case kRemoveAnyAdminKey: return "ginnel admin remove NAME";
    case kRemoveNodesAdminKey: return "first remove that key with `ginnel admin remove`";
    case kRemoveOwnersAdminKey:
      return "review `ginnel audit --admin {0}`, run `ginnel admin remove {0}`, and repeat this "
             "command";
    case kRemoveForkedAdminKey:
      return "review `ginnel audit --all`, then run `ginnel admin remove` and `ginnel admin add`";
    case kRemoveCopiedAdminKey:
      return "review `ginnel audit --all`, then run `ginnel admin remove {0}` and `ginnel admin "
             "add`";
    case kRemoveDishonestAdminKey: return "find its key with `ginnel audit`, and remove that key";
    case kRemoveOwnEndDate:
      return "on a node with an admin key, run `ginnel nodes set {0} --until never`";
    case kWaitOrNameLastGood: return "ginnel hubs; or name them with --last-good";
    case kFindRecord:
      return "ginnel audit; if several keys have had that name, use a fingerprint from `ginnel "
             "admin ls`";
    case kFindFork: return "find the fork with `ginnel audit --all`, and use --last-good";
    case kKeepHubInvitations:
      return "keep the hubs' invitations with --last-good or --keep; see `ginnel audit`";
    case kMoveRootKey: return "keep it with `ginnel admin move-root FILE`, or delete {0}";
    case kListNodeKeys: return "ginnel key ls";
    case kCheckDiskForKey: return "ginnel doctor; the old key stays in use while the node runs";

    case kAddWitness:
      return "make an always-on peer the tiebreaker: ginnel hub promote PEER; or add a third hub: "
             "ginnel invite --hub --name NAME";
    case kAddHubFirst: return "add another hub first: ginnel invite --hub --name NAME";
    case kHandOverVote: return "start another hub, run `ginnel hub demote {0}`, and try again";
    case kRemoveVoter: return "to remove a voter, use `ginnel hub demote` or `ginnel revoke`";
    case kStartHubsOrRecover:
      return "start the hubs that `ginnel hubs` shows as down; if one is permanently lost, run "
             "`ginnel hub recover --yes`, then revoke it";
    case kStopCloneAndPromote: return "stop one of them, then run `ginnel hub promote {0}`";
    case kRepairVoters:
      return "repair the voters that `ginnel master` lists; if a majority or its state is "
             "permanently lost, run `ginnel hub recover --yes` on a node with an admin key";
    case kNameHubToRecover: return "ginnel hub recover HUB --yes";
    case kRecoverWithSlot:
      return "recover on another hub, or restore a backup, or pass --slot with this hub's slot "
             "(see `ginnel master --json` on any node) or an unused one";
    case kCheckEtcd: return "check hub.etcd and `ginnel status` on the hubs";
    case kListLocks: return "ginnel lock --list";
    case kListKeys: return "ginnel kv ls";
    case kNewRequestId: return "get one from `ginnel kv request-id`";
    case kReacquireLock:
      return "acquire the lock again; if that does not help, see `ginnel kv put --reset-fence`";
    case kCheckStore: return "check the hubs with `ginnel hubs`, and etcd if they use it";
    case kRestoreStore:
      return "after a restore or data loss, run `ginnel kv restore BACKUP`; with etcd, first check "
             "hub.etcd";
    case kRestoreStoreElsewhere:
      return "ginnel kv restore BACKUP --to HUB --force, or --empty if there is no backup";
    case kResumeStoreMove:
      return "if that was interrupted, run `ginnel kv move` or `ginnel kv restore` again";
    case kMoveStoreFirst:
      return "run `ginnel kv move HUB` first or, if the hub is lost, `ginnel kv restore`";
    case kWaitOrForce:
      return "wait until one is online or, if the store has not moved since, add --force";
    case kUseStoreBackup: return "use a backup of the hub that `ginnel status` shows";

    case kListMetadata: return "ginnel metadata ls";
    case kCheckMetadataKey: return "ginnel metadata put --help";
    case kShortenTags: return "shorten them, or remove some with ginnel tags --del";
    case kSetAdvertiseAddress:
      return "choose one with --advertise ADDR (or the `advertise` library option)";
    case kChangeBindPort:
      return "stop the process using the port, or choose another address or port with --bind";
    case kBindLocalAddress: return "--bind must be a local address";
    case kUseGinnelApp: return "start each member with --app ginnel";
  }
  return "";
}

}  // namespace

std::string command_hint(Remedy remedy, const std::vector<std::string>& arguments) {
  std::string wording(command_wording(remedy));
  if (const auto at = wording.find(kJoinPlaceholder); at != wording.npos) {
    const bool is_hub = !arguments.empty() && arguments.front() == "hub";
    wording.replace(at, kJoinPlaceholder.size(), is_hub ? "ginnel join --hub" : "ginnel join");
  }
  return fill_in(wording, arguments);
}

std::string command_hint(const Error& error) {
  return error.hint.empty() ? command_hint(error.remedy, error.remedy_arguments) : error.hint;
}

std::string with_command_hint(const std::string& text, Remedy remedy,
                              const std::vector<std::string>& arguments) {
  return remedy == Remedy::kNone ? text : text + "; " + command_hint(remedy, arguments);
}

}  // namespace ginnel::doc
