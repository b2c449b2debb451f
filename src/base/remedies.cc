#include "base/remedies.h"

#include <ginnel/remedy.h>

// A remedy that is missing from the switch below must not compile, whatever the build's flags.
#pragma GCC diagnostic error "-Wswitch"

namespace ginnel {

std::string_view remedy_name(Remedy remedy) {
  using enum Remedy;
  switch (remedy) {
    case kNone: break;
    case kDiagnoseHost: return "diagnose_host";
    case kDiagnoseHub: return "diagnose_hub";
    case kDiagnosePeer: return "diagnose_peer";
    case kDiagnoseTimeout: return "diagnose_timeout";
    case kShowStatus: return "show_status";
    case kListHubs: return "list_hubs";
    case kListPeers: return "list_peers";
    case kListPeersWithoutHub: return "list_peers_without_hub";
    case kListNamesInUse: return "list_names_in_use";
    case kListNodes: return "list_nodes";
    case kListMembers: return "list_members";
    case kShowMaster: return "show_master";
    case kShowAuditLog: return "show_audit_log";
    case kCompareVersions: return "compare_versions";
    case kCheckConfig: return "check_config";
    case kSendTraffic: return "send_traffic";
    case kCheckPeerStatus: return "check_peer_status";
    case kCheckMembers: return "check_members";
    case kCheckHubsForPath: return "check_hubs_for_path";

    case kStartDaemon: return "start_daemon";
    case kStopDaemon: return "stop_daemon";
    case kStopDaemonOrChangeDirectory: return "stop_daemon_or_change_directory";
    case kRunAsOwner: return "run_as_owner";
    case kChangeDirectory: return "change_directory";
    case kChangeUserOrDirectory: return "change_user_or_directory";
    case kShortenDirectory: return "shorten_directory";
    case kReplaceOrChangeDirectory: return "replace_or_change_directory";
    case kLeaveOrChangeDirectory: return "leave_or_change_directory";
    case kOmitNetworkSettings: return "omit_network_settings";
    case kChangeSetting: return "change_setting";
    case kChangeListenPort: return "change_listen_port";
    case kChangeHubListenPort: return "change_hub_listen_port";
    case kChangeHubPublicPort: return "change_hub_public_port";
    case kChangeProbePort: return "change_probe_port";
    case kSetPublicAddress: return "set_public_address";
    case kUseReverseProxy: return "use_reverse_proxy";
    case kGenerateSecret: return "generate_secret";
    case kRestoreSecret: return "restore_secret";
    case kRevertName: return "revert_name";
    case kRemoveHubSection: return "remove_hub_section";
    case kRestoreHub: return "restore_hub";
    case kUseHubBackup: return "use_hub_backup";
    case kAllowPeer: return "allow_peer";
    case kRepairDisk: return "repair_disk";
    case kUpdateLocalRules: return "update_local_rules";
    case kProvideTunDevice: return "provide_tun_device";

    case kJoinOrCreate: return "join_or_create";
    case kCreateConfig: return "create_config";
    case kCreateAsHubOrJoin: return "create_as_hub_or_join";
    case kCheckNetworkSettings: return "check_network_settings";
    case kSetNodeName: return "set_node_name";
    case kUseDistinctNames: return "use_distinct_names";
    case kJoinWithSecret: return "join_with_secret";
    case kGetToken: return "get_token";
    case kRecreateToken: return "recreate_token";
    case kGetHubToken: return "get_hub_token";
    case kJoinAsHub: return "join_as_hub";
    case kJoinAsHubOrRemoveSection: return "join_as_hub_or_remove_section";
    case kJoinEphemeral: return "join_ephemeral";
    case kJoinPermanently: return "join_permanently";
    case kChooseNodeName: return "choose_node_name";
    case kRetryJoin: return "retry_join";
    case kRepairHubAndRetry: return "repair_hub_and_retry";
    case kReenrollAsHub: return "reenroll_as_hub";
    case kJoinWithNewIdentity: return "join_with_new_identity";
    case kRetryOrRejoin: return "retry_or_rejoin";
    case kReadmitOrRejoin: return "readmit_or_rejoin";
    case kEnrollAsNewNode: return "enroll_as_new_node";
    case kReenrollClone: return "reenroll_clone";
    case kAllowOnHub: return "allow_on_hub";
    case kCheckHubOrItsAddress: return "check_hub_or_its_address";
    case kAskToExtendAccess: return "ask_to_extend_access";
    case kAskToReadmit: return "ask_to_readmit";

    case kSubscribe: return "subscribe";
    case kHandleRequests: return "handle_requests";
    case kSendAcknowledged: return "send_acknowledged";
    case kUseSystemPing: return "use_system_ping";
    case kAllowCaller: return "allow_caller";

    case kShowPolicy: return "show_policy";
    case kShowPeerPolicy: return "show_peer_policy";
    case kCheckPolicySyntax: return "check_policy_syntax";
    case kCheckPolicyOptions: return "check_policy_options";
    case kApplyPolicy: return "apply_policy";
    case kApplyConfirmedPolicy: return "apply_confirmed_policy";
    case kConfirmPolicy: return "confirm_policy";
    case kRollBackById: return "roll_back_by_id";
    case kRollBackFurther: return "roll_back_further";
    case kApproveName: return "approve_name";
    case kApproveNameOrRevoke: return "approve_name_or_revoke";
    case kBindEphemeralName: return "bind_ephemeral_name";
    case kAllowService: return "allow_service";

    case kCheckInviteOptions: return "check_invite_options";
    case kInviteEphemeral: return "invite_ephemeral";
    case kInviteHub: return "invite_hub";
    case kInviteNewNode: return "invite_new_node";
    case kInviteReplacement: return "invite_replacement";
    case kListTokens: return "list_tokens";
    case kChangeAddressOrCancelToken: return "change_address_or_cancel_token";
    case kChangeAddressOrReplace: return "change_address_or_replace";
    case kReleaseAddress: return "release_address";
    case kSetEndDate: return "set_end_date";
    case kRemoveEndDate: return "remove_end_date";
    case kExtendAccess: return "extend_access";
    case kRevokeNow: return "revoke_now";
    case kRevokeElsewhere: return "revoke_elsewhere";
    case kAskToRevoke: return "ask_to_revoke";
    case kAskToRetire: return "ask_to_retire";
    case kRetire: return "retire";
    case kRetireLater: return "retire_later";
    case kRevokeStrangersAndConfirm: return "revoke_strangers_and_confirm";
    case kRevokeImpostor: return "revoke_impostor";
    case kRevokeHubOrCancelToken: return "revoke_hub_or_cancel_token";
    case kReadmitHubs: return "readmit_hubs";
    case kUseNodeId: return "use_node_id";
    case kRenameNode: return "rename_node";
    case kRemoveNodeTags: return "remove_node_tags";
    case kListOwners: return "list_owners";
    case kReplaceWgClient: return "replace_wg_client";
    case kAddWgClientAgain: return "add_wg_client_again";
    case kMoveWgClient: return "move_wg_client";
    case kChangeNodeSettings: return "change_node_settings";
    case kWaitForHub: return "wait_for_hub";
    case kRaiseLevel: return "raise_level";
    case kShowLevel: return "show_level";
    case kUpgradeOrForce: return "upgrade_or_force";
    case kUseSharedSecret: return "use_shared_secret";

    case kAddAdminKey: return "add_admin_key";
    case kAddAdminKeyWithRoot: return "add_admin_key_with_root";
    case kUseAdminNode: return "use_admin_node";
    case kUseHubOrAdminNode: return "use_hub_or_admin_node";
    case kUseHubOrAddAdminKey: return "use_hub_or_add_admin_key";
    case kRequestAdminKey: return "request_admin_key";
    case kListAdminKeys: return "list_admin_keys";
    case kUseKeyFingerprint: return "use_key_fingerprint";
    case kChooseKeyName: return "choose_key_name";
    case kRotateAdminKey: return "rotate_admin_key";
    case kRotateOrRemoveAdminKey: return "rotate_or_remove_admin_key";
    case kRemoveAnyAdminKey: return "remove_any_admin_key";
    case kRemoveNodesAdminKey: return "remove_nodes_admin_key";
    case kRemoveOwnersAdminKey: return "remove_owners_admin_key";
    case kRemoveForkedAdminKey: return "remove_forked_admin_key";
    case kRemoveCopiedAdminKey: return "remove_copied_admin_key";
    case kRemoveDishonestAdminKey: return "remove_dishonest_admin_key";
    case kRemoveOwnEndDate: return "remove_own_end_date";
    case kWaitOrNameLastGood: return "wait_or_name_last_good";
    case kFindRecord: return "find_record";
    case kFindFork: return "find_fork";
    case kKeepHubInvitations: return "keep_hub_invitations";
    case kMoveRootKey: return "move_root_key";
    case kListNodeKeys: return "list_node_keys";
    case kCheckDiskForKey: return "check_disk_for_key";

    case kAddWitness: return "add_witness";
    case kAddHubFirst: return "add_hub_first";
    case kHandOverVote: return "hand_over_vote";
    case kRemoveVoter: return "remove_voter";
    case kStartHubsOrRecover: return "start_hubs_or_recover";
    case kStopCloneAndPromote: return "stop_clone_and_promote";
    case kRepairVoters: return "repair_voters";
    case kNameHubToRecover: return "name_hub_to_recover";
    case kRecoverWithSlot: return "recover_with_slot";
    case kCheckEtcd: return "check_etcd";
    case kListLocks: return "list_locks";
    case kListKeys: return "list_keys";
    case kNewRequestId: return "new_request_id";
    case kReacquireLock: return "reacquire_lock";
    case kCheckStore: return "check_store";
    case kRestoreStore: return "restore_store";
    case kRestoreStoreElsewhere: return "restore_store_elsewhere";
    case kResumeStoreMove: return "resume_store_move";
    case kMoveStoreFirst: return "move_store_first";
    case kWaitOrForce: return "wait_or_force";
    case kUseStoreBackup: return "use_store_backup";

    case kListMetadata: return "list_metadata";
    case kCheckMetadataKey: return "check_metadata_key";
    case kShortenTags: return "shorten_tags";
    case kSetAdvertiseAddress: return "set_advertise_address";
    case kChangeBindPort: return "change_bind_port";
    case kBindLocalAddress: return "bind_local_address";
    case kUseGinnelApp: return "use_ginnel_app";
  }
  return "";
}

Remedy remedy_from_name(std::string_view name) {
  if (name.empty()) return Remedy::kNone;
  for (std::uint16_t number = 1; number < kRemedyNumberLimit; ++number) {
    if (remedy_name(Remedy{number}) == name) return Remedy{number};
  }
  return Remedy::kNone;
}

std::string fill_in(std::string_view wording, std::span<const std::string> arguments) {
  std::string out;
  for (auto at = wording.find('{'); at != wording.npos; at = wording.find('{')) {
    const auto index = static_cast<std::size_t>(wording[at + 1] - '0');
    out += wording.substr(0, at);
    out += index < arguments.size() ? arguments[index] : "?";
    wording.remove_prefix(at + std::string_view("{0}").size());
  }
  return out.append(wording);
}

}  // namespace ginnel
