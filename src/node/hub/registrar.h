// Registration on a hub: REGISTER, HEARTBEAT, STUN and the directory.
#pragma once
#include "node/core/identity/stored_peers.h"
#include "node/hub/peer_table.h"
#include "node/hub/stall_grace.h"
#include "node/paths/endpoints/local_endpoints.h"
#include "node/paths/relay/relay_server.h"
#include "node/trust/record_service.h"
#include "proto/directory/server.h"
#include "proto/stun/binding_server.h"

namespace ginnel::node {

// What one hub has seen of a member. It is not replicated.
struct Sighting {
  Id id;
  std::uint64_t last_seen = 0;  // Unix seconds
  std::string software_version;
  bool has_stopped = false;  // it sent GOODBYE
  static auto fields(auto& x) {
    return std::tie(x.id, x.last_seen, x.software_version, x.has_stopped);
  }
};

// What the registered nodes report about hub.public. At most one field is set.
struct Reachability {
  std::optional<Endpoint> confirmed;
  std::optional<Error> problem;
};

class Registrar final : Component, public RegisteredPeers {
 public:
  // All references must outlive this object.
  Registrar(const NodeContext& context, const LocalIdentity& own,
            const records::Authority& authority, RecordService& records, Directory& directory,
            const LocalEndpoints& local_endpoints, RelayServer& relay, std::uint64_t epoch)
      : Component(context),
        session_control_(context.services.session_control),
        admission_(context.services.admission),
        observer_(context.services.observer),
        own_(own),
        authority_(authority),
        records_(records),
        mutable_directory_(directory),
        local_endpoints_(local_endpoints),
        relay_(relay),
        epoch_(epoch),
        peer_table_(context.config.hub_heartbeat) {}

  void start(Instant now, const PersistentState& stored);
  // Reconnects to the previously registered nodes, at the caller's pace.
  bool can_dial_next_peer() const { return !undialed_.empty() && dialing_.size() < kDialsMax; }
  void dial_next_peer(Instant now);

  // --- Queries
  const RegisteredNode* find_registered(const Id& id) const { return peer_table_.find(id); }
  bool is_registered(const Id& id) const override { return find_registered(id) != nullptr; }
  const std::map<Id, RegisteredNode>& registered() const { return peer_table_.entries(); }
  std::size_t registered_count() const { return registered().size(); }
  directory::Server& directory() { return server_; }
  const directory::Server& directory() const { return server_; }
  const std::map<Id, Sighting>& sightings() const { return sightings_; }
  const Sighting* find_sighting(const Id& id) const;
  Reachability reachability() const;

  // --- Message handlers
  void handle_register(Instant now, Session& session, const wireguard::Route& from,
                       ConstBytes body);
  void handle_heartbeat(Instant now, Session& session, const wireguard::Route& from,
                        ConstBytes body);
  void handle_goodbye(Instant now, const Id& id);
  void handle_stun(Instant now, PathId path, const Endpoint& from, ConstBytes bytes,
                   const Address& reply_source);

  // --- Node events
  void handle_address_changed(Instant now);
  // Publishes this hub's session key and addresses if they have changed.
  void advertise(Instant now);
  void record_version(Instant now, const Id& id, std::string_view software_version);
  void record_activity(Instant now, const Id& id) {
    peer_table_.touch(now, id);
    server_.handle_activity(id);
  }
  // Drops the sightings of nodes whose last lease is gone.
  void handle_records(Instant now, const RecordChanges& changes);
  // Stores the sightings that have changed.
  void store_sightings();
  // Stores also when the registered nodes were last seen, and drops the sightings of former nodes.
  void store_all_sightings(Instant now);
  // Call when a node has left or was revoked.
  void unregister(Instant now, const Id& id);
  // Call when the names, tags or owners of nodes may have changed.
  void refresh_listings(Instant now);
  // Queues directory updates while the session has buffer space.
  void pump_directory(Instant now, Session& session);
  void set_wall(Instant now, Wall wall);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  // Retransmissions to all nodes at once would crowd out the connections that are being completed.
  static constexpr std::size_t kDialsMax = 256;
  static constexpr Nanoseconds kDialTimeout = 1s;

  void start_stun();
  void dial_stored_peer(Instant now, const StoredPeer& peer);
  Sighting& record_seen(Instant now, const Id& id, Instant seen);
  void expire_silent_nodes(Instant now);
  std::optional<Instant> next_expiry_sweep() const;
  void mark_offline(Instant now, const Id& id);
  void publish(Instant now, const Id& id, const RegisteredNode& node);
  void store_peer_within(Instant now, const Id& id, Nanoseconds interval);
  void store_due_peers(Instant now);

  Service<SessionControl> session_control_;
  Service<AdmissionPolicy> admission_;
  Service<ChangeObserver> observer_;
  const LocalIdentity& own_;
  const records::Authority& authority_;
  RecordService& records_;
  Directory& mutable_directory_;  // aliases directory_
  const LocalEndpoints& local_endpoints_;
  RelayServer& relay_;
  std::uint64_t epoch_;
  PeerTable peer_table_;
  directory::Server server_{work_};
  std::map<Id, Sighting> sightings_;
  std::set<Id> unsaved_sightings_;
  std::set<Id> unsaved_peers_;
  std::set<Id> restored_peers_;  // stored before the restart, and not back yet
  Instant restored_until_;
  std::optional<stun::BindingServer> stun_server_;
  std::optional<Instant> peers_due_;     // next write of registrations
  std::optional<Instant> peers_stored_;  // last one
  std::list<wireguard::PeerHandle> undialed_;
  DeadlineQueue<wireguard::PeerHandle> dialing_;  // until it registers, or kDialTimeout
  Instant last_expiry_sweep_;
  StallGrace stall_grace_;
  Instant last_seen_stored_;
  Instant advertisements_bucket_;
  std::optional<Instant> advertise_at_;
};

}  // namespace ginnel::node
