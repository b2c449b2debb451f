// The subsystem that only hubs have: it enrolls nodes, signs their leases, and keeps their
// registrations and the directory. See docs/design/hubs.md.
#pragma once
#include "node/core/accepted_peer.h"
#include "node/core/node_state.h"
#include "node/hub/registrar.h"

namespace ginnel::node {

class EnrollmentServer;
class LeaseIssuer;
class Trust;

class Hub {
 public:
  // Requires Config::hub.
  Hub(NodeState& state, Trust& trust, const LocalEndpoints& local_endpoints, RelayServer& relay,
      std::uint64_t epoch);
  ~Hub();
  void start(Instant now, const PersistentState& stored);

  LeaseIssuer& leases() { return *leases_; }

  void handle_join(Instant now, Session& session, ConstBytes body);
  void handle_resync_response(Instant now, const Session& session, ConstBytes body);
  void handle_peer_accepted(Instant now, Session& session, const AcceptedPeer& peer);
  // Countersigns what other hubs have leased. Returns true if a node has lost its name or address
  // to another, in which case the node must apply its trust again before handle_records().
  bool review_leases(Instant now, const RecordChanges& changes);
  void handle_records(Instant now, const RecordChanges& changes);
  // Call after each RECORDS message, which may have completed the first sync.
  void handle_sync(Instant now);
  void handle_stored(std::uint64_t ticket);
  void handle_store_failed(std::uint64_t ticket);

  Registrar registrar;

 private:
  const std::unique_ptr<LeaseIssuer> leases_;
  const std::unique_ptr<EnrollmentServer> enrollment_;
};

// For the components of other subsystems, which hold null pointers on a node that is not a hub.
inline Registrar* registrar_of(Hub* hub) { return hub ? &hub->registrar : nullptr; }
inline LeaseIssuer* leases_of(Hub* hub) { return hub ? &hub->leases() : nullptr; }

}  // namespace ginnel::node
