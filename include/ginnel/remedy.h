/// @file
/// The values of Error::remedy: the fixes on which a program can act. Other errors have only a
/// hint.
///
/// Names and numbers never change, and later releases may add values. C, Python, Go and JSON use
/// the name that remedy_name() returns, which is the enumerator in snake case: "diagnose_peer".
#pragma once
#include <ginnel/error.h>

namespace ginnel {

/// What to do about an error. Error::remedy_arguments holds the arguments, in the order given here.
enum class Remedy : std::uint16_t {
  /// There is no remedy; Error::hint may still have advice.
  kNone = 0,
  /// The peer is unreachable; ask diagnostics().why(). Argument: peer.
  kDiagnosePeer = 3,
  /// The peer did not respond; ask diagnostics().why(). Argument: peer.
  kDiagnoseTimeout = 4,
  /// Start the daemon, or wait for it.
  kStartDaemon = 100,
  /// Another node is running in the state directory.
  kStopDaemonOrChangeDirectory = 102,
  /// Choose another state directory.
  kChangeDirectory = 104,
  /// Choose another UDP port.
  kChangeListenPort = 111,
  /// The state directory has no identity; join or create a network.
  kJoinOrCreate = 200,
  /// The host name is unsuitable, so give the node a name.
  kSetNodeName = 204,
  /// Join with a new token.
  kGetToken = 207,
  /// Join under another name.
  kChooseNodeName = 214,
  /// The hub is busy; join again later.
  kRetryJoin = 215,
  /// Join with an empty state directory and a new token. Argument: "hub" on a hub, otherwise none.
  kJoinWithNewIdentity = 218,
  /// The peer must subscribe first. Argument: channel.
  kSubscribe = 300,
  /// The peer must handle requests first. Argument: channel.
  kHandleRequests = 301,
  /// Confirm the pending policy. Argument: policy id.
  kConfirmPolicy = 406,
  /// Allow the service in the policy. Argument: such as "channel/jobs" or "tcp/80".
  kAllowService = 412,
  /// Ask a node with an admin key. Argument: their names, joined with " or ".
  kUseAdminNode = 602,
  /// Acquire the lock again, to get a newer fencing token.
  kReacquireLock = 713,
  /// Choose the address that a gossip member advertises.
  kSetAdvertiseAddress = 803,
  /// Choose another port for a gossip member.
  kChangeBindPort = 804,
};

}  // namespace ginnel
