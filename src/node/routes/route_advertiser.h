// Distributes route advertisements. Nodes send their own to their hubs, and hubs send all of them
// to every node. A node without routes or WireGuard clients sends nothing.
#pragma once
#include "node/core/component.h"
#include "node/identity/local_identity.h"
#include "node/routes/route_table.h"

namespace ginnel::node {

class RouteAdvertiser : Component {
 public:
  RouteAdvertiser(const NodeContext& node, const LocalIdentity& identity, const TrustStore& trust)
      : Component(node), admission_(node.services.admission), identity_(identity), trust_(trust) {}

  RouteTable& table() { return table_; }
  const RouteTable& table() const { return table_; }
  // Returns true if the node's certificate was accepted and has not been revoked.
  bool is_member(const Id& node) const;

  // Signs a new advertisement if the content changed.
  void publish(Instant now, std::vector<Prefix> routes, std::uint64_t clients_version,
               std::vector<wire::WgClient> clients);
  // Resends everything on a session's new KCP streams.
  void handle_session_up(Session& session);
  void handle_advertisement(Instant now, Session& session, wire::RouteAdvertisement advertisement);
  // Sends and stores pending changes. Returns false if some remain.
  bool flush(Instant now);

 private:
  bool send_updates(Session& session);

  Service<AdmissionPolicy> admission_;
  const LocalIdentity& identity_;
  const TrustStore& trust_;
  RouteTable table_;
  std::map<wireguard::PeerHandle, std::uint64_t> sent_version_;  // per session
  std::uint64_t stored_version_ = 0;
  std::uint64_t synced_version_ = 0;  // sent to all sessions
  Instant store_bucket_;
};

}  // namespace ginnel::node
