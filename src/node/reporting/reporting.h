// The subsystem that answers status commands, from this node's state or by asking a hub.
#pragma once
#include "node/paths/paths.h"
#include "node/reporting/link_map.h"
#include "node/reporting/sighting_service.h"
#include "node/reporting/status_view.h"

namespace ginnel::node {

struct Reporting {
  // `registrar` is null unless this node is a hub.
  Reporting(NodeState& state, const Paths& paths, const Registrar* registrar,
            const HealthReports& health)
      : status(state.context(), state.trust, paths.local_endpoints, paths.manager, registrar,
               paths.hub_client, paths.transports),
        link_map(state.context(), registrar),
        sightings(state.context(), state.trust.authority(), registrar, health) {}

  StatusView status;
  LinkMap link_map;
  SightingService sightings;
};

}  // namespace ginnel::node
