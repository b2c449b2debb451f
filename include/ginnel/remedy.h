/// @file
/// The values of Error::remedy: what the user can do about an error.
///
/// Names and numbers never change, and later releases add values. C, Python and JSON use the name
/// that remedy_name() returns, which is the enumerator in snake case: "diagnose_peer".
#pragma once
#include <ginnel/error.h>

namespace ginnel {

// To add a remedy, append it to its group. The compiler then asks for its name and its two
// wordings. Include this file only from source files, so that an addition recompiles little.

/// What to do about an error. Error::remedy_arguments holds the arguments, in the order given here.
enum class Remedy : std::uint16_t {
  // Finding the cause.
  kNone = 0,  ///< There is no remedy; Error::hint may still have advice.
  kDiagnoseHost,
  kDiagnoseHub,
  kDiagnosePeer,     ///< Argument: peer.
  kDiagnoseTimeout,  ///< Argument: peer.
  kShowStatus,
  kListHubs,
  kListPeers,
  kListPeersWithoutHub,
  kListNamesInUse,
  kListNodes,
  kListMembers,
  kShowMaster,
  kShowAuditLog,
  kCompareVersions,
  kCheckConfig,
  kSendTraffic,
  kCheckPeerStatus,
  kCheckMembers,
  kCheckHubsForPath,

  // The daemon, the state directory and the configuration.
  kStartDaemon = 100,
  kStopDaemon,
  kStopDaemonOrChangeDirectory,
  kRunAsOwner,
  kChangeDirectory,
  kChangeUserOrDirectory,
  kShortenDirectory,
  kReplaceOrChangeDirectory,
  kLeaveOrChangeDirectory,
  kOmitNetworkSettings,
  kChangeSetting,  ///< Arguments: key, value.
  kChangeListenPort,
  kChangeHubListenPort,
  kChangeHubPublicPort,
  kChangeProbePort,
  kSetPublicAddress,
  kUseReverseProxy,
  kGenerateSecret,
  kRestoreSecret,
  kRevertName,
  kRemoveHubSection,
  kRestoreHub,  ///< Argument: alternative.
  kUseHubBackup,
  kAllowPeer,  ///< Argument: Id.
  kRepairDisk,
  kUpdateLocalRules,
  kProvideTunDevice,

  // Creating and joining a network.
  kJoinOrCreate = 200,
  kCreateConfig,
  kCreateAsHubOrJoin,
  kCheckNetworkSettings,
  kSetNodeName,
  kUseDistinctNames,
  kJoinWithSecret,
  kGetToken,
  kRecreateToken,
  kGetHubToken,
  kJoinAsHub,
  kJoinAsHubOrRemoveSection,
  kJoinEphemeral,
  kJoinPermanently,
  kChooseNodeName,
  kRetryJoin,
  kRepairHubAndRetry,
  kReenrollAsHub,
  kJoinWithNewIdentity,  ///< Argument: "hub" on a hub, otherwise none.
  kRetryOrRejoin,        ///< Argument: "hub" on a hub, otherwise none.
  kReadmitOrRejoin,      ///< Argument: "hub" on a hub, otherwise none.
  kEnrollAsNewNode,      ///< Argument: "hub" on a hub, otherwise none.
  kReenrollClone,        ///< Argument: "hub" on a hub, otherwise none.
  kAllowOnHub,
  kCheckHubOrItsAddress,
  kAskToExtendAccess,
  kAskToReadmit,

  // Messages, requests, streams and connections.
  kSubscribe = 300,  ///< Argument: channel.
  kHandleRequests,   ///< Argument: channel.
  kSendAcknowledged,
  kUseSystemPing,
  kAllowCaller,

  // Access rules.
  kShowPolicy = 400,
  kShowPeerPolicy,
  kCheckPolicySyntax,
  kCheckPolicyOptions,
  kApplyPolicy,
  kApplyConfirmedPolicy,
  kConfirmPolicy,  ///< Argument: policy id.
  kRollBackById,
  kRollBackFurther,
  kApproveName,  ///< Arguments: Id, name.
  kApproveNameOrRevoke,
  kBindEphemeralName,  ///< Argument: name.
  kAllowService,       ///< Argument: the service, such as "channel/jobs" or "tcp/80".

  // Tokens and nodes.
  kCheckInviteOptions = 500,
  kInviteEphemeral,
  kInviteHub,
  kInviteNewNode,
  kInviteReplacement,
  kListTokens,
  kChangeAddressOrCancelToken,
  kChangeAddressOrReplace,
  kReleaseAddress,
  kSetEndDate,
  kRemoveEndDate,
  kExtendAccess,  ///< Argument: node.
  kRevokeNow,
  kRevokeElsewhere,
  kAskToRevoke,  ///< Argument: node.
  kAskToRetire,  ///< Argument: node.
  kRetire,       ///< Argument: node.
  kRetireLater,
  kRevokeStrangersAndConfirm,
  kRevokeImpostor,
  kRevokeHubOrCancelToken,
  kReadmitHubs,
  kUseNodeId,
  kRenameNode,
  kRemoveNodeTags,
  kListOwners,
  kReplaceWgClient,
  kAddWgClientAgain,
  kMoveWgClient,  ///< Argument: client.
  kChangeNodeSettings,
  kWaitForHub,
  kRaiseLevel,
  kShowLevel,
  kUpgradeOrForce,
  kUseSharedSecret,

  // Keys.
  kAddAdminKey = 600,
  kAddAdminKeyWithRoot,
  kUseAdminNode,  ///< Argument: the nodes that have a key, joined with " or ".
  kUseHubOrAdminNode,
  kUseHubOrAddAdminKey,
  kRequestAdminKey,
  kListAdminKeys,
  kUseKeyFingerprint,
  kChooseKeyName,
  kRotateAdminKey,
  kRotateOrRemoveAdminKey,
  kRemoveAnyAdminKey,
  kRemoveNodesAdminKey,
  kRemoveOwnersAdminKey,  ///< Argument: key.
  kRemoveForkedAdminKey,
  kRemoveCopiedAdminKey,  ///< Argument: key.
  kRemoveDishonestAdminKey,
  kRemoveOwnEndDate,  ///< Argument: node.
  kWaitOrNameLastGood,
  kFindRecord,
  kFindFork,
  kKeepHubInvitations,
  kMoveRootKey,  ///< Argument: path.
  kListNodeKeys,
  kCheckDiskForKey,

  // The election, locks and the key-value store.
  kAddWitness = 700,
  kAddHubFirst,
  kHandOverVote,  ///< Argument: hub.
  kRemoveVoter,
  kStartHubsOrRecover,
  kStopCloneAndPromote,  ///< Argument: voter.
  kRepairVoters,
  kNameHubToRecover,
  kRecoverWithSlot,
  kCheckEtcd,
  kListLocks,
  kListKeys,
  kNewRequestId,
  kReacquireLock,
  kCheckStore,
  kRestoreStore,
  kRestoreStoreElsewhere,
  kResumeStoreMove,
  kMoveStoreFirst,
  kWaitOrForce,
  kUseStoreBackup,

  // Gossip and metadata.
  kListMetadata = 800,
  kCheckMetadataKey,
  kShortenTags,
  kSetAdvertiseAddress,
  kChangeBindPort,
  kBindLocalAddress,
  kUseGinnelApp,
};

}  // namespace ginnel
