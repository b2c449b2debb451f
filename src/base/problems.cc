// The table of problems. To add a health code or a hint, add its entry here and use it:
// CMakeLists.txt derives the constant from this file.
#include "base/problems.h"

#include <ginnel/remedy.h>

#include <algorithm>
#include <array>

#include "base/exit_code.h"
#include "base/problem_ids.h"

namespace ginnel {
namespace {

// --- Codes

struct CodeEntry {
  constexpr CodeEntry(Errc code, std::string_view text, int exit_status, std::string_view help = "")
      : errc(code), name(text), exit(exit_status), explanation(help) {}
  constexpr CodeEntry(HealthCode code, std::string_view text, Severity usual, std::string_view help)
      : health(code), name(text), severity(usual), explanation(help) {}

  std::optional<Errc> errc;
  std::optional<HealthCode> health;
  std::string_view name;
  int exit = kExitFailed;
  Severity severity = Severity::kWarning;
  std::string_view explanation;
};

constexpr CodeEntry kCodes[] = {
    // The errors of calls. `ginnel help` adds what hub_errors.cc says about a code.
    {Errc::kUsage, "E_USAGE", kExitUsage,
     "The command line is invalid or uses an unsupported feature. Nothing was done. See `ginnel "
     "COMMAND --help` for examples."},
    {Errc::kFile, "E_FILE", kExitUsage,
     "A file or directory could not be read or written: it is missing, it is not a regular file, "
     "or the disk is full. Check the path in the message."},
    {Errc::kNotRunning, "E_NOT_RUNNING", kExitNotRunning,
     "No daemon is listening on the control socket. Start it with `ginnel up` (after `ginnel join` "
     "on a new host). If it uses another directory, set --dir or GINNEL_DIR."},
    {Errc::kPermission, "E_PERMISSION", kExitPermission,
     "Access to a file, socket or device was denied. Nothing was changed. Run the command as the "
     "owner of the node's directory, or with sudo."},
    {Errc::kTokenMalformed, "E_TOKEN_MALFORMED", kExitPermission,
     "This is not a valid join token. Tokens start with ginnel1- and end with a checksum, so it "
     "was probably truncated. Copy it again, or create a new one with `ginnel invite`."},
    {Errc::kTokenInvalid, "E_TOKEN_INVALID", kExitPermission,
     "The hub does not recognize this token. It belongs to another network, or the admin key that "
     "signed it was removed. Create a new one with `ginnel invite`."},
    {Errc::kTokenUsed, "E_TOKEN_USED", kExitPermission,
     "This token has been used up by other nodes. Create a new one with `ginnel invite`, adding "
     "--uses N to enroll several nodes."},
    {Errc::kTokenExpired, "E_TOKEN_EXPIRED", kExitPermission,
     "This token has expired. Create a new one with `ginnel invite`, adding --ttl for a longer "
     "lifetime. If it was just issued, check the clocks on both machines."},
    {Errc::kTokenRevoked, "E_TOKEN_REVOKED", kExitPermission,
     "This token has been canceled. Ask an administrator for a new one."},
    {Errc::kKeyUnreadable, "E_KEY_UNREADABLE", kExitPermission,
     "A key file is corrupt or unreadable, or its passphrase is missing or wrong. Check the "
     "ownership of the files in state/. If the key is lost, restore it from a backup, or join "
     "again with a new Id."},
    {Errc::kKeyFileMode, "E_KEY_FILE_MODE", kExitPermission,
     "A secret file is readable by other users and may be compromised. Run chmod 600 on it, and "
     "replace the key if it may have been read."},
    {Errc::kSharedSecret, "E_SHARED_SECRET", kExitFailed,
     "This network uses a shared secret, so individual nodes cannot be revoked. Generate a new "
     "secret and distribute it to the nodes that should remain."},
    {Errc::kSecretWeak, "E_SECRET_WEAK", kExitConfig,
     "The secret is too easy to guess: it is empty, short, a word, or has too few distinct "
     "characters. Use a random secret of at least 22 characters."},
    {Errc::kUnknownPeer, "E_UNKNOWN_PEER", kExitNotFound,
     "No peer has this name or Id, or the name is ambiguous. Run `ginnel peers` to list known "
     "peers, and use the Id if several share a name."},
    {Errc::kUnknownKey, "E_UNKNOWN_KEY", kExitNotFound,
     "This member has no such key in the cluster's shared data. It was never written or has been "
     "deleted. Run `ginnel metadata ls` to list keys."},
    {Errc::kConflict, "E_CONFLICT", kExitFailed,
     "The key has changed since it was read, so nothing was written. Read it again and retry."},
    {Errc::kHubUnreachable, "E_HUB_UNREACHABLE", kExitUnreachable},
    {Errc::kUnreachable, "E_UNREACHABLE", kExitUnreachable,
     "The peer is known but currently unreachable, both directly and through a hub. Nothing was "
     "sent. Run `ginnel why PEER` to see each attempt."},
    {Errc::kNoSubscriber, "E_NO_SUBSCRIBER", kExitUnreachable,
     "The peer is reachable, but no program there consumes this channel. Start one, such as "
     "`ginnel sub CHANNEL --consume`, or increase --timeout to wait for it. From `pub`: no node "
     "consumes the channel, or one has just stopped. Observers see the messages, but confirm "
     "none."},
    {Errc::kTimeout, "E_TIMEOUT", kExitUnreachable,
     "The operation timed out and may or may not have taken effect. A late message is still "
     "delivered at most once. Increase --timeout, or run `ginnel why PEER`."},
    {Errc::kConfigSyntax, "E_CONFIG_SYNTAX", kExitConfig,
     "ginnel.toml has a syntax error at the line and column shown, often a missing quote or "
     "bracket. Strings must be in double quotes."},
    {Errc::kConfigKey, "E_CONFIG_KEY", kExitConfig,
     "ginnel.toml contains a key or section that is unknown or not supported in this version. "
     "Correct or remove it. Run `ginnel help config` to list all keys."},
    {Errc::kConfigValue, "E_CONFIG_VALUE", kExitConfig,
     "A value in ginnel.toml or the environment has the wrong type or is out of range. The message "
     "shows what is expected."},
    {Errc::kNoQuorum, "E_NO_QUORUM", kExitNoQuorum,
     "There is no Master, usually because a majority of the voters is unreachable or has lost its "
     "state. Traffic is not affected. `ginnel status` shows the cause."},
    {Errc::kNotMaster, "E_NOT_MASTER", kExitNoQuorum,
     "The Master changed, or a lock was lost because its lease was not renewed in time. Try again. "
     "Writes made in the meantime are safe if the storage checks the fencing token."},
    {Errc::kPortBusy, "E_PORT_BUSY", kExitFailed,
     "The port is in use by another program, named in the message if known. Stop it, or choose "
     "another port. For the node's UDP port, that is `ginnel config set node.listen PORT`. A hub "
     "also needs the next port up."},
    {Errc::kAddressInUse, "E_ADDRESS_IN_USE", kExitFailed,
     "The overlay's IPv4 range is already in use on the interface shown, where it hides the "
     "hosts that have a member's address. Free up the range, or create the network with a "
     "different --cidr. For a route, it means that the range is reachable locally, so the route is "
     "ignored."},
    {Errc::kNameClash, "E_NAME_CLASH", kExitFailed,
     "Two Ids claim the same name or overlay address. The first one seen keeps it. Rename the "
     "other, or revoke the old one if it no longer exists. Likewise, if two networks on one host "
     "share a short name, the first keeps it; the full name always works."},
    {Errc::kNotAHub, "E_NOT_A_HUB", kExitFailed,
     "This command needs a hub. Run `ginnel hubs` to list them."},
    {Errc::kAlreadyRunning, "E_ALREADY_RUNNING", kExitFailed,
     "A daemon is already running in this directory. Stop it with `ginnel down`, or choose another "
     "directory with --dir."},
    {Errc::kNameTaken, "E_NAME_TAKEN", kExitFailed,
     "Another node or WireGuard client already has this name. Choose a different --name. A name "
     "that the policy relies on needs a token from `ginnel invite --name`."},
    {Errc::kWrongApp, "E_WRONG_APP", kExitFailed,
     "The gossip cluster runs a different application protocol, which would misinterpret this "
     "message. `event` and `query` require members started with --app serf or --app ginnel. "
     "`metadata` requires --app ginnel."},
    {Errc::kReplyFailed, "E_REPLY_FAILED", kExitFailed,
     "The program handling the request failed. With `ginnel reply`, the code is the exit status of "
     "its command, and the text is the end of its stderr."},
    {Errc::kDenied, "E_DENIED", kExitFailed,
     "The receiver does not allow this peer or file path. If an ACL is the cause, `ginnel why "
     "PEER` and `ginnel policy test` identify it. From `join`, the message includes the hub's "
     "reason. Administrative commands need an admin key on this node; see `ginnel admin ls`. From "
     "`status`:"},
    {Errc::kExists, "E_EXISTS", kExitFailed,
     "The destination already exists with different content and was not overwritten."},
    {Errc::kWrongNetwork, "E_WRONG_NETWORK", kExitPermission,
     "The remote node has a certificate from a different network. Check that the token or hub list "
     "belongs to the intended network."},
    {Errc::kHubName, "E_HUB_NAME", kExitUnreachable},
    {Errc::kClock, "E_CLOCK", kExitUnreachable},
    {Errc::kHandshake, "E_HANDSHAKE", kExitUnreachable},
    {Errc::kCertificate, "E_CERTIFICATE", kExitPermission},
    {Errc::kRevoked, "E_REVOKED", kExitPermission},
    {Errc::kDuplicateIdentity, "E_DUPLICATE_IDENTITY", kExitPermission},
    {Errc::kVersion, "E_VERSION", kExitFailed},
    {Errc::kNotServed, "E_NOT_SERVED", kExitUnreachable,
     "The peer is not serving this port, or has no request handler for this channel."},
    {Errc::kRefused, "E_REFUSED", kExitUnreachable,
     "The peer serves this port but refused the connection: the target program is not running, "
     "`serve --allow` excludes this node, or too many streams are open. From `req`: the responder "
     "is overloaded and did not run the request."},
    {Errc::kWouldBlock, "E_WOULD_BLOCK", kExitFailed,
     "The send window is full because the peer is consuming messages too slowly. Nothing was lost. "
     "Wait and send again."},
    {Errc::kTooLarge, "E_TOO_LARGE", kExitFailed,
     "The data exceeds a size limit: 16 MiB for a reliable message, 512 bytes for a shared key, or "
     "1 MiB for a shared value."},
    {Errc::kClosed, "E_CLOSED", kExitFailed,
     "The node or channel was closed while the operation was in progress."},
    {Errc::kCancelled, "E_CANCELLED", kExitFailed, "The operation was canceled or interrupted."},
    {Errc::kNotJoined, "E_NOT_JOINED", kExitFailed,
     "This directory has no node identity. Create a network with `ginnel init --hub`, or join one "
     "with `ginnel join --token-file FILE`."},
    {Errc::kNoTun, "E_NO_TUN", kExitFailed,
     "A TUN device could not be created, so the node uses userspace networking: peers reach the "
     "TCP ports in ports.serve, and local programs connect through proxy.listen or `ginnel nc`. If "
     "that is enough, set tun.enable = \"no\". Otherwise run as root or grant CAP_NET_ADMIN, and "
     "check that /dev/net/tun exists."},
    {Errc::kLimit, "E_LIMIT", kExitFailed,
     "A fixed limit was reached, such as the number of subscriptions. The message names the limit. "
     "Release what is no longer needed, then try again."},
    {Errc::kUnavailable, "E_UNAVAILABLE", kExitUnreachable,
     "The key-value store is unreachable, stopped or missing, and the message says which. Nothing "
     "was written, so the call can be repeated. `ginnel status` shows where the store is. From "
     "`metadata`: this member has not synced since it started, so the key may exist."},
    {Errc::kOutcomeUnknown, "E_OUTCOME_UNKNOWN", kExitOutcomeUnknown,
     "A write was sent to the key-value store, but its result did not arrive in time. It may have "
     "been applied, or may still be. Repeating it is safe if it had --expected-revision or "
     "--request-id."},
    {Errc::kFenced, "E_FENCED", kExitFailed,
     "The key was last written with a newer fencing token, so nothing was written. The lock has "
     "passed to another holder. Acquire it again, and read the key again."},
    {Errc::kInternal, "E_INTERNAL", kExitFailed,
     "This is a bug in Ginnel. Please report it with the version and steps to reproduce."},

    // Problems that no call returns.
    {HealthCode::kCapability, "E_CAPABILITY", Severity::kWarning,
     "Creating a TUN device requires CAP_NET_ADMIN; without it, only messaging works. Run as root, "
     "grant the capability to the binary (setcap cap_net_admin+ep), or set AmbientCapabilities= in "
     "the systemd unit."},
    {HealthCode::kDisk, "E_DISK", Severity::kError,
     "The disk holding the state directory or control socket is full, read-only or failing. The "
     "node keeps running with its state in memory until the disk is writable. Until then, a hub "
     "cannot enroll nodes, and commands fail if the control socket could not be created."},
    {HealthCode::kHostChanged, "E_HOST_CHANGED", Severity::kError,
     "Another program changed host settings that the node manages: the TUN device's addresses or "
     "MTU, routes, firewall tables, or names in /etc/hosts or systemd-resolved. The node restores "
     "them and reports it in `ginnel events`. The check fails while it cannot, or while nft hangs. "
     "If another program keeps interfering, configure it to ignore Ginnel's device and DNS "
     "settings."},
    {HealthCode::kNames, "E_NAMES", Severity::kWarning,
     "Programs on this host cannot resolve the network's names. The node looks up its own name and "
     "those of the policy, as `getent ahosts` would, and queries the resolvers of split domains. "
     "Usually /etc/hosts is not writable or has another entry for the name, /etc/nsswitch.conf or "
     "/etc/resolv.conf bypasses Ginnel, a resolver is down, or the kernel cannot redirect the "
     "queries for split domains."},
    {HealthCode::kExpiresSoon, "E_EXPIRES_SOON", Severity::kWarning,
     "A certificate expires within 14 days, usually because its node has been offline for weeks. "
     "The node renews it as soon as it reaches a hub. `ginnel nodes` shows the dates, `ginnel "
     "nodes readmit NAME` renews the certificate of an offline node, even after it has expired, "
     "and `ginnel revoke --retire NAME` removes a node that is gone."},
    {HealthCode::kUnreadable, "E_UNREADABLE", Severity::kError,
     "An admin has signed a record that this release cannot read. Unless it is optional, it may "
     "take access away, so the node denies all traffic. Upgrade the node. If the key was stolen, "
     "`ginnel admin remove` voids the record on all nodes. In an emergency, add [[allow]] rules to "
     "ginnel.toml, set network.ignore_unreadable to the override code in the message, and run "
     "`ginnel config reload`. The node then applies those rules, and the last policy that it can "
     "read."},
    {HealthCode::kLevel, "E_LEVEL", Severity::kWarning,
     "Every node has been upgraded, but the network still uses the formats of an earlier "
     "release. Once you no longer need to roll back to that one, run `ginnel level --raise` on a "
     "node with an admin key. Some features and security fixes take full effect only then."},
    {HealthCode::kNoNewcomers, "E_NO_NEWCOMERS", Severity::kWarning,
     "This hub could not enroll a node that had a valid token: the address range is exhausted, the "
     "node limit is reached, or the hub's own certificate is not valid. List nodes with `ginnel "
     "nodes`, and free an unused name and address with `ginnel revoke NAME`. The name of a revoked "
     "node needs a token from `ginnel invite --name NAME`. The rejected token remains valid."},
    {HealthCode::kThrottled, "E_THROTTLED", Severity::kWarning,
     "The named member or address has kept causing more control work than its budget allows, so "
     "this node delays or drops its requests. Other nodes are served as usual. Look for a program "
     "there that restarts, takes locks or changes its subscriptions in a loop. If it is hostile, "
     "run `ginnel revoke NAME`, or block the address."},
    {HealthCode::kRpFilter, "E_RP_FILTER", Severity::kWarning,
     "Strict reverse path filtering (RFC 3704) drops packets that arrive on a different interface "
     "than replies would use, which prevents failover between uplinks. `ginnel doctor --fix` sets "
     "net.ipv4.conf.all.rp_filter to 2 (loose) until reboot. Use /etc/sysctl.d to make it "
     "permanent."},
    {HealthCode::kForwarding, "E_FORWARDING", Severity::kWarning,
     "The kernel does not handle packets as the routes require: a firewall drops forwarded "
     "packets, another program's routing rule takes precedence, or nftables is unavailable. "
     "`ginnel status` shows the cause and how to fix it. `ginnel doctor` also names the host's "
     "firewalls. Ginnel opens ufw's and Docker's itself; see `ginnel help tun.open_firewall`. Any "
     "other must allow forwarding, ports.serve, and port 7653 for clients' DNS, on Ginnel's "
     "device."},
    {HealthCode::kNoRouter, "E_NO_ROUTER", Severity::kError,
     "A subnet route or exit node has no working router: all are offline or blocked, or none "
     "advertises what the policy assigns. A hub checks every assigned route, and warns when a peer "
     "lacks another. See `ginnel route ls`."},
    {HealthCode::kNoGateway, "E_NO_GATEWAY", Severity::kError,
     "The gateway of some WireGuard clients is offline or no longer a member, so they cannot reach "
     "the network. Hubs report this. Start the gateway, export the clients with another one, or "
     "revoke them. See `ginnel nodes`. As a warning from the gateway itself, it means that their "
     "files have its former address or key. See `ginnel policy show`."},
    {HealthCode::kUdpBuffers, "E_UDP_BUFFERS", Severity::kWarning,
     "The system limit on socket receive buffers is low, so packet bursts may be dropped. `ginnel "
     "doctor --fix` raises net.core.rmem_max and wmem_max until reboot. Use /etc/sysctl.d to make "
     "it permanent."},
    {HealthCode::kNoBbr, "E_NO_BBR", Severity::kWarning,
     "The kernel refuses the congestion control BBR, so the TCP fallback is slow on a lossy link. "
     "Run `modprobe tcp_bbr`, and list that module in /etc/modules-load.d."},
    {HealthCode::kHostsReadOnly, "E_HOSTS_READ_ONLY", Severity::kWarning,
     "Peer names are published in /etc/hosts, which is not writable. "
     "Make it writable, or set dns.names = \"off\" and use addresses."},
    {HealthCode::kLeftovers, "E_LEFTOVERS", Severity::kWarning,
     "A node whose device is gone left entries in /etc/hosts that may now point to the wrong host. "
     "Running "
     "`ginnel up`, `down`, `leave` or `doctor --fix` as root removes them."},
    {HealthCode::kUplink, "E_UPLINK", Severity::kWarning,
     "An interface with a default route reaches no hub, or the only ones left must not be used. "
     "`ginnel status` lists the uplinks. A backup that blocks UDP is reported too: it still takes "
     "over through TCP, but only after about ten seconds."},
    {HealthCode::kHubPublic, "E_HUB_PUBLIC", Severity::kWarning,
     "hub.public does not appear to reach this hub: most nodes use another address, or it is not "
     "local and does not respond. Nodes with new tokens may fail to join. If it is unset, the hub "
     "cannot issue tokens. Set it to this host's public address and port. Behind a NAT, it can be "
     "checked only while a node outside is connected."},
    {HealthCode::kWitness, "E_WITNESS", Severity::kWarning,
     "The hubs elect a Master, which coordinates work that must run only once. With two hubs, the "
     "second cannot distinguish a failed Master from a partition, so it does not take over. Run "
     "`ginnel hub promote PEER` to give an always-on peer a tiebreaking vote; then either hub can "
     "fail."},
    {HealthCode::kHubKeys, "E_HUB_KEYS", Severity::kWarning,
     "`ginnel init` leaves the root key and an admin key on the first hub, which needs neither. To "
     "make a break-in there recoverable, run `ginnel admin move-root FILE` on the hub and take "
     "FILE offline. On a trusted node, run `ginnel admin add --request` and `ginnel admin remove "
     "HUB --keep-all --request`, and sign and import each request as `ginnel admin add --help` "
     "shows."},
    {HealthCode::kMtuBlackHole, "E_MTU_BLACK_HOLE", Severity::kWarning,
     "Large packets to a hub are silently dropped, usually because a firewall blocks ICMP. Ginnel "
     "discovers the path MTU itself, but other programs may stall. Allow ICMP \"fragmentation "
     "needed\" (IPv6: \"packet too big\"), or lower the MTU of the outgoing interface."},
};

// Returns null if there is none.
const CodeEntry* find_code(const auto& key, auto member) {
  const auto* entry = std::ranges::find(kCodes, key, member);
  return entry == std::end(kCodes) ? nullptr : entry;
}

const CodeEntry& errc_entry(Errc code) {
  const CodeEntry* entry = find_code(std::optional(code), &CodeEntry::errc);
  return entry ? *entry : *find_code(std::optional(Errc::kInternal), &CodeEntry::errc);
}

// --- Hints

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
     "call on_message() on that node, or run: ginnel sub {0} --consume"},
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
     "revoke those that you do not recognize, then add --admit",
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

std::string_view code_name(Errc code) { return errc_entry(code).name; }
int exit_code(Errc code) { return errc_entry(code).exit; }

std::string_view severity_name(Severity severity) {
  return severity == Severity::kOk ? "ok" : severity == Severity::kWarning ? "warning" : "error";
}

ProblemCode::ProblemCode(HealthCode code)
    : name_(find_code(std::optional(code), &CodeEntry::health)->name) {}

std::optional<Errc> ProblemCode::errc() const {
  const CodeEntry* entry = find_code(name_, &CodeEntry::name);
  return entry ? entry->errc : std::nullopt;
}

Severity ProblemCode::severity() const {
  const CodeEntry* entry = find_code(name_, &CodeEntry::name);
  return entry ? entry->severity : Severity::kWarning;
}

std::string_view ProblemCode::explanation() const {
  const CodeEntry* entry = find_code(name_, &CodeEntry::name);
  return entry ? entry->explanation : "";
}

std::vector<std::string_view> problem_code_names() {
  std::vector<std::string_view> out;
  for (const CodeEntry& entry : kCodes) out.push_back(entry.name);
  return out;
}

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
  if (hint_entry(error.remedy).for_command.contains(kJoinPlaceholder))
    error.set_remedy(error.remedy, {"hub"});
}

}  // namespace ginnel
