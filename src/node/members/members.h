// The subsystem that knows the other nodes: which are admitted, which are online, what they report,
// and when to forget them. See docs/design/directory.md and gossip.md.
#pragma once
#include "node/core/accepted_peer.h"
#include "node/core/node_state.h"
#include "node/members/admission_control.h"
#include "node/members/directory/directory_client.h"
#include "node/members/gossip/cluster.h"
#include "node/members/health_reports.h"
#include "node/members/node_reaper.h"

namespace ginnel::node {

class Hub;
class Paths;

class Members {
 public:
  // `hub` is null unless this node is a hub.
  Members(NodeState& state, RecordService& records, const Streams& streams, Paths& paths, Hub* hub);
  // `is_only_node` means that no other node can exist yet.
  void start(Instant now, const PersistentState& stored, bool is_only_node);

  void handle_peer_accepted(Instant now, Session& session, const AcceptedPeer& peer);
  void handle_hubs_changed(Instant now);
  void handle_registrations_changed(Instant now);
  void handle_trust_changed(Instant now);
  void handle_self_changed(Instant now, const PeerRecord& before);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    return earliest_of(directory.next_timeout(), cluster.next_timeout(), reaper.next_timeout(),
                       admission.next_timeout());
  }

  AdmissionControl admission;
  GossipCluster cluster;
  DirectoryClient directory;
  HealthReports health;
  NodeReaper reaper;

 private:
  const PeerRecord& self_;
  Rng& rng_;
};

}  // namespace ginnel::node
