// Distributed locks. Connects the local LockClient to the Master's LockTable, over control messages
// (docs/protocol.md) or directly if this node is the Master.
//
//   locks.acquire(now, call, {.name = "backup"});  // emits LockGranted, later LockEnded
//   locks.release(now, call);
#pragma once
#include "node/coordination/master/confirmation_queue.h"
#include "node/coordination/master/election_manager.h"
#include "node/coordination/master/lock_client.h"
#include "node/coordination/master/lock_table.h"

namespace ginnel::node {

class LockService : Component {
 public:
  LockService(const NodeContext& node, const LocalIdentity& own, ElectionManager& election_manager,
              Rng rng);
  void start();

  // --- Application interface

  // Emits LockGranted or LockEnded, tagged with `call`.
  void acquire(Instant now, std::uint64_t call, LockOptions request);
  // Passes the lock to the next waiter immediately. Emits no event.
  void release(Instant now, std::uint64_t call);
  // Lets the lease expire, for a client that died but whose work may still be running. Emits no
  // event.
  void abandon(Instant now, std::uint64_t call);
  // Emits LocksListed.
  void list(Instant now, std::uint64_t call);

  // --- External election

  struct Confirmation {
    Instant sent_at;        // when the query was sent
    raft::Fence token = 0;  // a new fencing token, or 0
  };
  // Call after passing the result of a linearizable query to set_external_leader().
  void handle_confirmation(Instant now, const Confirmation& confirmation);

  // --- Node events

  void handle_request(Instant now, Session& session, ConstBytes body);
  void handle_response(Instant now, const Session& session, ConstBytes body);
  void master_changed(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  struct PendingList {
    std::uint64_t call = 0;
    Instant started_at;
    Instant deadline;
    Instant retry_at;
    bool is_sent = false;
  };

  bool is_busy() const { return !client_.empty() || !pending_lists_.empty(); }
  void refresh_master(Instant now);
  void pump(Instant now);
  std::optional<raft::Term> term(Instant now) const;
  bool is_external() const { return election_manager_.is_etcd_hub(); }
  void update_leadership(Instant now);
  void flush_table(Instant now);
  const crypto::IdentityPublic* grantor_key(const MasterInfo& master, const Id& hub) const;
  void send_request(Instant now, const Id& hub, const wire::LockRequest& request);
  void process_request(Instant now, const Id& from, const wire::LockRequest& request,
                       Session* session);
  void send_response(Instant now, const LockTable::Outgoing& out);
  void process_response(Instant now, const Id& from, const wire::LockResponse& response);
  bool authorize(Instant now, const Id& from, const wire::LockRequest& request);
  bool verify_proof(const Id& from, const wire::LockAcquire& request, Instant now) const;
  void run_pending_lists(Instant now);

  Service<SessionOpener> opener_;
  Service<SharedStateAcl> acl_;
  const LocalIdentity& own_identity_;
  ElectionManager& election_manager_;
  Rng rng_;
  std::optional<LockTable> table_;  // hubs only
  raft::Fence table_fence_ = 0;     // of the external leadership that `table_` belongs to
  ConfirmationQueue unconfirmed_;
  bool awaits_confirmation_ = false;
  LockClient client_;
  Id master_;
  Instant next_refresh_at_;
  std::map<std::uint64_t, PendingList> pending_lists_;
};

}  // namespace ginnel::node
