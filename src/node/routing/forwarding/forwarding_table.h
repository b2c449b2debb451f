// Maintains the data plane's table: the key pair and path for each destination, and the peer for
// each receiver index. Each entry is a function of the node's state, and is recomputed when a
// component reports a change to one of its inputs (Outputs::forwarding_changed()).
#pragma once
#include "dataplane/ip_packet.h"
#include "dataplane/table.h"
#include "node/paths/endpoints/source_selector.h"
#include "node/paths/link/link_repair_manager.h"
#include "node/paths/path_manager.h"
#include "node/routing/forwarding/connector.h"
#include "node/routing/routes/route_selector.h"
#include "node/routing/wg_clients/wg_client_manager.h"

namespace ginnel::node {

class CopyManager;

class ForwardingTableBuilder : Component {
 public:
  ForwardingTableBuilder(const NodeContext& context, const PathManager& paths,
                         const LinkRepairManager& link_repair, const WgClientManager& wg_clients,
                         const RouteSelector& routes, const Connector& connector,
                         const SourceSelector& sources, const CopyManager& copies)
      : Component(context),
        admission_(context.services.admission),
        registered_(context.services.registered),
        paths_(paths),
        link_repair_(link_repair),
        wg_clients_(wg_clients),
        routes_(routes),
        connector_(connector),
        sources_(sources),
        copies_(copies) {}

  const dataplane::ForwardingTable& update(const ForwardingChanges& changes);
  // Call after a session was active. Its RTT has too many sources for each to report a change.
  void review(const Session& session);
  // Source address validation, with the table's precedence: local addresses are never allowed, then
  // certified addresses, then the longest WireGuard client prefix, then subnet routes. Those depend
  // on `destination` if it is a WireGuard client of this node.
  bool is_allowed_source(const Session& session, const Address& source,
                         const Address& destination) const;
  // Returns true for transit packets, i.e. those from or to a local WireGuard client with mesh
  // access.
  bool should_forward(const Session& from, const dataplane::IpPacket& packet) const;
  // Whether the table, once it is up to date, has a route to another node's address.
  bool has_route(const Address& destination) const;
  // Omits the accepted subnets that are private, since they cannot be taken for the internet.
  acl::HostRanges host_ranges() const;

 private:
  // The entries that refer to a session. They must go before its key pairs are freed.
  struct SessionEntries {
    std::set<Prefix> routes;
    std::vector<wireguard::ReceiverIndex> origins;
    std::optional<Endpoint> source;
    bool needs_slow_path = false;
  };

  void rebuild();
  void update_ranges(const std::set<Prefix>& ranges);
  bool index_routers(const Prefix& range);
  std::vector<Prefix> all_ranges() const;
  void update_peer(const Id& id, std::set<Prefix>& stale);
  void update_session(wireguard::PeerHandle handle, std::set<Prefix>& stale);
  void update_source(const Endpoint& remote);
  void update_route(const Prefix& prefix);
  void route_to(const Prefix& prefix, const Session* session,
                std::vector<wireguard::PeerHandle> routers = {});
  void route_to(const Prefix& range, const Routers& routers);
  dataplane::Origin origin_of(const Session& session, wireguard::KeyPair* key_pair) const;
  bool is_reachable(const Peer& peer, const Session* session) const;
  bool needs_slow_path(const Session& session) const;
  dataplane::Destination destination_to(const Session& session) const;

  Service<AdmissionPolicy> admission_;
  Service<const RegisteredPeers> registered_;
  const PathManager& paths_;
  const LinkRepairManager& link_repair_;
  const WgClientManager& wg_clients_;
  const RouteSelector& routes_;
  const Connector& connector_;
  const SourceSelector& sources_;
  const CopyManager& copies_;
  const dataplane::Destination no_session_{.mtu_bytes = config_.tun_mtu};

  bool is_built_ = false;
  dataplane::ForwardingTable table_;
  std::map<wireguard::PeerHandle, SessionEntries> session_entries_;
  std::map<Id, std::vector<Address>> peer_addresses_;
  std::map<Prefix, std::vector<Id>> range_routers_;
  std::map<Id, std::set<Prefix>> router_ranges_;           // the inverse
  std::map<Prefix, wireguard::PeerHandle> client_ranges_;  // changes only with a rebuild
};

}  // namespace ginnel::node
