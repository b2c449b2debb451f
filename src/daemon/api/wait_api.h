// Handles `POST /v1/wait`, which blocks until the node or a peer reaches a given state. Event loop
// thread only.
#pragma once
#include <list>

#include "daemon/api/daemon_services.h"
#include "io/event_loop.h"
#include "local_api/doc/calls.h"
#include "local_api/server/message.h"
#include "node/core/snapshot.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class WaitApi {
 public:
  WaitApi(runtime::Engine& engine, HostView& host);
  ~WaitApi();
  WaitApi(const WaitApi&) = delete;
  WaitApi& operator=(const WaitApi&) = delete;

  void wait(const doc::WaitRequest& request, const local_api::Responder& responder);

 private:
  // One invocation of `ginnel wait`.
  struct Condition {
    local_api::Responder responder;
    std::string kind;                        // "online", "direct", "names", "hub"
    std::string peer;                        // empty for this node
    std::vector<std::string> hub_endpoints;  // for "hub"; any may match
    std::optional<Instant> deadline;
    std::optional<Instant> notify_at;  // when to explain the delay; unset once done
    Instant ping_at{};                 // for "direct"
    bool awaits_name = false;          // everything else is satisfied
  };

  void check_all();
  // Returns true once the caller has a response or has disconnected.
  bool try_complete(Condition& condition, const node::StatusSnapshot& status, Instant now) const;
  static const node::HubStatus* find_matching_hub(const Condition& condition,
                                                  const node::StatusSnapshot& status);
  bool is_satisfied(const Condition& condition, const node::StatusSnapshot& status) const;
  bool are_names_ready(const Condition& condition) const;
  std::string pending_reason(const Condition& condition) const;
  Error timeout_error(const Condition& condition) const;

  runtime::Engine& engine_;
  HostView& host_;
  std::list<Condition> conditions_;
  io::Alarm alarm_;
};

}  // namespace ginnel::daemon
