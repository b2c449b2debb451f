// Handles `ginnel master`, `ginnel hub promote|demote` and `ginnel lock --list`. Locks are acquired
// and released through the Broker. Event loop thread only.
#pragma once
#include <map>

#include "io/event_loop.h"
#include "local_api/admin/admin_api.h"
#include "local_api/doc/admin.h"
#include "local_api/doc/election.h"
#include "local_api/server/message.h"
#include "node/core/events.h"
#include "proto/raft/conf_change.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class MasterApi {
 public:
  using VoteCall = doc::WithCredentials<doc::PeerRequest>;

  MasterApi(runtime::Engine& engine, admin::AdminApi& admin);
  ~MasterApi();
  MasterApi(const MasterApi&) = delete;
  MasterApi& operator=(const MasterApi&) = delete;

  void show(const local_api::Responder& responder);
  void watch(const doc::MasterWatchRequest& request, const local_api::Responder& responder);
  void promote(const VoteCall& call, const local_api::Responder& responder);
  void demote(const VoteCall& call, const local_api::Responder& responder);
  void list_locks(const local_api::Responder& responder);
  void handle(const node::Event& event);

 private:
  // A caller waiting for the Master to apply a membership change.
  struct PendingChange {
    local_api::Responder responder;
    raft::ConfChangeRequest conf_change;
    Instant deadline;
  };

  struct Watcher {
    local_api::Responder responder;
    bool wants_members;
  };

  doc::Master document() const;
  void request_change(const VoteCall& call, bool participates,
                      const local_api::Responder& responder);
  void check_changes();
  void on_locks_listed(const node::LocksListed& listed);
  bool try_complete(const PendingChange& change, Instant now) const;

  runtime::Engine& engine_;
  admin::AdminApi& admin_;
  io::Alarm alarm_;
  std::vector<PendingChange> changes_;
  std::uint64_t next_id_ = 1;
  std::map<std::uint64_t, Watcher> watchers_;
  std::map<std::uint64_t, local_api::Responder> pending_lists_;  // by call ID
};

}  // namespace ginnel::daemon
