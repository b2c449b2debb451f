// The changes that a component reports because other subsystems depend on them. Node passes each
// one on to those subsystems.
#pragma once
#include <ginnel/id.h>

#include "base/instant.h"

namespace ginnel::directory {
struct Member;
}

namespace ginnel::node {

struct PeerRecord;
struct Session;

class ChangeObserver {
 public:
  /// The peer directory changed.
  virtual void nodes_changed(Instant now) = 0;
  /// `hub` lists the node with this state. If `member` is null, the node may have gone offline.
  virtual void member_changed(Instant now, const Id& id, const Id& hub,
                              const directory::Member* member) = 0;
  /// The peer is about to leave the Directory, only because it is no longer watched.
  virtual void peer_evicted(const Id& id) = 0;
  /// A hub went online or offline.
  virtual void hubs_changed(Instant now) = 0;
  /// This hub's own directory has changed.
  virtual void registrations_changed(Instant now) = 0;
  /// This node has finished leaving the gossip cluster.
  virtual void cluster_left(Instant now) = 0;
  /// Pinned names, pinned addresses or sightings changed.
  virtual void registry_changed(Instant now) = 0;
  /// Applies the changes to the record set without waiting for the next timeout.
  virtual void records_changed(Instant now) = 0;
  virtual void master_changed(Instant now) = 0;
  /// This node's certificate changed.
  virtual void self_changed(Instant now, const PeerRecord& before) = 0;
  /// A component has moved the session to another path or uplink.
  virtual void route_changed(Instant now, Session& session) = 0;

 protected:
  ~ChangeObserver() = default;
};

}  // namespace ginnel::node
