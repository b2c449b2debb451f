// This node's underlay addresses and NAT behavior, and the candidates it advertises. Combines
// interface data from the driver, endpoints observed by hubs, and NatDiscovery.
#pragma once
#include <algorithm>

#include "node/core/component.h"
#include "node/core/identity/local_identity.h"
#include "node/paths/endpoints/nat_discovery.h"
#include "proto/path/candidate.h"
#include "proto/path/uplink.h"
#include "proto/wire/network_info.h"

namespace ginnel::node {

// Default and maximum interface MTU.
inline constexpr std::size_t kInterfaceMtuBytes = 1500;

class LocalEndpoints : Component {
 public:
  LocalEndpoints(const NodeContext& context, const LocalIdentity& own, std::uint64_t epoch, Rng rng)
      : Component(context), own_(own), epoch_(epoch), nat_(std::move(rng)) {}

  // --- Host input. The setters return whether anything changed.
  bool set_interfaces(std::vector<Prefix> subnets, std::vector<Address> addresses,
                      std::uint16_t port);
  bool set_tunnels(path::TunnelRanges tunnels);
  bool set_forwarded(const std::optional<path::Candidate>& forwarded) {
    return std::exchange(forwarded_, forwarded) != forwarded;
  }
  void set_interface_mtu(std::size_t bytes) {
    interface_mtu_ = std::min(bytes, kInterfaceMtuBytes);
  }

  // --- Uplinks, in the order of the host's route preference
  void set_uplinks(std::vector<path::Uplink> uplinks, std::size_t selected) {
    uplinks_ = std::move(uplinks);
    selected_uplink_ = selected;
    idle_.set_uplink_metered(!uplinks_.empty() && uplinks_[selected].is_metered);
  }
  const std::vector<path::Uplink>& uplinks() const { return uplinks_; }
  // Returns true if packets to `to` follow a default route.
  bool is_beyond_uplink(const Address& to) const;
  // Returns the source address that makes a packet take the selected uplink, or the unspecified
  // address if the kernel's choice is right.
  Address uplink_source(const Address& to) const;
  std::size_t selected_uplink() const { return selected_uplink_; }
  // Returns true if `local` belongs to an uplink other than the selected one.
  bool is_standby(const Address& local) const;

  // --- Hub input
  bool set_observed(const Session& hub, const Endpoint& observed);
  void remove_observed(wireguard::PeerHandle hub) { observed_.erase(hub); }
  // Returns this node's endpoint according to the hub, or zero.
  Endpoint observed_by(const Session& hub) const;
  NatDiscovery& nat() { return nat_; }
  const NatDiscovery& nat() const { return nat_; }

  // --- Peer input; see AddressObservers
  // Returns true if the hubs cannot determine how this node's NAT maps it.
  bool needs_observers() const;
  bool set_peer_observed(const std::vector<Endpoint>& endpoints) {
    return std::exchange(peer_observed_, endpoints) != endpoints;
  }

  // --- Queries
  // Combines NAT discovery with the observations of peers.
  stun::NatClass nat_class() const;
  // On a hub, returns the likely public endpoint of a node whose packets come from `source`.
  Endpoint predict_public(const Endpoint& source) const;
  std::uint16_t port() const { return port_; }
  const std::vector<Address>& addresses() const { return addresses_; }
  bool has_address(const Address& address) const {
    return std::ranges::count(addresses_, address) > 0;
  }
  std::size_t interface_mtu() const { return interface_mtu_; }
  const path::TunnelRanges& tunnels() const { return tunnels_; }
  // The address ranges of this network's overlay.
  std::vector<Prefix> overlay() const;
  // Returns true for addresses in this overlay or another tunnel, which must not be used as paths.
  bool is_in_overlay(const Address& address) const;
  // Returns true if the address is in a local subnet.
  bool is_local(const Address& address) const;
  // Returns true if a hub has a loopback address.
  bool is_on_loopback() const;
  // Includes loopback if the whole network is on this host.
  std::vector<Prefix> local_subnets() const;
  // Returns true if neither STUN nor any session works over UDP.
  bool is_udp_blocked() const;
  // Returns the local candidates, best first.
  std::vector<path::Candidate> candidates() const;
  // Adds what peers claim to observe, which is trusted for nothing but hole punching.
  std::vector<path::Candidate> punch_candidates() const;
  // Returns the signed candidates for the hubs' directories, omitting LAN addresses. The bytes only
  // change when the candidates do.
  const ByteVector& network_info();
  // Returns the best endpoint for a WireGuard client to connect to.
  std::optional<Endpoint> wg_client_endpoint() const;

 private:
  bool has_outside_hub() const;

  const LocalIdentity& own_;
  std::uint64_t epoch_;
  std::vector<Prefix> subnets_;
  std::vector<Address> addresses_;
  std::vector<path::Uplink> uplinks_;
  std::size_t selected_uplink_ = 0;
  path::TunnelRanges tunnels_;
  std::optional<path::Candidate> forwarded_;  // port forwarding
  std::uint16_t port_ = 0;
  std::size_t interface_mtu_ = kInterfaceMtuBytes;
  std::map<wireguard::PeerHandle, Endpoint> observed_;  // reflexive endpoint per hub
  std::vector<Endpoint> peer_observed_;                 // one per observer
  NatDiscovery nat_;
  std::uint32_t info_sequence_ = 0;
  ByteVector info_;                                 // the last signed bytes
  std::vector<wire::Candidate> signed_candidates_;  // the candidates in info_
};

}  // namespace ginnel::node
