// The forwarding table maps destination addresses to peers, and receiver indices to key pairs. The
// control thread changes its own copy, and publishes further copies as immutable snapshots
// (rcu_publisher.h). They share all that has not changed, so an update costs the same at any size.
//
// Key pairs are not owned; they are retired after the last table that references them. Lookups are
// thread-safe and never allocate.
#pragma once
#include <memory>
#include <optional>
#include <vector>

#include "base/address.h"
#include "base/persistent_map.h"
#include "dataplane/acl_gate.h"
#include "dataplane/range_map.h"
#include "dataplane/traffic.h"
#include "proto/relay/wire.h"
#include "proto/wireguard/cookie.h"
#include "proto/wireguard/key_pair.h"

namespace ginnel::dataplane {

// The largest inner packet: with all our headers it fits into one send (sealed_batch.h).
inline constexpr std::size_t kMtuBytesMax = 65'000;
// RFC 8200 section 5: every IPv6 link has at least this MTU.
inline constexpr std::size_t kIpv6MtuBytesMin = 1280;

// Fields of the 16-byte relay header for a path through a hub.
struct RelayVia {
  relay::Index own;
  relay::Index destination;
  crypto::SipKey key{};
  friend bool operator==(const RelayVia&, const RelayVia&) = default;
};

// A peer to which packets can be sent.
struct Destination {
  wireguard::PeerHandle peer;
  wireguard::KeyPair* key_pair = nullptr;  // if null, the control thread starts a handshake
  Endpoint to;                             // the endpoint of the peer, or of the hub
  PathId path = kSocket;                   // kSocket or kTcp
  Address source;                          // if unspecified, the kernel chooses
  std::optional<RelayVia> relay;
  std::size_t mtu_bytes = 1392;  // largest inner packet that this path carries
  // False during path MTU discovery. Oversized packets are then fragmented rather than rejected
  // with ICMP, since hosts cache that for minutes.
  bool mtu_is_known = true;
  bool slow_path = false;       // via the control thread: link repair or two relays
  bool supports_frames = true;  // false for WireGuard clients
  // Shared with the control thread and across table generations.
  std::shared_ptr<PeerCounters> traffic = std::make_shared<PeerCounters>();
  bool is_wg_client = false;                     // uses this node as its gateway
  std::vector<wireguard::PeerHandle> routers{};  // other routers of the same subnet
  bool may_copy = false;  // all but TCP goes via the control thread, which may copy it

  bool allows_source_from(wireguard::PeerHandle sender) const {
    return sender == peer || std::ranges::count(routers, sender) > 0;
  }
  friend bool operator==(const Destination&, const Destination&) = default;
};

// Receive-side state for one key pair.
struct Origin {
  wireguard::KeyPair* key_pair = nullptr;  // never null
  wireguard::PeerHandle peer;
  wireguard::Route expected;  // the expected source; any other one is reported
  bool ip_allowed = false;    // mutually authenticated, or a WireGuard client
  bool supports_frames = true;
  std::shared_ptr<PeerCounters> traffic = std::make_shared<PeerCounters>();
  Address expected_local{};  // if specified, arrivals at any other address are reported
  bool may_copy = false;     // all but TCP goes via the control thread, which may ask for copies
  friend bool operator==(const Origin&, const Origin&) = default;
};

// A hub that relays packets to this node.
struct RelayRegistration {
  relay::Index own;
  crypto::SipKey key{};
  PathId path;  // packets are reported as from {path, v4(source index)}
  friend bool operator==(const RelayRegistration&, const RelayRegistration&) = default;
};

class ForwardingTable {
 public:
  ForwardingTable() = default;
  // Only host prefixes and those in `ranges` can have routes.
  ForwardingTable(std::span<const Prefix> ranges, std::vector<RelayRegistration> registrations);

  // Replaces `ranges`. The caller must set or erase the routes of those that differ.
  void set_ranges(std::span<const Prefix> ranges);
  // Without a destination, the prefix is excluded from less specific routes.
  void set_route(const Prefix& prefix, std::optional<Destination> destination);
  // Requires a host prefix, or one that set_ranges() has removed.
  void erase_route(const Prefix& prefix) { routes_.erase(prefix); }
  void set_origin(const Origin& origin) { origins_.set(origin.key_pair->local_index(), origin); }
  void erase_origin(wireguard::ReceiverIndex index) { origins_.erase(index); }
  void set_source(const Endpoint& to, const Address& source);
  void set_gate(std::shared_ptr<const AclGate> gate) { gate_ = std::move(gate); }
  // The overlay's ranges, if the table may lack some of their nodes.
  void set_lookup_ranges(std::vector<Prefix> ranges) { lookup_ranges_ = std::move(ranges); }
  // An ICMP error ends a connection attempt, so a node that may only lack the route yet sends none.
  void set_starting(bool is_starting) { is_starting_ = is_starting; }
  bool is_starting() const { return is_starting_; }
  // The ranges in which some WireGuard client has routes of its own, which this table lacks.
  void set_client_scope(std::span<const Prefix> ranges);

  // Whether the address may belong to a node that the control thread has yet to look up. route()
  // must then not be used, since it could choose an exit node.
  bool needs_lookup(const Address& address) const;
  // Longest-prefix match. Returns null if there is no route.
  const Destination* route(const Address& address) const;
  const Origin* origin(wireguard::ReceiverIndex index) const { return origins_.find(index); }
  // Returns the UDP source address, or the unspecified address to let the kernel choose.
  Address source_for(const Endpoint& to) const;
  // Returns null if there is no ACL.
  const AclGate* gate() const { return gate_.get(); }
  // Returns true if this node forwards the packet between a WireGuard client and another peer.
  bool is_transit(const Destination& from, const Address& destination) const {
    if (from.is_wg_client && needs_lookup(destination)) return true;
    const Destination* const to = has_wg_clients_ ? route(destination) : nullptr;
    return to != nullptr && (from.is_wg_client || to->is_wg_client);
  }
  // Returns true if only the control thread can tell the route between the two addresses, because
  // it may be a WireGuard client's own.
  bool may_use_client_route(const Address& source, const Address& destination) const {
    return client_scope_ &&
           (is_client_route(source, destination) || is_client_route(destination, source));
  }
  std::span<const RelayRegistration> relay_registrations() const { return relay_registrations_; }

  // Whether all lookups have the same results.
  friend bool operator==(const ForwardingTable& a, const ForwardingTable& b);

 private:
  struct PrefixHash {
    std::size_t operator()(const Prefix& prefix) const;
  };
  // Finds the longest of the prefixes that contains an address.
  struct Ranges {
    std::vector<Prefix> prefixes;
    RangeMap<std::uint32_t> v4;
    RangeMap<Key6> v6;

    static std::shared_ptr<const Ranges> make(std::vector<Prefix> prefixes);
    const Prefix* find(const Address& address) const;
  };

  bool is_client_route(const Address& client, const Address& remote) const;

  std::shared_ptr<const Ranges> ranges_, client_scope_;  // shared by the copies; null if not set
  PersistentMap<Prefix, std::optional<Destination>, PrefixHash> routes_;
  PersistentMap<wireguard::ReceiverIndex, Origin> origins_;
  PersistentMap<Endpoint, Address> sources_;  // empty with one local address
  std::vector<RelayRegistration> relay_registrations_;
  std::shared_ptr<const AclGate> gate_;
  std::vector<Prefix> lookup_ranges_;
  bool has_wg_clients_ = false;
  bool is_starting_ = false;
};

}  // namespace ginnel::dataplane
