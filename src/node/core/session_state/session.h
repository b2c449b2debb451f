// Per-session state for a peer or WireGuard client. The logic lives in Node and its components.
#pragma once
#include <limits>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "base/core.h"
#include "base/token_bucket.h"
#include "dataplane/traffic.h"
#include "node/channels/channels.h"
#include "node/core/config.h"
#include "node/core/session_state/hello_exchange.h"
#include "node/core/session_state/hub_link.h"
#include "node/core/session_state/ip_mode.h"
#include "node/core/session_state/loss_meter.h"
#include "node/core/session_state/peer_link.h"
#include "node/core/session_state/peer_timeout.h"
#include "node/core/session_state/step_aside_policy.h"
#include "node/core/session_state/stray_probes.h"
#include "node/core/session_state/throughput_meter.h"
#include "proto/path/agent.h"
#include "proto/path/mtu_search.h"
#include "proto/relay/wire.h"
#include "proto/wire/fragment.h"
#include "proto/wireguard/device.h"

namespace ginnel::node {

// Send queue limits. Frames are tail-dropped; packets are head-dropped.
inline constexpr std::size_t kSessionFramesMax = 64;
inline constexpr std::size_t kSessionPacketsMax = 128;

// Returns true if the rejection lasts until an operator intervenes.
inline bool is_persistent_rejection(wire::RejectCode code) {
  return code == wire::RejectCode::kRevoked || code == wire::RejectCode::kNotAllowed;
}

// Owned by Messaging.
struct SessionMessages {
  std::unique_ptr<Channels> channels;  // set once both epochs are known
  PeerTimeout peer_timeout;
  std::optional<Instant> first_early_frame;  // sent while waiting for the peer's HELLO
  bool awaits_peer = false;                  // parcels or streams depend on the peer
  bool is_peer_stopping = false;             // it has sent GOAWAY
  std::uint8_t eager_ticks = 0;              // see Messaging::needs_eager_probe()

  bool peer_accepts_requests() const { return !is_peer_stopping; }
  bool has_unacknowledged() const { return channels && channels->outstanding_messages() > 0; }
  // Our own unacknowledged data may reveal a failure before the hubs do.
  bool is_peer_unresponsive() const {
    return is_peer_stopping ||
           (has_unacknowledged() && peer_timeout.elapsed() >= PeerTimeout::kTickInterval);
  }
};

// Rotates the handshakes with a hub through its endpoints and relays.
struct HubDialer {
  std::vector<Endpoint> endpoints;
  std::size_t endpoint = 0;         // current index
  std::optional<Instant> next;      // when to try the next one
  std::string revocation_reason{};  // supplied by the hub
  std::optional<Endpoint> last_endpoint, moved_from;
  std::size_t relayed_attempts = 0;
  std::optional<Id> id;  // expected, even before the first HELLO
  std::optional<Instant> seeks_relays_until;
};

// Owned by HubClient.
struct SessionHub {
  std::unique_ptr<HubLink> link;  // null, like `dialer`, for other sessions
  std::unique_ptr<HubDialer> dialer;
  std::optional<wire::RejectCode> rejection;  // sent or received since last online
  bool is_revoked = false;  // by the records here, so its own rejections mean nothing
};

// Owned by PathManager.
struct SessionPath {
  std::unique_ptr<path::PathAgent> agent;       // see also paths/hub_paths.cc
  std::unique_ptr<path::MtuSearch> mtu_search;  // created on demand if there is no agent
  std::pair<std::uint32_t, bool> published{};   // last published (MTU, is known)
  // On a hub, the RTT that the node has reported, or 0.
  Nanoseconds rtt{0};
  Instant trial_at;                          // when a trial was last in progress
  double relay_rate = path::kUnlimitedRate;  // its limit in bytes per second; 0 if off
  StrayProbes stray_probes;
  // The working direct path between a node and a hub, while the node compares paths.
  std::optional<wireguard::Route> direct;
  std::uint32_t heartbeat_sequence = 0;  // on a hub, the latest received
  Instant measured_at;                   // on a hub, of the last MEASURE on `direct`
};

// A node's credentials at a relay.
struct RelaySlot {
  relay::Index index;
  crypto::SipKey key{};
  friend bool operator==(const RelaySlot&, const RelaySlot&) = default;
};

// A peer relay through which a session may be routed.
struct RelayBinding {
  Id via;
  relay::Index peer_index;  // 0 until both ends have a slot
  Instant renew_at;
  Instant expires_at;
};

// Owned by PeerRelays.
struct SessionRelay {
  std::optional<RelaySlot> slot;       // if the peer relays for this node
  std::vector<RelayBinding> bindings;  // at most kPeerRelaysPerSession
};

// The part of SessionRepair that only sessions with more than a trickle of traffic need.
struct SessionLoad {
  std::optional<Instant> saturated_since;
  std::uint64_t ip_bytes = 0;                  // sent through the control thread
  std::optional<std::uint64_t> counted_bytes;  // of all IP packets, in the node's total
  StepAsidePolicy step_aside;
};

// Owned by LinkRepairManager.
struct SessionRepair {
  std::unique_ptr<PeerLink> link;          // freed while idle
  recovery::PacketNumber next_number = 0;  // saved from a freed link
  IpMode mode;
  std::optional<Instant> next_review;  // set while managed and active
  Instant loss_reported_at;
  std::optional<Instant> loss_suspected_at;  // of a report that awaits confirmation
  Instant last_loss;                         // reported by the peer or detected here
  std::uint32_t lost = 0;                    // numbered packets; wraps
  std::uint64_t sent_before = 0;             // packets, when repair started
  RepairInfo info;                           // at the start or end of the last repair
  LossMeter meter;
  ThroughputMeter demand;
  std::unique_ptr<SessionLoad> load;  // created lazily
};

// A hub has many idle sessions, so empty members must not allocate. Queues are lists because an
// empty std::deque takes 600 bytes of heap.
struct Session {
  Session(wireguard::PeerHandle peer, const crypto::SessionPublic& session_key,
          std::uint64_t own_epoch)
      : handle(peer), key(session_key), hello(own_epoch) {}

  // Returns true once the peer's certificate is accepted, and until the session is closed.
  bool is_ready() const { return !is_closed && hello.we_accepted_peer(); }
  bool uses_path(PathId path_id) const { return route && route->path == path_id; }
  bool has_mesh_access() const { return wg_client && wg_client->has_mesh_access; }
  // Returns true if this node registers, or is trying to register, with the peer.
  bool is_to_hub() const { return hub.link != nullptr; }
  bool is_to_online_hub() const { return hub.link && hub.link->state() == HubLink::State::kOnline; }
  // Returns this node's registration with the hub, or null.
  const wire::Registered* registration() const {
    return hub.link && hub.link->registration() ? &*hub.link->registration() : nullptr;
  }
  // Returns this node's slot at the peer, if that is a hub or peer relay.
  std::optional<RelaySlot> relay_slot() const {
    if (!registration()) return relay.slot;
    return RelaySlot{relay::Index(registration()->relay_index), registration()->relay_key};
  }
  bool is_heartbeat_overdue(Instant now) const {
    return hub.link && hub.link->is_response_overdue(now);
  }
  // Requires is_to_hub().
  const std::vector<Endpoint>& hub_endpoints() const { return hub.dialer->endpoints; }
  std::optional<Id> expected_id() const { return id || !hub.dialer ? id : hub.dialer->id; }
  // Returns true while a hub that does not respond should be tried through peer relays.
  bool seeks_relays(Instant now) const {
    return hub.dialer && hub.dialer->seeks_relays_until > now;
  }
  // Makes a hub move to the current route.
  void expedite_heartbeat(Instant now) {
    if (is_to_online_hub()) hub.link->expedite_heartbeat(now);
  }
  bool is_relayed() const { return route && !is_underlay(route->path); }
  // Returns the route for packets that either end relays, and for address discovery. These ignore a
  // detour between a node and a hub, which is chosen for the session's own traffic.
  const std::optional<wireguard::Route>& default_route() const {
    return path.direct && is_relayed() ? path.direct : route;
  }
  bool is_direct() const { return default_route() && is_underlay(default_route()->path); }
  // Returns the endpoint of the default route if that is direct UDP.
  std::optional<Endpoint> udp_endpoint() const {
    const auto& at = default_route();
    return at && at->path == kSocket ? std::optional(at->endpoint) : std::nullopt;
  }
  // Returns true if a relay is in use because it measures better than the direct path.
  bool has_detour() const {
    return path.agent ? path.agent->detour().has_value() : default_route() != route;
  }
  // Returns true if a direct UDP path to a peer works, even if a detour avoids it.
  bool has_direct_path() const { return path.agent && path.agent->has_direct_path(); }
  // Filler that a trial lost up to this time looks like loss on the route.
  Instant last_trial() const { return path.trial_at; }
  // Returns true if packets may be relayed through the peer. Only hubs may be behind another relay.
  bool can_relay() const { return registration() ? route.has_value() : relay.slot && is_direct(); }
  // Why either side of a hub session rejected the other.
  std::optional<wire::RejectCode> rejection() const { return hub.rejection; }
  // Returns true while nothing may be sent to a hub that rejected this node.
  bool is_backing_off() const {
    return hub.link && !has_key_pair && hub.rejection &&
           node::is_persistent_rejection(*hub.rejection);
  }
  // Returns the path's transport, or null while it is idle.
  PeerLink* link() const { return repair ? repair->link.get() : nullptr; }
  // Returns true if outbound IP packets go through link(), which is then not null.
  bool is_managed() const { return repair && repair->mode.is_managed(); }
  // Returns true if the KCP streams exist.
  bool has_streams() const { return messages.channels != nullptr; }
  // See Channels::waiting_control().
  std::optional<wire::ControlType> waiting_control(std::uint32_t stream) const {
    return has_streams() ? messages.channels->waiting_control(stream) : std::nullopt;
  }
  // Returns true if data is known to wait for the scheduler, the pacer or the congestion window.
  bool has_backlog(Instant now) const {
    return packets.size() > 1 || (link() && link()->is_backlogged(now));
  }
  bool has_pending_data() const { return messages.awaits_peer || !packets.empty(); }
  // Returns the RTT to a hub, or nullopt for a peer, whose RTT is measured by its path agent.
  std::optional<Nanoseconds> rtt() const { return hub.link ? hub.link->rtt() : std::nullopt; }
  std::optional<Nanoseconds> min_rtt() const {
    return hub.link ? hub.link->min_rtt() : std::nullopt;
  }
  std::optional<double> loss(Instant now) const {
    return hub.link ? hub.link->loss(now) : std::nullopt;
  }
  // Returns true if the current packet's key pair was negotiated with `key`, which proves
  // possession.
  bool has_proven_key() const { return key_pair_created > key_changed; }
  // Time of the last authenticated packet on any thread.
  std::optional<Instant> last_activity() const {
    const Instant data{traffic->last_received_ns.load(std::memory_order_relaxed)};
    if (data.ns == dataplane::PeerCounters::kNever) return last_received;
    return std::max(last_received.value_or(data), data);
  }
  // Time of the last IP packet or application message in either direction, on any thread.
  Instant last_data() const {
    return {std::max({data_at.ns, traffic->last_sent_ns.load(), traffic->last_received_ns.load()})};
  }

  // Records that the session is needed for more than gossip.
  void mark_wanted() {
    for_gossip = false;
    wanted = true;
  }
  // Records non-gossip activity.
  void mark_used(Instant now) {
    mark_wanted();
    last_used = now;
  }

  // Inner bytes across all threads.
  std::uint64_t rx_total() const { return rx_bytes + traffic->received_bytes.load(); }
  std::uint64_t tx_total() const { return tx_bytes + traffic->sent_bytes.load(); }

  const wireguard::PeerHandle handle;
  crypto::SessionPublic key;  // changes when the other node rotates it
  std::optional<Id> id;       // set if the peer is in the directory
  // If the peer opened the session, the IPv4 address or IPv6 /48 of its first handshake.
  std::optional<Address> origin;
  // Time of the last key rotation.
  Instant key_changed{std::numeric_limits<std::int64_t>::min()};
  std::unique_ptr<WgClientConfig> wg_client;  // set for WireGuard clients

  // Each of these members is owned by one component. Other components use the accessors above.
  SessionMessages messages;
  SessionHub hub;
  SessionPath path;
  SessionRelay relay;
  std::unique_ptr<SessionRepair> repair;  // allocated on demand

  // --- Keys and route
  Instant key_pair_created;  // for the packet being processed
  std::optional<wireguard::Route> route;
  HelloExchange hello;
  // Receiving key pairs, owned by the device.
  std::vector<wireguard::KeyPair*> key_pairs;

  // --- Send queues
  std::list<ByteVector> frames;              // encoded frames
  std::list<ByteVector> packets;             // inner IP packets
  std::list<ByteVector> outgoing_fragments;  // sent first
  Instant held_until, next_demand_ping;      // see PacketBuilder::hold_traffic()
  wire::Reassembler reassembler;
  std::uint32_t next_fragment = 0;
  // The packets by which the KCP streams are ahead of IP traffic; see PacketBuilder::next_data().
  std::int32_t ip_credit = 0;
  // These flags are grouped to avoid struct padding.
  bool is_closed = false;  // see SessionTable::close()
  bool has_key_pair = false;
  bool has_genuine_certificate = false;  // although it was rejected
  bool for_gossip = false;               // opened for gossip, and not used otherwise
  bool wanted = false;                   // used for more than gossip
  bool had_slow_handshake = false;       // implies a high RTT until that is measured

  // --- Activity
  std::optional<Instant> last_used;                  // excluding gossip
  Instant data_at{dataplane::PeerCounters::kNever};  // also excluding control traffic
  // Data plane counters, and their values at the last sweep.
  // std::make_shared() would pad the reference counts to a cache line.
  std::shared_ptr<dataplane::PeerCounters> traffic = std::make_unique<dataplane::PeerCounters>();
  std::int64_t swept_sent_ns = dataplane::PeerCounters::kNever;
  std::int64_t swept_received_ns = dataplane::PeerCounters::kNever;
  std::uint64_t rx_bytes = 0;  // received on the control thread
  std::uint64_t tx_bytes = 0;
  std::optional<Instant> last_received;

  Instant address_check_bucket;
  Instant next_notice;  // log rate limit
};

}  // namespace ginnel::node
