// Handles `ginnel master` and `ginnel hub promote|demote`. Event loop thread only.
#pragma once
#include <map>
#include <nlohmann/json.hpp>

#include "io/event_loop.h"
#include "node/node.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class MasterApi {
 public:
  explicit MasterApi(Daemon& daemon);
  ~MasterApi();
  MasterApi(const MasterApi&) = delete;
  MasterApi& operator=(const MasterApi&) = delete;

  void show(const local_api::Responder& responder);
  void watch(const nlohmann::json& body, const local_api::Responder& responder);
  void promote(const nlohmann::json& body, const local_api::Responder& responder);
  void demote(const nlohmann::json& body, const local_api::Responder& responder);
  void handle(const node::Event& event);

 private:
  using json = nlohmann::json;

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

  json master_json() const;
  void request_change(const nlohmann::json& body, bool participates,
                      const local_api::Responder& responder);
  void check_changes();
  bool try_complete(const PendingChange& change, Instant now) const;

  Daemon& daemon_;
  io::Alarm alarm_;
  std::vector<PendingChange> changes_;
  std::uint64_t next_id_ = 1;
  std::map<std::uint64_t, Watcher> watchers_;
};

}  // namespace ginnel::daemon
