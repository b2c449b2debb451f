// The network's link topology, for `ginnel map`. Hubs assemble it from link reports; peers query a
// hub.
#pragma once
#include "node/core/component.h"
#include "proto/wire/link_map.h"

namespace ginnel::node {

class Registrar;

class LinkMap : Component {
 public:
  LinkMap(const NodeContext& node, const Registrar* registrar)
      : Component(node), registrar_(registrar) {}

  // Returns the responding hub, possibly this node. LinksReceived follows. Fails with
  // kHubUnreachable.
  Result<Id, Error> request();

  void handle_request(Instant now, Session& session);
  void handle_response(const Session& session, ConstBytes body);

 private:
  wire::Links collect_links() const;

  const Registrar* const registrar_;  // null unless this node is a hub
  std::optional<Id> pending_hub_;
};

}  // namespace ginnel::node
