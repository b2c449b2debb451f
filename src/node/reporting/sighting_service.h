// What the hubs know about every node: presence, version and health. An admin's node fetches it on
// request, which costs about 35 bytes per node and hub, and needs no watches.
#pragma once
#include "node/members/health_reports.h"

namespace ginnel::node {

class Registrar;

class SightingService : Component {
 public:
  SightingService(const NodeContext& node, const records::Authority& authority,
                  const Registrar* registrar, const HealthReports& health)
      : Component(node), authority_(authority), registrar_(registrar), health_(health) {}

  // --- Application API

  // Asks every online hub, unless the last results are recent. Call it until it returns true, which
  // it does when the hubs have responded or timed out. Hubs use only their own sightings.
  bool refresh(Instant now);
  // Whether find() has a recent answer for every node that some hub has seen.
  bool is_complete(Instant now) const;
  // Prefers a hub at which the node is online, and then the latest sighting.
  std::optional<wire::NodeSighting> find(Instant now, const Id& id) const;

  // --- Node events

  void handle_request(Instant now, Session& session, ConstBytes body);
  void handle_response(Instant now, Session& session, ConstBytes body);

 private:
  struct Transfer {
    std::optional<Id> cursor;  // of the page that was requested
    std::size_t pages = 0;
    bool is_complete = false;
  };

  wire::NodeSighting own_sighting(Instant now, const Id& id) const;
  bool is_recent(Instant now) const;

  const records::Authority& authority_;
  const Registrar* const registrar_;  // null unless this node is a hub
  const HealthReports& health_;
  std::map<Id, Transfer> transfers_;  // by hub
  std::map<Id, wire::NodeSighting> received_;
  Instant started_at_;
  Instant progressed_at_;
};

}  // namespace ginnel::node
