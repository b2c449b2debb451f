// Handles `ginnel wg export`, and `ginnel revoke` of another node's WireGuard client on a node that
// cannot sign revocations. Both are forwarded to the client's gateway, which authorizes them. Event
// loop thread only.
#pragma once
#include <nlohmann/json.hpp>

#include "node/node.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class WgClientApi {
 public:
  explicit WgClientApi(Daemon& daemon);

  // Returns false if the request is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);
  // Returns true if the event was consumed.
  bool handle(const node::Event& event);

 private:
  using ApiResult = Result<nlohmann::json, Error>;

  void forward_to(const Id& node, const char* command, nlohmann::json body,
                  const local_api::Responder& responder);
  ApiResult read_reply(const node::RequestCompleted& completed) const;
  ApiResult serve(const Id& from, ConstBytes request);

  Daemon& daemon_;
  std::map<std::uint64_t, local_api::Responder> pending_;  // by call ID
};

}  // namespace ginnel::daemon
