// The typed contents of ginnel.toml, produced by load.h according to schema.cc. The initializers
// are the defaults, which the schema displays. An empty optional generally means "auto".
#pragma once
#include <ginnel/id.h>

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/address.h"
#include "base/defaults.h"
#include "base/instant.h"
#include "base/route_rule.h"
#include "crypto/keys.h"
#include "proto/acl/rule.h"
#include "proto/path/preference.h"

namespace ginnel::config {

// "[KEY@]HOST:PORT". HOST is re-resolved periodically.
struct HubAddress {
  std::optional<crypto::SessionPublic> key;  // if unset, fetched from the hub
  std::string host;                          // a name or an address, without brackets
  std::uint16_t port = 0;
  // Returns nullopt if `host` is a DNS name.
  std::optional<Endpoint> endpoint() const {
    const auto address = Address::parse(host);
    return address ? std::optional(Endpoint{*address, port}) : std::nullopt;
  }
};

struct WireguardPeer {
  std::string name;
  crypto::SessionPublic public_key;
  std::optional<HubAddress> endpoint;  // `key` is unused
  std::vector<Prefix> allowed_ips;
  std::string psk_file;                 // optional; relative to ginnel.toml
  std::uint16_t keepalive_seconds = 0;  // 0 disables
  NodeTags tags{};
};

// The arguments of `ginnel forward`.
struct PortForward {
  Endpoint local;
  std::string peer;
  std::uint16_t port = 0;
  friend auto operator<=>(const PortForward&, const PortForward&) = default;
};

enum class Connect : std::uint8_t { kOnDemand, kEager };
enum class WhenHubsLost : std::uint8_t { kContinue, kStop };
enum class TunEnable : std::uint8_t { kAuto, kYes, kNo };
enum class GossipPreset : std::uint8_t { kLan, kWan, kLocal };  // memberlist timing presets
enum class LogLevel : std::uint8_t { kTrace, kDebug, kInfo, kWarn, kError };
enum class LogFormat : std::uint8_t { kAuto, kJournald, kText, kJson };

struct Config {
  struct Node {
    std::string name;                          // default: the host name
    std::optional<Endpoint> listen;            // default: see ports.h
    std::optional<HubAddress> public_address;  // a manually forwarded port; `key` is unused
  } node;
  struct Network {
    std::vector<HubAddress> hubs;
    std::optional<Prefix> cidr;            // default: from enrollment or the network ID
    std::optional<Nanoseconds> heartbeat;  // default: 2 s to hubs, adaptive to peers
    bool lan_discovery = true;
    bool metered = false;
    Nanoseconds resolve_timeout = defaults::kResolveTimeout;
    Nanoseconds retain = defaults::kRetain;
    std::uint32_t watch_limit = defaults::kWatchLimit;
    std::string ignore_unreadable;
    std::string secret_file;               // if empty, nodes enroll by token
    std::optional<std::vector<Id>> allow;  // default: any valid certificate
    std::string proxy = "auto";            // a URL, "none", or "auto" (environment)
    Connect connect = Connect::kOnDemand;
    WhenHubsLost when_hubs_lost = WhenHubsLost::kContinue;
  } network;
  struct Tun {
    TunEnable enable = TunEnable::kAuto;
    std::optional<std::uint16_t> mtu;  // bytes
    std::optional<std::size_t> queues;
    bool require_firewall = true;
    std::optional<bool> open_firewall;  // unset for "auto", which depends on the node's state
    std::vector<std::string> trusted_interfaces;  // a trailing * matches any suffix
  } tun;
  struct Dns {
    bool names = true;
  } dns;
  struct Routes {
    std::vector<AdvertisedRoute> advertise;
    std::vector<AcceptRule> accept;
    std::vector<RouteScope> refuse;
    bool kill_switch = false;
    bool native_ipv6 = false;
    std::vector<std::pair<std::uint16_t, std::uint16_t>> udp_servers;  // first and last port
    std::vector<Prefix> local;
  } routes;
  struct Ports {
    std::map<std::uint16_t, Endpoint> serve;  // the target of each port
    std::vector<PortForward> forward;
  } ports;
  struct Proxy {
    std::optional<Endpoint> listen;  // default: off
  } proxy;
  struct Punch {
    bool enable = true;
    bool search = true;
    std::uint32_t probes_per_second = defaults::kProbesPerSecond;
  } punch;
  struct Paths {
    path::Preference prefer = path::Preference::kAuto;
  } paths;
  struct Uplinks {
    std::vector<std::string> exclude;  // interface names; a trailing * matches any suffix
    std::vector<std::string> metered;  // likewise
    bool bypass_vpn = false;
    bool copies = false;
    std::uint64_t copy_rate = defaults::kCopyRate;  // bits per second; 0 is unlimited
  } uplinks;
  struct Relay {
    bool enable = false;
    std::uint64_t rate = 100'000'000;  // bits per second; 0 is unlimited
  } relay;
  struct Portmap {
    bool enable = true;
    Nanoseconds lease = 10min;
  } portmap;
  struct Link {
    bool tcp = true;
    bool repair = true;
    double overhead_max = defaults::kOverheadMax;  // 0..1
  } link;
  struct Gossip {
    GossipPreset preset = GossipPreset::kWan;
  } gossip;
  struct Etcd {
    std::vector<std::string> urls;  // if empty, the hubs use Raft
    Nanoseconds ttl = 3s;           // short enough for locks to survive a failover
    std::string ca_file;
    std::string cert_file;
    std::string key_file;
    std::string user;
    std::string password_file;
  };
  struct Hub {
    std::vector<HubAddress> public_addresses;  // primary first; `key` is unused
    std::optional<std::uint16_t> probe_port;   // default: port + 1
    std::vector<Endpoint> tcp;                 // additional TCP listeners
    std::optional<HubAddress> tcp_front;       // a reverse proxy
    Nanoseconds election_timeout = defaults::kElectionTimeout;
    Etcd etcd;
    bool is_relay_off = false;
    std::uint64_t relay_rate = 0;  // bits per second; 0 is unlimited
  };
  std::optional<Hub> hub;  // set on hubs
  struct Control {
    // The Unix groups that have each role on the control socket.
    std::string read_group;
    std::string app_group;
    std::string admin_group;
    std::string enroll_group;
  } control;
  // What `control.enroll_group` may enroll.
  struct Enroll {
    std::string owner_suffix;  // if empty, nothing
    std::map<std::string, std::string> tags;
    Nanoseconds duration = std::chrono::days(30);
    std::string gateway;  // empty for this node
    std::vector<std::string> fallback_dns;
  } enroll;
  struct Http {
    bool enable = true;
    std::optional<Endpoint> listen;  // default: first free port of a range, on loopback
    bool is_public = false;          // status and metrics need no token
    bool has_public_metrics = false;
    std::vector<std::string> names;  // additional allowed host names
  } http;
  struct Log {
    LogLevel level = LogLevel::kInfo;
    LogFormat format = LogFormat::kAuto;
  } log;
  std::vector<WireguardPeer> wireguard_peers;
  acl::Rules allow;
};

inline constexpr std::uint16_t kDefaultHubPort = 7700;
// Entries in hub.public. Leaves room in a token for the LAN address and a TCP port.
inline constexpr std::size_t kPublicAddressesMax = 6;

}  // namespace ginnel::config
