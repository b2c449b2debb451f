// Answers JOIN on a hub. JOINED is sent only once the lease is on disk.
//
// A restarted hub may have been restored from a backup, and could then honor a spent token or
// assign a name twice. For kResyncDuration it therefore enrolls nobody, and collects certificates
// from the nodes that reconnect. If it knows of the restore, it also refuses earlier tokens until
// an earlier node that knows all others has reconnected.
#pragma once
#include "node/hub/lease_issuer.h"

namespace ginnel::node {

class EnrollmentServer : Component {
 public:
  EnrollmentServer(const NodeContext& context, TrustStore& trust, RecordService& records,
                   LeaseIssuer& leases)
      : Component(context), trust_(trust), records_(records), leases_(leases) {}
  void start(Instant now, const PersistentState& stored);

  void handle_join(Instant now, Session& session, ConstBytes body);
  void handle_session_up(Instant now, Session& session);
  void handle_resync_response(Instant now, const Session& session, ConstBytes body);
  void handle_stored(std::uint64_t ticket);
  void handle_store_failed(std::uint64_t ticket);

 private:
  struct PendingJoin {
    std::uint64_t ticket = 0;
    wireguard::PeerHandle peer;
    records::Membership membership;
    bool is_new = false;
    Instant at;
  };

  Result<records::Enrollment, Rejection> authenticate(Instant now, const Session& session,
                                                      ConstBytes body);
  void reject(Instant now, Session& session, const Rejection& reason);
  bool predates_restore(const Id& id) const;
  void end_restore(Instant now);
  void finish(const PendingJoin& join);

  TrustStore& trust_;
  RecordService& records_;
  LeaseIssuer& leases_;
  std::map<Id, PendingJoin> pending_;
  std::optional<Instant> resync_until_;
  std::uint64_t last_enrollment_ = 0;  // that this hub knew of at startup
  std::uint64_t restored_at_ = 0;      // Unix microseconds; 0 once an earlier node is back
  std::set<Id> queried_;
  Instant next_warning_;
  Instant next_version_warning_;
};

}  // namespace ginnel::node
