// Handles `POST /v1/watch`, which streams path changes to a daemon client. Event loop
// thread only.
#pragma once
#include <map>
#include <nlohmann/json.hpp>

#include "node/node.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class WatchApi {
 public:
  explicit WatchApi(Daemon& daemon) : daemon_(daemon) {}

  // Returns false if the path is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);
  void handle(const node::Event& event);

 private:
  using json = nlohmann::json;

  Daemon& daemon_;
  std::uint64_t next_id_ = 1;
  std::map<std::uint64_t, local_api::Responder> watchers_;  // bounded by the connection limit
};

}  // namespace ginnel::daemon
