// Local API endpoints for distributed locks. Event loop thread only.
#pragma once
#include <map>
#include <nlohmann/json.hpp>

#include "node/node.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class LockApi {
 public:
  explicit LockApi(Daemon& daemon) : daemon_(daemon) {}

  // Returns false if the path is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);
  void handle(const node::Event& event);

 private:
  using json = nlohmann::json;
  using Responder = local_api::Responder;
  struct Holder {
    Responder responder;
    std::string name;
    bool try_only = false;
    bool acquired = false;  // the client was notified
  };

  void lock(const json& body, const Responder& responder);
  void unlock(const json& body, const Responder& responder);
  void list(const Responder& responder);
  void handle(const node::LockGranted& granted);
  void handle(const node::LockWaiting& waiting);
  void handle(const node::LockEnded& ended);
  void handle(const node::LocksListed& listed);

  Daemon& daemon_;
  std::map<std::uint64_t, Holder> holders_;  // by call ID; bounded by the Master
  std::map<std::uint64_t, Responder> pending_lists_;
};

}  // namespace ginnel::daemon
