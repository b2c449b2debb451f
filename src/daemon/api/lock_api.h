// Serves `GET /v1/locks`. Locks are acquired and released through the Broker. Event loop thread
// only.
#pragma once
#include <map>

#include "node/node.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class LockApi {
 public:
  explicit LockApi(Daemon& daemon) : daemon_(daemon) {}

  void list(const local_api::Responder& responder);
  void handle(const node::Event& event);

 private:
  using Responder = local_api::Responder;

  void handle(const node::LocksListed& listed);

  Daemon& daemon_;
  std::map<std::uint64_t, Responder> pending_lists_;
};

}  // namespace ginnel::daemon
