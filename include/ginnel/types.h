/// @file
/// Status types returned by the API. All are snapshots and never refer to live state.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/id.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace ginnel {

/// The type of the current path to a peer; `path.kind` in CLI output.
enum class PathKind : std::uint8_t {
  kNone,       ///< No session yet, or all paths are down.
  kLan,        ///< Direct, on a local subnet.
  kDirect,     ///< Direct, to a configured, bound or port-mapped address.
  kPunched,    ///< Direct, established by hole punching.
  kRelayUdp,   ///< Relayed by a hub over UDP.
  kRelayTcp,   ///< Relayed by a hub over TCP.
  kDirectTcp,  ///< A direct TCP connection.
};
/// Returns the name used in CLI output, such as "relay-udp".
GINNEL_EXPORT std::string_view path_kind_name(PathKind kind);

/// The current path to a peer.
struct PathInfo {
  PathKind kind = PathKind::kNone;  ///< Path type.
  std::string via;                  ///< Name of the relaying hub; empty if direct.
  std::string endpoint;             ///< "ADDR:PORT"; may be empty.
  std::string reason;               ///< Stable R_… code for why the path is not direct, or empty.
  std::optional<std::chrono::nanoseconds> rtt;  ///< Round-trip time, if measured.
  std::optional<double> loss;                   ///< 0 to 1.
  std::size_t mtu = 0;  ///< Largest unfragmented IP packet in bytes; 0 if no path.
};

/// The state of this node's connection to a peer or hub.
enum class PeerState : std::uint8_t { kOnline, kConnecting, kDown };
/// Returns "online", "connecting" or "down".
GINNEL_EXPORT std::string_view peer_state_name(PeerState state);

/// Per-peer loss counters since the node started. Every loss is either counted here or reported to
/// the sender.
struct Losses {
  std::uint64_t messages_not_sent = 0;  ///< Undelivered and never sent.
  std::uint64_t messages_unknown = 0;   ///< Undelivered, but may have arrived.
  std::uint64_t kcp_packets = 0;        ///< Stale, unknown stream or malformed; retransmitted.
  std::uint64_t ip_packets = 0;         ///< Pre-session queue overflow, or spoofed source.
  std::uint64_t frames = 0;             ///< Pings and datagrams dropped on queue overflow.
};

/// The reason that traffic is paced, with priority for small packets, on a path that needs no link
/// repair.
enum class Pacing : std::uint8_t {
  kNone,       ///< Not paced.
  kProbing,    ///< A precaution against loss on a high-RTT path.
  kSaturated,  ///< This node would overflow the bottleneck queue.
  kHubRate,    ///< The relaying hub has a rate limit.
};
/// Returns "probing", "saturated" or "hub_rate", or an empty string
/// for kNone.
GINNEL_EXPORT std::string_view pacing_name(Pacing pacing);

/// Link repair statistics for IP packets sent to a peer.
struct RepairInfo {
  bool is_on = false;             ///< Whether link repair is active.
  double rate = 0;                ///< Estimated bandwidth in bytes/s; 0 if unknown.
  double loss = 0;                ///< Outbound loss rate, 0 to 1.
  double overhead = 0;            ///< Ratio of retransmitted to original bytes.
  std::uint64_t repaired = 0;     ///< Packets recovered by retransmission.
  bool is_recommended = false;    ///< The path is lossy, but link.repair is off.
  Pacing pacing = Pacing::kNone;  ///< Only set while repair is off.
};

/// The status of a peer.
struct PeerInfo {
  Id id;             ///< Nil for a WireGuard client, which supports only IP traffic.
  std::string name;  ///< Node name.
  std::vector<std::string> addresses;  ///< Overlay addresses, IPv4 first, without prefix length.
  PeerState state = PeerState::kDown;  ///< Connection state.
  PathInfo path;                       ///< Current path.
  RepairInfo repair;                   ///< Link repair statistics.
  std::uint64_t rx_bytes = 0;          ///< Bytes received from the peer.
  std::uint64_t tx_bytes = 0;          ///< Bytes sent to the peer.
  std::optional<std::chrono::system_clock::time_point> last_seen;  ///< Empty if never seen.
  Losses losses;                                                   ///< Loss counters.
  std::vector<Id> former_ids = {};  ///< The nodes that it replaced; see Invitation::replace.
};

/// Where a node is outside the overlay, as "ADDR:PORT". Without a NAT, an entry can be in both
/// lists.
struct PeerEndpoints {
  std::vector<std::string> public_addresses;  ///< As hubs see it, port-mapped or configured.
  std::vector<std::string> lan_addresses;     ///< Those of its network interfaces.
};

/// The status of a hub.
struct HubInfo {
  Id id;                                        ///< Nil if not yet known.
  std::string name;                             ///< Node name.
  PeerState state = PeerState::kDown;           ///< Connection state.
  std::string endpoint;                         ///< Network address.
  std::optional<std::chrono::nanoseconds> rtt;  ///< Round-trip time, if measured.
};

/// A member's state according to the gossip failure detector.
enum class MemberState : std::uint8_t { kAlive, kSuspect, kFailed, kLeft };
/// Returns "alive", "suspect", "failed" or "left".
GINNEL_EXPORT std::string_view member_state_name(MemberState state);

/// An entry in the gossip member list.
struct MemberInfo {
  Id id;                                    ///< Nil until the member's certificate is known.
  std::string name;                         ///< Node name.
  std::string address;                      ///< "[overlay IPv6]:7946"
  MemberState state = MemberState::kAlive;  ///< Failure detector state.
  std::map<std::string, std::string> tags;  ///< ACL tags, member tags and `role`.
  std::vector<std::string> suspected_by;    ///< Sources of the last suspicion, earliest first.
};

/// An attempt to reach a peer over one path, as shown by `ginnel why`.
struct Attempt {
  std::string local;                               ///< "ADDR:PORT"; may be empty.
  std::string remote;                              ///< "ADDR:PORT" or a relay's name; may be empty.
  std::string kind;                                ///< lan, direct, punched, relay-udp, …
  std::string result;                              ///< selected, proven, no answer, probing, …
  std::string reason;                              ///< R_… code.
  std::string fix;                                 ///< Suggested fix; may be empty.
  std::chrono::system_clock::time_point at;        ///< Time of the attempt.
  Remedy remedy{};                                 ///< Identifies `fix`, as in Error.
  std::vector<std::string> remedy_arguments = {};  ///< As in Error.
};

/// A change of a node's member tags or ACL tags. Other tags are kept.
struct TagChanges {
  std::map<std::string, std::string> set = {};  ///< The tags to add or replace.
  std::vector<std::string> remove = {};         ///< The names of the tags to remove.
};

}  // namespace ginnel
