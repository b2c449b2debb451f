// Connects gossip to the node's sessions.
//
//   1. refresh_targets   selects whom to gossip with: the hubs or, if there are none, other peers
//   2. pump              wakes sessions with pending gossip, or opens gossip-only ones
//   3. classify_packet   decides whether a received packet counts as use of its session
//
// All methods are no-ops unless Config::gossip is set.
#pragma once
#include <ginnel/types.h>

#include "node/core/component.h"
#include "node/core/persistent_state.h"
#include "node/members/gossip/gossip.h"

namespace ginnel::node {

// The kinds of frames in one packet.
struct FrameKinds {
  bool hello = false;
  bool gossip = false;
  bool user_traffic = false;
  void add(wire::FrameType type);
};

class GossipCluster final : Component {
 public:
  GossipCluster(const NodeContext& node, const LocalIdentity& identity, const TrustStore& trust)
      : Component(node),
        opener_(node.services.opener),
        session_control_(node.services.session_control),
        admission_(node.services.admission),
        observer_(node.services.observer),
        registered_(node.services.registered),
        acl_(node.services.shared_acl),
        directory_service_(node.services.directory),
        identity_(identity),
        trust_(trust) {}
  void start(Instant now, const PersistentState& stored, Rng rng);
  // Call after start(). `is_current` means that no other node can have shared data that this one
  // lacks.
  void await_sync(Instant now, bool is_current);

  // --- application API

  // Returns null if gossip is disabled. Its output is sent with the next poll_transmit(), and its
  // events are emitted as GossipEvent.
  swim::Agent* agent() { return gossip_ ? &gossip_->agent() : nullptr; }
  std::uint64_t dropped() const {
    return gossip_ ? gossip_->dropped() + gossip_->dropped_by_agent() : 0;
  }
  // Sorted by name.
  std::vector<MemberInfo> members() const;
  std::optional<MemberInfo> member(const Id& id) const;
  // The member that `event` is about, if any.
  std::optional<MemberInfo> member_for_event(const swim::AgentEvent& event) const;
  // Changes and persists the local member tags. Fails with kUsage for `role` or oversized tags.
  Result<void, Error> change_tags(Instant now, const std::map<std::string, std::string>& set,
                                  const std::vector<std::string>& del);
  // Leaves the cluster. swim::LeaveCompleted is emitted within 2 s.
  void leave(Instant now);

  // --- node events

  void session_up(Instant now, const Session& session);
  void session_down(const Id& id);
  // Drops an ephemeral member whose name is no longer pinned.
  void forget(Instant now, const std::string& name);
  void handle_outcome(Instant now, const Session& session, const recovery::PacketOutcome& outcome);
  void set_certified(Instant now, const PeerRecord& self);
  // Call after the node's name has changed.
  void rename(Instant now, Rng rng);
  // Call when a hub or peer may have gone online or offline, or the IdleTracker has changed.
  void handle_nodes_changed(Instant now);
  // See ChangeObserver::member_changed() and peer_evicted().
  void handle_member(Instant now, const Id& id, const Id& hub, const directory::Member* member);
  void handle_evicted(const Id& id);
  // Call when members may have been revoked or renamed.
  void handle_trust_changed(Instant now);
  void set_clock(Instant now, Wall wall);
  // Returns false if KCP data was dropped.
  bool handle_frame(Instant now, const Session& session, ConstBytes body);
  void classify_packet(Instant now, Session& session, const FrameKinds& kinds);
  // Writes GOSSIP frames into the rest of a packet.
  std::size_t write_frames(Instant now, Session& session, Channels::Packet& packet, Bytes out,
                           bool with_hello);
  void pump(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    return gossip_ ? earlier(gossip_->next_timeout(), changes_due_) : std::nullopt;
  }

 private:
  MemberInfo to_public_member(const swim::MemberInfo& member) const;
  void refresh_targets(Instant now, const std::set<Id>& changed);
  bool is_dependent(Instant now, const Session& session) const;
  std::vector<Id> mesh_neighbors(Instant now) const;
  void track_stranded(Instant now, const Id& id);
  void drop_idle_sessions();
  void publish_member(Instant now);
  void report_metadata_owner(Instant now, const std::string& name);
  void report_metadata_owners(Instant now);
  Session* session_for(Instant now, const Id& id);

  Service<SessionOpener> opener_;
  Service<SessionControl> session_control_;
  Service<AdmissionPolicy> admission_;
  Service<ChangeObserver> observer_;
  Service<const RegisteredPeers> registered_;
  Service<SharedStateAcl> acl_;
  Service<DirectoryService> directory_service_;
  const LocalIdentity& identity_;
  const TrustStore& trust_;
  std::unique_ptr<Gossip> gossip_;
  Instant refresh_due_;
  std::optional<Instant> changes_due_;
  std::set<Id> changed_members_;  // since changes_due_ was set
  bool has_trust_changed_ = false;
  bool needs_session_sweep_ = false;
  // The incarnation in the directory, whether it has left, and whether it owns transient metadata.
  std::optional<std::tuple<std::uint32_t, bool, bool>> published_;
  std::map<Id, Instant> stranded_;  // when peers that no hub lists last gossiped with us
};

}  // namespace ginnel::node
