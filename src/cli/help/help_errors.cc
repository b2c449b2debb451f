// Explanations for `ginnel help E_CODE`. Hub connection errors and path reasons (`R_…`) are
// described where they are defined.
#include <array>
#include <cctype>
#include <optional>

#include "base/hub_errors.h"
#include "base/problems.h"
#include "cli/help/help.h"
#include "proto/path/reason.h"

namespace ginnel::cli {
namespace {

struct Paragraph {
  Errc code;
  std::string_view text;
};

constexpr std::array kParagraphs = {
    Paragraph{Errc::kUsage,
              "The command line is invalid or uses an unsupported feature. Nothing was done. See "
              "`ginnel COMMAND --help` for examples."},
    Paragraph{Errc::kFile,
              "A file or directory could not be read or written: it is missing, it is not a "
              "regular file, or the disk is full. Check the path in the message."},
    Paragraph{
        Errc::kNotRunning,
        "No daemon is listening on the control socket. Start it with `ginnel up` (after `ginnel "
        "join` on a new host). If it uses another directory, set --dir or GINNEL_DIR."},
    Paragraph{Errc::kPermission,
              "Access to a file, socket or device was denied. Nothing was changed. Run the command "
              "as the owner of the node's directory, or with sudo."},
    Paragraph{Errc::kTokenMalformed,
              "This is not a valid join token. Tokens start with ginnel1- and end with a checksum, "
              "so it was probably truncated. Copy it again, or create a new one with "
              "`ginnel invite`."},
    Paragraph{Errc::kTokenInvalid,
              "The hub does not recognize this token. It belongs to another network, or the admin "
              "key that signed it was removed. Create a new one with `ginnel invite`."},
    Paragraph{Errc::kTokenUsed,
              "This token has been used up by other nodes. Create a new one with `ginnel invite`, "
              "adding --uses N to enroll several nodes."},
    Paragraph{Errc::kTokenExpired,
              "This token has expired. Create a new one with `ginnel invite`, adding --ttl for a "
              "longer lifetime. If it was just issued, check the clocks on both machines."},
    Paragraph{Errc::kTokenRevoked,
              "This token has been canceled. Ask an administrator for a new one."},
    Paragraph{Errc::kKeyUnreadable,
              "A key file is corrupt or unreadable, or its passphrase is missing or wrong. Check "
              "the ownership of the files in state/. If "
              "the key is lost, restore it from a backup, or join again with a new Id."},
    Paragraph{Errc::kKeyFileMode,
              "A secret file is readable by other users and may be compromised. Run chmod 600 on "
              "it, and replace the key if it may have been read."},
    Paragraph{Errc::kSharedSecret,
              "This network uses a shared secret, so individual nodes cannot be revoked. Generate "
              "a new secret and distribute it to the nodes that should remain."},
    Paragraph{Errc::kSecretWeak,
              "The secret is too easy to guess: it is empty, short, a word, or has too few "
              "distinct characters. Use a random secret of at least 22 characters."},
    Paragraph{Errc::kUnknownPeer,
              "No peer has this name or Id, or the name is ambiguous. Run `ginnel peers` to list "
              "known peers, and use the Id if several share a name."},
    Paragraph{Errc::kUnknownKey,
              "This member has no such key in the cluster's shared data. It was never written or "
              "has been deleted. Run `ginnel metadata ls` to list keys."},
    Paragraph{
        Errc::kConflict,
        "The key has changed since it was read, so nothing was written. Read it again and retry."},
    Paragraph{Errc::kUnreachable,
              "The peer is known but currently unreachable, both directly and through a hub. "
              "Nothing was sent. Run `ginnel why PEER` to see each attempt."},
    Paragraph{Errc::kNoSubscriber,
              "The peer is reachable, but no program there subscribes to this channel. Start one, "
              "such as `ginnel sub CHANNEL --consume`, or increase --timeout to wait for it. From "
              "`pub`: no "
              "node subscribes to the channel, or one has just stopped."},
    Paragraph{Errc::kTimeout,
              "The operation timed out and may or may not have taken effect. A late message is "
              "still delivered at most once. Increase --timeout, or run `ginnel why PEER`."},
    Paragraph{Errc::kConfigSyntax,
              "ginnel.toml has a syntax error at the line and column shown, often a missing quote "
              "or bracket. Strings must be in double quotes."},
    Paragraph{Errc::kConfigKey,
              "ginnel.toml contains a key or section that is unknown or not supported in this "
              "version. Correct or remove it. Run `ginnel help config` to list all keys."},
    Paragraph{Errc::kConfigValue,
              "A value in ginnel.toml or the environment has the wrong type or is out of range. "
              "The message shows what is expected."},
    Paragraph{Errc::kNoQuorum,
              "There is no Master, usually because a majority of the voters is unreachable or has "
              "lost its state. Traffic is not affected. `ginnel status` shows the cause."},
    Paragraph{
        Errc::kNotMaster,
        "The Master changed, or a lock was lost because its lease was not renewed in time. Try "
        "again. Writes made in the meantime are safe if the storage checks the fencing token."},
    Paragraph{Errc::kPortBusy,
              "The UDP port is in use by another program, named in the message if known. Stop it, "
              "or change the port with `ginnel config set node.listen PORT`. A hub also needs the "
              "next port up."},
    Paragraph{Errc::kAddressInUse,
              "The overlay's IPv4 range is already in use on the interface shown, so the overlay "
              "is IPv6-only on this host. Free up the range and restart the node, or create the "
              "network with a different --cidr. For a route, it means that the range is reachable "
              "locally, so the route is ignored."},
    Paragraph{Errc::kNameClash,
              "Two Ids claim the same name or overlay address. The first one seen keeps it. Rename "
              "the other, or revoke the old one if it no longer exists. Likewise, if two networks "
              "on one host share a short name, the first keeps it; the full name always works."},
    Paragraph{Errc::kNotAHub, "This command needs a hub. Run `ginnel hubs` to list them."},
    Paragraph{Errc::kAlreadyRunning,
              "A daemon is already running in this directory. Stop it with `ginnel down`, or "
              "choose another directory with --dir."},
    Paragraph{Errc::kNameTaken,
              "Another node or WireGuard client already has this name. Choose a different --name. "
              "A name that the policy relies on needs a token from `ginnel invite --name`."},
    Paragraph{Errc::kWrongApp,
              "The gossip cluster runs a different application protocol, which would misinterpret "
              "this message. `event` and `query` require members started with --app serf or --app "
              "ginnel. `metadata` requires --app ginnel."},
    Paragraph{Errc::kReplyFailed,
              "The program handling the request failed. With `ginnel reply`, the code is the exit "
              "status of its command, and the text is the end of its stderr."},
    Paragraph{
        Errc::kDenied,
        "The receiver does not allow this peer or file path. If an ACL is the cause, `ginnel "
        "why PEER` and `ginnel policy test` identify it. From `join`, the message includes the "
        "hub's reason. Administrative commands need an admin key on this node; see `ginnel "
        "admin ls`. From `status`:"},
    Paragraph{Errc::kExists,
              "The destination already exists with different content and was not overwritten."},
    Paragraph{Errc::kWrongNetwork,
              "The remote node has a certificate from a different network. Check that the token or "
              "hub list belongs to the intended network."},
    Paragraph{Errc::kNotServed,
              "The peer is not serving this port, or has no request handler for this channel."},
    Paragraph{Errc::kRefused,
              "The peer serves this port but refused the connection: the target program is not "
              "running, `serve --allow` excludes this node, or too many streams are open. From "
              "`req`: the responder is overloaded and did not run the request."},
    Paragraph{Errc::kWouldBlock,
              "The send window is full because the peer is consuming messages too slowly. Nothing "
              "was lost. Wait and send again."},
    Paragraph{Errc::kUnavailable,
              "The key-value store is unreachable, stopped or missing, and the message says which. "
              "Nothing was written, so the call can be repeated. `ginnel status` shows where the "
              "store is."},
    Paragraph{Errc::kOutcomeUnknown,
              "A write was sent to the key-value store, but its result did not arrive in time. It "
              "may have been applied, or may still be. Repeating it is safe if it had "
              "--expected-revision or --request-id."},
    Paragraph{Errc::kFenced,
              "The key was last written with a newer fencing token, so nothing was written. The "
              "lock has passed to another holder. Acquire it again, and read the key again."},
    Paragraph{Errc::kLimit,
              "A fixed limit was reached, such as the number of subscriptions. The message names "
              "the limit. Release what is no longer needed, then try again."},
    Paragraph{Errc::kTooLarge,
              "The data exceeds a size limit: 16 MiB for a reliable message, 512 bytes for a "
              "shared key, or 1 MiB for a shared value."},
    Paragraph{Errc::kClosed, "The node or channel was closed while the operation was in progress."},
    Paragraph{Errc::kCancelled, "The operation was canceled or interrupted."},
    Paragraph{Errc::kNotJoined,
              "This directory has no node identity. Create a network with `ginnel init --hub`, or "
              "join one with `ginnel join --token-file FILE`."},
    Paragraph{Errc::kNoTun,
              "A TUN device could not be created, so the node uses userspace networking: peers "
              "reach the TCP ports in ports.serve, and local programs connect through proxy.listen "
              "or `ginnel nc`. If that is enough, set tun.enable = \"no\". Otherwise run as root "
              "or grant CAP_NET_ADMIN, and check that /dev/net/tun exists."},
    Paragraph{Errc::kInternal,
              "This is a bug in Ginnel. Please report it with the version and steps to reproduce."},
};

// Codes used by `doctor` that no command returns as an error.
struct CheckParagraph {
  std::string_view code;
  std::string_view text;
};
constexpr std::array kChecks = {
    CheckParagraph{"E_CAPABILITY",
                   "Creating a TUN device requires CAP_NET_ADMIN; without it, only messaging "
                   "works. Run as root, grant the capability to the binary (setcap "
                   "cap_net_admin+ep), or set AmbientCapabilities= in the systemd unit."},
    CheckParagraph{
        "E_DISK",
        "The disk holding the state directory or control socket is full, read-only or failing. The "
        "node keeps running with its state in memory until the disk is writable. Until then, a hub "
        "cannot enroll nodes, and commands fail if the control socket could not be created."},
    CheckParagraph{"E_HOST_CHANGED",
                   "Another program changed host settings that the node manages: the TUN device's "
                   "addresses or MTU, routes, firewall tables, or names in /etc/hosts or "
                   "systemd-resolved. The node restores them and reports it in `ginnel events`. "
                   "The check fails while it cannot, or while nft hangs. If another program keeps "
                   "interfering, "
                   "configure it to ignore Ginnel's device and DNS settings."},
    CheckParagraph{
        "E_NAMES",
        "Programs on this host cannot resolve the network's names. The node looks up its own name "
        "and those of the policy, as `getent ahosts` would, and queries the resolvers of split "
        "domains. Usually /etc/hosts is not writable or has another entry for the name, "
        "/etc/nsswitch.conf or /etc/resolv.conf bypasses Ginnel, or a resolver is down."},
    CheckParagraph{
        "E_EXPIRES_SOON",
        "A certificate expires within 14 days, usually because its node has been offline for "
        "weeks. The node renews it as soon as it reaches a hub. `ginnel nodes` shows the "
        "dates, `ginnel nodes readmit NAME` renews the certificate of an offline node, even after "
        "it has expired, and `ginnel revoke --retire NAME` removes a node that is gone."},
    CheckParagraph{
        "E_UNREADABLE",
        "An admin has signed a record that this release cannot read. Unless it is optional, it may "
        "take access away, so the node denies all traffic. Upgrade the node. If the key was "
        "stolen, `ginnel admin remove` voids the record on all nodes. In an emergency, add "
        "[[allow]] rules to ginnel.toml, set network.ignore_unreadable to the override code in the "
        "message, and run `ginnel config reload`. The node then applies those rules, and the last "
        "policy that it can read."},
    CheckParagraph{
        "E_LEVEL",
        "Every node has been upgraded, but the network still uses the formats of the previous "
        "release. Once you no longer need to roll back, run `ginnel level --raise` on a node with "
        "an "
        "admin key. Some features and security fixes take full effect only then."},
    CheckParagraph{"E_NO_NEWCOMERS",
                   "This hub could not enroll a node that had a valid token: the address range is "
                   "exhausted, the node limit is reached, or the hub's own certificate is not "
                   "valid. List nodes with `ginnel nodes`, and free an unused name and address "
                   "with `ginnel revoke NAME`. The name of a revoked node needs a token from "
                   "`ginnel invite --name NAME`. The rejected token remains valid."},
    CheckParagraph{"E_THROTTLED",
                   "The named member or address has kept causing more control work than its budget "
                   "allows, so this node delays or drops its requests. Other nodes are served as "
                   "usual. Look for a program there that restarts, takes locks or changes its "
                   "subscriptions in a loop. If it is hostile, run `ginnel revoke NAME`, or block "
                   "the address."},
    CheckParagraph{"E_RP_FILTER",
                   "Strict reverse path filtering (RFC 3704) drops packets that arrive on a "
                   "different interface than replies would use, which prevents failover between "
                   "uplinks. `ginnel doctor --fix` sets net.ipv4.conf.all.rp_filter to 2 (loose) "
                   "until reboot. Use /etc/sysctl.d to make it permanent."},
    CheckParagraph{"E_FORWARDING",
                   "The kernel does not handle packets as the routes require: a firewall drops "
                   "forwarded packets, another program's routing rule takes precedence, or "
                   "nftables is unavailable. `ginnel status` shows the cause and how to fix it."},
    CheckParagraph{"E_NO_ROUTER",
                   "A subnet route or exit node has no working router: all are offline or blocked, "
                   "or none advertises what the policy assigns. A hub checks every assigned route, "
                   "and warns when a peer lacks another. See `ginnel route ls`."},
    CheckParagraph{"E_NO_GATEWAY",
                   "The gateway of some WireGuard clients is offline or no longer a member, so "
                   "they cannot reach the network. Hubs report this. Start the gateway, export the "
                   "clients with another one, or revoke them. See `ginnel nodes`."},
    CheckParagraph{"E_UDP_BUFFERS",
                   "The system limit on socket receive buffers is low, so packet bursts may be "
                   "dropped. `ginnel doctor --fix` raises net.core.rmem_max and wmem_max until "
                   "reboot. Use /etc/sysctl.d to make it permanent."},
    CheckParagraph{"E_HOSTS_READ_ONLY",
                   "Without systemd-resolved, peer names are published in /etc/hosts, which is not "
                   "writable. Make it writable, or set dns.names = \"off\" and use addresses."},
    CheckParagraph{"E_LEFTOVERS",
                   "A killed node left entries in /etc/hosts that may now point to the wrong host. "
                   "Running `ginnel up`, `down`, `leave` or `doctor --fix` as root removes them."},
    CheckParagraph{
        "E_UPLINK",
        "An interface with a default route reaches no hub, or the only ones left must not be used. "
        "`ginnel status` lists the uplinks. A backup that blocks UDP is reported too: it still "
        "takes over through TCP, but only after about ten seconds."},
    CheckParagraph{
        "E_HUB_PUBLIC",
        "hub.public does not appear to reach this hub: most nodes use another address, or it is "
        "not local and does not respond. Nodes with new tokens may fail to join. If it is unset, "
        "the hub cannot issue tokens. Set it to this host's public address and port. Behind a NAT, "
        "it can be checked only while a node outside is connected."},
    CheckParagraph{
        "E_WITNESS",
        "The hubs elect a Master, which coordinates work that must run only once. With two hubs, "
        "the second cannot distinguish a failed Master from a partition, so it does not take over. "
        "Run `ginnel hub promote PEER` to give an always-on peer a tiebreaking vote; then either "
        "hub can fail."},
    CheckParagraph{
        "E_HUB_KEYS",
        "`ginnel init` leaves the root key and an admin key on the first hub, which needs neither. "
        "To make a break-in there recoverable, run `ginnel admin move-root FILE` on the hub and "
        "take FILE offline. On a trusted node, run `ginnel admin add --request` and `ginnel admin "
        "remove HUB --keep-all --request`, and sign and import each request as `ginnel admin add "
        "--help` shows."},
    CheckParagraph{"E_MTU_BLACK_HOLE",
                   "Large packets to a hub are silently dropped, usually because a firewall blocks "
                   "ICMP. Ginnel discovers the path MTU itself, but other programs may stall. "
                   "Allow ICMP \"fragmentation needed\" (IPv6: \"packet too big\"), or lower the "
                   "MTU of the outgoing interface."},
};

std::string sentence(std::string_view phrase) {
  std::string out(phrase);
  out.front() = static_cast<char>(std::toupper(static_cast<unsigned char>(out.front())));
  return out + ".";
}

// Returns an empty string if `code` is not a path reason.
std::string reason_help(std::string_view code) {
  for (int i = 0; i < static_cast<int>(path::Reason::kCount); ++i) {
    const auto reason = static_cast<path::Reason>(i);
    if (path::reason_code(reason) != code) continue;
    const std::string fix =
        std::string(path::reason_hint(reason)) + command_hint(path::reason_remedy(reason));
    return wrapped(std::string(code) + " (path reason): " + sentence(path::reason_text(reason)) +
                       (fix.empty() ? "" : " " + sentence(fix)),
                   "") +
           "\n";
  }
  return "";
}

}  // namespace

std::vector<std::string_view> reason_codes() {
  std::vector<std::string_view> out;
  for (int i = 0; i < static_cast<int>(path::Reason::kCount); ++i)
    out.push_back(path::reason_code(static_cast<path::Reason>(i)));
  return out;
}

std::vector<std::string_view> check_codes() {
  std::vector<std::string_view> out;
  for (const CheckParagraph& check : kChecks) out.push_back(check.code);
  return out;
}

std::string error_help(std::string_view code) {
  if (std::string text = reason_help(code); !text.empty()) return text;
  for (const CheckParagraph& check : kChecks) {
    if (check.code == code)
      return wrapped(std::string(code) + " (doctor): " + std::string(check.text), "") + "\n";
  }
  std::string text;
  std::optional<Errc> found;
  for (const Paragraph& paragraph : kParagraphs) {
    if (code_name(paragraph.code) != code) continue;
    found = paragraph.code;
    text = paragraph.text;
  }
  for (const HubErrorInfo& cause : hub_errors()) {
    if (code_name(cause.code) != code) continue;
    found = cause.code;
    text += (text.empty() ? "" : " ") + sentence(cause.message) + " " +
            sentence(command_hint(make_hub_error(cause.code, "")));
  }
  if (!found) return "";
  return wrapped(std::string(code) + " (exit " + std::to_string(exit_code(*found)) + "): " + text,
                 "") +
         "\n";
}

}  // namespace ginnel::cli
