// Who is linked with whom in the whole network (`ginnel map`). Nodes report their links to their
// hubs (table B). So a hub knows the answer, and a peer asks one.
//
//   map.ask();              // LinksKnown follows at once, or when the hub has answered
#pragma once
#include "node/hub/hub_role.h"
#include "node/part.h"
#include "proto/control/link_map.h"

namespace ginnel::node {

class LinkMap : Part {
 public:
  LinkMap(const Surroundings& node, const HubRole& hub) : Part(node), hub_(hub) {}

  // Returns the hub that answers; this node itself if it is a hub. Errors: kHubUnreachable.
  Result<Id, Error> ask();

  void handle_request(Instant now, Session& session);
  void handle_answer(const Session& session, ConstBytes body);

 private:
  control::Links known() const;

  const HubRole& hub_;
  std::optional<Id> asked_;
};

}  // namespace ginnel::node
