// Forgets ephemeral nodes that have gone offline, and nodes that have been replaced.
//
// Each node decides for itself, so a departure costs no message and leaves no record. See
// docs/design/identity.md.
#pragma once
#include <map>
#include <set>

#include "node/core/identity/handshake_history.h"
#include "node/members/gossip/cluster.h"
#include "node/paths/hub_client/hub_client.h"

namespace ginnel::node {

class LeaseIssuer;
class Registrar;
class Streams;

/// How long an ephemeral node can be offline before it is forgotten.
inline constexpr Nanoseconds kEphemeralTimeout = 60s;

class NodeReaper final : Component, public PinReclaimer {
 public:
  NodeReaper(const NodeContext& context, Pins& pins, Directory& nodes, HandshakeHistory& handshakes,
             Registrar* registrar, LeaseIssuer* leases, const HubClient& hub_client,
             GossipCluster& cluster, const Streams& streams)
      : Component(context),
        session_control_(context.services.session_control),
        observer_(context.services.observer),
        pins_(pins),
        nodes_(nodes),
        handshakes_(handshakes),
        registrar_(registrar),
        leases_(leases),
        hub_client_(hub_client),
        cluster_(cluster),
        streams_(streams) {}

  void reclaim_for(Instant now, const PeerRecord& claimant) override;
  void reclaim_if_stopped(Instant now, const std::string& name) override;
  /// Returns true if a claim that was rejected may now succeed.
  bool handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  static constexpr Nanoseconds kSweepInterval = 5s;

  struct Tracked {
    std::string name;
    Instant last_present;
  };

  bool is_listed(const Id& id) const;
  bool is_present(Instant now, const Id& id) const;
  bool has_stopped(const Id& id) const;
  bool outranks(const Id& holder, const PeerRecord& claimant) const;
  bool yields_to(const Id& holder, const PeerRecord& claimant) const;
  std::optional<Id> find_heir(const Id& crashed) const;
  void offer_names(Instant now);
  void sweep(Instant now);
  void release_ephemeral(Instant now, const Id& id, const std::string& name);
  void forget(Instant now, const Id& id);

  Service<SessionControl> session_control_;
  Service<ChangeObserver> observer_;
  Pins& pins_;
  Directory& nodes_;
  HandshakeHistory& handshakes_;
  Registrar* const registrar_;  // null unless this node is a hub
  LeaseIssuer* const leases_;   // null unless this node is a hub
  const HubClient& hub_client_;
  GossipCluster& cluster_;
  const Streams& streams_;
  std::map<Id, Tracked> tracked_;  // ephemeral nodes that are pinned, or were until recently
  std::set<Id> released_;          // unpinned; forgotten at the next timeout
  std::set<Id> contested_;         // ephemeral nodes that kept their pins because they were listed
  std::set<Id> awaited_;  // ephemeral nodes that outranked a claimant, until they are forgotten
  std::map<Id, Instant> heirs_;  // until when each is offered the name of a crashed node
  Instant next_sweep_;
};

}  // namespace ginnel::node
