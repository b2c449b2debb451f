// The table of problems. To add a hint, add its entry here and use it: CMakeLists.txt derives the
// constant from this file.
#include "base/problems.h"

#include <ginnel/remedy.h>

#include <algorithm>
#include <array>

namespace ginnel {
namespace {

// Turns "kListHubs" into "list_hubs". A name that does not fit in ginnel_error does not compile.
struct HintName {
  constexpr explicit HintName(std::string_view constant) {
    for (const char c : constant.substr(1)) {
      const bool is_upper = c >= 'A' && c <= 'Z';
      if (is_upper && size > 0) text.at(size++) = '_';
      text.at(size++) = is_upper ? static_cast<char>(c - 'A' + 'a') : c;
    }
  }
  std::string_view view() const { return {text.data(), size}; }

  std::array<char, 47> text{};
  std::size_t size = 0;
};

// In a wording, {0} to {9} stand for the arguments, and there are no other braces. Only that of the
// command may also have {join}, which depends on the node's role.
struct HintEntry {
  Remedy hint;
  HintName name;
  bool is_public;
  std::string_view for_command;
  std::string_view for_library;
};
constexpr std::string_view kJoinPlaceholder = "{join}";

// A daemon sends a hint's number over the attach protocol, and its name over the local API, to
// programs of other releases. So even an internal hint keeps both, and a number is never reused.
#define HINT(constant, number) Remedy{number}, HintName(#constant), false
#define REMEDY(enumerator) Remedy::enumerator, HintName(#enumerator), true
constexpr HintEntry kHints[] = {
    // Finding the cause.
    {HINT(kDiagnoseHost, 1), "ginnel doctor", "check this host's clock, disks and network"},
    {HINT(kDiagnoseHub, 2), "run `ginnel doctor` on the hub for details",
     "ask the hub's operator to check its clock and certificate"},
    {REMEDY(kDiagnosePeer), "ginnel why {0}",
     "diagnostics().why() lists the attempts to reach the peer"},
    {REMEDY(kDiagnoseTimeout), "for details, run: ginnel why {0}",
     "diagnostics().why() lists the attempts to reach the peer"},
    {HINT(kShowStatus, 5), "ginnel status",
     "check that the node is running, and that diagnostics().hubs() shows a hub online"},
    {HINT(kListHubs, 6), "ginnel hubs", "diagnostics().hubs() shows the state of each hub"},
    {HINT(kListPeers, 7), "run `ginnel peers` to list known peers",
     "diagnostics().peers() lists the known peers"},
    {HINT(kListPeersWithoutHub, 8),
     "no hub is reachable, so the peer list may be incomplete; see `ginnel status`",
     "no hub is reachable, so the peer list may be incomplete; see diagnostics().hubs()"},
    {HINT(kListNamesInUse, 9), "run `ginnel peers` to see names and addresses in use",
     "diagnostics().peers() lists the names and addresses in use"},
    {HINT(kListNodes, 10), "ginnel nodes", "check the list of enrolled nodes"},
    {HINT(kListMembers, 11), "ginnel members", "gossip().members() lists the known members"},
    {HINT(kShowMaster, 12), "ginnel master", "master() returns the current Master"},
    {HINT(kShowAuditLog, 13), "ginnel audit",
     "an administrator can find the details in the audit log"},
    {HINT(kCompareVersions, 14), "ginnel version",
     "use the same version of the library and the daemon"},
    {HINT(kCheckConfig, 15), "fix the file, then run ginnel config check", "fix ginnel.toml"},
    {HINT(kSendTraffic, 16), "generate traffic with ginnel ping", "send the peer a message"},
    {HINT(kCheckPeerStatus, 17), "run `ginnel status` on the peer and check its hubs and NAT",
     "check the peer's hubs and NAT"},
    {HINT(kCheckMembers, 18), "check that it can reach the others: ginnel members",
     "check with gossip().members() that it can reach the others"},
    {HINT(kCheckHubsForPath, 19), "check that a hub is reachable: ginnel hubs",
     "check with diagnostics().hubs() that a hub is reachable"},

    // The daemon, the state directory and the configuration.
    {REMEDY(kStartDaemon), "ginnel up", "start the daemon; attach() can wait for it"},
    {HINT(kStopDaemon, 101), "ginnel down, then retry", "stop the node, then retry"},
    {REMEDY(kStopDaemonOrChangeDirectory), "ginnel down, or choose another --dir",
     "stop the other node, or choose another directory with Options.dir"},
    {HINT(kRunAsOwner, 103), "sudo ginnel status",
     "run the program as the user that owns the state directory"},
    {REMEDY(kChangeDirectory), "choose another directory with --dir",
     "choose another directory with Options.dir"},
    {HINT(kChangeUserOrDirectory, 105), "run with sudo, or choose another directory with --dir",
     "run as the directory's owner, or choose another directory with Options.dir"},
    {HINT(kShortenDirectory, 106), "use a --dir path shorter than 90 characters",
     "use a state directory whose path is shorter than 90 characters"},
    {HINT(kReplaceOrChangeDirectory, 107),
     "use --replace to overwrite it, or choose another directory with --dir",
     "choose another directory with Options.dir"},
    {HINT(kLeaveOrChangeDirectory, 108),
     "choose another directory with --dir, or run ginnel leave --forget",
     "choose another directory with Options.dir, or erase this one"},
    {HINT(kOmitNetworkSettings, 109),
     "omit --network and --cidr, or choose another directory with --dir",
     "omit the network's name and address range, or choose another directory with Options.dir"},
    {HINT(kChangeSetting, 110), "ginnel config set {0} {1}", "set {0} to {1} in ginnel.toml"},
    {REMEDY(kChangeListenPort), "ginnel config set node.listen PORT, or stop that program",
     "set Options.listen, or stop the program that uses the port"},
    {HINT(kChangeHubListenPort, 112),
     "ginnel config set node.listen PORT, or stop the other program; a hub also needs PORT+1",
     "set Options.listen, or stop the other program; a hub also needs PORT+1"},
    {HINT(kChangeHubPublicPort, 113),
     "ginnel config set hub.public ADDR:PORT, or stop the other program; a hub also needs PORT+1",
     "change hub.public in ginnel.toml, or stop the other program; a hub also needs PORT+1"},
    {HINT(kChangeProbePort, 114),
     "ginnel config set hub.probe_port PORT, or stop the other program",
     "set hub.probe_port in ginnel.toml, or stop the other program"},
    {HINT(kSetPublicAddress, 115),
     "ginnel config set hub.public ADDR:PORT, then ginnel down and ginnel up",
     "set hub.public in ginnel.toml, then restart the node"},
    {HINT(kUseReverseProxy, 116),
     "a web server on that port can act as a reverse proxy; see hub.tcp_front in `ginnel help "
     "config`",
     "a web server on that port can act as a reverse proxy; see the setting hub.tcp_front"},
    {HINT(kGenerateSecret, 117),
     "generate one with `ginnel key new -o FILE` and set network.secret_file to FILE",
     "put 32 random bytes, in base64, in the file that network.secret_file names"},
    {HINT(kRestoreSecret, 118),
     "restore the previous secret, or run ginnel leave --forget and then ginnel init",
     "restore the previous secret, or start with an empty Options.dir"},
    {HINT(kRevertName, 119),
     "revert the change; to rename the node, run `ginnel nodes set PEER --name NAME`",
     "revert the change; to rename the node, call admin().rename()"},
    {HINT(kRemoveHubSection, 120),
     "remove [hub], or join with a token from ginnel invite --hub --name NAME",
     "remove [hub], or join with a hub token from admin().invite()"},
    {HINT(kRestoreHub, 121),
     "ginnel hub restore FILE, or {0} to rely on what the other nodes remember",
     "restore the hub from a backup, or {0} to rely on what the other nodes remember"},
    {HINT(kUseHubBackup, 122), "use a file created by `ginnel hub backup`",
     "use a backup of a hub"},
    {HINT(kAllowPeer, 123), "add {0} to it, then run `ginnel config reload`",
     "add {0} to it, then restart the node or reload its configuration"},
    {HINT(kRepairDisk, 124), "ginnel help E_DISK",
     "free up space on the disk of the state directory"},
    {HINT(kUpdateLocalRules, 125), "update those rules, then run `ginnel config reload`",
     "update those rules, then restart the node"},
    {HINT(kProvideTunDevice, 126),
     "run modprobe tun; in a container, add --device /dev/net/tun and CAP_NET_ADMIN. Messaging "
     "works without TUN (tun.enable = \"no\")",
     "load the tun module; a container needs /dev/net/tun and CAP_NET_ADMIN. Messaging works "
     "without TUN"},

    // Creating and joining a network.
    {REMEDY(kJoinOrCreate), "ginnel join --token-file FILE, or ginnel init --hub",
     "call join() with a token from admin().invite(), or create() a network"},
    {HINT(kCreateConfig, 201), "ginnel init --hub or ginnel join --token-file FILE creates it",
     "create() or join() creates it"},
    {HINT(kCreateAsHubOrJoin, 202),
     "ginnel init --hub to create a network, or ginnel join --token-file FILE to join one",
     "call create() for a new network, or join() with a token from admin().invite()"},
    {HINT(kCheckNetworkSettings, 203), "ginnel init --help",
     "check the names and the address range in Options"},
    {REMEDY(kSetNodeName), "specify a node name with --name NAME", "set Options.name"},
    {HINT(kUseDistinctNames, 205), "set --name or --hub-name", "set Options.name"},
    {HINT(kJoinWithSecret, 206), "ginnel init --name N, or remove the setting",
     "remove the setting, or open the node without a token"},
    {REMEDY(kGetToken), "get a new token with `ginnel invite`",
     "get a new token from admin().invite()"},
    {HINT(kRecreateToken, 208), "create a new token: ginnel invite",
     "copy the whole token, or get a new one from admin().invite()"},
    {HINT(kGetHubToken, 209), "create a hub token: ginnel invite --hub --name NAME",
     "unset Options.hub, or get a token from admin().invite() with `hub` and `name` set"},
    {HINT(kJoinAsHub, 210), "add --hub, --listen, --public",
     "set Options.hub, since the token is for a hub"},
    {HINT(kJoinAsHubOrRemoveSection, 211), "remove the section, or join with --hub",
     "remove the section, or set Options.hub"},
    {HINT(kJoinEphemeral, 212), "ginnel up --token-file FILE",
     "call join(), which also runs the node"},
    {HINT(kJoinPermanently, 213), "ginnel join",
     "set Options.dir, so that the node keeps its identity"},
    {REMEDY(kChooseNodeName),
     "choose another name with --name; if this machine had it before, run `ginnel invite --replace "
     "NAME` (--name NAME if it was revoked)",
     "choose another name; to take over a node's name, use admin().invite() with `replace` set"},
    {REMEDY(kRetryJoin), "try again, or increase --timeout",
     "try again, or increase Options.timeout"},
    {HINT(kRepairHubAndRetry, 216),
     "fix the problem on the hub (see `ginnel doctor` there), then retry with the same token",
     "fix the problem on the hub, then retry with the same token"},
    {HINT(kReenrollAsHub, 217),
     "enroll it again with a hub token: run `ginnel invite --hub --name NAME` with an admin key, "
     "then `ginnel leave --forget` and `ginnel join --hub --token-file FILE --public ADDR:PORT` "
     "here",
     "join with an empty Options.dir and a token from admin().invite() with `hub` and `name` set"},
    {REMEDY(kJoinWithNewIdentity),
     "{join} --new-identity, with another --name or a token from `ginnel invite --name NAME`",
     "join with a new token from admin().invite() and an empty Options.dir"},
    {HINT(kRetryOrRejoin, 219),
     "it may be overloaded, so retry in a minute; if its key changed or it lost its state: ginnel "
     "down, then {join} --token-file FILE with a new token",
     "it may be overloaded, so retry in a minute; if its key changed or it lost its state, call "
     "join() with a new token from admin().invite()"},
    {HINT(kReadmitOrRejoin, 220),
     "with an admin key: ginnel nodes readmit NAME; or here: ginnel down, then {join} --token-file "
     "FILE with a new token, then ginnel up. The node keeps its name, address and tags",
     "ask an administrator to readmit the node, or call join() with a new token from "
     "admin().invite(). The node keeps its name, address and tags"},
    {HINT(kEnrollAsNewNode, 221),
     "ask the network administrator for a new token, then enroll as a new node: ginnel down, then "
     "{join} --new-identity --name N --token-file FILE",
     "ask the network administrator for a new token, then join with an empty Options.dir"},
    {HINT(kReenrollClone, 222),
     "on the cloned machine: ginnel down, then {join} --new-identity --name N --token-file FILE",
     "on the cloned machine, join with a new token from admin().invite() and an empty Options.dir"},
    {HINT(kAllowOnHub, 223),
     "add this node's Id to network.allow on the hub, then ginnel config reload",
     "add this node's Id to network.allow on the hub"},
    {HINT(kCheckHubOrItsAddress, 224),
     "check that the hub is running and that firewalls allow UDP to and from it; if its address "
     "has changed: ginnel hub moved ADDR",
     "check that the hub is running and that firewalls allow UDP to and from it; if its address "
     "has changed, correct network.hubs in ginnel.toml"},
    {HINT(kAskToExtendAccess, 225), "ask an admin to extend it: ginnel nodes set NAME --until DATE",
     "an administrator can extend the node's access"},
    {HINT(kAskToReadmit, 226), "an admin can run `ginnel nodes readmit`",
     "an administrator can readmit the node"},

    // Messages, requests, streams and connections.
    {REMEDY(kSubscribe), "on that node, run: ginnel sub {0} --consume",
     "call on_message() on that node"},
    {REMEDY(kHandleRequests), "on that node, run: ginnel reply {0}",
     "call on_request() on that node"},
    {HINT(kSendAcknowledged, 302), "use send_acked(), or --ack", "use send_acked()"},
    {HINT(kUseSystemPing, 303),
     "use the system ping with the address from `ginnel peers`; to change its name, revoke it and "
     "export it again",
     "send IP traffic to the address that diagnostics().peers() shows"},
    {HINT(kAllowCaller, 304), "add this node to its --allow",
     "ask the peer's operator to allow this node"},

    // Access rules.
    {HINT(kShowPolicy, 400), "ginnel policy show", "admin().policy() returns the access rules"},
    {HINT(kShowPeerPolicy, 401), "run `ginnel policy show` on the peer",
     "check the access rules on the peer"},
    {HINT(kCheckPolicySyntax, 402), "ginnel policy check --help",
     "check_policy() validates a policy"},
    {HINT(kCheckPolicyOptions, 403), "ginnel policy apply --help", "see admin().apply_policy()"},
    {HINT(kApplyPolicy, 404), "ginnel policy apply FILE", "apply it with admin().apply_policy()"},
    {HINT(kApplyConfirmedPolicy, 405), "ginnel policy apply FILE --confirm",
     "call admin().apply_policy() without a trial"},
    {REMEDY(kConfirmPolicy),
     "review it with `ginnel policy show`, then run `ginnel policy confirm {0}`",
     "review it with admin().policy(), then call admin().confirm_policy()"},
    {HINT(kRollBackById, 407), "run `ginnel policy rollback ID`; see `ginnel audit`",
     "pass the id of a policy to admin().rollback_policy()"},
    {HINT(kRollBackFurther, 408),
     "to go back further, run `ginnel policy rollback ID`; see `ginnel audit`",
     "to go back further, pass the id of a policy to admin().rollback_policy()"},
    {HINT(kApproveName, 409), "if you recognize that node, run `ginnel nodes set {0} --name {1}`",
     "if you recognize that node, give {0} the name {1} with admin().rename()"},
    {HINT(kApproveNameOrRevoke, 410),
     "approve the node's name with `ginnel nodes set NAME --name NAME`, or revoke the node",
     "approve the node's name with admin().rename(), or revoke the node"},
    {HINT(kBindEphemeralName, 411), "use `ginnel invite --ephemeral --name {0}`",
     "use admin().invite() with `ephemeral` and `name` set"},
    {REMEDY(kAllowService), "add a rule that allows {0} from this node; see `ginnel policy show`",
     "add a rule that allows {0} from this node; admin().policy() returns the access rules"},

    // Tokens and nodes.
    {HINT(kCheckInviteOptions, 500), "ginnel invite --help",
     "check the terms given to admin().invite()"},
    {HINT(kInviteEphemeral, 501), "ginnel invite --ephemeral",
     "call admin().invite() with `ephemeral` set"},
    {HINT(kInviteHub, 502), "ginnel invite --hub --name NAME",
     "call admin().invite() with `hub` and `name` set"},
    {HINT(kInviteNewNode, 503), "enroll a new node: ginnel invite --name NAME",
     "enroll a new node with a token from admin().invite()"},
    {HINT(kInviteReplacement, 504), "to reinstall that node, use --replace",
     "to reinstall that node, use admin().invite() with `replace` set"},
    {HINT(kListTokens, 505), "run `ginnel invite --list` to list tokens",
     "pass a token that admin().invite() returned"},
    {HINT(kChangeAddressOrCancelToken, 506),
     "choose another address, or run `ginnel invite --cancel ID`",
     "choose another address, or call admin().cancel_invite()"},
    {HINT(kChangeAddressOrReplace, 507), "choose another address, or use --replace",
     "choose another address, or set `replace`"},
    {HINT(kReleaseAddress, 508), "run `ginnel revoke NAME` to release an unused one",
     "release an unused one with admin().revoke()"},
    {HINT(kSetEndDate, 509), "add --until DATE", "give the token a new end date"},
    {HINT(kRemoveEndDate, 510), "--until never", "set no end date"},
    {HINT(kExtendAccess, 511), "ginnel nodes set {0} --until DATE",
     "an administrator can extend the node's access"},
    {HINT(kRevokeNow, 512), "to end access now, use `ginnel revoke`",
     "to end access now, call admin().revoke()"},
    {HINT(kRevokeElsewhere, 513),
     "run this on another node with an admin key; see `ginnel admin add --help`",
     "do this on another node with an admin key; see admin().add_key()"},
    {HINT(kAskToRevoke, 514), "on a node with an admin key, run: ginnel revoke {0}",
     "on a node with an admin key, call admin().revoke() for {0}"},
    {HINT(kAskToRetire, 515), "on another node with an admin key, run: ginnel revoke --retire {0}",
     "an administrator can retire {0} from another node"},
    {HINT(kRetire, 516), "ginnel revoke --retire {0}", "retire {0} instead; see admin().revoke()"},
    {HINT(kRetireLater, 517), "remove it with `ginnel revoke --retire` when the time comes",
     "retire it when the time comes; see admin().revoke()"},
    {HINT(kRevokeStrangersAndConfirm, 518),
     "revoke those that you do not recognize, then add --yes",
     "revoke those that you do not recognize, then confirm the retirement"},
    {HINT(kRevokeImpostor, 519),
     "check `ginnel audit`, and revoke the node that is not entitled to it",
     "call admin().revoke() for the node that is not entitled to it"},
    {HINT(kRevokeHubOrCancelToken, 520), "revoke the hub, or run `ginnel invite --cancel ID`",
     "revoke the hub, or call admin().cancel_invite()"},
    {HINT(kReadmitHubs, 521),
     "confirm those that are with `ginnel nodes readmit HUB`, and repeat this",
     "readmit those that are, and repeat this"},
    {HINT(kUseNodeId, 522), "use an Id from `ginnel nodes --all`",
     "pass the node's Id instead of its name"},
    {HINT(kRenameNode, 523), "ginnel nodes set PEER --name NAME",
     "to rename a node, call admin().rename()"},
    {HINT(kRemoveNodeTags, 524), "remove tags with --del KEY", "remove some tags"},
    {HINT(kListOwners, 525), "`ginnel nodes` and `ginnel invite --list` show the owners",
     "pass an owner that was given to admin().invite()"},
    {HINT(kReplaceWgClient, 526), "to give that client a new key or gateway, add --replace",
     "to give that client a new key or gateway, replace it"},
    {HINT(kAddWgClientAgain, 527), "add it again without --replace", "add it as a new client"},
    {HINT(kMoveWgClient, 528), "`ginnel wg export {0} --replace --via NODE`",
     "give {0} another gateway"},
    {HINT(kChangeNodeSettings, 529), "change them with `ginnel nodes set`",
     "change them separately"},
    {HINT(kWaitForHub, 530), "keep this node running, and check `ginnel hubs`",
     "keep this node running until diagnostics().hubs() shows a hub online"},
    {HINT(kRaiseLevel, 531), "upgrade all nodes, then run `ginnel level --raise`",
     "upgrade all nodes, then have an administrator raise the network level"},
    {HINT(kShowLevel, 532), "see `ginnel level`", "upgrade it"},
    {HINT(kUpgradeOrForce, 533),
     "upgrade and start them, or add --force to exclude them until they are upgraded",
     "upgrade and start them"},
    {HINT(kUseSharedSecret, 534),
     "a node joins with the secret file and `ginnel init`, and has its own [[allow]] rules; to "
     "remove one, distribute a new secret from `ginnel key new`",
     "a node joins with the secret file, and has its own [[allow]] rules; to remove one, "
     "distribute a new secret"},

    // Keys.
    {HINT(kAddAdminKey, 600), "ginnel admin add",
     "give this node an admin key with admin().add_key()"},
    {HINT(kAddAdminKeyWithRoot, 601),
     "create an admin key here with `ginnel admin add --root-key FILE`",
     "give this node an admin key with admin().add_key()"},
    {REMEDY(kUseAdminNode),
     "run this on {0}, or create an admin key here with `ginnel admin add --root-key FILE`",
     "do this on {0}, or give this node an admin key with admin().add_key()"},
    {HINT(kUseHubOrAdminNode, 603), "run this on a node from `ginnel hubs` or `ginnel admin ls`",
     "do this on a hub, or on a node with an admin key"},
    {HINT(kUseHubOrAddAdminKey, 604), "run this on a hub, or run `ginnel admin add` here first",
     "do this on a hub, or call admin().add_key() here first"},
    {HINT(kRequestAdminKey, 605), "ginnel admin add --request", "request a new admin key"},
    {HINT(kListAdminKeys, 606), "ginnel admin ls", "check the list of admin keys"},
    {HINT(kUseKeyFingerprint, 607), "use a fingerprint from `ginnel admin ls`",
     "identify the key by its fingerprint"},
    {HINT(kChooseKeyName, 608), "choose another name with --name", "choose another name"},
    {HINT(kRotateAdminKey, 609), "ginnel admin add --replace --root-key FILE",
     "replace the admin key, using the root key"},
    {HINT(kRotateOrRemoveAdminKey, 610),
     "replace it with `ginnel admin add --replace`, or run `ginnel admin remove` first",
     "use that key, or have an administrator remove it first"},
    {HINT(kRemoveAnyAdminKey, 611), "ginnel admin remove NAME",
     "an administrator must remove one first"},
    {HINT(kRemoveNodesAdminKey, 612), "first remove that key with `ginnel admin remove`",
     "an administrator must remove that key first"},
    {HINT(kRemoveOwnersAdminKey, 613),
     "review `ginnel audit --admin {0}`, run `ginnel admin remove {0}`, and repeat this command",
     "have an administrator review and remove the key {0}, then repeat this call"},
    {HINT(kRemoveForkedAdminKey, 614),
     "review `ginnel audit --all`, then run `ginnel admin remove` and `ginnel admin add`",
     "have an administrator review and remove the key, then call admin().add_key()"},
    {HINT(kRemoveCopiedAdminKey, 615),
     "review `ginnel audit --all`, then run `ginnel admin remove {0}` and `ginnel admin add`",
     "have an administrator review and remove the key {0}, then call admin().add_key()"},
    {HINT(kRemoveDishonestAdminKey, 616), "find its key with `ginnel audit`, and remove that key",
     "an administrator must find its key in the audit log, and remove that key"},
    {HINT(kRemoveOwnEndDate, 617),
     "on a node with an admin key, run `ginnel nodes set {0} --until never`",
     "an administrator can remove the end date of {0}"},
    {HINT(kWaitOrNameLastGood, 618), "ginnel hubs; or name them with --last-good",
     "wait for a hub, or name the last good record"},
    {HINT(kFindRecord, 619),
     "ginnel audit; if several keys have had that name, use a fingerprint from `ginnel admin ls`",
     "find the record in the audit log; if several keys have had that name, use a fingerprint"},
    {HINT(kFindFork, 620), "find the fork with `ginnel audit --all`, and use --last-good",
     "find the fork in the audit log, and name the last good record"},
    {HINT(kKeepHubInvitations, 621),
     "keep the hubs' invitations with --last-good or --keep; see `ginnel audit`",
     "keep the records that invited the hubs"},
    {HINT(kMoveRootKey, 622), "keep it with `ginnel admin move-root FILE`, or delete {0}",
     "move {0} to a safe place, or delete it"},
    {HINT(kListNodeKeys, 623), "ginnel key ls", "wait for it to finish"},
    {HINT(kCheckDiskForKey, 624), "ginnel doctor; the old key stays in use while the node runs",
     "check the disk; the old key stays in use while the node runs"},

    // The election, locks and the key-value store.
    {HINT(kAddWitness, 700),
     "make an always-on peer the tiebreaker: ginnel hub promote PEER; or add a third hub: ginnel "
     "invite --hub --name NAME",
     "make an always-on peer a voter, or add a third hub with admin().invite()"},
    {HINT(kAddHubFirst, 701), "add another hub first: ginnel invite --hub --name NAME",
     "add another hub first, with admin().invite()"},
    {HINT(kHandOverVote, 702), "start another hub, run `ginnel hub demote {0}`, and try again",
     "start another hub, have an administrator demote {0}, and try again"},
    {HINT(kRemoveVoter, 703), "to remove a voter, use `ginnel hub demote` or `ginnel revoke`",
     "to remove a voter, demote it or call admin().revoke()"},
    {HINT(kStartHubsOrRecover, 704),
     "start the hubs that `ginnel hubs` shows as down; if one is permanently lost, run `ginnel hub "
     "recover --yes`, then revoke it",
     "start the hubs that diagnostics().hubs() shows as down; if one is permanently lost, an "
     "administrator must recover the election"},
    {HINT(kStopCloneAndPromote, 705), "stop one of them, then run `ginnel hub promote {0}`",
     "stop one of them, then have an administrator promote {0}"},
    {HINT(kRepairVoters, 706),
     "repair the voters that `ginnel master` lists; if a majority or its state is permanently "
     "lost, run `ginnel hub recover --yes` on a node with an admin key",
     "repair the voters; if a majority or its state is permanently lost, an administrator must "
     "recover the election"},
    {HINT(kNameHubToRecover, 707), "ginnel hub recover HUB --yes", "pass the name of a hub"},
    {HINT(kRecoverWithSlot, 708),
     "recover on another hub, or restore a backup, or pass --slot with this hub's slot (see "
     "`ginnel master --json` on any node) or an unused one",
     "recover on another hub, or restore a backup, or pass this hub's slot or an unused one"},
    {HINT(kCheckEtcd, 709), "check hub.etcd and `ginnel status` on the hubs",
     "check hub.etcd on the hubs"},
    {HINT(kListLocks, 710), "ginnel lock --list", "release some locks, or try again later"},
    {HINT(kListKeys, 711), "ginnel kv ls", "kv().list() returns the keys"},
    {HINT(kNewRequestId, 712), "get one from `ginnel kv request-id`",
     "get one from kv().new_request_id()"},
    {REMEDY(kReacquireLock),
     "acquire the lock again; if that does not help, see `ginnel kv put --reset-fence`",
     "acquire the lock again; if that does not help, an administrator can reset the key's fencing "
     "token"},
    {HINT(kCheckStore, 714), "check the hubs with `ginnel hubs`, and etcd if they use it",
     "check the hubs with diagnostics().hubs(), and etcd if they use it"},
    {HINT(kRestoreStore, 715),
     "after a restore or data loss, run `ginnel kv restore BACKUP`; with etcd, first check "
     "hub.etcd",
     "an administrator must restore the store; with etcd, first check hub.etcd"},
    {HINT(kRestoreStoreElsewhere, 716),
     "ginnel kv restore BACKUP --to HUB --force, or --empty if there is no backup",
     "an administrator must restore the store on another hub"},
    {HINT(kResumeStoreMove, 717),
     "if that was interrupted, run `ginnel kv move` or `ginnel kv restore` again",
     "if that was interrupted, an administrator must repeat it"},
    {HINT(kMoveStoreFirst, 718),
     "run `ginnel kv move HUB` first or, if the hub is lost, `ginnel kv restore`",
     "an administrator must first move the store or, if the hub is lost, restore it"},
    {HINT(kWaitOrForce, 719),
     "wait until one is online or, if the store has not moved since, add --force",
     "wait until one is online"},
    {HINT(kUseStoreBackup, 720), "use a backup of the hub that `ginnel status` shows",
     "use a backup of the hub that held the store"},

    // Gossip and metadata.
    {HINT(kListMetadata, 800), "ginnel metadata ls", "metadata().keys() returns the keys"},
    {HINT(kCheckMetadataKey, 801), "ginnel metadata put --help", "see metadata().put()"},
    {HINT(kShortenTags, 802), "shorten them, or remove some with ginnel tags --del",
     "shorten the tags, or remove some with gossip().change_tags()"},
    {REMEDY(kSetAdvertiseAddress),
     "choose one with --advertise ADDR (or the `advertise` library option)",
     "set the `advertise` option"},
    {REMEDY(kChangeBindPort),
     "stop the process using the port, or choose another address or port with --bind",
     "stop the program that uses the port, or change the `bind` option"},
    {HINT(kBindLocalAddress, 805), "--bind must be a local address",
     "the `bind` option must be a local address"},
    {HINT(kUseGinnelApp, 806), "start each member with --app ginnel",
     "set the `app` option of each member to \"ginnel\""},
};
#undef HINT
#undef REMEDY
static_assert(std::ranges::adjacent_find(kHints, std::greater_equal(), &HintEntry::hint) ==
                  std::end(kHints),
              "the numbers must increase, so that each is used once");

constexpr HintEntry kNoHint{Remedy::kNone, HintName("k"), false, "", ""};

const HintEntry& hint_entry(Remedy hint) {
  const auto* entry = std::ranges::find(kHints, hint, &HintEntry::hint);
  return entry == std::end(kHints) ? kNoHint : *entry;
}

// A missing argument becomes "?".
std::string fill_in(std::string_view wording, const std::vector<std::string>& arguments) {
  std::string out;
  for (auto at = wording.find('{'); at != wording.npos; at = wording.find('{')) {
    const auto index = static_cast<std::size_t>(wording[at + 1] - '0');
    out += wording.substr(0, at);
    out += index < arguments.size() ? arguments[index] : "?";
    wording.remove_prefix(at + std::string_view("{0}").size());
  }
  return out.append(wording);
}

}  // namespace

std::string_view hint_name(Remedy hint) { return hint_entry(hint).name.view(); }

std::string_view remedy_name(Remedy remedy) {
  return hint_entry(remedy).is_public ? hint_name(remedy) : "";
}

Remedy hint_from_name(std::string_view name) {
  for (const HintEntry& entry : kHints) {
    if (entry.name.view() == name) return entry.hint;
  }
  return Remedy::kNone;
}

std::string command_hint(Remedy hint, const std::vector<std::string>& arguments) {
  std::string wording(hint_entry(hint).for_command);
  if (const auto at = wording.find(kJoinPlaceholder); at != wording.npos) {
    const bool is_hub = !arguments.empty() && arguments.front() == "hub";
    wording.replace(at, kJoinPlaceholder.size(), is_hub ? "ginnel join --hub" : "ginnel join");
  }
  return fill_in(wording, arguments);
}

std::string command_hint(const Error& error) {
  return error.hint.empty() ? command_hint(error.remedy, error.remedy_arguments) : error.hint;
}

std::string with_command_hint(const std::string& text, Remedy hint,
                              const std::vector<std::string>& arguments) {
  return hint == Remedy::kNone ? text : text + "; " + command_hint(hint, arguments);
}

std::string library_hint(Remedy hint, const std::vector<std::string>& arguments) {
  return fill_in(hint_entry(hint).for_library, arguments);
}

// An error from the daemon's local API arrives with the wording for the command. That stays only if
// the daemon is newer, and this library does not know the hint.
Error with_library_hint(Error error) {
  if (std::string hint = library_hint(error.remedy, error.remedy_arguments); !hint.empty())
    error.hint = std::move(hint);
  hide_internal_hint(error.remedy, error.remedy_arguments);
  return error;
}

void hide_internal_hint(Remedy& remedy, std::vector<std::string>& arguments) {
  if (hint_entry(remedy).is_public) return;
  remedy = Remedy::kNone;
  arguments.clear();
}

void adapt_remedy_for_hub(Error& error) {
  if (hint_entry(error.remedy).for_command.find(kJoinPlaceholder) != std::string_view::npos)
    error.set_remedy(error.remedy, {"hub"});
}

}  // namespace ginnel
