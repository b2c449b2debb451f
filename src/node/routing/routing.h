// The subsystem that decides where a packet or a name leads, and whether the access rules allow it.
// See docs/design/acl.md, host-network.md and dataplane.md.
#pragma once
#include "node/core/node_state.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/routing/lookups.h"
#include "node/routing/packet_router.h"
#include "node/routing/wg_clients/client_endpoint_cache.h"

namespace ginnel::node {

class Members;
class Paths;

class Routing {
 public:
  Routing(NodeState& state, RecordService& records, const Streams& streams, Paths& paths,
          ElectionManager& election, Members& members);

  // See the functions of Node with the same names.
  dataplane::ForwardingTable update_forwarding_table();
  dataplane::ForwardingTable forwarding_table() const;

  void handle_nodes_changed(Instant now);
  void handle_hubs_changed(Instant now, bool has_online_hub);
  void handle_trust_changed(Instant now);
  void handle_self_changed(Instant now, const PeerRecord& before);
  // Call whenever the session's timers are set.
  void review(Instant now, Session& session);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    return earliest_of(access.next_timeout(), lookups.next_timeout(),
                       client_endpoints.next_timeout(), routes.next_timeout(),
                       connector.next_timeout());
  }

  WgClientManager wg_clients;
  ClientEndpointCache client_endpoints;
  RouteSelector routes;
  Connector connector;
  ForwardingTableBuilder table_builder;
  dataplane::IcmpErrorGenerator icmp;
  AclEnforcer access;
  PeerResolver resolver;
  Lookups lookups;
  PacketRouter router;

 private:
  dataplane::ForwardingTable complete(dataplane::ForwardingTable table) const;

  const PeerRecord& self_;
  Outputs& out_;
  const LocalEndpoints& local_endpoints_;
  const DirectoryClient& directory_client_;
};

}  // namespace ginnel::node
