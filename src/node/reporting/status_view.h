// Read-only view for the `status`, `peers`, `hubs` and `why` commands. Reflects recent
// authenticated traffic rather than configuration.
#pragma once
#include "node/core/component.h"
#include "node/core/snapshot.h"
#include "node/paths/hub_client/hub_client.h"
#include "node/paths/tcp_fallback/transport_manager.h"
#include "node/reporting/counters.h"

namespace ginnel::node {

class Registrar;

class StatusView : Component {
 public:
  StatusView(const NodeContext& context, const TrustStore& trust,
             const LocalEndpoints& local_endpoints, const PathManager& paths,
             const Registrar* registrar, const HubClient& hub_client,
             const TransportManager& transports)
      : Component(context),
        names_(context.services.names),
        admission_(context.services.admission),
        trust_(trust),
        local_endpoints_(local_endpoints),
        paths_(paths),
        registrar_(registrar),
        hub_client_(hub_client),
        transports_(transports) {}

  StatusSnapshot snapshot(Instant now) const;
  StatusSnapshot snapshot_without_peers(Instant now) const;
  std::vector<HubStatus> hubs() const;  // including this node, if it is one
  std::vector<PeerInfo> wg_clients(Instant now) const;
  // For those of `peers` that are in snapshot(), and for this node's WireGuard clients.
  std::vector<PeerActivity> activity(Instant now, const std::set<Id>& peers) const;
  // Returns nullopt for an unknown node.
  std::optional<PeerInfo> peer_info(Instant now, const Id& id) const;
  // Each path to the peer that was tried, and the result.
  std::vector<Attempt> path_attempts(Instant now, const Id& id) const;
  // Empty unless there has been traffic recently.
  std::vector<PathCost> path_comparison(Instant now, const Id& id) const;
  // Whose `paths.prefer` keeps the path direct: "self", "peer" or empty.
  std::string path_pinned_by(const Id& id) const;
  // The verdicts of path::select_path() on the path in use.
  path::Explanation path_explanation(const Id& id) const;
  // Returns the link report for REGISTER: hubs first, then peers by most recent activity.
  std::vector<wire::LinkReport> links(Instant now) const;
  const Clock& clock() const { return clock_; }
  std::span<const std::uint64_t> drops() const { return out_.drops(); }  // by DropReason
  NodeCounters& counters() { return counters_; }
  const NodeCounters& counters() const { return counters_; }

 private:
  PathInfo path_of(Instant now, const Session& session) const;
  void fill_from_link_report(const Session& session, PathInfo& out) const;
  void fill_traffic(Instant now, const Session& session, PeerInfo& out) const;
  PeerInfo local_client_info(Instant now, const Session& session) const;
  PeerInfo remote_client_info(Instant now, const WgClientList::Client& client,
                              const Peer& via) const;
  PeerState state_of(Instant now, const Peer& peer, const Session* session) const;
  std::string_view udp_state(Instant now) const;

  Service<NameResolver> names_;
  Service<AdmissionPolicy> admission_;
  const TrustStore& trust_;
  const LocalEndpoints& local_endpoints_;
  const PathManager& paths_;
  const Registrar* const registrar_;  // null unless this node is a hub
  const HubClient& hub_client_;
  NodeCounters counters_;
  const TransportManager& transports_;
};

}  // namespace ginnel::node
