// Node configuration. The runtime fills it from ginnel.toml, a token or the API's Options.
#pragma once
#include <ginnel/id.h>

#include <optional>
#include <string>
#include <vector>

#include "base/address.h"
#include "base/defaults.h"
#include "base/instant.h"
#include "crypto/keys.h"
#include "proto/path/preference.h"
#include "proto/relay/fair_share_policer.h"
#include "proto/swim/config.h"

namespace ginnel::node {

// Relay indices per hub. Registration fails once they are exhausted.
inline constexpr std::size_t kPeersPerHub = 65'536;
inline constexpr std::size_t kPeersPerPeerRelay = 1024;
// The relays that one session considers. Further ones are ignored.
inline constexpr std::size_t kHubRelaysPerSession = 4;
inline constexpr std::size_t kPeerRelaysPerSession = 4;

// A hub to register with. Its key comes from the token, another hub or a GINNEL-CERT query.
struct HubAddress {
  std::optional<crypto::SessionPublic> key;  // if unset, query the endpoints
  std::vector<Endpoint> endpoints;           // resolved; see set_hub_endpoints()
  std::string text{};                        // e.g. "hub.example.net:7700"
};

// A plain WireGuard client, from a record or `[[wireguard.peer]]`. It is never sent Ginnel frames.
struct WgClientConfig {
  std::string name;
  crypto::SessionPublic key;
  std::optional<Endpoint> endpoint;
  std::vector<Prefix> allowed;
  std::optional<std::array<std::byte, 32>> preshared;  // wiped once passed to the device
  std::uint16_t keepalive_seconds = 0;                 // 0 disables keepalives
  bool has_mesh_access = false;                        // from a record, so it reaches other nodes
  std::vector<std::pair<std::string, std::string>> tags{};
};

struct HubConfig {
  std::optional<Endpoint> public_endpoint;  // the primary one; see Node::set_public_endpoints()
  std::uint16_t probe_port = 0;             // second STUN port, or 0
  std::string public_text{};                // e.g. "hub.example.net:7700"
  // Returns an empty string if no public address is configured.
  std::string public_host_port() const {
    return public_text.empty() && public_endpoint ? public_endpoint->text() : public_text;
  }
  // Minimum election timeout. Extended when the RTT between hubs is high.
  Nanoseconds election_timeout = defaults::kElectionTimeout;
  // Disables elections. The driver obtains the Master from an external service instead.
  bool external_master = false;
  // Additional TCP endpoints: ports on the public address, and the "HOST:PORT" of a reverse proxy.
  std::vector<std::uint16_t> tcp_ports{};
  std::string tcp_front{};
  // Further ways to reach this hub, such as IPv6 or its LAN: resolved, and as "HOST:PORT".
  std::vector<Endpoint> alternate_endpoints{};
  std::vector<std::string> alternate_texts{};
  // Returns all UDP endpoints, starting with the primary one.
  std::vector<Endpoint> endpoints() const {
    std::vector<Endpoint> out = alternate_endpoints;
    if (public_endpoint) out.insert(out.begin(), *public_endpoint);
    return out;
  }
};

// The part of Config that can change at runtime.
struct Settings {
  bool punch = true;         // a change affects only new sessions
  bool port_search = false;  // the driver must serve Node::port_searches()
  std::uint32_t probes_per_second = defaults::kProbesPerSecond;
  Nanoseconds resolve_timeout = defaults::kResolveTimeout;
  // How long a peer may be silent before its undelivered messages are returned to the sender.
  Nanoseconds retain = defaults::kRetain;
  // Maximum duplication and FEC overhead, as a fraction of payload bytes.
  double overhead_max = defaults::kOverheadMax;
  // Of a hub or peer relay, in bytes per second. A hub may have relay::kSignalingOnly.
  std::uint64_t relay_rate = relay::kUnlimited;
  path::Preference prefer = path::Preference::kAuto;
  // Identifies a set of unreadable records that does not make the node deny all traffic. The
  // message of RecordService::incompleteness() has the value.
  std::string ignore_unreadable{};
  bool metered = false;  // every uplink is; see IdleTracker::is_metered()
  bool copies = false;   // see CopyManager
  std::uint64_t copy_rate = defaults::kCopyRate / 8;  // bytes per second; more than 0
};

struct Config : Settings {
  std::string network_name;
  Prefix overlay_v4;  // [network] cidr
  std::vector<HubAddress> hubs;
  std::vector<WgClientConfig> wg_clients;
  std::optional<HubConfig> hub;  // if set, this node is a hub
  bool peer_relay = false;       // ignored on hubs
  bool is_peer_relay() const { return peer_relay && !hub; }
  Nanoseconds hub_heartbeat = 2s;
  bool repair = true;  // link repair for IP packets on lossy paths
  bool tcp = false;    // the driver supports TCP fallback
  // WireGuard's REKEY_AFTER_TIME; tests rekey each second.
  Nanoseconds rekey_after = 120s;
  // Peers allowed in addition to the configured hubs. If unset, any valid certificate is accepted.
  std::optional<std::vector<Id>> allow{};
  // The node watches all nodes, and all that a rule lets it reach, only up to this many. With 0,
  // everything is looked up on demand.
  std::uint32_t watch_limit = defaults::kWatchLimit;
  bool connect_eagerly = false;      // watch all nodes, and connect to the online ones up front
  bool stop_without_hubs = false;    // block peer traffic while no hub is reachable
  bool lan_discovery = false;        // the driver must serve Node::lan_discovery()
  std::size_t tun_mtu = 1392;        // bytes
  std::size_t streams_max = 16'384;  // byte streams; see streams_for_memory()
  std::size_t window_budget_bytes = std::size_t{256} << 20;  // see window_budget_for_memory()
  // Enables gossip. The node fills in the name and address.
  std::optional<swim::Config> gossip;
  // The driver encrypts and decrypts data on its own threads; see ForwardingControl.
  bool forwarding_threads = false;
  // The driver consumes TunPacket events. Otherwise the node refuses the packets that it receives.
  bool has_ip_stack = true;
  std::string software_version{};  // reported to hubs
};

}  // namespace ginnel::node
