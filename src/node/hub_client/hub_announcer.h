// Spreads hub addresses between peers, so that a node with no reachable hub can find one that
// moved. Hubs sign their own records, so any peer may forward them.
//
//   1. A node that has lost all hubs sends HUBS_REQUEST to its connected peers.
//   2. Each peer replies with HUBS.
//   3. It keeps sending updates until a hub lists the requester as online.
#pragma once
#include <set>

#include "node/core/component.h"
#include "node/endpoints/local_endpoints.h"
#include "node/hub_client/hub_client.h"

namespace ginnel::node {

class HubAnnouncer : Component {
 public:
  // Further requesters get a reply but no updates.
  static constexpr std::size_t kSubscribersMax = 256;

  HubAnnouncer(const NodeContext& context, const HubClient& hub_client,
               LocalEndpoints& local_endpoints)
      : Component(context), hub_client_(hub_client), local_endpoints_(local_endpoints) {}

  void handle_session_up(Session& session);
  void hubs_changed();
  // Called when a hub was discovered or has moved.
  void handle_hub_learned() { notify_subscribers(); }
  void handle_request(Instant now, Session& session);

 private:
  void request_hubs(Session& session);
  void notify_subscribers();
  void send_hubs(Session& session);

  const HubClient& hub_client_;
  LocalEndpoints& local_endpoints_;
  bool is_lost_ = false;  // HUBS_REQUEST was sent
  std::set<Id> subscribers_;
  KeyedTokenBucket<Id> response_limiter_{kExpensiveResponseLimit};
};

}  // namespace ginnel::node
