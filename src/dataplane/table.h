// The forwarding table maps destination addresses to peers, and receiver indices to key pairs. The
// control thread builds it and publishes it as an immutable snapshot (rcu_publisher.h).
//
// Key pairs are not owned; they are retired after the last table that references them. Lookups are
// thread-safe and never allocate.
#pragma once
#include <memory>
#include <optional>
#include <vector>

#include "base/address.h"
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
};

// A peer to which packets can be sent.
struct Destination {
  wireguard::PeerHandle peer;
  wireguard::KeyPair* key_pair = nullptr;  // if null, the control thread starts a handshake
  Endpoint to;                             // the endpoint of the peer, or of the hub
  PathId path = kSocket;                   // kSocket or kTcp
  Address source;                          // set by ForwardingTable; see source_for()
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

  bool allows_source_from(wireguard::PeerHandle sender) const {
    return sender == peer || std::ranges::count(routers, sender) > 0;
  }
};

// Receive-side state for one key pair.
struct Origin {
  wireguard::KeyPair* key_pair = nullptr;  // never null
  wireguard::PeerHandle peer;
  wireguard::Route expected;  // the expected source; any other one is reported
  bool ip_allowed = false;    // mutually authenticated, or a WireGuard client
  bool supports_frames = true;
  std::shared_ptr<PeerCounters> traffic = std::make_shared<PeerCounters>();
  // Set by ForwardingTable. If specified, arrivals at any other address are reported.
  Address expected_local{};
};

// A hub that relays packets to this node.
struct RelayRegistration {
  relay::Index own;
  crypto::SipKey key{};
  PathId path;  // packets are reported as from {path, v4(source index)}
};

struct ForwardingRoute {
  Prefix prefix;
  std::size_t destination = 0;  // index into destinations
};

// The local address at which a remote endpoint reaches this host.
struct SourceAddress {
  Endpoint remote;
  Address local;
};

struct TableContents {
  std::vector<Destination> destinations{};
  std::vector<ForwardingRoute> routes{};  // for equal prefixes, the last wins
  std::vector<Origin> origins{};
  std::vector<Address> own_addresses{};  // never routed to a peer, even if a prefix covers them
  std::vector<RelayRegistration> relay_registrations{};
  std::shared_ptr<const AclGate> gate{};  // null if there is no ACL
  std::vector<Prefix> local_ranges{};     // excluded from less specific routes
  std::vector<SourceAddress> sources{};   // sorted by `remote`; empty with one local address
};

class ForwardingTable {
 public:
  explicit ForwardingTable(TableContents contents = {});
  ForwardingTable(const ForwardingTable&) = delete;
  ForwardingTable& operator=(const ForwardingTable&) = delete;

  // Longest-prefix match. Returns null if there is no route.
  const Destination* route(const Address& address) const;
  const Origin* origin(wireguard::ReceiverIndex index) const;
  // Returns the UDP source address, or the unspecified address to let the kernel choose.
  Address source_for(const Endpoint& to) const;
  const AclGate* gate() const { return contents_.gate.get(); }
  // Returns true if this node forwards the packet between a WireGuard client and another peer.
  bool is_transit(const Destination& from, const Address& destination) const {
    const Destination* const to = has_wg_clients_ ? route(destination) : nullptr;
    return to != nullptr && (from.is_wg_client || to->is_wg_client);
  }
  std::span<const RelayRegistration> relay_registrations() const {
    return contents_.relay_registrations;
  }
  std::span<const Destination> destinations() const { return contents_.destinations; }

 private:
  void build_routes();
  void build_origins();

  TableContents contents_;
  RangeMap<std::uint32_t> v4_;
  RangeMap<Key6> v6_;
  bool has_wg_clients_ = false;
  // A hash table with open addressing. The index itself is the hash, since it is random. At most
  // half of the slots are used; their number is a power of two.
  std::vector<std::uint32_t> slots_;  // index into origins plus 1; 0 if empty
};

}  // namespace ginnel::dataplane
