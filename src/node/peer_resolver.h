// Resolves a name, overlay address, Id or "@master" to a node, and explains failures to the user.
#pragma once
#include "node/hub_client/hub_client.h"
#include "node/master/election_manager.h"
#include "node/routes/route_manager.h"

namespace ginnel::node {

class PeerResolver final : Component, public NameResolver {
 public:
  PeerResolver(const NodeContext& context, const LocalIdentity& identity,
               AdmissionPolicy& admission, const RecordService& records,
               const HubClient& hub_client, const ElectionManager& election_manager,
               const WgClientManager& wg_clients, const RouteManager& routes)
      : Component(context),
        identity_(identity),
        admission_(admission),
        records_(records),
        hub_client_(hub_client),
        election_manager_(election_manager),
        wg_clients_(wg_clients),
        routes_(routes) {}

  Result<Id, Error> resolve(std::string_view peer) const override;
  bool is_unresolvable(std::string_view peer) const override;
  const WgClientList& clients() const override { return routes_.wg_clients(); }

 private:
  const LocalIdentity& identity_;
  AdmissionPolicy& admission_;
  const RecordService& records_;
  const HubClient& hub_client_;
  const ElectionManager& election_manager_;
  const WgClientManager& wg_clients_;
  const RouteManager& routes_;
};

}  // namespace ginnel::node
