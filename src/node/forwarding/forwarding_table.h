// Builds the data plane's table: the key pair and path for each destination, and the peer for each
// receiver index.
#pragma once
#include "dataplane/table.h"
#include "node/forwarding/connector.h"
#include "node/link/link_repair_manager.h"
#include "node/paths/path_manager.h"
#include "node/routes/route_manager.h"
#include "node/wg_clients/wg_client_manager.h"

namespace ginnel::node {

class ForwardingTableBuilder : Component {
 public:
  ForwardingTableBuilder(const NodeContext& context, const PathManager& paths,
                         const LinkRepairManager& link_repair, const WgClientManager& wg_clients,
                         const RouteManager& routes, const Connector& connector)
      : Component(context),
        admission_(context.services.admission),
        registered_(context.services.registered),
        paths_(paths),
        link_repair_(link_repair),
        wg_clients_(wg_clients),
        routes_(routes),
        connector_(connector) {}

  dataplane::TableContents build() const;
  // Source address validation, with the table's precedence: local addresses are never allowed, then
  // certified addresses, then the longest WireGuard client prefix, then subnet routes.
  bool is_allowed_source(const Session& session, const Address& source) const;
  // Returns true for transit packets, i.e. those from or to a local WireGuard client with mesh
  // access.
  bool should_forward(const Session& from, const Address& destination) const;
  acl::HostRanges host_ranges() const;

 private:
  bool is_reachable(const Peer& peer, const Session* session) const;
  dataplane::Destination destination_to(const Session& session) const;
  void add_routed_ranges(dataplane::TableContents& out) const;

  Service<AdmissionPolicy> admission_;
  Service<RegisteredPeers> registered_;
  const PathManager& paths_;
  const LinkRepairManager& link_repair_;
  const WgClientManager& wg_clients_;
  const RouteManager& routes_;
  const Connector& connector_;
};

}  // namespace ginnel::node
