// Generates the bodies of a node's nftables tables; see docs/design/host-network.md. Only routers,
// the users of an exit node, and nodes with stranded subnets or redirected queries get rules that
// need connection tracking. Sans-I/O.
#pragma once
#include "base/route_rule.h"
#include "daemon/host_network/host_layout.h"

namespace ginnel::daemon {

// The source and destination port of forwarding probes (discard, RFC 863).
inline constexpr std::uint16_t kProbePort = 9;

// Exists in a table that lets NTP through.
inline constexpr const char* kTimeCounter = "time_requests";
// Exists in a table that keeps internet traffic off the uplinks.
inline constexpr const char* kExitLeakCounter = "drop_exit_leak";

// The fwmark of the DNS queries that the daemon forwards, which must not return to it.
inline constexpr std::uint32_t kForwardedQueryMark = 0x69;

// Count new connections from the downlinks to the exit node, with the suffixes _before and _after.
inline constexpr const char* kLanToExitCounter = "lan_to_exit";
// With the index of an untrusted downlink and the same suffixes, count its connections that enter
// the tunnel, and the replies.
inline constexpr const char* kUnsharedCounter = "unshared";
// Counts packets that a subnet router has forwarded to this host without masquerading.
inline constexpr const char* kUnmasqueradedCounter = "unmasqueraded";
// Counts connections from an accepted subnet that arrive outside the tunnel.
inline constexpr const char* kAsymmetricCounter = "asymmetric";
// Counts this host's attempts to use DNS over TLS on an uplink's LAN despite the exit node.
inline constexpr const char* kLanTlsCounter = "lan_dns_over_tls";

// The interfaces from which the host forwards only because this node enabled it.
struct GuardedInterfaces {
  std::set<io::InterfaceIndex> ipv4, ipv6;
};

// The traffic that bypasses the tunnel, because the tunnel cannot come up without it.
struct RecoveryTraffic {
  std::set<std::string> names;  // DNS queries for these
  std::uint32_t user = 0;       // the daemon's, which may send them like a system user
  bool needs_time = false;      // NTP requests of system users
  Ranges stranded;              // the accepted subnets whose servers may be contacted directly
};

// Traffic that the host's own firewall must accept.
struct Opening {
  bool is_v4 = true;
  bool is_forward = false;  // as opposed to input
  std::string match;        // in the syntax of iptables
  friend bool operator==(const Opening&, const Opening&) = default;
};

struct Firewall {
  TunnelScope scope;
  HostLayout host;
  Ranges own;                               // this node's overlay addresses
  std::vector<AdvertisedRoute> advertised;  // most specific first
  GuardedInterfaces guarded;
  Ranges wg_clients;                    // their port 53 maps to the DNS forwarder
  std::vector<Address> exit_resolvers;  // the overlay addresses of the exit node in use
  Ranges guest_resolvers;               // own addresses whose port 53 maps to it for guests
  Ranges routed_lans;                   // other nodes' routes that cover an address of this host
  RecoveryTraffic recovery;
  // Connection tracking takes the direction of a flow that predates the exit node from whichever
  // packet it sees first, so only the port shows that it is incoming.
  std::set<std::uint16_t> tcp_servers;  // those that listened when the exit node was accepted
  std::vector<std::pair<std::uint16_t, std::uint16_t>> udp_servers;  // routes.udp_servers
  std::set<Address> dns_addresses;  // where the overlay's DNS server listens
  std::set<Endpoint> served_ports;  // the sockets that ports.serve has bound

  // The rules that belong to the TUN device. On a router, the counters NAME_before and NAME_after
  // count packets on either side of the host's own firewall. NAME is routeN for new connections to
  // advertised[N], repliesN for the replies to them, or dns4 and dns6 for queries to an exit node.
  // The counter probeN counts the probes that passed, and repeatsN the new connections with the
  // addresses, protocol and destination port of one that passed. In all tables, drop_REASON counts
  // dropped packets.
  std::string main_table() const;
  // Blocks the forwarding that the host did not already allow. Empty if there is none.
  std::string forwarding_table() const;
  // Blocks the traffic that belongs in the tunnel on all other interfaces.
  std::string kill_switch_table() const;
  // For the bridge family: marks the frames that the host only bridges, which keep their own
  // gateway. Empty if the other tables would not affect them.
  std::string bridge_table() const;
  // Redirects the host's DNS queries to `dns_addresses`. `resolvers` are those of resolv.conf.
  std::string dns_table(const std::vector<Address>& resolvers) const;
  // What the node serves on `device`. Relies on main_table(), which limits what an exit node
  // forwards, and rejects spoofed sources.
  std::vector<Opening> openings(const std::string& device) const;
};

}  // namespace ginnel::daemon
