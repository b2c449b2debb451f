// Decides who holds each name. Resolves a name, overlay address, Id or "@master" to a node, and
// explains failures to the user.
#pragma once
#include "node/coordination/master/election_manager.h"
#include "node/paths/hub_client/hub_client.h"
#include "node/routing/acl/network_rules.h"
#include "node/routing/routes/route_selector.h"

namespace ginnel::node {

class PeerResolver final : Component, public NameResolver {
 public:
  PeerResolver(const NodeContext& context, const LocalIdentity& identity, const TrustStore& trust,
               const NetworkRules& rules, AdmissionPolicy& admission, const RecordService& records,
               const HubClient& hub_client, ElectionManager& election_manager,
               const WgClientManager& wg_clients, const RouteSelector& routes)
      : Component(context),
        directory_service_(context.services.directory),
        identity_(identity),
        trust_(trust),
        rules_(rules),
        admission_(admission),
        records_(records),
        hub_client_(hub_client),
        election_manager_(election_manager),
        wg_clients_(wg_clients),
        routes_(routes) {}

  std::optional<NameHolder> holder_of(std::string_view name) const override;
  Result<Id, Error> resolve(std::string_view peer) const override;
  bool is_unresolvable(std::string_view peer) const override;
  std::string_view service_tag(std::string_view peer) const override;
  std::vector<const PeerRecord*> service_members(std::string_view tag) const override;
  const WgClientList& clients() const override { return wg_clients_.clients(); }
  std::optional<bool> is_reported_online(const WgClientList::Client& client) const override {
    return routes_.is_reported_online(client);
  }

  // Returns true while the hubs are being asked for `peer`, which is unknown or a service.
  bool look_up(std::string_view peer) const;
  bool look_up(const Address& address) const;

 private:
  std::vector<Id> find_tagged(std::string_view tag, bool is_online) const;

  Service<DirectoryService> directory_service_;
  const LocalIdentity& identity_;
  const TrustStore& trust_;
  const NetworkRules& rules_;
  AdmissionPolicy& admission_;
  const RecordService& records_;
  const HubClient& hub_client_;
  ElectionManager& election_manager_;
  const WgClientManager& wg_clients_;
  const RouteSelector& routes_;
};

}  // namespace ginnel::node
